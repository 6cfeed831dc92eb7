#!/usr/bin/env bash
# Measures what the floors of a join cost plain and strict reads.
set -euo pipefail

if [[ ! -x ${1:-}/kvd || ! ${2:-10} =~ ^[1-9][0-9]*0$ ]]; then
    cat <<'TEXT'
usage: scripts/bench/bench-join-reads.sh BIN [KEYS]

Loads KEYS keys (a multiple of ten, default 1000000) into a temporary five-node cluster, and restarts the cluster. It then measures
GET and an MGET of ten keys on a tenth of the keys: before a sixth node joins, right after the join, and when fewer than one
in a hundred of the strictly read keys still cause a rewrite.

example: scripts/bench/bench-join-reads.sh build/release
TEXT
    [ "${1:-}" = --help ] && exit 0 || exit 2
fi
BIN=$(realpath "$1") KEYS=${2:-1000000} WORK=$(mktemp -d)
cluster() { "$(dirname "$0")/../cluster.sh" "$@" --dir "$WORK/cluster"; }
trap 'cluster clean >/dev/null; rm -rf "$WORK"' EXIT

# rate REQUESTS COMMAND...: prints the requests per second.
rate() { redis-benchmark -p "$port" -c 50 -r $((KEYS / 10)) --csv -n "$@" 2>/dev/null | awk -F'"' 'END { printf "%d", $4 }'; }
mget_rate() { rate $((KEYS / 100 + 1)) MGET key:__rand_int__{,,,,,,,,,}; }
rewrites() { for node in n{1..6}; do kvcli stats "$node" --tsv; done | awk '$1 == "replica_rewrites" { n += $2 } END { print n + 0 }'; }

measure() {
    local get mget
    get=$(rate $((KEYS / 5)) GET key:__rand_int__)
    mget=$(mget_rate)
    : "${first_get:=$get}" "${first_mget:=$mget}"
    printf '%-28s GET %6d per second (%3d %%)   MGET %6d per second (%3d %%)\n' "$1" \
        "$get" $((100 * get / first_get)) "$mget" $((100 * mget / first_mget))
}

cluster up --bin "$BIN" --base-port auto >/dev/null
eval "$(cluster env)"
port=${KV_NODES%%,*} && port=$((${port##*:} + 100))
seq -f $'SET key:%012.0f value\r' 0 $((KEYS - 1)) | redis-cli -p "$port" --pipe >/dev/null
cluster down >/dev/null
cluster up --bin "$BIN" >/dev/null
rate "$KEYS" -P 16 GET key:__rand_int__ >/dev/null # The nodes load their caches meanwhile.
measure "before the join"
cluster add >/dev/null
joined=$SECONDS
measure "right after the join"
while before=$(rewrites) && mget_rate >/dev/null && [ $(($(rewrites) - before)) -gt $((KEYS / 1000)) ]; do :; done
measure "$((SECONDS - joined)) s after the join"
echo "$(rewrites) background rewrites"
