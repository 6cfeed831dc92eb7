#!/usr/bin/env bash
# Two of three nodes restart, and one of their wall clocks is a minute slow. The cluster time steps forward when the third node
# starts, so no TTL may begin before that.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up slow_clock --nodes 3
must kvcli put old value --ttl 600
redis() { redis-cli -p "$(redis_port 2)" "$@"; }
has_redis() { command -v redis-cli >/dev/null; }

must cluster kill 1 2 3
killed_ms=$(now_ms)
has_outlasted_floor() { (($(now_ms) - killed_ms > 2000)); }
await 30 has_outlasted_floor
KVD_ARGS_n1=--clock-skew=-60000 must cluster start 1 2

soon "two nodes take a write without a TTL" 30 kvcli put plain value
exits "they refuse a put with a TTL, and name the cause" 3 'wall clocks .* disagree' kvcli put new value --ttl 600
exits "they refuse a new TTL for a key" 3 'wall clocks .* disagree' kvcli expire old 600
equals "an older TTL has not ended" value "$(kvcli --strict get old)"
if has_redis; then
    writes_hash() { [[ $(redis hset hash field value other value) = [012] ]]; } # The other field keeps the key without a TTL.
    soon "the gateway writes a hash" 30 writes_hash
    matches "the gateway refuses the TTL of a field" '^UNAVAILABLE a TTL cannot begin' "$(redis hexpire hash 600 fields 1 field)"
    matches "also in a script" 'a TTL cannot begin' "$(redis eval "return redis.call('hexpire', KEYS[1], 600, 'fields', 1, 'field')" 1 hash)"
else
    skip "Redis clients" "redis-tools are not installed"
fi
soon "a node logs the disagreement" 30 grep -q event=clocks_disagree "$(log_of 2)"

must cluster start 3
for node in n1 n2 n3; do
    soon "$node takes a TTL once a third clock is known" 30 kvcli --via $node put "new-$node" value --ttl 600
done
if has_redis; then
    sets_field_ttl() { [ "$(redis hexpire hash 600 fields 1 field)" = 1 ]; }
    soon "the gateway takes the TTL of a field" 30 sets_field_ttl
fi
done_testing
