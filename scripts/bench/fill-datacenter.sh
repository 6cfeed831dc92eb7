#!/usr/bin/env bash
# Measures how many bytes cross the link while a new data centre is filled.
set -euo pipefail

usage() {
    cat <<'TEXT'
usage: scripts/bench/fill-datacenter.sh [BIN] [--records N] [--value-size BYTES] [--latency MS]

Loads N records (default: 100000) with incompressible values (default: 1000 bytes) into three nodes, adds a second data
centre of three nodes with three replicas, and waits until the cluster is healthy. Prints the size of the keys and values,
all TCP bytes that the first data centre's nodes sent and received meanwhile, and their ratio. The ratio is an upper bound
for the link, since those nodes also talk to each other. The link has a one-way delay of MS milliseconds (default: 0).
BIN is the directory of the programs (default: build/release).

Examples:
  scripts/bench/fill-datacenter.sh
  scripts/bench/fill-datacenter.sh --records 500000 --value-size 100 --latency 60
TEXT
}

TOP=$(cd "$(dirname "$0")/../.." && pwd)
BIN=$TOP/build/release RECORDS=100000 VALUE_SIZE=1000 LATENCY=0
while [ $# -gt 0 ]; do
    case $1 in
    --help | -h) usage; exit 0 ;;
    --records | --value-size | --latency)
        [[ ${2-} =~ ^[0-9]+$ ]] || { echo "$1 needs a number, not '${2-}'" >&2; exit 2; }
        case $1 in --records) RECORDS=$2 ;; --value-size) VALUE_SIZE=$2 ;; *) LATENCY=$2 ;; esac
        shift 2
        ;;
    -*) usage >&2; exit 2 ;;
    *) BIN=$(readlink -f "$1"); shift ;;
    esac
done
PATH=$BIN:$PATH

WORK=$(mktemp -d "${KV_TMP:-${TMPDIR:-/tmp}}/gureum-fill.XXXXXX")
cluster() { "$TOP/scripts/cluster.sh" "$@" --dir "$WORK/cluster"; }
trap 'cluster clean >/dev/null 2>&1 || true; rm -rf "$WORK"' EXIT

tcp_bytes() {
    for node in n1 n2 n3; do kvcli stats "$node" --tsv --timeout 20000; done |
        awk '$1 ~ /^tcp_bytes_(in|out)$/ { n += $2 } END { printf "%.0f\n", n }'
}
wait_for_health() {
    local deadline=$((SECONDS + 300))
    until kvcli health >"$WORK/health" 2>&1; do
        [ "$SECONDS" -lt "$deadline" ] || { cat "$WORK/health" >&2; exit 1; }
        sleep 0.2
    done
}

cluster up --bin "$BIN" --datacenters eu:3 --latency "$LATENCY" --sync none --base-port auto >/dev/null
eval "$(cluster env | grep KV_NODES=)"
kvbench --load --workload put --records "$RECORDS" --value-size "$VALUE_SIZE" --ops 1 -w 3 --timeout 20000 >/dev/null
data=$(($(kvcli scan --timeout 20000 | tr -d '\n' | wc -c) + RECORDS * VALUE_SIZE))
cluster add --datacenter us --nodes 3 >/dev/null
wait_for_health

before=$(tcp_bytes) began=$SECONDS
kvcli datacenter add us=3 --json >"$WORK/add" || { cat "$WORK/add" >&2; exit 1; }
seconds=$((SECONDS - began))
wait_for_health
awk -v data="$data" -v link=$(($(tcp_bytes) - before)) -v seconds="$seconds" \
    'BEGIN { printf "data %.1f MB, link at most %.1f MB, ratio %.2f, filled in %d s\n", data / 1e6, link / 1e6, link / data, seconds }'
