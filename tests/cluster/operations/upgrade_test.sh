#!/usr/bin/env bash
# A cluster of the last release becomes one of today, node by node and under load, in the middle of a join, while its old
# kvcli and today's are used side by side.
# modes: release
# long
# shellcheck disable=SC2154 # lib.sh sets out, err and status
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../release.sh
. "$(dirname "$0")/../release.sh"

RELEASE=${KV_RELEASE:-previous} # make test-long also upgrades from each older release.
use_release "from the release to today" "$RELEASE" kvd kvcli
old() { "$OLD/kvcli" --timeout "$DEADLINE_MS" "$@"; }
new() { kvcli --timeout "$DEADLINE_MS" "$@"; }

# By its own script; ours goes on with what that has left.
use upgrade
CLUSTERS+=("$DIR")
must "$OLD/../../scripts/cluster.sh" up --bin "$OLD" --base-port auto --timeout $((30 * PATIENCE)) --dir "$DIR"
use upgrade
awk 'BEGIN { for (i = 0; i < 1000; i++) print "key" i "\tvalue " i }' </dev/null >"$TMP/keys.tsv"
must old load "$TMP/keys.tsv"
must old del key7
sed -i '/^key7\t/d' "$TMP/keys.tsv"
start_job kvbench --timeout "$DEADLINE_MS" --workload a --records 300 --clients 4 --rate 200 --duration 900 --json --history "$TMP/a.jsonl" >"$TMP/a.json"
load=$job

# Today's watcher begins at the old nodes, and stays throughout the upgrade. The two oldest releases have no watches.
watches() { [[ $RELEASE != @(f693ebd|3e7f7cb) ]]; }
has_reported() { grep -q "\"event\":\"$1\".*\"key\":\"$2\"" "$TMP/watched"; } # EVENT KEY
if watches; then
    must old put old/listed value
    start_job kvcli --json follow old >"$TMP/watched" 2>"$TMP/watch.log"
    watcher=$job
    soon "today's watcher lists the keys of the old nodes" 30 has_reported put old/listed
    must old del old/listed
    soon "it reports a delete" 30 has_reported deleted old/listed
    must old put old/brief value --ttl 1
    soon "and an expiry" 30 has_reported expired old/brief
fi

# A sixth takes over, but for what n1 has.
phase_is() { new --json status | grep -q "\"phase\":\"$1\""; }
must cluster stop 1
must cluster add --no-wait
soon "n6 begins to join" 30 phase_is pending

# Today's gateway runs key by key what the release could, and refuses what needs a transaction.
redis_without_transactions() {
    local port=$(($(http_port 1) + 50)) gateway
    command -v redis-cli >/dev/null || return 0
    start_job kvgate --redis "$port" --strict --timeout "$DEADLINE_MS" 2>"$TMP/gateway.log"
    gateway=$job
    within 10 redis-cli -p "$port" ping || die "today's gateway starts" "$(cat "$TMP/gateway.log")"
    equals "commands on several keys work beside old nodes" 'OK 1 2 1 OK QUEUED QUEUED OK 2 UNSUPPORTED 3' \
        "$(printf '%s\n' 'mset r1 1 r2 2' 'mget r1 r2' 'bitop or r3 r1 r2' multi 'set r1 5' 'get r2' exec 'rename r1 r4' \
            'del r1 r2 r3' | redis-cli -p "$port" | awk 'NF { print $1 }' | xargs)"
    kill -TERM "$gateway"
    wait "$gateway"
}

write_101() { seq -f 'put wide/%.0f 1' 101 | new txn -; }

# On a slow machine, a node is down for 20 s and is left out of the join. It then restarts itself once.
EXPECTED_ERRORS='event=exit status=not_member .* excluded from the current ring change'
export KVD_ARGS='--replace-after 3600'
sed -i "s|^BIN=.*|BIN=$(printf %q "$KV_BIN")|" "$DIR/cluster.conf"
for i in 1 2 3 4 5 6; do
    more 100 "$TMP/a.jsonl"
    must cluster stop "$i"
    must new put "new$i" "while n$i was away"
    must old put "old$i" "while n$i was away"
    cluster start "$i" >/dev/null 2>&1 || must cluster start "$i"
    must cluster wait alive "$i"
    equals "n$i runs today's kvd" "$(readlink -f "$KV_BIN/kvd")" "$(readlink "/proc/$(pid_of "$i")/exe")"
    exits "n$i: the old kvcli reads what the new one wrote" 0 "^while n$i was away\$" old --via "n$i" get "new$i"
    exits "n$i: and the other way round" 0 "^while n$i was away\$" new --via "n$((i % 6 + 1))" get "old$i"
    soon "n$i gets its hints" 20 no_hints
    if [[ $RELEASE = @(previous|daee8515|303aa7f8|bbbcb717) ]]; then
        [[ $i != 3 || $RELEASE = @(previous|daee8515) ]] || exits "101 writes in a transaction wait for the upgrade" 6 'needs 0.6.0 or later on every member' write_101
        equals "n$i: conditional writes of both releases count once" "$((2 * i))" "$(old add count 1 >/dev/null && new add count 1)"
        continue
    fi
    [ "$i" != 1 ] || exits "slowlog names the nodes that are too old for it" 6 'n2 runs a release before 0.4.0' new slowlog n2
    if [ "$RELEASE" = 28698f5 ]; then
        equals "n$i: conditional writes of both releases count once" "$((2 * i))" "$(old add count 1 >/dev/null && new add count 1)"
        [ "$i" != 4 ] || redis_without_transactions
        [ "$i" != 4 ] || for via in n1 n5; do
            soon_exits "health via $via succeeds, and names the old nodes" 0 \
                '^every partition has 3 replicas; n5, n6 run a release before 0.4.0' new --via "$via" health
        done
        continue
    fi
    [ "$i" = 6 ] || soon_exits "the change says what it waits for" 0 ': join n6 .*\(waits until these nodes run 0.3.0 or later:.* n6\)' new --via n1 status
    [ "$i" = 6 ] || soon_exits "and what becomes of members that stay away does, too" 0 'no member is evicted until .*n6 (is|are) upgraded' new --via n1 status
done
soon "the join ends when all are of today" 60 phase_is stable
if watches; then
    for i in 1 2 3 4 5 6; do soon "the watcher has the write that n$i missed" 30 has_reported put "old$i"; done
    kill "$watcher"
fi
equals "with n6" 6 "$(new ring --tsv | wc -l)"
equals "a refused transaction has written nothing" '' "$(new scan wide/)"
soon "101 writes in a transaction work after the upgrade" 30 write_101
more 100 "$TMP/a.jsonl"
kill -TERM "$load"
wait "$load"
note "$(cat "$TMP/a.json")"
equals "no operation failed" 0 "$(failures_of "$(cat "$TMP/a.json")")"
run kvbench check --skew-ms "$SKEW_MS" "$TMP/a.jsonl"
matches "no acknowledged put is lost" ' acknowledged: 0 lost' "$out"
exits "all that the release stored is there" 0 '^999 equal' new check "$TMP/keys.tsv"
exits "but what it deleted" 1 '' new get key7
exits "repair finds all copies alike" 0 '' new repair

# ---- what was written for the release: scripts and programs ----

# Of JSON its names and texts: numbers and the node that was asked differ from call to call, and names may be added.
alike() { sed -E 's/:("n[0-9]+"|[0-9.]+)//g' <<<"$1"; }
for words in 'get key1' 'get key7' 'scan key99' 'ring --tsv' 'where key1' '--json get key1' '--json get key7' 'get' 'put a' 'fly'; do
    read -ra line <<<"$words"
    run old "${line[@]}"
    was=$status:$out
    run new "${line[@]}"
    equals "kvcli $words answers as it did" "$(alike "$was")" "$(alike "$status:$out")"
done
old dump key >"$TMP/old.dump"
exits "an old dump can be loaded" 0 '^999 loaded, 0 failed' new load "$TMP/old.dump"

sed -n '/^ \* \[example\]/,/^ \* \[example end\]/s/^ \*     //p' "$OLD/../../include/kv.h" |
    sed "s/127\.0\.0\.1:7601,127\.0\.0\.1:7602/$KV_NODES/; s/timeout_ms = 1000/timeout_ms = $DEADLINE_MS/" >"$TMP/example.c"
check "the example of its manual compiles" "${CC:-gcc}" -std=gnu11 -Wall -Werror -I"$TOP/include" -o "$TMP/example" "$TMP/example.c" \
    -L"$KV_BIN" -lkv -luv -lprotobuf-c -llz4 -lm
exits "and runs" 0 'put: ok, 2 of 2 acknowledged.*greeting = hello, cloud, said n' "$TMP/example"

done_testing
