#!/usr/bin/env bash
# Measures how the cost of a batch on one key grows, and what a pipeline costs beside a transaction.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=bench-lib.sh
. scripts/bench/bench-lib.sh

usage() {
    cat <<'TEXT'
usage: scripts/bench/bench-batches.sh [OPTION...] BIN

Sends batches of commands on one key through BIN/kvgate. Prints the gateway's CPU time for a transaction of 40,000 commands
divided by that for 10,000, and the duration of 1,000 pipelined commands divided by that of the same transaction.

  --rounds N          rounds per command (default 5)
  --dir DIR           directory for the nodes' data (default build/bench-batches)
  --help              print this help
TEXT
}

BIN='' ROUNDS=5 DIR=build/bench-batches
# shellcheck disable=SC2034 # take_options reads them
declare -A VALUES=([--rounds]=ROUNDS [--dir]=DIR) FLAGS=()
take_options "$@"
need_nodes kvd kvcli kvgate
nodes_up "$BIN" "$DIR" --nodes 3

PORT=$((NODE_BASE + 351))
"$BIN/kvgate" --redis "$PORT" --nodes "$KV_NODES" --log error &
GATEWAY=$!
trap 'kill "$GATEWAY"; scripts/cluster.sh clean --dir "$DIR" >/dev/null; rm -rf "$RESULTS"' EXIT
for _ in {1..100}; do
    redis-cli -p "$PORT" get k >/dev/null 2>&1 && break
    sleep 0.1
done

# run_batch NAME FORMAT COUNT [multi]: appends microseconds of duration and of CPU time. Each %d is a scattered number.
run_batch() {
    local cpu start
    awk -v format="$2" -v count="$3" -v multi="${4:-}" 'BEGIN {
        if (multi) print "multi"
        for (i = 0; i < count; i++) printf format "\n", i * 7919 % count, i * 7919 % count
        if (multi) print "exec"
    }' >"$RESULTS/input"
    redis-cli -p "$PORT" del k >/dev/null
    cpu=$(cpu_us "$GATEWAY") start=${EPOCHREALTIME/[.,]/}
    redis-cli -p "$PORT" --pipe <"$RESULTS/input" >/dev/null || die "a batch of '$2' failed"
    echo "$((${EPOCHREALTIME/[.,]/} - start)) $(($(cpu_us "$GATEWAY") - cpu)) 0 0 0 0" >>"$RESULTS/$1"
}

machine_line
printf '%-8s %20s %24s\n' command "CPU, 40,000/10,000" "pipeline/transaction"
for format in 'rpush k %d' 'hset k %d v' 'sadd k %d' 'zadd k %d %d' 'append k %d' 'setbit k %d 1'; do
    rm -f "$RESULTS"/{short,long,pipeline,transaction}
    for ((round = 0; round < ROUNDS; round++)); do
        run_batch short "$format" 10000 multi
        run_batch long "$format" 40000 multi
        run_batch pipeline "$format" 1000
        run_batch transaction "$format" 1000 multi
    done
    read -r growth _ < <(ratio 2 long short)
    read -r pipelined _ < <(ratio 1 pipeline transaction)
    printf '%-8s %20.1f %24.1f\n' "${format%% *}" "$growth" "$pipelined"
done
