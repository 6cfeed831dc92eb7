#!/usr/bin/env bash
# The page collector works during a network partition, and erases no put of the other side.
# shellcheck disable=SC2154 # lib.sh sets job
# shellcheck disable=SC2317 # The helpers of lib.sh call the functions.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "the collector's fence" "redis-tools are not installed"; done_testing; }
cluster_programs kvd

redis() { redis-cli -p "$(redis_port 2)" "$@"; }
pages() { KV_NODES=$(addr_of 2) "$KV_BIN/tests/cluster/count_pages" "$1"; }
counts() { [ "$(pages "$2")" = "$1" ]; }
is_paged() { redis rpush "$1" {1..100} && [ "$(pages "$1")" -gt 0 ]; }
start_gateway() {
    start_job kvgate --nodes "$(addr_of 2)" --datacenter us --redis "$(redis_port 2)" --timeout 2000 --lab-page-bytes 64 \
        --lab-page-grace 0 2>>"$TMP/gateway.log"
    await 30 redis ping
}
kill_gateway() { kill -KILL "$job" && wait "$job" 2>/dev/null; }
write_lists() { # KEY...
    start_gateway
    for key in "$@"; do await 30 is_paged "$key"; done
    kill_gateway
}

up fence --sync none --datacenters eu:1,us:2 --replicas eu=1,us=2
write_lists expired live untouched
live_pages=$(pages live) untouched_pages=$(pages untouched)
for key in live absent untouched; do must "$KV_BIN/tests/cluster/abandon_page" $key; done
must kvcli expire expired 1
must cluster partition eu/us
for key in expired live absent; do await 30 kvcli --nodes "$(addr_of 1)" --datacenter eu --local-quorum put $key fresh; done

start_gateway
has_at_most() { [ "$(pages "$2")" -le "$1" ]; }
soon "the majority collects an expired list" 60 counts 0 expired
soon "and the page of a dead writer beside a live root" 60 has_at_most "$live_pages" live
soon "and the page of a dead writer of an absent key" 60 counts 0 absent
soon "also where no put is waiting" 60 has_at_most "$untouched_pages" untouched
must cluster heal
for key in expired live absent; do
    soon_exits "the put of the other side survives: $key" 0 '^fresh$' kvcli --via n2 get --strict $key
done
soon_exits "a list whose root was rewritten is whole" 0 '^100$' redis lindex untouched -1
kill_gateway
done_testing
