#!/usr/bin/env bash
# Under load one node is killed, then a second, then both come back. No operation fails, nothing acknowledged is lost,
# and what was hinted for the two reaches them.
# make test
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up kill
must kvbench --timeout "$DEADLINE_MS" --load --records 5000 --clients 32 --workload put --ops 1 --pipeline 16 --json

bench() { exec kvbench --timeout "$DEADLINE_MS" --duration 600 --json "$@"; }
start_job bench --workload a --records 5000 --clients 32 --rate 1500 --history "$TMP/a.jsonl" >"$TMP/a.json"
load=$job
start_job bench --workload put --unique --records 1 --key-prefix once- --clients 8 --rate 150 --seed 2 --history "$TMP/once.jsonl" >"$TMP/once.json"
once=$job
more 1000 "$TMP/a.jsonl"
cluster kill 2
more 3000 "$TMP/a.jsonl"
cluster kill 4
more 3000 "$TMP/a.jsonl"
must cluster wait dead 2 4
more 1000 "$TMP/a.jsonl"
must cluster start 2 4

# ---- hints reach the returned, while the load goes on ----

soon "no hint waits any more on any node" 30 no_hints
handed=0
for i in 1 3 5; do handed=$((handed + $(stat_of "$i" hints_handed_over))); done
between "hints were handed over" 100 "$handed" 1000000
check "the returned are seen alive by all" cluster wait alive 2 4
kill -TERM "$load" "$once" # in peace
wait "$load" "$once"

note "$(cat "$TMP/a.json")"
cat "$TMP/a.jsonl" "$TMP/once.jsonl" >"$TMP/all.jsonl"
lacks "all $(wc -l <"$TMP/all.jsonl") operations are ok or not_found" -vE '"status":"(ok|not_found)"' cat "$TMP/all.jsonl"

# ---- nothing acknowledged is lost ----

run kvbench check --skew-ms "$SKEW_MS" "$TMP/a.jsonl"
matches "no acknowledged put is lost" ' acknowledged: 0 lost' "$out$err"
note "$out"
run kvbench check --skew-ms "$SKEW_MS" "$TMP/once.jsonl"
matches "every acknowledged key of those written once is there" ' acknowledged: 0 lost' "$out$err"
note "$out"
# That check can fail: a history with a put that never was.
printf '{"client":0,"op":"put","key":"never","value":"c0-1","start_ns":1,"end_ns":2,"status":"ok"}\n' >"$TMP/never.jsonl"
exits "a put that never reached the store counts as lost" 1 'acknowledged: 1 lost' kvbench check "$TMP/never.jsonl"

# ---- the returned nodes' own copies ----

# copies NODE: of all keys that it is a home of, looks up its own copy and what a majority says.
copies() {
    local node=$1
    sed 's/^/where /' "$TMP/keys" | kvcli --json |
        grep "\"homes\":\[[^]]*\"$node\"" | cut -d '"' -f 4 >"$TMP/keys-$node"
    sed 's/^/get /' "$TMP/keys-$node" | kvcli --json --via "$node" | version >"$TMP/majority-$node"
    sed 's/.*/get & --local/' "$TMP/keys-$node" | kvcli --json --via "$node" | version >"$TMP/local-$node"
}
# Key, value and stamp of each answer.
version() { grep -oE '"(key|value|stamp)":"[^"]*"'; }

sed -n 's/.*"op":"put","key":"\([^"]*\)".*"status":"ok".*/\1/p' "$TMP/all.jsonl" | sort -u >"$TMP/keys"
all=$(wc -l <"$TMP/keys")
# The last puts may be on their way to some homes when a majority has them: then it is looked up again.
has_newest() { cmp "$TMP/majority-$1" "$TMP/local-$1" || { copies "$1"; return 1; }; }
copies n2 &
copies n4
wait $!
for node in n2 n4; do
    keys=$(wc -l <"$TMP/keys-$node")
    between "$node is a home of its share of the keys" $((all / 2)) "$keys" $((all * 3 / 4))
    equals "a majority has a value for each of them" "$keys" "$(grep -c '^"value"' "$TMP/majority-$node")"
    soon "$node has its own newest copy of all $keys" 10 has_newest "$node"
done

done_testing
