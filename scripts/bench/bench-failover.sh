#!/usr/bin/env bash
# Measures how long Redis client libraries pause when a server fails, on Gureum and on Redis, and what Cluster mode does for a
# hot key.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=bench-lib.sh
. scripts/bench/bench-lib.sh
# shellcheck source-path=SCRIPTDIR source=../../tests/gate/failover/writers.sh
. tests/gate/failover/writers.sh

usage() {
    cat <<'TEXT'
usage: scripts/bench/bench-failover.sh [OPTION...] BIN

Part `gureum`: each client library writes every 20 ms, through Sentinel and in Cluster mode, while each node in turn is killed
with its gateway, and while the Sentinel master is paused. Part `redis`: the same clients write to Redis Sentinel and Redis
Cluster while a master is killed, and while one is paused. The table has each client's longest time between two successful
steps. Part `hot-key`: 50 clients run a Lua rate limiter on one key, spread over all gateways, on the plain ports and in
Cluster mode.

  --parts LIST         default: "gureum redis hot-key"
  --libraries LIST     default: "redis-py ioredis node-redis go-redis jedis"; missing libraries are skipped
  --nodes N            Gureum nodes, 3 to 9 (default 5)
  --redis-timeout MS   Redis's down-after-milliseconds and cluster-node-timeout (default 5000)
  --seconds N          duration of each of the three rounds of hot-key, for each port (default 5)
  --dir DIR            directory for the nodes' data (default build/bench-failover)
  --help               print this help

KV_GO_REDIS names a GOPATH with go-redis v9, and KV_JEDIS a class path with Jedis.

Examples:
  scripts/bench/bench-failover.sh build/release
  scripts/bench/bench-failover.sh --parts gureum --libraries redis-py build/release
TEXT
}

BIN='' PARTS='gureum redis hot-key' LIBRARIES='redis-py ioredis node-redis go-redis jedis' NODES=5 REDIS_TIMEOUT=5000
DURATION=5 DIR=build/bench-failover
# shellcheck disable=SC2034 # take_options reads them
declare -A FLAGS=() VALUES=([--parts]=PARTS [--libraries]=LIBRARIES [--nodes]=NODES [--redis-timeout]=REDIS_TIMEOUT
    [--seconds]=DURATION [--dir]=DIR)
take_options "$@"
[[ $PARTS =~ ^((gureum|redis|hot-key)( |$))+$ ]] || die "--parts '$PARTS': choose from gureum, redis and hot-key"
[[ $NODES =~ ^[3-9]$ ]] || die "--nodes '$NODES' is not a number from 3 to 9"
[[ $REDIS_TIMEOUT =~ ^[1-9][0-9]*$ ]] || die "--redis-timeout '$REDIS_TIMEOUT' is not a positive number"
[[ $DURATION =~ ^[1-9][0-9]*$ ]] || die "--seconds '$DURATION' is not a positive number"
need_nodes kvd kvcli kvgate

STEPS=40     # After each fault. So many keys almost certainly include one of the failed server.
GIVE_UP_S=40 # For a client that does not recover.
declare -A WRITERS=() SERVERS=() PAUSES=() LOST=()
AVAILABLE=()

clean_up() {
    { kill -KILL "${WRITERS[@]}" "${SERVERS[@]}" || true; wait; } 2>/dev/null
    scripts/cluster.sh clean --dir "$DIR" >/dev/null 2>&1 || true
    rm -rf "$RESULTS"
}
trap clean_up EXIT

cluster() { scripts/cluster.sh "$@" --dir "$DIR" >/dev/null; }
now_ms() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }

# await TEXT COMMAND...
await() {
    local text=$1 deadline=$((SECONDS + 60))
    shift
    until "$@" >/dev/null 2>&1; do
        [ "$SECONDS" -lt "$deadline" ] || die "timed out waiting until $text"
        sleep 0.1
    done
}

# replies PATTERN PORTS COMMAND...: every port replies with a text that contains the pattern.
replies() {
    local pattern=$1 ports=$2 port
    shift 2
    for port in $ports; do [[ $(redis-cli -p "$port" "$@") == *"$pattern"* ]] || return 1; done
}

master_port() { redis-cli -p "$1" sentinel get-master-addr-by-name gureum | tail -n 1; }

# ---- writers ----

# start_writers SYSTEM SENTINEL_PORTS CLUSTER_PORTS
start_writers() {
    local library mode
    local -A ports=([sentinel]=$2 [cluster]=$3)
    for library in "${AVAILABLE[@]}"; do
        for mode in sentinel cluster; do
            # shellcheck disable=SC2086 # a list of ports
            writer_exec "$library" "$RESULTS" "$mode" "$1-$library-$mode" ${ports[$mode]} >"$RESULTS/$1-$library-$mode" 2>&1 &
            WRITERS[$1-$library-$mode]=$!
        done
    done
    await_steps
}

# stop_writers REDIS_CLI_OPTIONS_FOR_SENTINEL REDIS_CLI_OPTIONS_FOR_CLUSTER
stop_writers() {
    local name
    local -A options=([sentinel]=$1 [cluster]=$2)
    kill "${WRITERS[@]}" || true
    wait "${WRITERS[@]}" 2>/dev/null || true
    # shellcheck disable=SC2086 # a list of options
    for name in "${!WRITERS[@]}"; do LOST[$name]=$(writer_lost "$RESULTS/$name" "$name" ${options[${name##*-}]}); done
    WRITERS=()
}

await_steps() {
    local name deadline=$((SECONDS + GIVE_UP_S))
    local -A wanted
    for name in "${!WRITERS[@]}"; do wanted[$name]=$(($(writer_steps "$RESULTS/$name") + STEPS)); done
    for name in "${!WRITERS[@]}"; do
        while [ "$(writer_steps "$RESULTS/$name")" -lt "${wanted[$name]}" ] && [ "$SECONDS" -lt "$deadline" ]; do sleep 0.2; done
    done
}

# observe KIND COMMAND...: causes a fault, and records each writer's longest pause until all have recovered.
observe() {
    local kind=$1 begin name pause
    shift
    begin=$(now_ms)
    "$@"
    await_steps
    for name in "${!WRITERS[@]}"; do
        pause=$({ cat "$RESULTS/$name"; echo "ok $(now_ms)"; } | awk -v begin="$begin" -v last="$begin" '
            $1 == "ok" { if ($2 >= begin && $2 - last > longest) longest = $2 - last; last = $2 }
            END { print longest + 0 }')
        [ "$pause" -le "${PAUSES[$name $kind]:-0}" ] || PAUSES[$name $kind]=$pause
    done
}

# ---- Gureum ----

await_gateways() { await "all gateways own slots" replies "cluster_size:$NODES" "$CLUSTER_PORTS" cluster info; }

measure_gureum() {
    local i first=$((NODE_BASE + 101))
    await_gateways
    start_writers gureum "$PLAIN_PORTS" "$CLUSTER_PORTS"
    for ((i = 1; i <= NODES; i++)); do
        observe kill cluster kill "$i"
        cluster start "$i"
        cluster wait alive "$i"
        await_gateways
        await_steps
    done
    i=$(($(master_port "$first") - first + 1))
    observe pause cluster pause "$i"
    cluster resume "$i"
    await_gateways
    stop_writers "-p $first" "-p $first"
}

# ---- Redis: a master with two replicas and three sentinels, and a cluster of three masters with one replica each ----

# start_redis PORT [OPTION...]: Debian's redis-tools has the server under another name. Redis keeps its role in PORT.conf.
start_redis() {
    local port=$1
    shift
    touch "$RESULTS/$port.conf"
    (exec -a redis-server redis-check-rdb "$RESULTS/$port.conf" "$@" --port "$port" --bind 127.0.0.1 --dir "$RESULTS") \
        >>"$RESULTS/$port.log" 2>&1 &
    SERVERS[$port]=$!
    disown
}

# start_redis_store PORT [OPTION...]
start_redis_store() { start_redis "$@" --save '' --dbfilename "$1.rdb" --repl-diskless-sync-delay 0; }

start_redis_shard() {
    start_redis_store "$1" --cluster-enabled yes --cluster-config-file "$1.nodes" --cluster-port $(($1 + 10)) \
        --cluster-node-timeout "$REDIS_TIMEOUT"
}

start_all_redis() {
    local first=$((NODE_BASE + 351)) port
    SENTINELS=$(seq $((first + 3)) $((first + 5))) SHARDS=$(seq $((first + 10)) $((first + 15)))
    start_redis_store "$first"
    for port in $((first + 1)) $((first + 2)); do start_redis_store "$port" --replicaof 127.0.0.1 "$first"; done
    for port in $SHARDS; do start_redis_shard "$port"; done
    await "Redis has replicas" replies connected_slaves:2 "$first" info replication
    for port in $SENTINELS; do
        printf 'sentinel %s\n' "monitor gureum 127.0.0.1 $first 2" "down-after-milliseconds gureum $REDIS_TIMEOUT" \
            "failover-timeout gureum $REDIS_TIMEOUT" >"$RESULTS/$port.conf"
        start_redis "$port" --sentinel
    done
    await "Redis Cluster starts" replies PONG "$SHARDS" ping
    # shellcheck disable=SC2046,SC2086 # lists of addresses and ports
    redis-cli --cluster create $(printf '127.0.0.1:%s ' $SHARDS) --cluster-replicas 1 --cluster-yes >/dev/null
    await "Redis Cluster is up" replies cluster_state:ok "$SHARDS" cluster info
    await "the sentinels know each other" replies slaves=2,sentinels=3 "$SENTINELS" info sentinel
}

# A master that still has its replica.
shard_with_replica() {
    local port
    for port in $SHARDS; do
        [ -z "${SERVERS[$port]:-}" ] || ! replies state=online "$port" info replication || { echo "$port"; return; }
    done
    die "no master of Redis Cluster has a replica"
}

# The faults hit both deployments at once. The killed servers stay down.
measure_redis() {
    local master shard
    start_all_redis
    start_writers redis "$SENTINELS" "$SHARDS"
    master=$(master_port "${SENTINELS%%$'\n'*}") shard=$(shard_with_replica)
    observe kill kill -KILL "${SERVERS[$master]}" "${SERVERS[$shard]}"
    unset "SERVERS[$master]" "SERVERS[$shard]"
    master=$(master_port "${SENTINELS%%$'\n'*}") shard=$(shard_with_replica)
    await "the new master has a replica" replies state=online "$master" info replication
    sleep $((2 * REDIS_TIMEOUT / 1000)) # Sentinel allows no second failover before that.
    observe pause kill -STOP "${SERVERS[$master]}" "${SERVERS[$shard]}"
    kill -KILL "${SERVERS[$master]}" "${SERVERS[$shard]}"
    unset "SERVERS[$master]" "SERVERS[$shard]"
    for shard in $SHARDS; do [ -z "${SERVERS[$shard]:-}" ] || break; done
    stop_writers "-p $(master_port "${SENTINELS%%$'\n'*}")" "-c -p $shard"
    kill -KILL "${SERVERS[@]}"
    SERVERS=()
}

# ---- results ----

print_pauses() {
    local library mode system kind pause
    printf '\n%-22s %-26s %s\n' "longest pause (s)" Gureum "Redis (timeout $REDIS_TIMEOUT ms)"
    printf '%-22s %-8s %-8s %-8s %-8s %-8s %s\n' "" kill pause lost kill pause lost
    for mode in sentinel cluster; do
        for library in "${AVAILABLE[@]}"; do
            printf '%-22s' "$library, $mode"
            for system in gureum redis; do
                for kind in kill pause; do
                    pause=${PAUSES[$system-$library-$mode $kind]:-}
                    printf ' %-8s' "$(awk -v ms="$pause" -v limit="$GIVE_UP_S" \
                        'BEGIN { print ms == "" ? "-" : (ms >= (limit - 2) * 1000 ? "stuck" : sprintf("%.2f", ms / 1000)) }')"
                done
                printf ' %-8s' "${LOST[$system-$library-$mode]:--}"
            done
            echo
        done
    done
}

# Of the nodes, the gateways and their Lua workers.
servers_cpu_us() {
    local gateways
    gateways=$(cat "$DIR"/n[1-9]/gate.pid | paste -sd,)
    # shellcheck disable=SC2046,SC2086 # lists of process IDs
    cpu_us $NODE_PIDS ${gateways//,/ } $(pgrep -P "$gateways")
}

# hot_key_round KIND PORTS: appends the rate, the percentage of failures and the CPU time per script.
hot_key_round() {
    local before result rate
    before=$(servers_cpu_us)
    # shellcheck disable=SC2086 # a list of ports
    result=$(python3 scripts/bench/hot-key.py "$DURATION" $2) || die "the rate limiter failed"
    rate=${result% *}
    echo "$result $((($(servers_cpu_us) - before) / (rate * DURATION + 1)))" >>"$RESULTS/$1"
}

measure_hot_key() {
    local kind rate low high failed cpu
    await_gateways
    for _ in 1 2 3; do
        hot_key_round plain "$PLAIN_PORTS"
        hot_key_round cluster "$CLUSTER_PORTS"
    done
    printf '\n%-22s %9s %15s %9s %14s\n' "one key, 50 clients" scripts/s min-max "failed %" "CPU us/script"
    for kind in plain cluster; do
        read -r rate low high < <(spread 1 "$RESULTS/$kind")
        read -r failed _ < <(spread 2 "$RESULTS/$kind")
        read -r cpu _ < <(spread 3 "$RESULTS/$kind")
        printf '%-22s %9.0f %15s %9.1f %14.0f\n' "$kind ports" "$rate" "$low-$high" "$failed" "$cpu"
    done
}

for library in $LIBRARIES; do
    [ "$PARTS" != hot-key ] || break
    status=0
    reason=$(writer_prepare "$library" "$RESULTS" "${BIN%/*}/node/node_modules") || status=$?
    case $status in
    0) AVAILABLE+=("$library") ;;
    2) echo "skipping $library: $reason" ;;
    *) die "$reason" ;;
    esac
done
[ "$PARTS" = hot-key ] || [ ${#AVAILABLE[@]} -gt 0 ] || die "none of the libraries '$LIBRARIES' is installed"

nodes_up "$BIN" "$DIR" --nodes "$NODES"
PLAIN_PORTS=$(seq $((NODE_BASE + 101)) $((NODE_BASE + 100 + NODES)))
CLUSTER_PORTS=$(seq $((NODE_BASE + 151)) $((NODE_BASE + 150 + NODES)))
machine_line
[[ $PARTS != *hot-key* ]] || measure_hot_key
[[ $PARTS != *gureum* ]] || measure_gureum
[[ $PARTS != *redis* ]] || measure_redis
[ "$PARTS" = hot-key ] || print_pauses
