#!/usr/bin/env bash
# Measures what ordered writes cost: two builds run the same loads in alternating rounds.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=bench-lib.sh
. scripts/bench/bench-lib.sh

usage() {
    cat <<'TEXT'
usage: scripts/bench/bench-ordering.sh --baseline DIR [OPTION...] BIN

Starts five nodes from BIN and five from the baseline. Loads both clusters, overwrites random keys, and restarts the nodes.
Then runs each load on both clusters in turn. Prints the ratio of their throughput as the median, minimum and maximum of the
rounds, and the Paxos rounds per request. A write without a Paxos round takes one round trip. A run takes about five minutes.

Loads, each from 50 clients:
  put     libkv puts of uniformly chosen keys
  set     SETs of uniformly chosen keys through one gateway
  hot     SETs of one key through five gateways
  mset    MSETs of ten uniformly chosen keys through one gateway
  mget    MGETs of ten uniformly chosen keys through one gateway

  --baseline DIR      the programs to compare with, for example those of the last release
  --only REGEX        run only the loads whose names match
  --records N         keys (default 1000000)
  --puts N            puts before the restart (default: as many as --records)
  --seconds S         duration of each measurement (default 5)
  --rounds N          rounds (default 3)
  --dir DIR           directory for the nodes' data (default build/bench-ordering)
  --help              print this help

Examples:
  scripts/bench/bench-ordering.sh --baseline ../previous/build/release build/release
  scripts/bench/bench-ordering.sh --baseline ../previous/build/release --records 100000 --only '^(put|hot)$' build/release
TEXT
}

BIN='' BASELINE='' ONLY=. RECORDS=1000000 PUTS='' SECONDS_EACH=5 ROUNDS=3 DIR=build/bench-ordering
# shellcheck disable=SC2034 # take_options reads them
declare -A VALUES=([--baseline]=BASELINE [--only]=ONLY [--records]=RECORDS [--puts]=PUTS [--seconds]=SECONDS_EACH
    [--rounds]=ROUNDS [--dir]=DIR) FLAGS=()
take_options "$@"
PUTS=${PUTS:-$RECORDS}
for option in --records --puts --rounds; do
    variable=${VALUES[$option]}
    [[ ${!variable} =~ ^[1-9][0-9]*$ ]] || die "$option '${!variable}': expected a positive number"
done
mapfile -t LOADS < <(printf '%s\n' put set hot mset mget | grep -E -e "$ONLY")
[ ${#LOADS[@]} -gt 0 ] || die "--only '$ONLY' matches no load; see --help"
for program in kvd kvcli kvbench kvgate; do
    [ -x "$BASELINE/$program" ] || die "--baseline must name a directory that contains $program"
done
for side in new old; do [ ! -e "$DIR/$side/cluster.conf" ] || die "$DIR/$side holds a cluster already"; done
make_ready kvd kvcli kvbench kvgate
declare -A BINS=([new]=$BIN [old]=$(cd "$BASELINE" && pwd)) BASES SEEDS

clean_up() {
    local side
    for side in new old; do scripts/cluster.sh clean --dir "$DIR/$side" >/dev/null 2>&1 || true; done
    rm -rf "$RESULTS"
}
trap clean_up EXIT

# puts OPTION...: each side uses its own kvbench, which contains its libkv.
puts() { "${BINS[$side]}/kvbench" --json --workload put --distribution uniform --records "$RECORDS" "$@"; }

# sets GATEWAY OPTION...
sets() { puts --duration "$SECONDS_EACH" --redis "127.0.0.1:$((NODE_BASE + 100 + $1))" --redis-wait none "${@:2}"; }

# Prints the sums of one kvbench per gateway, in the format of kvbench --json.
hot_sets() {
    local i pids=()
    for i in 1 2 3 4 5; do
        sets "$i" --clients 10 --records 1 --key-prefix hot >"$RESULTS/.hot$i" &
        pids+=($!)
    done
    for i in "${pids[@]}"; do wait "$i" || return; done
    tail -qn 1 "$RESULTS"/.hot? | python3 -c '
import json, sys
runs = [json.loads(line) for line in sys.stdin]
sums = {name: sum(run[name] for run in runs) for name in ("ops", "ops_per_s")}
sums["failures"] = {"any": sum(sum(run["failures"].values()) for run in runs)}
print(json.dumps(sums, separators=(",", ":")))'
}

# run_load NAME: every round has its own seed, so that it does not write the keys of the previous round again.
run_load() {
    case $1 in
    put) puts --duration "$SECONDS_EACH" --seed $((100 + round)) ;;
    set) sets 1 --seed $((200 + round)) ;;
    hot) hot_sets ;;
    *) scripts/bench/steps-load.py $((NODE_BASE + 101)) "$1" "$RECORDS" "$SECONDS_EACH" ;;
    esac | tee "$RESULTS/.last"
}

paxos_rounds() { stats_of_all | awk '$1 ~ /^update_(single_)?rounds$/ { n += $2 } END { printf "%.0f\n", n }'; }

# run_round LOAD: measures the load on $side.
run_round() {
    local before after
    NODE_BASE=${BASES[$side]} KV_NODES=${SEEDS[$side]}
    before=$(paxos_rounds)
    measure "$side $1" "$(cat "$DIR/$side"/n[1-5]/{pid,gate.pid})" run_load "$1"
    after=$(paxos_rounds)
    echo "$((after - before)) $(number_of "$(tail -n 1 "$RESULTS/.last")" ops)" >>"$RESULTS/$side $1.paxos"
}

for side in new old; do
    nodes_up "${BINS[$side]}" "$DIR/$side"
    BASES[$side]=$NODE_BASE SEEDS[$side]=$KV_NODES
    puts --load --in-order --clients 1 --pipeline 800 --timeout 20000 --duration 3600 --ops "$PUTS" >/dev/null ||
        die "the $side cluster could not be loaded"
    nodes_restart "${BINS[$side]}" "$DIR/$side"
    # The first writes after a restart are not typical, so they are not measured.
    puts --duration "$SECONDS_EACH" --seed 2 >/dev/null || die "the $side cluster takes no puts after its restart"
done

# All rounds of a load run together, because a put is slower for a few seconds after a transaction on its key.
for load in "${LOADS[@]}"; do
    for ((round = 1; round <= ROUNDS; round++)); do
        [ ! -t 2 ] || echo "$load: round $round of $ROUNDS" >&2
        sides=(new old)
        ((round % 2)) || sides=(old new)
        for side in "${sides[@]}"; do run_round "$load"; done
    done
done

rounds_per_request() { awk '{ rounds += $1; ops += $2 } END { printf "%.4f", rounds / (ops ? ops : 1) }' "$RESULTS/$1.paxos"; }
failures_of() { awk '{ n += $6 } END { print n + 0 }' "$RESULTS/$1"; }
print_row() { printf '%-5s %18s %18s %17s %25s %12s\n' "$@"; }

machine_line
echo "The figures of the baseline are in brackets."
print_row load requests/s "ratio (min-max)" "server CPU ratio" "Paxos rounds per request" failed
for load in "${LOADS[@]}"; do
    read -r new _ < <(spread 1 "$RESULTS/new $load")
    read -r old _ < <(spread 1 "$RESULTS/old $load")
    read -r median low high < <(ratio 1 "new $load" "old $load")
    read -r cpu _ < <(ratio 2 "new $load" "old $load")
    print_row "$load" "$(printf '%.0f [%.0f]' "$new" "$old")" "$(printf '%.2f (%.2f-%.2f)' "$median" "$low" "$high")" \
        "$(printf %.2f "$cpu")" "$(rounds_per_request "new $load") [$(rounds_per_request "old $load")]" \
        "$(failures_of "new $load") [$(failures_of "old $load")]"
done
