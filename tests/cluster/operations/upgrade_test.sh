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

use_release "from the release to today" previous kvd kvcli
old() { "$OLD/kvcli" --timeout "$DEADLINE_MS" "$@"; }
new() { kvcli --timeout "$DEADLINE_MS" "$@"; }

up_released upgrade
awk 'BEGIN { for (i = 0; i < 1000; i++) print "key" i "\tvalue " i }' </dev/null >"$TMP/keys.tsv"
must old load "$TMP/keys.tsv"
must old del key7
sed -i '/^key7\t/d' "$TMP/keys.tsv"
start_job kvbench --timeout "$DEADLINE_MS" --workload a --records 300 --clients 4 --rate 200 --duration 900 --json --history "$TMP/a.jsonl" >"$TMP/a.json"
load=$job

# Today's watcher begins at the old nodes, and stays throughout the upgrade.
has_reported() { grep -q "\"event\":\"$1\".*\"key\":\"$2\"" "$TMP/watched"; } # EVENT KEY
must old put old/listed value
start_job kvcli --json follow old >"$TMP/watched" 2>"$TMP/watch.log"
watcher=$job
soon "today's watcher lists the keys of the old nodes" 30 has_reported put old/listed
must old del old/listed
soon "it reports a delete" 30 has_reported deleted old/listed
must old put old/brief value --ttl 1
soon "and an expiry" 30 has_reported expired old/brief

# A sixth takes over, but for what n1 has.
phase_is() { new --json status | grep -q "\"phase\":\"$1\""; }
must cluster stop 1
must cluster add --no-wait
soon "n6 begins to join" 30 phase_is pending

# On a slow machine, a node is down for 20 s and is left out of the join. It then restarts itself once.
EXPECTED_ERRORS='event=exit status=not_member .* excluded from the current ring change'
export KVD_ARGS='--replace-after 3600'
install_programs "$KV_BIN"
for i in 1 2 3 4 5 6; do
    more 100 "$TMP/a.jsonl"
    must cluster stop "$i"
    must new put "new$i" "while n$i was away"
    must old put "old$i" "while n$i was away"
    cluster start "$i" >/dev/null 2>&1 || must cluster start "$i"
    must cluster wait alive "$i"
    equals "n$i runs today's kvd" "$(readlink -f "$KV_BIN/kvd")" "$(readlink "/proc/$(pid_of "$i")/exe")"
    [ "$i" != 1 ] || for node in n1 n2; do
        exits "$node refuses a range while members are old" 6 'needs Gureum 0.9.0 or later' new --via $node scan key --sort
        exits "$node refuses an increment with a TTL" 6 'needs Gureum 0.9.0 or later' new --via $node add window 1 --ttl 600
    done
    exits "n$i: the old kvcli reads what the new one wrote" 0 "^while n$i was away\$" old --via "n$i" get "new$i"
    exits "n$i: and the other way round" 0 "^while n$i was away\$" new --via "n$((i % 6 + 1))" get "old$i"
    soon "n$i gets its hints" 20 no_hints
    equals "n$i: conditional writes of both releases count once" "$((2 * i))" "$(old add count 1 >/dev/null && new add count 1)"
done
soon "the join ends when all are of today" 60 phase_is stable
for i in 1 2 3 4 5 6; do soon "the watcher has the write that n$i missed" 30 has_reported put "old$i"; done
soon_exits "ranges work when all are of today" 0 '^key999.*--after key999$' new scan key --reverse --limit 1
soon_exits "so does an increment with a TTL, and the refused ones have not counted" 0 '^1$' new add window 1 --ttl 600
kill "$watcher"
equals "with n6" 6 "$(new ring --tsv | wc -l)"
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
