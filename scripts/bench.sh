#!/usr/bin/env bash
# Five nodes of their own, N=3, R=W=2, measured and taken down again. --help says how.
set -euo pipefail
cd "$(dirname "$0")/.."

usage() {
    cat <<'TEXT'
usage: scripts/bench.sh BIN_DIR [OPTIONS]

Benchmarks a local cluster of five nodes with N=3, R=W=2 and 100-byte values. It measures puts and gets with 1 client,
50 clients, and 50 clients with 16 operations in flight each; gets with R=1; and YCSB workload A. The measurements are
interleaved in rounds, and the medians are reported.

Options:
  --rounds N      number of rounds (default: 5)
  --seconds S     length of each measurement (default: 5; 10 with --entropy; with --gossip, 120 of packet loss and a
                  quarter of that idle)
  --records N     number of keys (default: 10000)
  --sync MODE     always (default), interval or none
  --only PATTERN  run only measurements whose name matches this extended regular expression; with --gossip, it selects
                  the nodes to kill
  --million       afterwards load 1,000,000 keys, and measure memory, adding a sixth node, and restart after SIGKILL
  --json          print JSON lines
  --dir DIR       data directory of the nodes (default: build/bench)

Other benchmarks, which run instead of the default one:
  --gossip        idle gossip traffic, failure detection time after SIGKILL, and false positives at 25 % packet loss
  --entropy       puts of 50 clients with anti-entropy off, at its default rate and running continuously, each on its
                  own cluster
  --keys          the cost of TLS: alternates between a cluster with TLS and one without
  --copies        re-replication time after a node is killed, under 1000 operations per second. --value-size BYTES
                  (default: 100) and --records set the amount of data
  --heavy         with --copies, for many GiB: the killed node is a replica of nearly every key, and its data is then
                  deleted, so that the disk needs three times the size of its data instead of six
  --cold          gets of one program while only a tenth of the data fits in memory, compared with fio on the same disk.
                  The defaults of --value-size (1000) and --records (1500000) need several GiB
  --careless      runs careless clients in turn beside a well-behaved one, and reports that client's longest wait for a GET
                  and the gateway's peak resident memory. It uses three nodes, and --only selects the clients

"server us" is the CPU time of all nodes per operation, and "client us" is that of kvbench. The latency of a single
client depends on whether it shares a core with the node, so check the spread between rounds.
TEXT
}

ROUNDS=5 SECONDS_EACH='' RECORDS='' SYNC=always ONLY='' MILLION='' GOSSIP='' ENTROPY='' KEYS='' COPIES='' HEAVY='' COLD='' CARELESS='' VALUE_SIZE='' JSON='' DIR=build/bench BIN='' RATE=1000
declare -A VALUES=([--rounds]=ROUNDS [--seconds]=SECONDS_EACH [--records]=RECORDS [--sync]=SYNC [--only]=ONLY [--value-size]=VALUE_SIZE [--dir]=DIR)
declare -A FLAGS=([--million]=MILLION [--gossip]=GOSSIP [--entropy]=ENTROPY [--keys]=KEYS [--copies]=COPIES [--heavy]=HEAVY [--cold]=COLD [--careless]=CARELESS [--json]=JSON)
# shellcheck source-path=SCRIPTDIR source=bench/bench-lib.sh
. scripts/bench/bench-lib.sh
# shellcheck source-path=SCRIPTDIR source=bench/bench-gossip.sh
. scripts/bench/bench-gossip.sh
# shellcheck source-path=SCRIPTDIR source=bench/bench-entropy.sh
. scripts/bench/bench-entropy.sh
# shellcheck source-path=SCRIPTDIR source=bench/bench-keys.sh
. scripts/bench/bench-keys.sh
# shellcheck source-path=SCRIPTDIR source=bench/bench-copies.sh
. scripts/bench/bench-copies.sh
# shellcheck source-path=SCRIPTDIR source=bench/bench-cold.sh
. scripts/bench/bench-cold.sh
# shellcheck source-path=SCRIPTDIR source=bench/bench-careless.sh
. scripts/bench/bench-careless.sh
take_options "$@"
[ -z "$COLD" ] || RECORDS=${RECORDS:-1500000} VALUE_SIZE=${VALUE_SIZE:-1000}
RECORDS=${RECORDS:-10000} VALUE_SIZE=${VALUE_SIZE:-100}
need_nodes kvd kvcli kvbench

bench() { "$BIN/kvbench" --json --quiet --records "$RECORDS" "$@"; }

# Name, and what it asks of kvbench.
MEASUREMENTS=(
    "put 1|--workload put --clients 1"
    "put 50|--workload put --clients 50"
    "put 50x16|--workload put --clients 50 --pipeline 16"
    "get 1|--workload get --clients 1"
    "get 50|--workload get --clients 50"
    "get 50x16|--workload get --clients 50 --pipeline 16"
    "get 1 R=1|--workload get --clients 1 -r 1"
    "get 50 R=1|--workload get --clients 50 -r 1"
    "get 50x16 R=1|--workload get --clients 50 --pipeline 16 -r 1"
    "a 50|--workload a --clients 50 --distribution zipfian"
)

FACTS=()
# fact NAME UNIT VALUE...: a figure that is measured once.
fact() {
    local name=$1 unit=$2
    shift 2
    FACTS+=("$name|$unit|$*")
}

stat_sum() { stats_of_all | awk -F'\t' -v n="$1" '$1 == n { sum += $2 } END { print sum + 0 }'; }

measure_memory() { # WHEN
    local mean max
    # shellcheck disable=SC2086
    read -r mean max < <(rss_kib $NODE_PIDS)
    fact "resident memory of a node, $1" "KiB, mean and largest" "$mean" "$max"
}

# serving I: it answers for its own rows.
serving() {
    local status=0 at=127.0.0.1:$((NODE_BASE + $1))
    "$BIN/kvcli" -n "$at" --via "$at" --timeout 500 get --local user1 >/dev/null 2>&1 || status=$?
    [ "$status" -le 1 ]
}

# measure_start WHAT I...: SIGKILL, and the time from the start of the processes until all serve.
measure_start() {
    local what=$1 begin i
    shift
    scripts/cluster.sh kill "$@" --dir "$DIR" >/dev/null
    begin=$(date +%s%N)
    scripts/cluster.sh start "$@" --dir "$DIR" >/dev/null &
    for i; do until serving "$i"; do sleep 0.01; done; done
    fact "start after SIGKILL, $what" ms $((($(date +%s%N) - begin) / 1000000))
    wait $!
    nodes_pids "$DIR"
}

measure_million() {
    "$BIN/kvbench" --load --records 1000000 --clients 50 --pipeline 16 --quiet >/dev/null
    measure_memory "1,000,000 keys"
    measure_join
    measure_start "1,000,000 keys, one node" 1
    measure_start "1,000,000 keys, all nodes" 1 2 3 4 5
}

# p99_of JSON KIND: of its update or read, in us.
p99_of() { number_of "$(grep -o "\"$2\":{[^}]*}" <<<"$1")" p99_us; }

# beside_load WHAT FIRST COMMAND...: while puts and gets come at a steady rate. What they feel is a fact, and how long it
# takes, which TOOK has. FIRST comes between what is measured before and meanwhile.
beside_load() {
    local what=$1 first=$2 before during load begin kind
    shift 2
    load() { bench --workload a --value-size "$VALUE_SIZE" --clients 16 --rate "$RATE" --duration "$1"; }
    load $((2 * SECONDS_EACH)) >/dev/null # until the disks have digested the keys
    before=$(load $((2 * SECONDS_EACH)))
    $first
    load 3600 >"$RESULTS/.load" &
    load=$!
    begin=$(date +%s%N)
    "$@" || die "$what: $* failed"
    TOOK=$(awk -v ns=$(($(date +%s%N) - begin)) 'BEGIN { printf "%.1f", ns / 1e9 }')
    pkill -TERM -P "$load" || true
    wait "$load" || true
    during=$(<"$RESULTS/.load")
    fact "$what" s "$TOOK"
    for kind in update read; do
        fact "p99 of each $kind, $RATE operations a second" "us, before and meanwhile" "$(p99_of "$before" $kind)" "$(p99_of "$during" $kind)"
    done
    fact "operations that failed meanwhile" "" "$(grep -o '"failures":{[^}]*}' <<<"$during" | grep -oE '[0-9]+' | awk '{ n += $1 } END { print n + 0 }')"
}

measure_join() {
    local given
    given=$(stat_sum transfer_bytes_given)
    RECORDS=1000000 beside_load "a sixth node joins 1,000,000 keys" true scripts/cluster.sh add --dir "$DIR" >/dev/null
    given=$(($(stat_sum transfer_bytes_given) - given))
    fact "it takes over" "MB, MB/s" $((given / 1000000)) "$(awk -v b="$given" -v s="$TOOK" 'BEGIN { printf "%.1f", b / 1e6 / s }')"
}

report() {
    local m f name unit value
    if [ -n "$JSON" ]; then
        for m in "${MEASUREMENTS[@]}"; do [ ! -e "$RESULTS/${m%%|*}" ] || json_row "${m%%|*}"; done
        for f in "${FACTS[@]}"; do
            IFS='|' read -r name unit value <<<"$f"
            printf '{"name":"%s","unit":"%s","values":[%s]}\n' "$name" "$unit" "${value// /,}"
        done
        printf '{"machine":"%s","sync":"%s","seconds":%s}\n' "$(machine_line)" "$SYNC" "$SECONDS_EACH"
        return
    fi
    echo "$(machine_line); --sync $SYNC"
    [ -n "$GOSSIP$COPIES$CARELESS" ] || table_head
    for m in "${MEASUREMENTS[@]}"; do [ ! -e "$RESULTS/${m%%|*}" ] || table_row "${m%%|*}"; done
    for f in "${FACTS[@]}"; do
        IFS='|' read -r name unit value <<<"$f"
        printf '%-52s %s %s\n' "$name" "$value" "$unit"
    done
}

measure_all() {
    local round m
    measure_memory "idle"
    sleep 2
    measure_rest $((2 * SECONDS_EACH))
    bench --load --clients 50 --pipeline 4 >/dev/null
    for ((round = 1; round <= ROUNDS; round++)); do
        [ ! -t 2 ] || echo "round $round of $ROUNDS" >&2
        for m in "${MEASUREMENTS[@]}"; do
            [[ -z $ONLY || ${m%%|*} =~ $ONLY ]] || continue
            # shellcheck disable=SC2086
            measure "${m%%|*}" "$NODE_PIDS" bench --distribution uniform --duration "$SECONDS_EACH" ${m#*|}
        done
    done
    [ -z "$MILLION" ] || measure_million
}

if [ -n "$ENTROPY" ]; then
    SECONDS_EACH=${SECONDS_EACH:-10}
    measure_entropy
elif [ -n "$KEYS" ]; then
    SECONDS_EACH=${SECONDS_EACH:-5}
    measure_keys
elif [ -n "$CARELESS" ]; then
    SECONDS_EACH=0
    measure_careless
else
    nodes_up "$BIN" "$DIR" --sync "$SYNC"
    if [ -n "$GOSSIP" ]; then
        SECONDS_EACH=${SECONDS_EACH:-120}
        measure_gossip
    else
        SECONDS_EACH=${SECONDS_EACH:-5}
        if [ -n "$COPIES" ]; then measure_copies; elif [ -n "$COLD" ]; then measure_cold; else measure_all; fi
    fi
fi
report
