#!/usr/bin/env bash
# Programs of 0.7.0 are refused with advice. A cluster of 0.7.0 is upgraded in both ways of docs/operating/upgrade.md: node by node
# through 0.8.0, and by stopping completely.
# modes: none
# shellcheck disable=SC2154,SC2317 # lib.sh sets job, and functions are called by name.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../release.sh
. "$(dirname "$0")/../release.sh"

use_release "the upgrade of an older cluster" 1bb7cb22 kvd kvcli kvgate kvdns kvbench
BRIDGE=$OLD
use_release "the upgrade of an older cluster" b3840b5b kvd kvcli kvgate kvdns
REFUSAL='this cluster needs Gureum 0.8.0 or later; upgrade this program'
ADVICE='needs nodes of Gureum 0.8.0 or later'
EXPECTED_ERRORS='stopped/.*event=old_release'
TYPES=$TOP/tests/cluster/every_type.py
KVGATE_ARGS+=' --crdt-prefix crdt/'

old() { "$OLD/kvcli" --timeout "$DEADLINE_MS" "$@"; }
bridge() { "$BRIDGE/kvcli" --timeout "$DEADLINE_MS" "$@"; }

fill() { # NAME
    up_released "$1" --nodes 3
    await 30 old dns zone add example.lab
    must old dns add www.example.lab A 10.0.0.1
    redis_port 1 >"$TMP/ports"
    start_job python3 "$TYPES" write "$TMP/ports" 0 >"$TMP/rounds"
    more 45 "$TMP/rounds"
    : >"$TMP/ports"
    wait "$job" || die "0.7.0 stores every Redis type"
}
is_whole() { # WHEN
    soon "$1: the cluster is healthy" 180 kvcli health
    check "$1: every Redis type has its value" python3 "$TYPES" check "$(redis_port 2)" "$(lines_of "$TMP/rounds")"
    soon_exits "$1: the zone is served" 0 '^10.0.0.1$' dig @127.0.0.1 -p $((KV_DNS + 1)) +short www.example.lab
}
roll() { # BIN NODE...
    local i
    for i in "${@:2}"; do
        await 180 bridge health --ok-to-stop "n$i"
        restart_with "$1" "$i"
    done
}
# start_by_hand BIN NODE: cluster.sh would wait for the node to be admitted.
start_by_hand() {
    start_job "$1/kvd" --name "n$2" --data "$DIR/n$2/data" --listen "$(addr_of "$2")" 2>"$TMP/by-hand.log"
    by_hand=$job
}
stop_by_hand() { kill "$by_hand" 2>/dev/null; wait "$by_hand"; }

# ---- through 0.8.0 ----

fill rolling
exits "today's kvcli names the release that it needs" 6 "$ADVICE" kvcli get count

start_job "$BRIDGE/kvbench" --timeout "$DEADLINE_MS" --workload a --strict --records 50 --clients 4 --rate 50 --duration 3600 --json \
    --quiet --history "$TMP/history" >"$TMP/bench.json"
bench=$job
more 20 "$TMP/history"
roll "$BRIDGE" 1 2 3
roll "$KV_BIN" 1 2 3
more 20 "$TMP/history"
kill "$bench"
wait "$bench"
equals "no request failed on the way through 0.8.0" 0 "$(failures_of "$(<"$TMP/bench.json")")"
check "and the requests were linearizable" kvbench check --skew-ms "$SKEW_MS" "$TMP/history"
is_whole "after the two steps"
must cluster down

# ---- an operator overlooks 0.8.0, and then stops the cluster ----

fill stopped
must cluster stop 1
start_by_hand "$KV_BIN" 1
soon "today's node names both ways" 30 grep 'upgrade every node to 0.8.0 first, or stop all nodes' "$TMP/by-hand.log"
soon_exits "the old nodes go on without it" 0 '^1$' old --nodes "$(addr_of 2)" add meanwhile 1
stop_by_hand
must cluster stop 2 3

install_programs "$KV_BIN"
must cluster start 1 2

# ---- programs of 0.7.0 ----

start_by_hand "$OLD" 3
soon "a node that was left out of the upgrade is refused" 30 grep -F "$REFUSAL" "$TMP/by-hand.log"
soon "and the members name it" 30 grep 'event=old_release peer=n3' "$(log_of 1)"
stop_by_hand
must cluster start 3
is_whole "after the stop"
equals "the write that n1 missed is there" 1 "$(kvcli --via n1 get --strict meanwhile)"

exits "an old kvcli is refused" 6 "$REFUSAL" old put refused 1
start_job "$OLD/kvgate" --redis $(($(http_port 1) + 50)) --timeout 2000 2>"$TMP/gateway.log"
soon "so is an old gateway" 30 grep -F "$REFUSAL" "$TMP/gateway.log"
matches "which passes the advice to its clients" "$REFUSAL" "$(redis-cli -p $(($(http_port 1) + 50)) set refused 1)"
kill "$job"
wait "$job"
exits "neither has written anything" 1 'not found' kvcli get --strict refused
done_testing
