#!/usr/bin/env bash
# The same load on five nodes of Gureum and on the stores people know, in rounds that take turns. --help says how.
set -euo pipefail
cd "$(dirname "$0")/.."

usage() {
    cat <<'TEXT'
usage: scripts/bench-peers.sh BIN_DIR [OPTIONS]

Compares Gureum with Redis, Redis Cluster and etcd on this machine. Stores that are not installed are skipped.
Valkey takes the place of Redis if valkey-server is in PATH.

  --rounds N      number of rounds (default: 5)
  --seconds S     length of each measurement (default: 5)
  --records N     number of keys (default: 10000)
  --only PATTERN  run only comparisons whose name matches this extended regular expression
  --puts N        age Gureum's store with N puts of random keys before the first round (default: 0)
  --restart       then restart Gureum's nodes, and wait before measuring
  --settle S      length of that wait (default: 10)
  --baseline DIR  compare with the programs in DIR, such as an older release, instead of the other stores
  --save DIR      copy the results of every round to DIR, and stop if a write fails during the load
  --dir DIR       data directory of all stores (default: build/bench-peers)

The stores:
  ours     Gureum with five nodes, N=3, R=W=2, --sync always and 100-byte values. An acknowledged put is on two disks.
  redis    One primary and two replicas with appendfsync always, and 50 connections. A put is SET followed by WAIT 1,
           so it is on the primary's disk and has reached one replica.
  cluster  Redis Cluster with three primaries and three replicas. A get reads the primary, comparable to R=1.
  etcd     Three members. An acknowledged put is on two disks. Its load generator is scripts/bench/etcd-load.go, which
           needs golang-go and golang-etcd-server-dev; the other stores use kvbench.

Terms in the names of the comparisons:
  one handle         one program with many requests in flight; "50 handles" models 50 programs
  by the gate        the same program and connections as for Redis, through one kvgate
  redis-benchmark    that program on random keys, with 50 connections and without WAIT. Its GET and SET use the loaded
                     keys. An error reply or a GET of an absent key ends the run
  memory             the resident memory of the servers after the load, measured once
  each, batch        one WAIT per SET, or one per pipeline of 16
  latency            a fixed rate. Latency counts from the time when a request was due, except in the first half second,
                     in which the clients connect. For YCSB A, each percentile is the worse of reads and updates
  hset, queue, lock  changes to a hash, list or lock, through the gateway and with WAIT 1 (scripts/bench/steps-load.py)
  follow 100         100 watchers of all keys, with 1,000 puts per second. Each notification counts as an operation,
                     and latency is measured from the put's acknowledgement
  follow 9900,       ten watchers for each of 990 prefixes; Gureum and Redis use keyspace notifications
  told 9900
  txn put            a transaction that writes two keys; the number is that of the transactions in flight
  txn transfer       a consistent read of two keys, then a write of both if they are unchanged, repeated after a conflict
  healing            Gureum alone, while a node is killed and returns (scripts/bench/bench-healing.py). The row with
                     10 KB values uses a tenth of --records

Each ratio is Gureum's result divided by the other store's, as the median over the rounds. Above 1 is better for ops/s
and worse for CPU time and latency.

To measure a store that has been in use, rather than a freshly loaded one:
  scripts/bench-peers.sh build/release --records 1000000 --puts 2000000 --only 'get 50 R=.*one handle'

To compare the slowest requests at a fixed rate:
  scripts/bench-peers.sh build/release --records 1000000 --puts 2000000 --restart --seconds 20 --only ^latency
TEXT
}

ROUNDS=5 SECONDS_EACH=5 RECORDS=10000 PUTS=0 RESTART='' SETTLE=10 SAVE='' BASELINE='' ONLY='' DIR=build/bench-peers BIN=''
declare -A VALUES=([--rounds]=ROUNDS [--seconds]=SECONDS_EACH [--records]=RECORDS [--puts]=PUTS [--only]=ONLY [--dir]=DIR
    [--settle]=SETTLE [--save]=SAVE [--baseline]=BASELINE) FLAGS=([--restart]=RESTART)
. scripts/bench/bench-lib.sh
. scripts/cluster/ports.sh
take_options "$@"
[ ! -e "$DIR" ] || die "$DIR exists already"
for program in ${BASELINE:+kvd kvcli kvbench kvgate}; do [ -x "$BASELINE/$program" ] || die "$BASELINE/$program is not built"; done
make_ready kvd kvcli kvbench kvgate

# Of the peers' servers (Redis Cluster's nodes talk to each other 10,000 ports above); our nodes look for their own.
free_range 55000 all_free {1..3} {11..16} {10011..10016} {21..23} {31..33} || die "no free range of ports found"

declare -A PIDS=() # of each peer, one string
STARTED=() # pids of the peers' servers
finish() {
    local cluster
    for cluster in ours ${BASELINE:+baseline}; do scripts/cluster.sh clean --dir "$DIR/$cluster" >/dev/null 2>&1 || true; done
    [ ${#STARTED[@]} -eq 0 ] || kill "${STARTED[@]}" 2>/dev/null || true
    wait 2>/dev/null || true
    rm -rf "$DIR" "$RESULTS"
}
trap finish EXIT

# spawn DIRECTORY COMMAND...: in the background, in its own directory; adds its pid to STARTED and SPAWNED.
spawn() {
    mkdir -p "$1"
    (cd "$1" && exec "${@:2}") >"$1/log" 2>&1 9>&- &
    STARTED+=($!)
    SPAWNED+=" $!"
}

# until_ok WHAT COMMAND...: waits until it succeeds.
until_ok() {
    local what=$1 deadline=$((SECONDS + 30))
    shift
    until "$@" >/dev/null 2>&1; do
        [ $SECONDS -lt $deadline ] || die "$what: not ready in 30 s"
        sleep 0.1
    done
}

# ---- Redis, and Redis Cluster ----

CLUSTER_AT='' REDIS=redis
! command -v valkey-server >/dev/null || REDIS=valkey

redis_spawn() { # PORT OPTION...
    spawn "$DIR/redis-$1" "$REDIS-server" --port "$1" --bind 127.0.0.1 --appendonly yes --appendfsync always --save "" "${@:2}"
}

redis_replicas_are() { "$REDIS-cli" -p $((BASE + 1)) info replication | grep -c 'state=online' | grep -qx 2; }

redis_up() {
    local i
    SPAWNED=''
    redis_spawn $((BASE + 1))
    for i in 2 3; do redis_spawn $((BASE + i)) --replicaof 127.0.0.1 $((BASE + 1)); done
    PIDS[redis]=$SPAWNED
    until_ok redis redis_replicas_are
}

cluster_is() { "$REDIS-cli" -p $((BASE + 11)) cluster info | grep -q cluster_state:ok; }
cluster_answers() { "$REDIS-cli" -p "$1" ping; }

cluster_up() {
    local i ports=()
    SPAWNED=''
    for i in 11 12 13 14 15 16; do
        redis_spawn $((BASE + i)) --cluster-enabled yes --cluster-config-file nodes.conf
        ports+=("127.0.0.1:$((BASE + i))")
    done
    PIDS[cluster]=$SPAWNED
    for i in 11 12 13 14 15 16; do until_ok "redis cluster" cluster_answers $((BASE + i)); done
    "$REDIS-cli" --cluster create "${ports[@]}" --cluster-replicas 1 --cluster-yes >"$DIR/cluster.log" || die "no Redis Cluster: $(tail -n 1 "$DIR/cluster.log")"
    until_ok "redis cluster" cluster_is
    CLUSTER_AT=${ports[0]},${ports[1]},${ports[2]}
}

# ---- etcd ----

ETCD_AT='' ETCD_GO=/usr/share/gocode

etcd_can() {
    command -v etcd >/dev/null || { echo "etcd: not installed" >&2; return 1; }
    command -v go >/dev/null && [ -d "$ETCD_GO/src/go.etcd.io/etcd/clientv3" ] ||
        { echo "etcd: the load generator needs golang-go and golang-etcd-server-dev" >&2; return 1; }
    GO111MODULE=off GOPATH=$ETCD_GO GOCACHE=${GOCACHE:-$DIR/go} go build -o "$DIR/etcd-load" scripts/bench/etcd-load.go ||
        { echo "etcd: scripts/bench/etcd-load.go does not build" >&2; return 1; }
}

etcd_is() { ETCDCTL_API=3 etcdctl --endpoints "$ETCD_AT" endpoint health; }

etcd_up() {
    local i members=''
    SPAWNED=''
    for i in 1 2 3; do
        members+=,e$i=http://127.0.0.1:$((BASE + 30 + i))
        ETCD_AT+=,http://127.0.0.1:$((BASE + 20 + i))
    done
    ETCD_AT=${ETCD_AT#,}
    for i in 1 2 3; do
        local client=http://127.0.0.1:$((BASE + 20 + i)) peer=http://127.0.0.1:$((BASE + 30 + i))
        spawn "$DIR/etcd-$i" etcd --name "e$i" --data-dir data --log-level error \
            --listen-client-urls "$client" --advertise-client-urls "$client" \
            --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" --initial-cluster "${members#,}"
    done
    PIDS[etcd]=$SPAWNED
    until_ok etcd etcd_is
}

# ---- turns ----

# redis-benchmark pads the number of a key to 12 digits, and kvbench does not pad. With the prefix for DIGITS, both
# programs give the same name to a number of that length.
padded_prefix() { printf 'key:%0*d' $((12 - $1)) 0; }
LAST_KEY=$((RECORDS - 1))
SEED=1 # Each comparison has its own seed, so that it does not read just the keys that its predecessor has cached.

kvbench() {
    "$BIN/kvbench" --json --quiet --records "$RECORDS" --duration "$SECONDS_EACH" --distribution uniform --seed "$SEED" \
        --key-prefix "$(padded_prefix ${#LAST_KEY})" "$@"
}
ours() { kvbench "$@"; }
gate() { kvbench --redis 127.0.0.1:$((NODE_BASE + 101)) --redis-wait none "$@"; }
redis() { kvbench --redis 127.0.0.1:$((BASE + 1)) "$@"; }
cluster() { kvbench --redis "$CLUSTER_AT" "$@"; }

# timed NAME COMMAND...: runs the command, and keeps its p50, p99 and p99.9 as one round of the result "tail of NAME".
timed() {
    local out field
    out=$("${@:2}") || return
    for field in p50_us p99_us p999_us; do
        printf '%s ' "$(grep -oE "\"$field\":[0-9]+" <<<"$out" | cut -d: -f2 | sort -n | tail -n 1)"
    done >>"$RESULTS/tail of $1"
    echo 0 0 0 >>"$RESULTS/tail of $1" # ratio expects six columns
    echo "$out"
}

# prepare KVBENCH-OPTION...: writes that are not measured.
prepare() {
    local out
    out=$(kvbench --workload put "$@")
    [[ -z $SAVE || ! $out =~ \"failures\":\{[^}]*:[1-9] ]] || die "writes failed during the load: $out"
}
# fill KVBENCH-OPTION...: every record once.
fill() { prepare --load --ops 1 "$@"; }
# fill_padded KVBENCH-OPTION...: the shorter numbers once more, under the names that redis-benchmark gives them.
fill_padded() {
    local digits
    [[ ${COMPARISONS[*]} = *redis-benchmark* ]] || return 0
    for ((digits = 1; digits < ${#LAST_KEY}; digits++)); do
        fill --key-prefix "$(padded_prefix $digits)" --records $((10 ** digits)) "$@"
    done
}

# note_memory NAME PID...: the result NAME is the mean and the sum of their resident memory, in KiB.
note_memory() { rss_kib "${@:2}" | awk -v count=$(($# - 1)) '{ print $1, $1 * count, 0, 0, 0, 0 }' >"$RESULTS/$1"; }

# benchmark_csv PORT REQUESTS ARG...: prints the result line of redis-benchmark, which exits with 1 after an error reply.
benchmark_csv() {
    "$REDIS-benchmark" -h 127.0.0.1 -p "$1" --csv -c 50 -d 100 -r "$RECORDS" -n "${@:2}" 2>"$RESULTS/.errors" | tail -n 1 ||
        { cat "$RESULTS/.errors" >&2; return 1; }
}
misses() { "$REDIS-cli" -p "$1" info stats | grep -oP '^keyspace_misses:\K[0-9]+'; }

# benchmark redis|gate PIPELINE ARG...: runs redis-benchmark, and prints what kvbench --json would. Older versions have no
# option for the duration, so a short trial determines the number of requests.
benchmark() {
    local port=$((BASE + 1)) trial=$((1000 * $2)) requests csv missed
    [ "$1" = redis ] || port=$((NODE_BASE + 101))
    missed=$(misses $port) || return
    csv=$(benchmark_csv $port $trial -P "${@:2}") || return
    requests=$(awk -F'"' -v s="$SECONDS_EACH" -v least=$trial '{ printf "%d", ($4 * s > least ? $4 * s : least) }' <<<"$csv")
    csv=$(benchmark_csv $port "$requests" -P "${@:2}") || return
    [[ $* != *'-t get' || $(misses $port) = "$missed" ]] || die "redis-benchmark read absent keys on port $port"
    awk -F'"' -v ops=$((trial + requests)) '{
        printf "{\"ops\":%d,\"ops_per_s\":%s,\"failures\":{\"any\":0},\"p50_us\":%d,\"p99_us\":%d}\n", ops, $4, $10 * 1000, $14 * 1000 }' <<<"$csv"
}

mget() { benchmark "$1" 1 MGET key:__rand_int__{,,,,,,,,,}; }

# steps redis|gate WHAT KEYS: by scripts/bench/steps-load.py
steps() {
    local port=$((BASE + 1)) waits=wait
    [ "$1" = redis ] || port=$((NODE_BASE + 101)) waits=''
    scripts/bench/steps-load.py "$port" "$2" "$3" "$SECONDS_EACH" $waits
}
etcd_load() { "$DIR/etcd-load" "$ETCD_AT" "$1" "$2" "$SECONDS_EACH" "$RECORDS" "${@:3}" 2> >(grep -v '"level":"warn"' >&2); }
etcd_hot() { RECORDS=10 etcd_load "$@"; }

# Name | the peer's command | the peer (in PIDS) | ours: options of kvbench, or "gate" and those of its Redis side
COMPARISONS=()
while IFS= read -r line; do
    [[ -z $ONLY || ${line%%|*} =~ $ONLY ]] && COMPARISONS+=("$line")
done <<'TABLE'
put 1 vs redis|redis --workload put --clients 1|redis|--workload put --clients 1
put 50, one handle vs redis|redis --workload put|redis|--workload put --clients 1 --pipeline 50
put 800, one handle vs redis each|redis --workload put --pipeline 16|redis|--workload put --clients 1 --pipeline 800
put 800, one handle vs redis batch|redis --workload put --pipeline 16 --redis-wait batch|redis|--workload put --clients 1 --pipeline 800
put 50 handles vs redis|redis --workload put|redis|--workload put
latency, 5000 puts vs redis|redis --workload put --rate 5000 --warm-up 0.5|redis|--workload put --rate 5000 --warm-up 0.5
latency, 2000 YCSB A vs redis|redis --workload a --rate 2000 --clients 20 --warm-up 0.5|redis|--workload a --rate 2000 --clients 20 --warm-up 0.5
set 50 by the gate vs redis|redis --workload put|redis|gate --workload put
set 50x16 by the gate vs redis|redis --workload put --pipeline 16|redis|gate --workload put --pipeline 16
hset 10000 keys vs redis|steps redis hset 10000|redis|steps gate hset 10000
hset 1 key vs redis|steps redis hset 1|redis|steps gate hset 1
hset 1000 keys, 10 KB vs redis|steps redis hset-100 1000|redis|steps gate hset-100 1000
hset 100 keys, 100 KB vs redis|steps redis hset-1000 100|redis|steps gate hset-1000 100
queue, 1 list vs redis|steps redis queue 1|redis|steps gate queue 1
queue, 1000 lists vs redis|steps redis queue 1000|redis|steps gate queue 1000
lock and release vs redis|steps redis lock 10000|redis|steps gate lock 10000
get 1 R=2 vs cluster|cluster --workload get --clients 1|cluster|--workload get --clients 1
get 50 R=1, one handle vs cluster|cluster --workload get|cluster|--workload get -r 1 --clients 1 --pipeline 50
get 50 R=2, one handle vs cluster|cluster --workload get|cluster|--workload get --clients 1 --pipeline 50
get 50 handles R=1 vs cluster|cluster --workload get|cluster|--workload get -r 1
get 50 handles R=2 vs cluster|cluster --workload get|cluster|--workload get
get 50 by the gate vs cluster|cluster --workload get|cluster|gate --workload get
get 50, one handle vs redis|redis --workload get|redis|--workload get --clients 1 --pipeline 50
get 50 handles vs redis|redis --workload get|redis|--workload get
get 50 by the gate vs redis|redis --workload get|redis|gate --workload get
redis-benchmark GET x16|benchmark redis 16 -t get|redis|benchmark gate 16 -t get
redis-benchmark SET x16|benchmark redis 16 -t set|redis|benchmark gate 16 -t set
redis-benchmark MGET|mget redis|redis|mget gate
redis-benchmark GET|benchmark redis 1 -t get|redis|benchmark gate 1 -t get
redis-benchmark SET|benchmark redis 1 -t set|redis|benchmark gate 1 -t set
redis-benchmark INCR|benchmark redis 1 -t incr|redis|benchmark gate 1 -t incr
redis-benchmark HSET|benchmark redis 1 HSET hash:__rand_int__ field value|redis|benchmark gate 1 HSET hash:__rand_int__ field value
memory vs redis||redis|
told 9900, 10 a second vs redis|steps redis told-10 9900|redis|steps gate told-10 9900
put 50, one handle vs etcd|etcd_load 50 1|etcd|--workload put --clients 1 --pipeline 50
txn put 1 vs etcd|etcd_load 1 1 txn-put|etcd|txn --workload put --clients 1
txn put 50 vs etcd|etcd_load 5 10 txn-put|etcd|txn --workload put --clients 1 --pipeline 50
txn put 500 vs etcd|etcd_load 5 100 txn-put|etcd|txn --workload put --clients 1 --pipeline 500
txn transfer 50 vs etcd|etcd_load 5 10 txn-transfer|etcd|txn --workload transfer --clients 1 --pipeline 50
txn put 16, 10 keys vs etcd|etcd_hot 4 4 txn-put|etcd|txn --workload put --clients 1 --pipeline 16 --records 10
txn transfer 16, 10 keys vs etcd|etcd_hot 4 4 txn-transfer|etcd|txn --workload transfer --clients 1 --pipeline 16 --records 10
follow 1, 1000 a second vs etcd|etcd_load 1 1 1000 1|etcd|follow --clients 1 --rate 1000
follow 100, 1000 a second vs etcd|etcd_load 100 1 1000 1|etcd|follow --clients 100 --rate 1000
follow 1, 20000 a second vs etcd|etcd_load 1 1 20000 1|etcd|follow --clients 1 --rate 20000
follow 100, 20000 a second vs etcd|etcd_load 100 1 20000 1|etcd|follow --clients 100 --rate 20000
follow 9900, 1000 a second vs etcd|etcd_load 99 100 1000 990|etcd|steps gate told-1000-990 9900
follow 9900, 20000 a second vs etcd|etcd_load 99 100 20000 990|etcd|steps gate told-20000-990 9900
TABLE

# healing NAME OPTION...: these rows need the machine to themselves, so they run before the stores start.
healing() {
    [[ -z $ONLY || $1 =~ $ONLY ]] || return 0
    echo "$1"
    scripts/bench/bench-healing.py "$BIN" --dir "$DIR/healing" --seconds $((2 * SECONDS_EACH)) "${@:2}"
    echo
    HEALED=1
}
HEALED=''
healing 'healing, 100-byte values' --records "$RECORDS"
healing 'healing, 10 KB values' --records $(((RECORDS + 9) / 10)) --value-size 10000 --rate 1000
[ ${#COMPARISONS[@]} -gt 0 ] || [ -z "$HEALED" ] || exit 0
[ ${#COMPARISONS[@]} -gt 0 ] || die "no comparison's name matches '$ONLY'"

compared_with() { [ -z "$BASELINE" ] && printf '%s\n' "${COMPARISONS[@]}" | cut -d'|' -f3 | grep -qx "$1"; }

# without PEER WHY: it cannot run here.
without() {
    echo "$1: $2" >&2
    mapfile -t COMPARISONS < <(printf '%s\n' "${COMPARISONS[@]}" | awk -F'|' -v p="$1" '$3 != p')
}

progress() { [[ ! -t 2 && -z $SAVE ]] || echo "$*" >&2; }

# load_nodes DIR RESULT: starts and fills a cluster of $BIN, and keeps its memory as RESULT.
load_nodes() {
    progress "loading $RECORDS keys"
    nodes_up "$BIN" "$1"
    fill --clients 1 --pipeline 800
    # shellcheck disable=SC2086 # a list of process IDs
    note_memory "$2" $NODE_PIDS
    fill_padded --clients 1 --pipeline 800
    [ "$PUTS" = 0 ] || prepare --clients 1 --pipeline 800 --duration 3600 --ops "$PUTS"
}
on_baseline() { BIN=$BASELINE NODE_BASE=$BASELINE_BASE KV_NODES=$BASELINE_NODES "$@"; }

if [ -n "$BASELINE" ]; then
    BIN=$BASELINE load_nodes "$DIR/baseline" 'memory vs redis'
    [ -z "$RESTART" ] || nodes_restart "$BASELINE" "$DIR/baseline"
    PIDS[baseline]="$NODE_PIDS $(cat "$DIR/baseline/n1/gate.pid")"
    BASELINE_BASE=$NODE_BASE BASELINE_NODES=$KV_NODES
fi
load_nodes "$DIR/ours" 'ours: memory vs redis'
GATE_PID=$(cat "$DIR/ours/n1/gate.pid")
for peer in redis cluster; do
    if ! compared_with $peer; then
        continue
    elif ! command -v "$REDIS-server" >/dev/null; then
        without $peer "redis-server is not installed"
        continue
    fi
    progress "loading $peer"
    ${peer}_up
    at=127.0.0.1:$((BASE + 1))
    [ $peer = redis ] || at=$CLUSTER_AT
    fill --redis "$at" --redis-wait none --pipeline 16
    [ $peer = redis ] || continue
    # shellcheck disable=SC2086 # a list of process IDs
    note_memory 'memory vs redis' ${PIDS[redis]}
    fill_padded --redis "$at" --redis-wait none --pipeline 16
done
if compared_with etcd; then
    progress "building the load generator for etcd"
    if etcd_can; then etcd_up; else without etcd "left out"; fi
fi

if [ -n "$RESTART" ]; then
    progress "restarting the nodes"
    nodes_restart "$BIN" "$DIR/ours"
    GATE_PID=$(cat "$DIR/ours/n1/gate.pid")
    sleep "$SETTLE"
fi

for ((round = 1; round <= ROUNDS; round++)); do
    progress "round $round of $ROUNDS"
    for c in "${COMPARISONS[@]}"; do
        IFS='|' read -r name command pids mine <<<"$c"
        [ -n "$command" ] || continue
        SEED=$((SEED + 1))
        [[ $mine =~ ^(gate|steps|benchmark|mget)\  ]] || mine="ours $mine"
        [ -z "$BASELINE" ] || command="on_baseline $mine" pids=baseline
        my_timer=() peer_timer=()
        [[ $name != latency* ]] || my_timer=(timed "ours: $name") peer_timer=(timed "$name")
        for side in $((round % 2)) $(((round + 1) % 2)); do # the store that begins takes turns, too
            # shellcheck disable=SC2086
            if [ "$side" = 1 ]; then
                measure "ours: $name" "$NODE_PIDS $GATE_PID" "${my_timer[@]}" $mine
            else
                measure "$name" "${PIDS[$pids]}" "${peer_timer[@]}" $command
            fi
        done
    done
done

# latency_rows NAME: one line for each percentile, with the median and the range of the rounds.
latency_rows() {
    local column=0 percentile
    for percentile in p50 p99 p99.9; do
        column=$((column + 1))
        {
            spread $column "$RESULTS/tail of ours: $1"
            spread $column "$RESULTS/tail of $1"
            ratio $column "tail of ours: $1" "tail of $1"
        } | paste -sd' ' | awk -v name="  $percentile" '{
            printf "%-34s ours %.1f ms (%.1f-%.1f), theirs %.1f ms (%.1f-%.1f), x %.2f\n", name,
                $1 / 1000, $2 / 1000, $3 / 1000, $4 / 1000, $5 / 1000, $6 / 1000, $7 }'
    done
    echo
}

[ -z "$SAVE" ] || { mkdir -p "$SAVE" && cp "$RESULTS"/* "$SAVE"; } || die "cannot save the results in $SAVE"

machine_line
[ -z "${PIDS[redis]:-}${PIDS[cluster]:-}" ] || echo "redis is $REDIS $("$REDIS-server" --version | grep -oP 'v=\K\S+')"
[ -z "$BASELINE" ] || echo "in every row, the other store is $BASELINE"
table_head
for c in "${COMPARISONS[@]}"; do
    name=${c%%|*}
    [ -e "$RESULTS/$name" ] || continue
    if [[ $name = memory* ]]; then
        paste -d' ' "$RESULTS/ours: $name" "$RESULTS/$name" | awk -v name="$name" '{
            printf "%-34s ours %.0f MiB per node, theirs %.0f MiB per server, x %.2f\n\n", name, $1 / 1024, $7 / 1024, $1 / $7 }'
        continue
    fi
    table_row "ours: $name"
    table_row "$name"
    if [[ $name = latency* ]]; then
        latency_rows "$name"
        continue
    fi
    read -r median low high < <(ratio 1 "ours: $name" "$name")
    read -r cpu cpu_low cpu_high < <(ratio 2 "ours: $name" "$name")
    printf '%-34s ops/s x %.2f (%.2f-%.2f), server CPU x %.2f (%.2f-%.2f)\n\n' "  ratio" "$median" "$low" "$high" "$cpu" "$cpu_low" "$cpu_high"
done
