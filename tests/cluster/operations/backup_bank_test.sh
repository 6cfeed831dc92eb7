#!/usr/bin/env bash
# A backup holds all of a transaction or none of it: after its client has died, and under transfers on 1,000 accounts with one
# node down at a time. The test takes two backups under transfers, and twenty with KV_LONG=1.
# modes: release
# shellcheck disable=SC2154 # lib.sh sets out, err and status
# shellcheck disable=SC2317 # The helpers of lib.sh call the functions.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
BACKUPS=2 NEEDED=1
[ -z "${KV_LONG:-}" ] || BACKUPS=20 NEEDED=18

up spare --nodes 1 --replicas 1 --sync none
up bank --nodes 5 --sync none

# restored BACKUP PREFIX: prints the keys and values that an empty cluster gets from the backup.
restored() (
    use spare
    kvcli scan | sed 's/^/del /' | kvcli >/dev/null
    kvcli restore "$TMP/$1" >/dev/null && kvcli scan --values "$2" | sort
)

# ---- dead clients ----

new_backup() { kvcli --json backup "$(mktemp -d -p "$TMP")"; }
soon_exits "a backup of an idle cluster is consistent" 0 '"consistent":true' new_backup
for step in locks commit writes; do
    must kvcli txn put $step/b old put $step/c old
    run kvcli txn --crash-after $step put $step/a new put $step/b new del $step/c
done
exits "so is one that meets abandoned locks" 0 '"keys":6,.*"consistent":true' kvcli --json backup "$TMP/dead"
equals "it has nothing of an uncommitted transaction" "locks/b old locks/c old" "$(restored dead locks/ | xargs)"
for step in commit writes; do
    equals "and all of one whose client died after its $step" "$step/a new $step/b new" "$(restored dead $step/ | xargs)"
done
must kvcli txn put gone/a 1 put gone/b 1
must kvcli backup "$TMP/gone"
run kvcli txn --crash-after commit del gone/a del gone/b
exits "a restore sees a committed delete that is still locked" 0 '2 restored' kvcli restore --prefix gone/ "$TMP/gone"
must kvcli txn del gone/a del gone/b
exits "the backup records that it is consistent" 0 '"consistent":true,"spared":0}$' kvcli --json restore "$TMP/dead"
exits "a local backup says that it is not" 3 '"consistent":false.*not consistent, because it used local' \
    kvcli --json --local-quorum backup "$TMP/local"
exits "and so does its restore" 0 '"consistent":false.*because it used local' kvcli --json restore --partial "$TMP/local"

# ---- transfers ----

seq -f 'account/%.0f	100' 1000 | must kvcli load -
clients=()
for seed in {1..8}; do
    start_job "$KV_BIN/tests/cluster/transfers" 1000 "$seed" >>"$TMP/commits"
    clients+=("$job")
done

# In odd rounds the node is down throughout, and in even rounds it dies while the backup runs. The backups keep the default
# timeout, because they wait that long for a node that has just died.
for ((round = 1; round <= BACKUPS; round++)); do
    node=$((round % 5 + 1))
    ((round % 2 == 0)) || must cluster kill $node
    more 200 "$TMP/commits"
    start_job "$KV_BIN/kvcli" --json backup "$TMP/bank$round" >"$TMP/report$round" 2>&1
    ((round % 2 == 1)) || must cluster kill $node
    wait "$job" || grep -q 'the backup is not consistent' "$TMP/report$round" ||
        die "backup $round succeeds, or is inconsistent" "$(cat "$TMP/report$round")"
    must cluster start $node
done
kill "${clients[@]}"

consistent=0
for ((round = 1; round <= BACKUPS; round++)); do
    sed 's/^/# /' "$TMP/report$round"
    grep -q '"consistent":true' "$TMP/report$round" || continue
    consistent=$((consistent + 1))
    equals "backup $round restores the right total" 100000 "$(restored "bank$round" account/ | cut -f2 | add_up)"
done
between "enough backups are consistent" $NEEDED $consistent $BACKUPS
echo "# $(lines_of "$TMP/commits") transfers"

# ---- a restore that races with a client ----

seq -f 'race/%.0f	saved' 2000 | must kvcli load -
must kvcli backup "$TMP/race"
kvcli dump race/ | sed 's/saved$/live/' >"$TMP/live.tsv"
use spare
must kvcli fault delay 20
start_job kvcli restore "$TMP/race" --prefix race/ >/dev/null
must kvcli load "$TMP/live.tsv"
wait "$job"
equals "a restore succeeds while a client writes the same keys" 0 "$?"
exits "and overwrites none of them" 0 '^2000 equal' kvcli check "$TMP/live.tsv"

[ -n "${KV_LONG:-}" ] || done_testing

# ---- a gap in the only lock log ----

# A part holds 100,000 keys, so the backup has only done half of its work when the first part appears.
must kvcli fault clear
seq -f 'bulk/%.0f	1' 200000 | must kvcli load -
must kvcli fault slow-disk 20
start_job kvcli --json backup "$TMP/gap" >"$TMP/gap.report" 2>&1
backup=$job
abandon_transactions() { while :; do kvcli txn --crash-after commit put "gap/$RANDOM" 1 put "gap/x$RANDOM" 1; done; }
start_job abandon_transactions 2>/dev/null
within 30 test -e "$TMP/gap/part-000001" || die "the backup writes a part"
kill -STOP "$backup"
kill "$job"
cp -r "$TMP/gap" "$TMP/interrupted"
must cluster kill 1
must cluster start 1
kill -CONT "$backup"
wait "$backup"
matches "a backup that may have missed a commit starts again" 'starting again.*"consistent":true' "$(cat "$TMP/gap.report")"
exits "a resumed backup is not consistent" 3 '"consistent":false.*because it was resumed' kvcli --json backup "$TMP/interrupted"

done_testing
