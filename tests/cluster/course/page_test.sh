#!/usr/bin/env bash
# The page of the gate, in a real browser, as a class uses it; and with a hub, where one kill takes everything down.
# Without KV_LONG=1, the test only opens both pages, looks up a key, and checks that other sites are kept out.
# KV_PICTURES=DIR saves screenshots of the first page.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

browser=$(command -v chromium || command -v chromium-browser)
node=${KV_BIN%/*}/node
if [ -z "$browser" ] || [ ! -e "$node/node_modules/playwright-core" ]; then
    skip "the page, in a browser" "no chromium, or no playwright-core; scripts/deps.sh --web installs them"
    done_testing
fi
cp "$TOP"/tests/gate/{browser,page,beside,lesson,tour,sites}.mjs "$TMP/"
ln -s "$node/node_modules" "$TMP/node_modules"

# in_browser CASE...
in_browser() {
    for case; do tap node "$TMP/page.mjs" "$browser" "http://localhost:$(http_port 1)/" "$case"; done
}
# first_page CASE...
first_page() {
    for case; do tap node "$TMP/beside.mjs" "$browser" "http://localhost:$(($(http_port 1) - 1))/" "$case" "${KV_PICTURES:-}"; done
}
# tour_case ADDRESS CASE
tour_case() { tap node "$TMP/tour.mjs" "$browser" "$1" "$2"; }

echo 'MemAvailable: 100000 kB' >"$TMP/meminfo"
export KV_MEMINFO=$TMP/meminfo
up page
export KV_DIR=$DIR KV_CLUSTER_SH=$TOP/scripts/cluster.sh
must redis-cli -p "$(redis_port 1)" hset fields a 1
must redis-cli -p "$(redis_port 1)" zadd scores 1 a
first_page little
in_browser findKey showValues strangers
matches "the gate ends what browsers say to its Redis port" 'event=client_closed' "$(cat "$DIR/n1/gate.log")"
[ -n "${KV_LONG:-}" ] || done_testing

first_page lesson reloads faultsFromInside faultsFromTerminal retries summary pictures viewers
for case in placement tour phoneTour interference; do tour_case "$(sed -n 's/^In a browser: //p' "$TMP/page.up")" "$case"; done
in_browser oddInput belowPath pictures seeItHold cutIt byKeyboard byFinger deaths grow
must cluster clean
lacks "the second cluster ends with the first" '' pgrep -f -- "--data $DIR/"
KV_MEMINFO=/proc/meminfo up changed
KV_DIR=$DIR
KV_MEMINFO=/proc/meminfo first_page downAndUp memberRemoved
must cluster clean
KVD_ARGS_n1='--zone rack' KVD_ARGS_n2='--zone rack' up central --topology central
tour_case "http://localhost:$(http_port 1)/" zones
in_browser hub
KVD_ARGS_n1='--zone rack' must cluster start 1
must cluster clean
up sites --datacenters eu:3,us:3 --latency 60
tap node "$TMP/sites.mjs" "$browser" "$(sed -n 's/^In a browser: //p' "$TMP/sites.up")" link
must cluster clean
KV_MEMINFO=/proc/meminfo up grown --nodes 2 --replicas 2
must cluster add --datacenter us --nodes 2
eval "$(cluster env)"
port=$(($(http_port 1) + 8))
must kvcli datacenter add us=2
must cluster partition default/us
tap node "$TMP/sites.mjs" "$browser" "$(sed -n 's/^In a browser: //p' "$TMP/grown.up")" cut
start_job "$KV_BIN/kvgate" --http="$port" --nodes "$(addr_of 3)" --datacenter us --local-quorum 2>"$TMP/local-gate.log"
soon "a gateway with local quorums starts" 30 curl -fsS -o /dev/null "http://localhost:$port/healthz"
tap node "$TMP/sites.mjs" "$browser" "http://localhost:$port/" cut
done_testing
