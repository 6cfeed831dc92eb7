#!/usr/bin/env bash
# Measures the latency of local quorums as a ratio to that of a single site, and the traffic between two sites.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=bench-lib.sh
. scripts/bench/bench-lib.sh

usage() {
    cat <<'TEXT'
usage: scripts/bench/bench-datacenters.sh [OPTION...] BIN

Starts a single site of three nodes, and a cluster with three nodes in each of the data centres eu and us. Each round runs
equal shares of gets and puts: on the single site, in eu with local quorums, and in eu again from the moment
at which the link is cut. The script prints p50 and p99, and their ratios to the single site as the median, minimum and
maximum of the rounds. It first loads values that do not compress, and prints the bytes that crossed the link in both
directions as a ratio to the bytes of those values.

  --latency MS        delay of the link in each direction (default 60)
  --rate N            operations per second, timed from their scheduled start; 0 runs one client without pauses (default 500)
  --records N         keys (default 5000)
  --value-size BYTES  size of a value (default 1024)
  --seconds S         duration of each measurement (default 10)
  --rounds N          rounds (default 3)
  --through-nodes     let nodes coordinate instead of the clients
  --sync MODE         kvd's --sync; with none, the sites do not compete for the one disk (default always)
  --idle-remote       run the nodes of us at idle priority, so that they do not compete with eu for the processors
  --dir DIR           directory for the nodes' data (default build/bench-datacenters)
  --help              print this help

Examples:
  scripts/bench/bench-datacenters.sh build/release
  scripts/bench/bench-datacenters.sh --latency 150 --through-nodes --rounds 5 build/release
TEXT
}

BIN='' LATENCY=60 RATE=500 RECORDS=5000 VALUE_SIZE=1024 SECONDS_EACH=10 ROUNDS=3 THROUGH_NODES=''
SYNC=always IDLE_REMOTE='' DIR=build/bench-datacenters
# shellcheck disable=SC2034 # take_options reads them
declare -A VALUES=([--latency]=LATENCY [--rate]=RATE [--records]=RECORDS [--value-size]=VALUE_SIZE [--seconds]=SECONDS_EACH
    [--rounds]=ROUNDS [--sync]=SYNC [--dir]=DIR) FLAGS=([--through-nodes]=THROUGH_NODES [--idle-remote]=IDLE_REMOTE)
take_options "$@"
[[ $ROUNDS =~ ^[1-9][0-9]*$ ]] || die "--rounds '$ROUNDS': expected a positive number"
unset KV_DATACENTER KV_LOCAL_QUORUM KV_ALLOW_REMOTE KV_CLUSTER
[ ! -e "$DIR/one/cluster.conf" ] && [ ! -e "$DIR/two/cluster.conf" ] || die "$DIR holds a cluster already"
make_ready kvd kvcli kvbench
trap 'for name in one two; do scripts/cluster.sh clean --dir "$DIR/$name" >/dev/null 2>&1 || true; done; rm -rf "$RESULTS"' EXIT

nodes_up "$BIN" "$DIR/one" --nodes 3 --sync "$SYNC"
SINGLE=(--nodes "$KV_NODES")
nodes_up "$BIN" "$DIR/two" --datacenters eu:3,us:3 --latency "$LATENCY" --sync "$SYNC"
for node in ${IDLE_REMOTE:+n4 n5 n6}; do
    pid=$(<"$DIR/two/$node/pid")
    chrt --all-tasks --idle --pid 0 "$pid"
    [ ! -e "/proc/$pid/autogroup" ] || { sleep 0.1 && echo 19 >"/proc/$pid/autogroup"; } # The kernel allows ten changes per second.
done
LOCAL=(--nodes "$KV_NODES" --datacenter eu --local-quorum)

two_sites() { scripts/cluster.sh "$@" --dir "$DIR/two" >/dev/null || die "cluster.sh $* failed"; }

# sum_in_eu PATTERN: the sum of the matching counters over the nodes of eu.
sum_in_eu() { NODE_COUNT=3 stats_of_all | awk -F'\t' -v pattern="$1" '$1 ~ pattern { n += $2 } END { printf "%.0f\n", n }'; }

await_convergence() {
    local deadline=$((SECONDS + 120))
    until [ "$(sum_in_eu '^datacenter_us_(lag_ms|relay_queued)$')" = 0 ] &&
        "$BIN/kvcli" --via "${KV_NODES%%,*}" health >/dev/null 2>&1; do
        [ "$SECONDS" -lt "$deadline" ] || die "the sites have not converged after 120 s"
        sleep 0.1
    done
}

# bench OPTION...: prints the last line of kvbench's JSON.
bench() {
    local out
    out=$("$BIN/kvbench" --json --records "$RECORDS" --value-size "$VALUE_SIZE" --distribution uniform --clients 8 \
        --timeout 20000 ${THROUGH_NODES:+--through-nodes} "$@") || die "kvbench $* failed"
    out=${out##*$'\n'}
    ! grep -qE '"failures":\{[^}]*:[1-9]' <<<"$out" || die "operations failed: $out"
    echo "$out"
}

# measure_latency NAME OPTION...: appends p50 and p99 to "$RESULTS/get NAME" and "$RESULTS/put NAME".
measure_latency() {
    local out operation figures pace=(--rate "$RATE")
    [ "$RATE" != 0 ] || pace=(--clients 1)
    out=$(bench --workload a "${pace[@]}" --duration "$SECONDS_EACH" --warm-up 0.2 "${@:2}")
    for operation in get:read put:update; do
        figures=$(grep -oE "\"${operation#*:}\":\{[^}]*" <<<"$out") || die "too few operations; raise --seconds or --rate"
        echo "0 0 0 $(number_of "$figures" p50_us) $(number_of "$figures" p99_us) 0" >>"$RESULTS/${operation%:*} $1"
    done
}

bench --load "${SINGLE[@]}" >/dev/null
await_convergence
before=$(sum_in_eu '^datacenter_us_bytes_(in|out)$')
bench --load "${LOCAL[@]}" >/dev/null
await_convergence
loaded=$(sum_in_eu '^datacenter_us_bytes_(in|out)$')

for ((round = 1; round <= ROUNDS; round++)); do
    measure_latency "single site" "${SINGLE[@]}"
    measure_latency "link up" "${LOCAL[@]}"
    two_sites partition eu/us
    measure_latency "link down" "${LOCAL[@]}"
    two_sites heal
    await_convergence
done

machine_line
printf '%-16s %8s %8s   %-20s %s\n' "" "p50 us" "p99 us" "p50 ratio (min-max)" "p99 ratio (min-max)"
for name in {get,put}\ {"single site","link up","link down"}; do
    read -r p50 _ < <(spread 4 "$RESULTS/$name")
    read -r p99 _ < <(spread 5 "$RESULTS/$name")
    read -ra p50_ratio < <(ratio 4 "$name" "${name%% *} single site")
    read -ra p99_ratio < <(ratio 5 "$name" "${name%% *} single site")
    printf '%-16s %8.0f %8.0f   %.2f (%.2f-%.2f)     %.2f (%.2f-%.2f)\n' "$name" "$p50" "$p99" "${p50_ratio[@]}" "${p99_ratio[@]}"
done
awk -v bytes=$((loaded - before)) -v records="$RECORDS" -v size="$VALUE_SIZE" \
    'BEGIN { printf "across the link: %.0f bytes per value, %.2f times its size\n", bytes / records, bytes / records / size }'
