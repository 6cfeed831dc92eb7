#!/usr/bin/env bash
# `make benchmarks` measures, saves its results and writes both pages. The sizes are tiny, so the figures mean nothing.
# modes: none
# long
# time-limit: 1800
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

cp "$TOP/docs/benchmarks.md" "$TOP/README.md" "$TMP"
benchmarks() {
    "$TOP/scripts/bench.sh" publish "$KV_BIN" --dir "$TMP" --records 200 --seconds 0.6 --rounds 2 --healing-rounds 1 --trials 1 \
        --ttl 5 --contrast tiny --results "$TMP/results.json" --page "$TMP/benchmarks.md" --readme "$TMP/README.md" "$@"
}
pages() { cat "$TMP/benchmarks.md" "$TMP/README.md"; }
prose() { pages | sed '/^<!-- .*: begin/,/^<!-- .*: end/d'; }
block() { sed -n "/^<!-- $2: begin/,/^<!-- $2: end/p" "$TMP/$1.md"; } # PAGE NAME
original=$(pages) original_prose=$(prose)

exits "an unknown row is refused" 2 'no row matches' benchmarks --only nothing
exits "a rewrite needs saved results" 2 'does not exist' benchmarks --rewrite
mkdir "$TMP/no-tools"
ln -s "$(python3 -c 'import sys; print(sys.executable)')" "$TMP/no-tools/python3"
ln -s "$(type -P bash)" "$(type -P dirname)" "$(type -P readlink)" "$TMP/no-tools"
without_tools() { PATH=$TMP/no-tools benchmarks "$@"; }
exits "the missing programs of all parts are named" 1 'not installed: gnuplot.*not installed: pgrep' without_tools
check "and nothing is measured before that" test ! -e "$TMP/results.json"

if ! command -v redis-check-rdb >/dev/null && ! PATH=$PATH:$TOP/build/valkey/bin command -v valkey-server >/dev/null; then
    skip "the measurements" "no Redis here"
    done_testing
    exit
fi

# saved EXPRESSION: evaluates Python on the saved results `s` and their rows `r`, and saves them again.
saved() {
    python3 -c 'import json, sys; from statistics import median
s = json.load(open(sys.argv[1])); r = s["rows"]
print(eval(sys.argv[2])); json.dump(s, open(sys.argv[1], "w"), indent=1)' "$TMP/results.json" "$1"
}

# The cluster with TLS cannot start, because it gets no certificates.
mkdir "$TMP/broken"
ln -s "$KV_BIN"/kv{d,gate,dns,cli,bench,sim} "$TMP/broken"
ln -s "$(type -P false)" "$TMP/broken/kvcerts"
with_broken_tls() { KV_BIN=$TMP/broken benchmarks "$@"; }
exits "a failed part does not stop the others" 1 'tls has failed.*== valkey.*some parts have failed: tls\..*--resume' \
    with_broken_tls --only '^size|tls-set|control|^libkv|gateway-get|handles-put|mset|latency|memory'
equals "the pages are unchanged" "$original" "$(pages)"
exits "a subset alone does not replace the tables" 1 'some parts have no results: locks, tls, kvrocks' benchmarks --rewrite
exits "another subset joins the saved results" 0 'Wrote ' benchmarks --only 'redis-hset|^tls$' --partial
matches "the page has both subsets, with ranges" \
    'are from .* 200 keys.*C library put, one client[^|]*\| [0-9,]+ \([0-9,]+ to .*HSET. \| [1-9].*one server \| [1-9]' "$(block benchmarks benchmarks)"
matches "TLS has its ratios" 'With TLS.*Without TLS.*GET. \| [1-9].*SET. \| [1-9].*library put \| [1-9]' "$(block benchmarks tls)"
matches "the size per key is measured" 'cache \| [0-9]+ \| [1-9].*tables \| [0-9]+ \| [1-9]' "$(block benchmarks size)"
lacks "no figure of an earlier run is left" -F '|' eval 'block benchmarks locks && block benchmarks contrast'
matches "the README has the headline rows" '\| .GET. \| [1-9].* at commit ' "$(block README benchmarks)"
equals "the text around the tables is unchanged" "$original_prose" "$(prose)"

equals "one load has one figure" 'True True' "$(saved 'r["libkv-get"]["theirs"] == r["gateway-get"]["theirs"] == r["control-get"]["theirs"]') $(
    saved 'r["redis-mset"]["theirs"] == r["redis-mset-off"]["theirs"]')"
equals "a control measures twice" True "$(saved 'all(r[name]["ours"] != r[name]["theirs"] for name in ("control-get", "control-set"))')"
equals "latency is paced at half of the slower store's throughput" "$(saved 'r["latency-p50"]["rate"]')" \
    "$(saved 'round(min(median(r["handles-put"][side]) for side in ("ours", "theirs")) / 2)')"

written=$(pages)
cp "$TOP/docs/benchmarks.md" "$TOP/README.md" "$TMP"
must benchmarks --rewrite --partial
equals "the saved results give the same pages" "$written" "$(pages)"

exits "results of another size are not mixed in" 1 'records was 200, and is 300' benchmarks --only '^size' --records 300
cp "$TMP/results.json" "$TMP/measured.json"
must saved 's["stamp"].update(commit="0ther")'
exits "nor those of another commit" 1 'another run: commit was 0ther' benchmarks --only '^size'

# ---- verdicts, from planted figures ----

must saved '[r.update({name: dict(r["redis-hset"], ours=ours, theirs=[100] * len(ours), again=sum(again, []))}) for name, ours, *again in [
    ("control-get", [80, 100]), ("control-set", [110, 100]), ("libkv-get", [120, 124]), ("libkv-put", [126, 130]),
    ("gateway-get", [90, 300]), ("redis-hset", [0.001]), ("lock-release", [70, 72], [70, 71]), ("lock-death", [90, 92]),
    ("lock-10-once", [140, 150], [140, 100]), ("lock-100-once", [60, 62], [60, 60])]]'
must saved '[r.update({name: dict(r["redis-hset"], peer="etcd", ours=[ours])}) for name, ours in [("txn-put-50", 30), ("txn-hot-put", 50)]]'
must benchmarks --rewrite --partial
matches "the noise is the controls' largest difference" 'factor of up to 1\.25' "$(block benchmarks benchmarks)"
matches "a lead needs every round, and must exceed the noise" \
    '3\.00\) \| not clearly different.*1\.24\) \| not clearly different.*1\.30\) \| faster.*0\.00 \| slower' "$(block benchmarks benchmarks)"
matches "a shorter handover leads, and a lock's own control can raise the noise" \
    '0\.72\) \| 1\.25 \| faster.*0\.92\) \| 1\.25 \| not clearly different.*1\.50\) \| 1\.50 \| not clearly different.*0\.62\) \| 1\.25 \| slower' "$(block benchmarks locks)"
matches "the README also has the worst row for each store" 'two-key transaction \| 30 \| 100 \| \|.*HSET. \| 0 \| \| 100 \|' "$(block README benchmarks)"

written=$(pages)
must saved 'r["tls-get"].update(failed=1) or s["stamp"].update(records=300)'
exits "failed operations fail the run" 1 'some rows have failed operations: tls-get' benchmarks --rewrite --partial
equals "failed operations leave the pages unchanged" "$written" "$(pages)"

# ---- all parts ----

cp "$TMP/measured.json" "$TMP/results.json"
tls=$(saved 'r["tls-get"]')
must saved 'r.update({name: dict(r["redis-hset"], failed=1) for name in ["kvrocks-get", "kvrocks-set"]})'
KVD_ARGS='--copies-after 1' run benchmarks --resume
if [[ $err = *'not installed: '* ]]; then
    skip "all parts" "scripts/deps.sh --benchmarks provides the other stores"
else
    equals "--resume completes the run" 0 "$status"
    [ "$status" = 0 ] || note "$err"
    exits "the suite http runs alone" 0 'ratio of put vs etcd.*ratio of get vs consul' \
        "$TOP/scripts/bench.sh" http "$KV_BIN" --dir "$TMP" --records 200 --seconds 1 --rounds 1
    equals "it keeps the finished parts" "$tls" "$(saved 'r["tls-get"]')"
    equals "the page has one stamp" 1 "$(grep -c ' at commit ' "$TMP/benchmarks.md")"
    matches "the locks have verdicts" 'after a release \| [1-9].*100 waiters, looping \| [1-9].*(faster|slower|different) \|.*Unfairness' "$(block benchmarks locks)"
    matches "the ranges are measured beside etcd" 'etcd, 200 keys.*Puts to one node.*Gureum, ms \| etcd, ms' "$(block benchmarks ranges)"
    matches "the contrast has its table" 'requests answered while it is down \| [0-9.]+ % \| [0-9.]+ %' "$(block benchmarks contrast)"
    equals "both pictures are drawn" 2 "$(cat "$TMP"/images/{availability,healing}.svg | grep -c '</svg>')"
    matches "HTTP is measured beside both stores" 'etcd, per second.*get \| [1-9].*Consul, per second.*get \| [1-9]' "$(block benchmarks http)"
    matches "Python is measured beside redis-py" 'redis-py, per second.*put, 16 asyncio tasks \| [1-9]' "$(block benchmarks python)"
    matches "the README leads with etcd and Consul" 'Gureum \| etcd \| Consul \| [A-Za-z]+ \|[-:|[:space:]]*HTTP put( \| [1-9][0-9,]*){3} \| \|' \
        "$(block README benchmarks)"
fi
lacks "no data directory is left" '' find "$TMP" -name 'bench-*' -o -name cluster.conf
done_testing
