#!/usr/bin/env bash
# Sixteen clients transfer money through five gateways, while gateways and nodes are killed and the network is partitioned.
# The test injects each fault once. With KV_LONG=1, each fault hits every node, and faults overlap.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

# The gateways keep their default timeout, so that a request that a partition has swallowed ends while the test runs.
KVGATE_ARGS=
up bank
gateways=()
for i in 1 2 3 4 5; do gateways+=("$(redis_port $i):$(http_port $i)"); done
start_job python3 "$TOP/tests/gate/bank.py" "$TMP/history" "${gateways[@]}" >"$TMP/verdicts" 2>&1

transfers() { more 100 "$TMP/history"; }

kill_gateway() {
    kill -KILL "$(cat "$DIR/n$1/gate.pid")"
    transfers
    must cluster start "$1"
}

kill_node() { # Its gateway dies with it.
    must cluster kill "$1"
    transfers
    must cluster start "$1"
}

partition() { # The unlisted nodes form the other side.
    must cluster partition "$1"
    transfers
    must cluster heal
}

# Some accounts have no majority while two nodes are down, so no transfer need commit.
kill_two_nodes() {
    must cluster kill "$1" "$2"
    must cluster wait dead "$1" "$2"
    must cluster start "$1" "$2"
    transfers
}

transfers
if [ -z "${KV_LONG:-}" ]; then
    kill_gateway 1
    kill_node 2
    partition 3,4
else
    for i in 1 2 3 4 5; do
        next=$((i % 5 + 1))
        kill_gateway "$i"
        kill_node "$next"
        partition "$i"
        must cluster partition "$i,$next"
        kill_gateway $((next % 5 + 1))
        must cluster heal
        kill_two_nodes "$i" "$next"
        more 1000 "$TMP/history"
        note "round $i: $(lines_of "$TMP/history") transfers after $SECONDS s"
    done
fi

kill -TERM "$job"
wait "$job" || not_ok "the clients end without an exception"
tap cat "$TMP/verdicts"

no_locks() { for i in 1 2 3 4 5; do [ "$(stat_of $i locks_held)" = 0 ] || return 1; done; }
# A replica that has missed a release keeps the lock until its sweep, which the short form does not wait for.
[ -z "${KV_LONG:-}" ] || soon "no lock remains" 30 no_locks
done_testing
