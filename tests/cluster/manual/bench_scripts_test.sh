#!/usr/bin/env bash
# The benchmarks of scripts/ run, each at its smallest, three at a time. Their figures mean nothing here.
# modes: none
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
cd "$TOP" || exit

NAMES=() PIDS=() STATUS=()
# The shell forgets a job's exit status when its pid is reused, which takes less than a minute on a busy machine.
reap() {
    local i
    for i in "${!PIDS[@]}"; do
        [ -n "${STATUS[i]:-}" ] || kill -0 "${PIDS[i]}" 2>/dev/null || { STATUS[i]=0 && wait "${PIDS[i]}"; } || STATUS[i]=$?
    done
}
# begin NAME SCRIPT ARG...: in the background, with a folder of its own.
begin() {
    while [ "$(jobs -rp | wc -l)" -ge 3 ]; do sleep 0.2; done # More clusters would starve the other tests.
    reap
    scripts/"$2" "$KV_BIN" "${@:3}" --dir "$TMP/$1" >"$TMP/$1.out" 2>"$TMP/$1.err" &
    NAMES+=("$1") PIDS+=($!) JOBS+=($!)
}
# Also when the test is stopped in between.
tear_down() { find "$TMP" -name cluster.conf -printf '%h\n' | while IFS= read -r DIR; do cluster clean >/dev/null 2>&1; done; }
cp docs/benchmarks.md "$TMP"
SMALL=(--rounds 1 --seconds 1 --records 100)
begin bench bench.sh "${SMALL[@]}" --only '^put 1$'
begin json bench.sh "${SMALL[@]}" --only '^get 50 R=1$' --json --sync none
begin gossip bench.sh gossip "${SMALL[@]}" --only n2
begin entropy bench.sh entropy "${SMALL[@]}" --only default
begin keys bench.sh tls "${SMALL[@]}" --only '^put 50$'
begin copies bench.sh copies "${SMALL[@]}" --heavy
begin peers bench.sh peers "${SMALL[@]}" --rounds 2 --only '^(put 50 handles|set 50 by the gate) vs redis$' # the stores take turns
begin latency bench.sh peers "${SMALL[@]}" --only '^latency|redis batch$|MGET' --baseline "$KV_BIN"
begin datacenters bench.sh datacenters "${SMALL[@]}" --rate 100 --latency 5 --sync none
begin ordering bench.sh ordering "${SMALL[@]}" --records 2000 --seconds 0.3 --baseline "$KV_BIN"
begin collections bench.sh collections --elements 30000 --commands 100 --requests 500
KVGATE_ARGS+=' --lab-page-grace 0' begin collector bench.sh collector --records 100 --deleted 5 --seconds 1
begin batches bench.sh batches --rounds 1
begin scripts bench.sh scripts --baseline "$KV_BIN/kvgate" --rounds 1 --scripts 200
begin heartbeat bench.sh dns-heartbeat --beats 5
begin zones bench.sh dns-large --records 400
begin ranges bench.sh ranges "${SMALL[@]}" --seconds 0.2 --few-records 30 --clients 2 --rate 100 --alone --baseline "$KV_BIN" \
    --memory 1 --page "$TMP/benchmarks.md"
begin growth growth-check.sh --nodes 3 --seconds 1 --records 100 --limit 1000000
begin cold bench.sh cold "${SMALL[@]}" --records 1000
cold=$!

# The cold bench starts its nodes a second time. Fails if another cluster could take their ports in between.
ports_stay_held() (
    . scripts/cluster/ports.sh
    starts() { grep -cs event=starting "$TMP"/cold/*/ours/n1/log; }
    while kill -0 "$cold" 2>/dev/null && [ "$(starts)" != 2 ]; do
        BASE=$(sed -n 's/^BASE=//p' "$TMP"/cold/*/ours/cluster.conf 2>/dev/null)
        [ -z "$BASE" ] || ! (hold_range --nonblock && all_free 1 && [ "$(starts)" = 1 ]) || return 1
        sleep 0.1
    done
)
check "nodes that a bench restarts keep their ports" ports_stay_held

declare -A SAYS=(
    [bench]='put 1 +[1-9]'
    [json]='"name":"get 50 R=1","rounds":1,"ops_per_s":..median":[1-9]'
    [gossip]='until all do .*, 1 kills +[1-9].*called dead'
    [entropy]='put 50, default +[1-9]'
    [keys]='put 50: with keys over without +[0-9]'
    [copies]='again +[0-9.]+ s.*p99 of each read'
    [healing]='after the kill, [0-9]+ s +[0-9].*after the return.*re-replication, under load +[0-9]'
    [careless]='4,000 channels +[0-9]+ [1-9].*limited certificate +[0-9]+ [1-9]'
    [cold]='get R=2 +[1-9].*R=2: reads of the store a get +[0-9]'
    [peers]='ours: put 50 handles vs redis .*ratio .*ours: set 50 by the gate vs redis .*ratio '
    [latency]='redis batch .*ratio .*5000 puts .*[0-9] x update_p999_us.*YCSB A .*[0-9] x read_p999_us.*MGET +[1-9]'
    [datacenters]='link down +[1-9].*[0-9] x update_p99_us.*across the link +[1-9]'
    [ordering]='put +[1-9].*paxos_rounds_per_op.*set +[1-9].*hot +[1-9].*mset +[1-9].*mget +[1-9]'
    [collector]='100 lists: pages of 5 freed after +[0-9]'
    [collections]='RPUSH +[1-9].*ZRANK +[1-9].*XADD +[1-9].*LRANGE_600 +[1-9]'
    [batches]='RPUSH, 40,000 over 10,000 +[0-9].*SETBIT, pipeline over transaction +[0-9]'
    [scripts]='ratio of clients 50, keys 10000 +[0-9]'
    [heartbeat]='kvcli +[1-9].*kvdns +[0-9].*kvd +[1-9]'
    [zones]='names: import +[1-9].*set: delete the zone +[1-9]'
    [ranges]='level of 20 entries \| [0-9].*new keys, ratio to the older build \| [0-9].*longest \| [0-9].*consistent listing [1-9].*values \| [0-9]'
    [growth]='3 put x16 +[1-9].*3 get x1 +[1-9]'
)
judge() {
    local i=$1 name=${NAMES[$1]} status
    until reap && [ -n "${STATUS[i]:-}" ]; do sleep 0.1; done
    status=${STATUS[i]}
    if grep -q 'not installed: redis-server' "$TMP/$name.err"; then
        skip "$name" "no Redis here"
    elif [ "$status" = 0 ] && [[ $(<"$TMP/$name.out") =~ ${SAYS[$name]} ]]; then
        ok "$name"
    else
        not_ok "$name" "exit $status, wanted: ${SAYS[$name]}" "$(cat "$TMP/$name.err" "$TMP/$name.out")"
    fi
}
for i in "${!NAMES[@]}"; do judge "$i"; done
# This benchmark fails if a request of 8 MB times out, so it cannot share the processors with other clusters.
begin careless bench.sh careless "${SMALL[@]}" --only '^SUBSCRIBE|limited certificate'
judge $((${#NAMES[@]} - 1))
# The healing benchmark waits for idle nodes, so it also runs alone.
KVD_ARGS='--copies-after 1' begin healing bench.sh healing --seconds 1 --records 1000 --rate 100 --only load --plot "$TMP/healing.svg"
judge $((${#NAMES[@]} - 1))
matches "a few rows are not taken for a measure of the disk" 'most gets came from memory' "$(<"$TMP/cold.err")"
matches "the healing benchmark draws its plot" 'node returns.*<polyline.*p99.*</svg>' "$(<"$TMP/healing.svg")"
matches "the ranges benchmark fills its block of the page" 'ranges: begin.* at commit .*100 beyond a cache.*ranges: end' "$(<"$TMP/benchmarks.md")"
equals "and changes nothing else" "$(sed '/ranges: begin/,/ranges: end/d' docs/benchmarks.md)" "$(sed '/ranges: begin/,/ranges: end/d' "$TMP/benchmarks.md")"
lacks "no cluster is left" '' find "$TMP" -name cluster.conf

done_testing
