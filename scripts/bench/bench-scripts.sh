#!/usr/bin/env bash
# Compares the Lua scripts of two gateways on one node, in alternating rounds.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=bench-lib.sh
. scripts/bench/bench-lib.sh

usage() {
    cat <<'TEXT'
usage: scripts/bench/bench-scripts.sh --baseline KVGATE [OPTION...] BIN

Runs a rate limiter script through BIN/kvgate and through another gateway. Prints the ratios of their throughput and of
their CPU time per script, which includes the worker processes.

  --baseline KVGATE   the executable to compare with, for example that of the last release
  --rounds N          rounds per workload (default 5)
  --scripts N         scripts per round (default 5000)
  --dir DIR           directory for the node's data (default build/bench-scripts)
  --help              print this help
TEXT
}

BIN='' BASELINE='' ROUNDS=5 SCRIPTS=5000 DIR=build/bench-scripts
# shellcheck disable=SC2034 # take_options reads them
declare -A VALUES=([--baseline]=BASELINE [--rounds]=ROUNDS [--scripts]=SCRIPTS [--dir]=DIR) FLAGS=()
take_options "$@"
[ -x "$BASELINE" ] || die "--baseline must name a kvgate executable"
need_nodes kvd kvcli kvgate
nodes_up "$BIN" "$DIR" --nodes 1

LIMITER="local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('PEXPIRE', KEYS[1], 60000) end
return {n, redis.call('PTTL', KEYS[1])}"
declare -A PORTS=([new]=$((NODE_BASE + 351)) [old]=$((NODE_BASE + 352))) PIDS
"$BIN/kvgate" --redis "${PORTS[new]}" --nodes "$KV_NODES" 2>>"$RESULTS/.log" &
PIDS[new]=$!
"$BASELINE" --redis "${PORTS[old]}" --nodes "$KV_NODES" 2>>"$RESULTS/.log" &
PIDS[old]=$!
trap 'kill "${PIDS[@]}" || true; scripts/cluster.sh clean --dir "$DIR" >/dev/null; rm -rf "$RESULTS"' EXIT

for side in new old; do
    for _ in {1..100}; do
        digest=$(redis-cli -p "${PORTS[$side]}" script load "$LIMITER" 2>/dev/null) && continue 2
        sleep 0.1
    done
    die "the $side gateway did not start: $(cat "$RESULTS/.log")"
done

# shellcheck disable=SC2046 # a list of process IDs
gateway_cpu_us() { cpu_us "$1" $(pgrep -P "$1"); }

# run_round SIDE CLIENTS KEYS: appends a line in the format of bench-lib.sh.
run_round() {
    local before rate
    before=$(gateway_cpu_us "${PIDS[$1]}")
    rate=$(redis-benchmark -p "${PORTS[$1]}" --csv -n "$SCRIPTS" -c "$2" -r "$3" evalsha "$digest" 1 "$1:__rand_int__" \
        2>/dev/null | awk -F'"' 'END { print $4 }')
    echo "$rate $((($(gateway_cpu_us "${PIDS[$1]}") - before) / SCRIPTS)) 0 0 0 0" >>"$RESULTS/$1"
}

machine_line
printf '%7s %6s %9s %26s %18s\n' clients keys scripts/s "throughput ratio (min-max)" "CPU time ratio"
for workload in "1 1" "50 1" "50 10000"; do
    read -r clients keys <<<"$workload"
    rm -f "$RESULTS/new" "$RESULTS/old"
    for ((round = 0; round < ROUNDS; round++)); do
        run_round new "$clients" "$keys"
        run_round old "$clients" "$keys"
    done
    read -r rate _ < <(spread 1 "$RESULTS/new")
    read -r median low high < <(ratio 1 new old)
    read -r cpu _ < <(ratio 2 new old)
    printf '%7d %6d %9.0f %26s %18.2f\n' "$clients" "$keys" "$rate" "$(printf '%.2f (%.2f-%.2f)' "$median" "$low" "$high")" "$cpu"
done
