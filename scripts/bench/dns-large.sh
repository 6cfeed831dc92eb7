#!/usr/bin/env bash
# Shows whether the cost of operations on a large DNS zone grows linearly.
set -euo pipefail

usage() {
    cat <<'TEXT'
usage: scripts/bench/dns-large.sh [BIN] [--records N]

Runs imports, restores, deletions and dynamic updates on a one-node cluster, with zones of N/4 and of N records
(default: 200000). The records have a name each, or are all in one set. Prints the CPU time of kvcli plus kvdns for
each operation. A ratio near 4 is linear, and one near 16 is quadratic. An update changes N/100 records.
BIN is the directory of the programs (default: build/release).
TEXT
}

TOP=$(cd "$(dirname "$0")/../.." && pwd)
BIN=$TOP/build/release RECORDS=200000
while [ $# -gt 0 ]; do
    case $1 in
    --help | -h) usage; exit 0 ;;
    --records) RECORDS=$2; shift 2 ;;
    -*) usage >&2; exit 2 ;;
    *) BIN=$(readlink -f "$1"); shift ;;
    esac
done
PATH=$BIN:$PATH

WORK=$(mktemp -d)
cluster() { "$TOP/scripts/cluster.sh" "$@" --dir "$WORK/cluster"; }
trap 'cluster clean >/dev/null 2>&1 || true; rm -rf "$WORK"' EXIT

server_ms() { awk '{ ns += $1 } END { printf "%.0f", ns / 1e6 }' "/proc/$(cat "$WORK/cluster/n1/dns.pid")"/task/*/schedstat; }
served_serial() { dig @127.0.0.1 -p $((KV_DNS + 1)) +short +time=60 b SOA | awk '{ print $3 }'; }
stored_serial() { kvcli dns show | awk '{ print $3 + 0 }'; }

# step NAME COMMAND...: prints the milliseconds that the command and the server need for the change.
step() {
    local before serial TIMEFORMAT='%3U %3S'
    before=$(server_ms)
    { time "${@:2}" >/dev/null 2>"$WORK/errors"; } 2>"$WORK/time" || { cat "$WORK/errors" >&2; exit 1; }
    serial=$(stored_serial)
    until [ "$(served_serial)" = "$serial" ]; do sleep 0.1; done
    awk -v name="$SHAPE: $1" -v server=$(($(server_ms) - before)) '{ print name "\t" ($1 + $2) * 1000 + server }' "$WORK/time"
}

# records COUNT NETWORK: prints addresses in the current shape.
records() {
    awk -v count="$1" -v network="$2" -v shape="$SHAPE" 'BEGIN {
        for (i = 0; i < count; i++)
            printf "%s 60 A %d.%d.%d.%d\n", shape == "names" ? sprintf("%x.b.", i) : "b.", network, i / 65536, i / 256 % 256, i % 256
    }'
}
zone() { printf '@ 60 SOA ns.x. root.x. 1 3600 600 604800 60\n@ 60 NS ns.x.\n'; records "$@"; }
update() { { printf 'server 127.0.0.1 %s\nzone b\n' $((KV_DNS + 1)); cat "$1"; echo send; } | nsupdate -v -t 600; }

measure() {
    cluster up --bin "$BIN" --nodes 1 --replicas 1 --sync none --base-port auto >/dev/null
    eval "$(cluster env | grep -E 'KV_(NODES|CLUSTER|DNS)=')"
    kvcli dns upgrade
    zone "$1" 10 >"$WORK/first"
    zone $(($1 / 4)) 11 >"$WORK/second"
    zone 0 10 >"$WORK/empty"
    records $(($1 / 100)) 12 | sed 's/^/add /; s/ 60 / 30 /' >"$WORK/add"
    sed 's/^add/del/' "$WORK/add" >"$WORK/del"
    step "import" kvcli dns import "$WORK/first" b
    rm -rf "$WORK/backup"
    kvcli backup "$WORK/backup" >/dev/null
    step "import an empty zone" kvcli dns import "$WORK/empty" b
    step "restore" kvcli restore "$WORK/backup" --replace
    step "export" kvcli dns export b
    step "update: add, new TTL" update "$WORK/add"
    step "update: delete" update "$WORK/del"
    step "import other records" kvcli dns import "$WORK/second" b
    kvcli dns zone del b
    step "import after deletion" kvcli dns import "$WORK/first" b
    step "delete the zone" kvcli dns zone del b
    cluster clean >/dev/null
}

printf '%-32s %12s %12s %6s\n' "CPU (ms)" $((RECORDS / 4)) "$RECORDS" ratio
for SHAPE in names set; do
    measure $((RECORDS / 4)) >"$WORK/small"
    measure "$RECORDS" >"$WORK/large"
    paste "$WORK/small" "$WORK/large" | awk -F '\t' '{ printf "%-32s %12.0f %12.0f %6.1f\n", $1, $2, $4, $4 / $2 }'
done
