#!/usr/bin/env bash
# The same questions to kvdns, Knot DNS and NSD, one after the other, each on one processor.
set -euo pipefail

usage() {
    cat <<'TEXT'
usage: scripts/bench-dns.sh [BIN] [--names N] [--seconds S]

Compares kvdns (on a one-node cluster) with Knot DNS and NSD; servers that are not installed are skipped. Each server gets
a zone of N names (default: 100000) and one processor. On the other processors, dnsperf sends UDP queries over loopback
for S seconds (default: 10); one query in ten is for a name that does not exist. BIN is the directory of the programs
(default: build/release).

  make && scripts/bench-dns.sh
TEXT
}

TOP=$(cd "$(dirname "$0")/.." && pwd)
BIN=$TOP/build/release NAMES=100000 SECONDS_EACH=10
while [ $# -gt 0 ]; do
    case $1 in
    --help | -h) usage; exit 0 ;;
    --names) NAMES=$2; shift 2 ;;
    --seconds) SECONDS_EACH=$2; shift 2 ;;
    -*) usage >&2; exit 2 ;;
    *) BIN=$(readlink -f "$1"); shift ;;
    esac
done
PATH=$BIN:$PATH:/usr/sbin
command -v dnsperf >/dev/null || { echo "bench-dns.sh: dnsperf is missing (Debian: apt install dnsperf)" >&2; exit 1; }

WORK=$(mktemp -d)
PIDS=()
finish() {
    for pid in "${PIDS[@]}"; do kill "$pid" 2>/dev/null || true; done
    "$TOP/scripts/cluster.sh" clean --dir "$WORK/cluster" >/dev/null 2>&1 || true
    rm -rf "$WORK"
}
trap finish EXIT

awk -v n="$NAMES" 'BEGIN {
    print "$ORIGIN example.lab.\n$TTL 300\n@ SOA ns hostmaster 1 3600 600 604800 60\n@ NS ns\nns A 127.0.0.1"
    for (i = 0; i < n; i++) printf "host-%d A 10.%d.%d.%d\n", i, i / 65536, i / 256 % 256, i % 256
}' >"$WORK/zone"
awk -v n="$NAMES" 'BEGIN { srand(1); for (i = 0; i < 200000; i++) print (i % 10 ? "host-" int(rand() * n) : "no-" i) ".example.lab A" }' >"$WORK/questions"

"$TOP/scripts/cluster.sh" up --nodes 1 --base-port auto --bin "$BIN" --dir "$WORK/cluster" >/dev/null
eval "$("$TOP/scripts/cluster.sh" env --dir "$WORK/cluster" | grep KV_NODES)"
kvcli dns import "$WORK/zone" >/dev/null
port=$((${KV_NODES##*:} + 249))

# await PORT: it has the last name.
await() {
    local tries
    for ((tries = 0; tries < 600; tries++)); do
        ! dig @127.0.0.1 -p "$1" +tries=1 +time=1 +short "host-$((NAMES - 1)).example.lab" | grep -q '^10' || return 0
        sleep 0.1
    done
    echo "bench-dns.sh: no answer on port $1" >&2
    return 1
}

resident() { local pid; for pid; do cat "/proc/$pid/status"; done | awk '/^VmRSS/ { sum += $2 } END { print sum }'; }

# measure NAME COMMAND...: a server that answers on $port.
measure() {
    local name=$1 begin pid all
    shift
    taskset -c 0 "$@" >"$WORK/$name.log" 2>&1 &
    pid=$!
    PIDS+=("$pid")
    await "$port"
    mapfile -t all < <(echo "$pid"; pgrep -P "$pid" || true)
    begin=$(resident "${all[@]}")
    dnsperf -s 127.0.0.1 -p "$port" -d "$WORK/questions" -l "$SECONDS_EACH" -c 8 -q 200 >"$WORK/$name.out" 2>&1
    awk -v name="$name" -v kib="$begin" -v n="$NAMES" '
        /Queries per second/ { qps = $4 } /Average Latency/ { mean = $4 * 1e6 } /Queries lost/ { lost = $3 }
        END { printf "%-8s %9.0f queries/s  %6.0f us mean  %5d lost  %6.1f MiB  %5.0f bytes per name\n", name, qps, mean, lost, kib / 1024, kib * 1024 / n }
    ' "$WORK/$name.out"
    kill "$pid"
    wait "$pid" 2>/dev/null || true
}

measure kvdns kvdns --listen "$port" --log warn
if command -v knotd >/dev/null; then
    mkdir "$WORK/knot"
    printf '%s\n' server: "  rundir: $WORK/knot" "  listen: 127.0.0.1@$port" "  udp-workers: 1" "  tcp-workers: 1" "  background-workers: 1" \
        database: "  storage: $WORK/knot" zone: "  - domain: example.lab" "    file: $WORK/zone" >"$WORK/knot.conf"
    measure knot knotd -c "$WORK/knot.conf"
fi
if command -v nsd >/dev/null; then
    printf '%s\n' server: "  ip-address: 127.0.0.1@$port" "  server-count: 1" "  username: \"\"" "  zonesdir: \"$WORK\"" "  pidfile: \"\"" \
        "  xfrdfile: \"\"" "  zonelistfile: \"$WORK/nsd.list\"" "  rrl-ratelimit: 0" remote-control: "  control-enable: no" \
        zone: "  name: example.lab" "  zonefile: \"$WORK/zone\"" >"$WORK/nsd.conf"
    measure nsd nsd -d -c "$WORK/nsd.conf"
fi
