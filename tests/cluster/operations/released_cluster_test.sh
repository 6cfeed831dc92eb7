#!/usr/bin/env bash
# Today's programs start on the data directories that a cluster of each release has left after a crash, and find every value.
# tests/release/record.sh makes the archives. The test has a private network, because the recorded rings name their ports.
# long
# shellcheck disable=SC2317 # The helpers of lib.sh call the functions.
if [ -z "${KV_PRIVATE_NET:-}" ] && unshare -rn ip link set lo up 2>/dev/null; then
    KV_PRIVATE_NET=1 exec unshare -rn "$0"
fi
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

[ -n "${KV_PRIVATE_NET:-}" ] || { skip "the clusters of the releases" "this user cannot create a network namespace"; done_testing; }
must ip link set lo up
command -v redis-cli >/dev/null || { skip "the clusters of the releases" "redis-tools are not installed"; done_testing; }
FAR=4000000000
export KVD_ARGS='--repair-interval 0'

since() { printf '%s\n' "$1" "$version" | sort -VC; }
redis() { redis-cli -p "$(redis_port 1)" "$@" | xargs; }
sorted() { "$@" 2>/dev/null | xargs -n 1 | sort | xargs; }
total_of() { for node in "${@:2}"; do stat_of "$node" "$1"; done | add_up; }
values() { kvcli get "$@" | cut -f2 | sort | uniq -c | xargs; }
resolve() { dig @127.0.0.1 -p $((KV_DNS + 1)) +short "$@" | sort | xargs; }
# has TEXT EXPECTED COMMAND...
has() { equals "$version: $1" "$2" "$("${@:3}" 2>&1)"; }
elements() { seq -f "${1:-%0300.0f}" 100 | xargs; }

open_cluster() {
    local layout=(--nodes 4)
    ! since 0.4.0 || layout=(--datacenters 'eu:3,us:1' --replicas 'eu=2,us=1')
    up "$version" "${layout[@]}" --base-port 7600
    must cluster stop 1 2 3 4
    rm -r "$DIR"/n{1..4}/data
    must tar -xf "$TOP/tests/release/clusters/$version.tar.xz" -C "$DIR"
    KVD_ARGS_n2='--index on' must cluster start 1 2 4
}

# hints_waiting is only an upper bound, because the nodes hint a key again when they resolve its abandoned lock.
check_hints() {
    local key missed
    missed=$(for key in {1..30}; do kvcli where "key/$key"; done | grep -cE '^homes.* n3( |$)')
    between "$version: n3 has missed some of the recorded writes" 10 "$missed" 30
    between "$version: the hints for n3 are found" "$missed" "$(total_of hints_waiting 1 2 4)" 1000
    must cluster start 3
    soon "$version: no hint remains" 60 no_hints
    between "$version: they were handed over" "$missed" "$(total_of hints_handed_over 1 2 4)" 10000
    soon "$version: the cluster is healthy" 60 kvcli health
}

check_plain_keys() {
    local key node expected found=() wanted=()
    for key in {1..40}; do
        expected="old $key"
        ((key > 30)) || expected=''
        ((key > 20)) || expected="new $key"
        for node in $(kvcli --json where "key/$key" | grep -Po '"homes":\[.*?\]' | grep -o 'n[1-4]'); do
            wanted+=("$node key/$key $expected")
            found+=("$node key/$key $(kvcli --via "$node" get --local "key/$key" 2>/dev/null)")
        done
    done
    equals "$version: each key has three replicas" 120 "${#found[@]}"
    lacks "$version: each replica has the last put or delete" '' diff <(printf '%s\n' "${wanted[@]}") <(printf '%s\n' "${found[@]}")
    has "a scan lists those keys" "$(sorted echo key/{{1..20},{31..40}})" sorted kvcli scan key/
    has "a key with a distant expiry has its value" value redis get lasting
    between "$version: and its expiry" $((FAR - 600)) "$(redis expiretime lasting)" $((FAR + 600))
}

check_zone() {
    soon_exits "$version: the zone is served" 0 '^10 mail.example.lab. 10.0.0.40$|^10 10.0.0.40 mail' resolve www.example.lab A example.lab MX
    has "without its deleted and expired records" '' resolve gone.example.lab expired.example.lab
    has "its export has every record" 'A A MX NS SOA' sorted record_types # The second address is that of the name server.
    must kvcli dns add www.example.lab A 10.0.0.41
    soon_exits "$version: the zone continues" 0 '^10.0.0.40 10.0.0.41$' resolve www.example.lab
}
record_types() { kvcli dns export example.lab | grep -Po '\sIN\s+\K\S+'; }

check_small_collections() {
    has "a hash" '1 2 2' redis <<<$'hmget small/hash a b\nhlen small/hash'
    has "a list" 'a b c' redis lrange small/list 0 -1
    has "a set" 'a b' sorted redis smembers small/set
    has "a sorted set" 'a 1.5 b 2' redis zrange small/zset 0 -1 withscores
    has "a second database" second redis -n 1 get key
    ! since 0.4.0 || has "field TTLs" "1 2 -1 $FAR -2" redis <<<$'hmget fields permanent lasting expired\nhexpiretime fields fields 3 permanent lasting expired'
    ! since 0.5.0 || has "a stream" '1-1 f a 2-1 f b' redis xrange small/stream - +
}

check_mergeable_keys() {
    has "siblings" 'eggs milk' sorted kvcli get cart
    has "a counter" 7 kvcli get hits
    has "a set of the store" 'a b' sorted kvcli get tags
}

no_locks() { [ "$(total_of locks_held 1 2 3 4)" = 0 ]; }
check_transactions() {
    local step
    soon "$version: the nodes resolve the abandoned locks" 60 no_locks
    between "$version: which they have found in their stores" 1 "$(total_of locks_swept 1 2 3 4)" 10000
    for step in first-lock locks; do has "a transaction that was abandoned after its $step is aborted" '2 old' values "$step"/{1,2}; done
    for step in commit writes; do has "a transaction that was abandoned after its $step is applied" '2 new' values "$step"/{1,2}; done
    ! since 0.6.0 || has "so is one with a long commit record" '120 new' values large/{1..120}
    ! since 0.9.0 || has "a series with private primaries has left its last values" '2 20' values series/{1,2}
    ! since 0.9.0 || has "and no other key" 'series/1 series/2' sorted kvcli scan series/
    check "$version: a new transaction builds on them" kvcli txn if locks/1 = old if commit/1 = new put locks/1 today put commit/1 today
}

check_paged_collections() {
    local n zset=() stream=()
    for n in {1..100}; do zset+=("$(printf '%0300d %d' "$n" "$n")") stream+=("$(printf '%d-1 f %0300d' "$n" "$n")"); done
    exits "$version: the pages are whole" 0 ' 5 whole, 0 damaged' kvcli collections check
    has "a paged list" "$(elements)" redis lrange paged/list 0 -1
    has "a paged hash" "$(elements) 100" redis <<<"hmget paged/hash $(elements %.0f)"$'\nhlen paged/hash'
    has "its field TTL" "-1 $FAR" redis hexpiretime paged/hash fields 2 6 7
    has "a paged set" "$(elements)" sorted redis smembers paged/set
    has "a paged sorted set" "${zset[*]}" redis zrange paged/zset 0 -1 withscores
    has "a paged stream" "${stream[*]}" redis xrange paged/stream - +
    has "its consumer group" '1 2-1 2-1 anna 1' redis xpending paged/stream workers
    has "which continues" "paged/stream ${stream[2]}" redis xreadgroup group workers anna count 1 streams paged/stream '>'
    has "a paged list grows" "101 $(elements) today" redis <<<$'rpush paged/list today\nlrange paged/list 0 -1'
}

check_lock() {
    local token
    token=$(kvcli get released-token)
    exits "$version: a released lock has its token" 0 "token=${token:-none} " kvcli get released
    between "$version: the next holder gets a higher one" $((token + 1)) "$(kvcli lock released -- printenv KV_LOCK_TOKEN)" $((1 << 53))
}

for version in $(sed -n 's/^| \([0-9.]*\) | .*/\1/p' "$TOP/docs/changelog.md"); do
    open_cluster
    check_hints
    check_plain_keys
    if since 0.3.0; then
        check_zone
        check_small_collections
    fi
    if since 0.4.0; then
        exits "$version: the ring has its data centres" 0 'eu +3 +2 .*us +1 +1 ' kvcli datacenter list
        check_mergeable_keys
        check_transactions
    fi
    ! since 0.6.0 || check_paged_collections
    ! since 0.7.0 || equals "$version: n2 uses its recorded index" '2 0' "$(stat_of 2 index_state) $(grep -c index_building "$(log_of 2)")"
    ! since 0.9.0 || check_lock
    must cluster down
done
done_testing
