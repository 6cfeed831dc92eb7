#!/usr/bin/env bash
# A client that dies or hangs in the middle of its puts causes an audit, and a client that merely exits does not.
# shellcheck disable=SC2317 # functions are called by name
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

cluster_programs kvd # The test counts the clients of the nodes, so even its long form runs no gateway.
up vanished --nodes 3
doubts() { cat "$DIR"/n*/log | grep -c "event=unsettled_writes cause=$1"; }
has_doubt() { [ "$(doubts "$1")" -gt 0 ]; }
no_clients() { local i; for i in 1 2 3; do [ "$(stat_of "$i" clients)" -le 1 ] || return 1; done; }
all_healthy() { local i; for i in 1 2 3; do kvcli --via "n$i" health || return 1; done; }

must kvcli load <(seq -f $'loaded/%g\tvalue' 500)
must kvbench --workload put --ops 500 --clients 2 --pipeline 8 --quiet
must "$KV_BIN/tests/cluster/unclosed" "$KV_NODES"
await 30 no_clients
sleep 0.5 # A node looks for such clients five times per second.
equals "clients that exit start no audit" 0 "$(doubts closed)"

# vanish SIGNAL PREFIX: a client loses its link to n3, and gets the signal before it can hand its puts to a node.
vanish() {
    start_job "$KV_BIN/kvbench" --workload put --unique --key-prefix "$2" --clients 1 --pipeline 8 --rate 2000 --duration 600 \
        --quiet --side "$(addr_of 1),$(addr_of 2)" --history "$TMP/$2" >/dev/null 2>&1
    more 500 "$TMP/$2"
    kill -USR1 "$job"
    sleep 0.1
    kill "-$1" "$job"
}

# Prints the number of keys with the prefix that each node holds.
count_per_node() {
    local i
    kvcli scan "$1" | cut -f1 | sed 's/^/get --local /' >"$TMP/gets"
    for i in 1 2 3; do kvcli --json --via "n$i" <"$TMP/gets" 2>/dev/null | grep -c '"status":"ok"'; done | xargs
}

for fault in KILL/closed STOP/silent; do
    signal=${fault%/*} cause=${fault#*/}
    await 60 all_healthy
    vanish "$signal" "$cause"
    soon "after SIG$signal, a node asks for an audit" 30 has_doubt "$cause"
    soon "the audit ends" 60 all_healthy
    read -r first second third < <(count_per_node "$cause")
    between "the client's puts are stored" 500 "$first" 10000000
    equals "and every replica has all of them" "$first $first" "$second $third"
    kill -KILL "$job" 2>/dev/null
    wait "$job" 2>/dev/null
done
done_testing
