#!/usr/bin/env bash
# modes: asan
# Local quorums in two data centres: what crosses the link, and what works while the link is cut.
# With KV_LONG=1 one queue of the relay also overflows and another crashes, so anti-entropy has to bring their writes.
# shellcheck disable=SC2317 # Functions are called by name.
# shellcheck source=tests/cluster/lib.sh
. "$(dirname "$0")/../lib.sh"
nodes_only

EU=(1 2 3) US=(4 5 6)

in_site() { local site=$1 program=$2; shift 2; "$program" --datacenter "$site" --local-quorum "$@"; }

# total STATISTIC NODE...
total() {
    local name=$1 node sum=0
    shift
    for node; do sum=$((sum + $(stat_of "$node" "$name"))); done
    echo "$sum"
}

link_bytes() { echo $(($(total datacenter_us_bytes_out "${EU[@]}") + $(total datacenter_us_bytes_in "${EU[@]}"))); }
has_keys() { [ "$(in_site "$1" kvcli scan "$2" | wc -l)" = "$3" ]; }
nothing_queued() { [ "$(total datacenter_us_relay_queued "${EU[@]}")" = 0 ]; }
sites_agree() { local eu; eu=$(in_site eu kvcli get "$1") && [ "$eu" = "$(in_site us kvcli get "$1")" ]; }
up_to_date() { [ "$(stat_of 1 datacenter_us_lag_ms) $(stat_of 4 datacenter_eu_lag_ms)" = "0 0" ]; }

# load SITE PREFIX COUNT OPTION...
load() {
    local site=$1 prefix=$2 count=$3
    shift 3
    run in_site "$site" kvbench --workload put --unique --key-prefix "$prefix" --ops "$count" --clients 4 --json --quiet "$@"
    equals "$count puts of $prefix succeed in $site" "0 0" "$status $(failures_of "$out")"
}

up sites --datacenters eu:3,us:3 --latency 20

before=$(link_bytes)
load eu direct/ 1000 --value-size 1000
load eu coordinated/ 1000 --value-size 1000 --through-nodes
soon "the relay empties its queues" 10 nothing_queued
between "each put was relayed" 2000 "$(total datacenter_us_relay_delivered "${EU[@]}")" 2200
between "each put crossed the link once" 2000000 $(($(link_bytes) - before)) $((2000 * 1000 * 19 / 10))
check "the other data centre has the puts that clients coordinated" has_keys us direct/ 1000
check "and those that nodes coordinated" has_keys us coordinated/ 1000

must cluster partition eu/us
check "a put succeeds while the link is cut" in_site eu kvcli --via n2 put both from-eu
exits "the other side proves that it lacks the key" 1 "" in_site us kvcli get both
check "the other side accepts a put of the same key" in_site us kvcli put both from-us
equals "each side reads its own write" "from-eu from-us" "$(in_site eu kvcli get both) $(in_site us kvcli get both)"
check "a counter is added to in eu" in_site eu kvcli --via n2 counter add visits 2
check "and in us" in_site us kvcli counter add visits 3
check "a scan is complete" has_keys us direct/ 1000
reaches_a_node() { run in_site eu kvcli --timeout 500 --strict get both; [ "$status" != 7 ]; }
await 30 reaches_a_node
matches "a strict get fails" '^[34]$' "$status"
check "the lag is reported" test "$(stat_of 2 datacenter_us_lag_ms)" -gt 0

load eu queued/ 300 --via n2
if [ -n "${KV_LONG:-}" ]; then
    load eu lost/ 300 --via n1
    load us dropped/ 400 --via n4 --value-size 200000
fi
must cluster kill 1
must cluster start 1
soon_exits "a node that restarts behind the cut link serves local requests" 0 from-eu in_site eu kvcli --via n1 get both

must cluster heal
soon "the relay delivers its backlog" 60 has_keys us queued/ 300
soon "the same write wins on both sides" 60 sites_agree both
soon_exits "the additions of both sides count" 0 '^5$' in_site us kvcli get visits
if [ -n "${KV_LONG:-}" ]; then
    check "the queue has overflowed" test "$(total datacenter_eu_relay_dropped "${US[@]}")" -gt 0
    soon "the lag returns to zero" 120 up_to_date
    check "the dropped writes have arrived by then" has_keys eu dropped/ 400
    check "and so have those of the crashed queue" has_keys us lost/ 300
fi

done_testing
