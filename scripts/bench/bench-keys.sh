# shellcheck shell=bash
# The part of bench.sh that measures what keys cost: two clusters that take turns, one in the clear. Sourced.

KEYS_KINDS=(
    "put 50|--workload put --clients 50"
    "get 50|--workload get --clients 50"
    "put 1x50|--workload put --clients 1 --pipeline 50"
    "get 1x50|--workload get --clients 1 --pipeline 50"
    "put 50x16|--workload put --clients 50 --pipeline 16"
    "get 50x16|--workload get --clients 50 --pipeline 16"
    "1000 clients come, and get once|--workload get --clients 1000 --ops 1000 --timeout 20000"
)

# keys_up KIND [OPTION]: its addresses and processes are kept for keys_use.
keys_up() {
    nodes_up "$BIN" "$DIR/$1" --sync "$SYNC" "${@:2}"
    printf '%s\n' "$KV_NODES" "$NODE_PIDS" >"$RESULTS/.$1"
}

keys_use() {
    { read -r KV_NODES; read -r NODE_PIDS; } <"$RESULTS/.$1"
    unset KV_TLS_DIR
    export KV_KEYS=
    [ "$1" = open ] || KV_KEYS=$DIR/keys/keys/admin
}

# shellcheck disable=SC2046
measure_keys() {
    local round m kind name
    trap 'for kind in open keys; do scripts/cluster.sh clean --dir "$DIR/$kind" >/dev/null 2>&1 || true; done; rm -rf "$RESULTS"' EXIT
    keys_up open
    keys_up keys --secure
    MEASUREMENTS=()
    for kind in open keys; do
        keys_use "$kind"
        bench --load --clients 50 --pipeline 4 --workload get --ops 1 >/dev/null
        for m in "${KEYS_KINDS[@]}"; do MEASUREMENTS+=("${m%%|*}, $kind|"); done
    done
    for ((round = 1; round <= ROUNDS; round++)); do
        [ ! -t 2 ] || echo "round $round of $ROUNDS" >&2
        for m in "${KEYS_KINDS[@]}"; do
            [[ -z $ONLY || ${m%%|*} =~ $ONLY ]] || continue
            for kind in $([ $((round % 2)) = 0 ] && echo open keys || echo keys open); do
                keys_use "$kind"
                # shellcheck disable=SC2086
                measure "${m%%|*}, $kind" "$NODE_PIDS" bench --distribution uniform --duration "$SECONDS_EACH" ${m#*|}
            done
        done
    done
    for m in "${KEYS_KINDS[@]}"; do
        name=${m%%|*}
        [ ! -e "$RESULTS/$name, keys" ] || fact "$name: with keys over without" "x ops/s, median, least, most" $(ratio 1 "$name, keys" "$name, open")
    done
}
