#!/usr/bin/env bash
# Compares the CPU time of a heartbeat in a small zone and in a large one.
set -euo pipefail

usage() {
    cat <<'TEXT'
usage: scripts/bench/dns-heartbeat.sh [BIN] [--beats N]

Starts a one-node cluster with a zone of 100 records, and then one with a zone of 100,000. In each, it runs
kvcli dns add --expires N times (default: 300), and prints the CPU time per heartbeat of kvcli, kvdns and kvd.
BIN is the directory of the programs (default: build/release).
TEXT
}

TOP=$(cd "$(dirname "$0")/../.." && pwd)
BIN=$TOP/build/release BEATS=300
while [ $# -gt 0 ]; do
    case $1 in
    --help | -h) usage; exit 0 ;;
    --beats) BEATS=$2; shift 2 ;;
    -*) usage >&2; exit 2 ;;
    *) BIN=$(readlink -f "$1"); shift ;;
    esac
done
PATH=$BIN:$PATH

WORK=$(mktemp -d)
cluster() { "$TOP/scripts/cluster.sh" "$@" --dir "$WORK/cluster"; }
trap 'cluster clean >/dev/null 2>&1 || true; rm -rf "$WORK"' EXIT

cpu_us() { awk '{ ns += $1 } END { printf "%.0f", ns / 1000 }' "/proc/$(cat "$WORK/cluster/n1/$1")"/task/*/schedstat; }
beat() { kvcli dns add api.bench.lab 5 A 10.0.0.1 --expires 600; }
beats() { for ((i = 0; i < BEATS; i++)); do beat; done; }

# measure RECORDS: prints the microseconds per heartbeat of kvcli, kvdns and kvd.
measure() {
    local kvdns kvd TIMEFORMAT='%3U %3S'
    cluster up --bin "$BIN" --nodes 1 --replicas 1 --sync none --base-port auto >/dev/null
    eval "$(cluster env | grep -E 'KV_(NODES|CLUSTER)=')"
    {
        printf '@ 60 SOA ns root 1 3600 600 604800 60\n@ 60 NS ns\nns 60 A 10.0.0.2\n'
        seq -f 'host%.0f 60 A 10.0.0.3' $(($1 - 3))
    } | kvcli dns import - bench.lab >/dev/null
    beat
    until [ -n "$(kvcli scan dns//.will.)" ]; do sleep 0.1; done
    kvdns=$(cpu_us dns.pid) kvd=$(cpu_us pid)
    { time beats; } 2>"$WORK/time"
    awk -v beats="$BEATS" -v kvdns=$(($(cpu_us dns.pid) - kvdns)) -v kvd=$(($(cpu_us pid) - kvd)) \
        '{ print ($1 + $2) * 1e6 / beats, kvdns / beats, kvd / beats }' "$WORK/time"
    cluster clean >/dev/null
}

{ measure 100; measure 100000; } | awk '
    NR == 1 { split($0, small) }
    NR == 2 {
        split("kvcli kvdns kvd", name)
        printf "%-8s %14s %18s %6s\n", "CPU (us)", "100 records", "100,000 records", "ratio"
        for (i = 1; i <= 3; i++) printf "%-8s %14.0f %18.0f %6.2f\n", name[i], small[i], $i, $i / small[i]
    }'
