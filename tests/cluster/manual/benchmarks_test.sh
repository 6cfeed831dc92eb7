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

exits "a subset alone does not replace the tables" 1 'some rows have no results' benchmarks --only 'libkv-put|redis-get$|memory'
equals "the pages are unchanged" "$original" "$(pages)"
exits "another subset joins the saved results" 0 'Wrote ' benchmarks --only redis-hset --rounds 1 --partial
matches "the page has both runs, with ranges" \
    'Measured on .* 200 keys.*separately \(.redis-hset.*put, one client with 50 requests in flight \| [0-9,]+ \([0-9,]+ to .*HSET. \| [1-9].*one server \| [1-9]' \
    "$(<"$TMP/benchmarks.md")"
matches "the README has the headline rows" 'redis-benchmark .GET. \| [1-9].* 200 keys' "$(<"$TMP/README.md")"
equals "the text around the tables is unchanged" "$original_prose" "$(prose)"

written=$(pages)
cp "$TOP/docs/benchmarks.md" "$TOP/README.md" "$TMP"
must benchmarks --rewrite --partial
equals "the saved results give the same pages" "$written" "$(pages)"

python3 - "$TMP/results.json" <<'PYTHON'
import json, sys
results = json.load(open(sys.argv[1]))
results["redis-hset"]["ours"] = [0.001]
json.dump(results, open(sys.argv[1], "w"), indent=1)
PYTHON
must benchmarks --rewrite --partial
matches "the README also has the worst row" 'HSET. \| 0 ' "$(<"$TMP/README.md")"

written=$(pages)
sed -i 's/"failed": 0/"failed": 1/; s/200 keys/300 keys/' "$TMP/results.json"
exits "failed operations fail the run" 1 'some rows have failed operations' benchmarks --rewrite --partial
equals "failed operations leave the pages unchanged" "$written" "$(pages)"
equals "no data directory is left" '' "$(find "$TMP" -name 'bench-*')"
done_testing
