#!/usr/bin/env bash
# Measures the rate of causal puts and of counter additions as a ratio to the rate of plain puts.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=bench-lib.sh
. scripts/bench/bench-lib.sh

usage() {
    cat <<'TEXT'
usage: scripts/bench/bench-mergeable.sh [OPTION...] BIN

Starts a cluster, and runs plain puts, causal puts with contexts and counter additions in turn, on keys that exist and
are chosen uniformly. Prints the rate of each, and the ratios to plain puts as the median, minimum and maximum of the
rounds. Each round loads the causal keys again, since the load provides their contexts.

  --records N         keys of each kind (default 1000000)
  --seconds S         duration of each measurement (default 10)
  --rounds N          rounds (default 3)
  --nodes N           nodes (default 5)
  --clients N         clients (default 50)
  --pipeline N        operations in flight per client (default 16)
  --dir DIR           directory for the nodes' data (default build/bench-mergeable)
  --help              print this help

Examples:
  scripts/bench/bench-mergeable.sh build/release
  scripts/bench/bench-mergeable.sh --records 10000 --pipeline 1 --rounds 5 build/release
TEXT
}

BIN='' RECORDS=1000000 SECONDS_EACH=10 ROUNDS=3 NODES=5 CLIENTS=50 PIPELINE=16 DIR=build/bench-mergeable
# shellcheck disable=SC2034 # take_options reads them
declare -A VALUES=([--records]=RECORDS [--seconds]=SECONDS_EACH [--rounds]=ROUNDS [--nodes]=NODES [--clients]=CLIENTS
    [--pipeline]=PIPELINE [--dir]=DIR) FLAGS=()
take_options "$@"
[[ $ROUNDS =~ ^[1-9][0-9]*$ ]] || die "--rounds '$ROUNDS': expected a positive number"
need_nodes kvd kvcli kvbench
nodes_up "$BIN" "$DIR" --nodes "$NODES"

# run_workload NAME [OPTION...]: appends the figures of the run, without those of its load, to $RESULTS/NAME.
run_workload() {
    local out
    out=$("$BIN/kvbench" --json --workload "$1" --records "$RECORDS" --distribution uniform --clients "$CLIENTS" \
        --pipeline "$PIPELINE" --duration "$SECONDS_EACH" --timeout 20000 "${@:2}") || die "the workload $1 failed"
    out=${out##*$'\n'}
    ! grep -qE '"failures":\{[^}]*:[1-9]' <<<"$out" || die "operations of the workload $1 failed: $out"
    echo "$(number_of "$out" ops_per_s) 0 0 $(number_of "$out" p50_us) $(number_of "$out" p99_us) 0" >>"$RESULTS/$1"
}

for ((round = 1; round <= ROUNDS; round++)); do
    load=()
    [ "$round" != 1 ] || load=(--load)
    run_workload put "${load[@]}" --in-order
    run_workload causal --load --in-order
    run_workload counter "${load[@]}" --in-order
done

machine_line
printf '%-10s %10s %10s %10s   %s\n' workload ops/s "p50 us" "p99 us" "ratio to put (min-max)"
for name in put causal counter; do
    read -r rate _ < <(spread 1 "$RESULTS/$name")
    read -r p50 _ < <(spread 4 "$RESULTS/$name")
    read -r p99 _ < <(spread 5 "$RESULTS/$name")
    read -r median low high < <(ratio 1 "$name" put)
    printf '%-10s %10.0f %10.0f %10.0f   %.2f (%.2f-%.2f)\n' "$name" "$rate" "$p50" "$p99" "$median" "$low" "$high"
done
