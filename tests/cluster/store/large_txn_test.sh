#!/usr/bin/env bash
# Transactions of the largest size: 10,000 keys, of which 5,000 are written, with names that fill the commit record.
# modes: release
# shellcheck disable=SC2154 # lib.sh sets out, err and status
# shellcheck disable=SC2317 # The helpers of lib.sh call the functions.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up spare --nodes 1 --replicas 1 --sync none
up large --nodes 5 --sync none
WRITTEN=w/%059.0f
FIRST=$(seq -f $WRITTEN 1 1) LAST=$(seq -f $WRITTEN 5000 5000)

# largest VALUE [OPTION...]
largest() { { seq -f "put $WRITTEN $1" 5000 && seq -f 'if r/%.0f absent' 5000; } | kvcli --timeout 60000 txn "${@:2}" -; }
tally() { kvcli dump w/ | cut -s -f2 | sort | uniq -c | xargs; }
no_locks() { [ "$(for i in 1 2 3 4 5; do stat_of $i locks_held; done | add_up)" = 0 ]; }
restored() (
    use spare
    kvcli restore --replace "$TMP/$1" >/dev/null && tally
)

soon "transactions are available" 30 kvcli txn put a 1 put b 1
exits "a name that is one byte longer is refused" 6 'for that many keys the limit is 307484' \
    kvcli txn - < <(seq -f "put ${WRITTEN}x 1" 5000)
exits "so is one more key" 6 'has 10001 keys; the limit is 10000' kvcli txn - < <(seq -f 'get r/%.0f' 10000 && echo put a 2)
matches "HTTP takes a large transaction" '"outcome":"committed"' \
    "$(curl -sS "localhost:$(http_port 1)/txn" --data-binary @- <<<"{\"writes\":[$(seq -s, -f '{"key":"h/%.0f","value":"1"}' 1100)]}")"

neighbour() { until [ -e "$TMP/stop" ]; do kvcli add neighbour 1 2>&1 || echo failed; sleep 0.2; done; }
start_job neighbour >"$TMP/neighbour"
neighbour_job=$job
exits "the largest transaction commits" 0 '^$' largest 1
equals "with all its writes" "5000 1" "$(tally)"

exits "a client dies before its commit" 4 abandoned largest 2 --crash-after locks
soon "the nodes remove its locks" 60 no_locks
equals "and write nothing" "5000 1" "$(tally)"

exits "a client dies after its commit" 4 abandoned largest 3 --crash-after commit
must cluster kill 2
soon_exits "a rival sees the write, although a node has died too" 0 '^3$' kvcli --timeout 60000 get --strict "$LAST"
must cluster start 2
soon "the nodes finish the transaction" 60 no_locks
equals "with all its writes" "5000 3" "$(tally)"
touch "$TMP/stop"
wait "$neighbour_job"
lacks "requests on another key have succeeded throughout" -v '^[0-9]*$' cat "$TMP/neighbour"

# ---- backups ----

# The abandoned locks hold the backup in its last step, with the lock logs open, while the large transaction commits.
hold_backup() { run kvcli txn --crash-after locks - < <(echo put held 1 && seq -f 'if r/%.0f absent' 4001); }
must cluster wait alive 2
hold_backup
start_job kvcli --json backup "$TMP/new" >"$TMP/new.json" 2>&1
exits "it commits beside a backup" 4 abandoned largest 4 --crash-after writes
exits "the key that has the commit record can be read" 0 '^[34]$' kvcli get "$FIRST"
wait "$job"
matches "the backup is consistent" '"consistent":true' "$(cat "$TMP/new.json")"
matches "and has all of the transaction or none" '^5000 [34]$' "$(restored new)"

node=$(kvcli where "$FIRST" | grep -Po '\bn\K[1-5]\b' | head -n 1)
must cluster stop "$node"
check "a store that has had a long commit record opens again" cluster start "$node"

done_testing
