#!/usr/bin/env bash
# `make benchmarks` measures, saves its results and writes both pages. The sizes are tiny, so the figures mean nothing.
# modes: none
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

cp "$TOP/docs/benchmarks.md" "$TOP/README.md" "$TMP"
benchmarks() {
    "$TOP/scripts/bench.sh" publish "$KV_BIN" --dir "$TMP" --records 200 --seconds 0.2 --rounds 2 --results "$TMP/results.json" \
        --page "$TMP/benchmarks.md" --readme "$TMP/README.md" "$@"
}
pages() { cat "$TMP/benchmarks.md" "$TMP/README.md"; }
prose() { pages | sed '/benchmarks: begin/,/benchmarks: end/d'; }
original=$(pages) original_prose=$(prose)

exits "an unknown row is refused" 2 'no row matches' benchmarks --only nothing
exits "a rewrite needs saved results" 2 'does not exist' benchmarks --rewrite
mkdir "$TMP/no-peers"
ln -s "$(python3 -c 'import sys; print(sys.executable)')" "$TMP/no-peers/python3"
ln -s "$(type -P bash)" "$(type -P dirname)" "$(type -P readlink)" "$TMP/no-peers"
without_peers() { PATH=$TMP/no-peers benchmarks "$@"; }
exits "a missing peer is named" 1 'not installed: etcd.*deps.sh --peers' without_peers --only txn

if ! command -v redis-check-rdb >/dev/null && ! command -v valkey-server >/dev/null; then
    skip "the measurements" "no Redis here"
    done_testing
    exit
fi

exits "a subset alone does not replace the tables" 1 'some rows have no results' benchmarks --seconds 0.7 \
    --only 'control|libkv|gateway-get|handles-put|mset|latency|memory'
equals "the pages are unchanged" "$original" "$(pages)"
exits "another subset joins the saved results" 0 'Wrote ' benchmarks --only redis-hset --rounds 1 --partial
matches "the page has both runs, with ranges" \
    'Measured on .* 200 keys.*separately \(.redis-hset.*put, one client with 50 requests in flight \| [0-9,]+ \([0-9,]+ to .*HSET. \| [1-9].*one server \| [1-9]' \
    "$(<"$TMP/benchmarks.md")"
matches "the README has the headline rows" '\| .GET. \| [1-9].* 200 keys' "$(<"$TMP/README.md")"
equals "the text around the tables is unchanged" "$original_prose" "$(prose)"

# saved EXPRESSION: evaluates Python on the saved results `r`, and saves them again.
saved() {
    python3 -c 'import json, sys; from statistics import median
r = json.load(open(sys.argv[1])); print(eval(sys.argv[2])); json.dump(r, open(sys.argv[1], "w"), indent=1)' "$TMP/results.json" "$1"
}
equals "one load has one figure" 'True True' "$(saved 'r["libkv-get"]["theirs"] == r["gateway-get"]["theirs"] == r["control-get"]["theirs"]') $(
    saved 'r["redis-mset"]["theirs"] == r["redis-mset-off"]["theirs"]')"
equals "a control measures twice" True "$(saved 'all(r[name]["ours"] != r[name]["theirs"] for name in ("control-get", "control-set"))')"
equals "latency is paced at half of the slower store's throughput" "$(saved 'r["latency-p50"]["rate"]')" \
    "$(saved 'round(min(median(r["handles-put"][side]) for side in ("ours", "theirs")) / 2)')"

written=$(pages)
cp "$TOP/docs/benchmarks.md" "$TOP/README.md" "$TMP"
must benchmarks --rewrite --partial
equals "the saved results give the same pages" "$written" "$(pages)"

must saved '[r[name].update(ours=ours, theirs=[100] * len(ours)) for name, ours in {"control-get": [80, 100], "control-set": [110, 100],
    "libkv-get": [120, 124], "libkv-put": [126, 130], "gateway-get": [90, 300], "redis-hset": [0.001]}.items()]'
must benchmarks --rewrite --partial
matches "the noise is the controls' largest difference" 'factor of up to 1\.25' "$(<"$TMP/README.md")"
matches "a lead needs every round, and must exceed the noise" \
    '3\.00\) \| within the noise.*1\.24\) \| within the noise.*1\.30\) \| faster.*0\.00 \| slower' "$(<"$TMP/benchmarks.md")"
matches "the README also has the worst row" 'HSET. \| 0 ' "$(<"$TMP/README.md")"

written=$(pages)
sed -i 's/"failed": 0/"failed": 1/; s/200 keys/300 keys/' "$TMP/results.json"
exits "failed operations fail the run" 1 'some rows have failed operations' benchmarks --rewrite --partial
equals "failed operations leave the pages unchanged" "$written" "$(pages)"
equals "no data directory is left" '' "$(find "$TMP" -name 'bench-*')"
done_testing
