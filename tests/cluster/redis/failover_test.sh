#!/usr/bin/env bash
# Redis client libraries keep writing, through Sentinel and in Cluster mode, while each node in turn is killed with its gateway
# and while a node is paused. No acknowledged write is lost.
#
# KV_LONG=1 uses five nodes, pauses and stops each of them too, and adds go-redis and Jedis; tests/gate/failover/writers.sh says
# where those come from. KV_LIBRARIES selects the libraries.
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../../gate/failover/writers.sh
. "$TOP/tests/gate/failover/writers.sh"

STEPS=20 # After each fault. So many keys almost certainly include one of the failed gateway.
nodes=3 libraries=${KV_LIBRARIES:-redis-py ioredis node-redis}
[ -z "${KV_LONG:-}" ] || nodes=5 libraries=${KV_LIBRARIES:-redis-py ioredis node-redis go-redis jedis}

command -v redis-cli >/dev/null || { skip "failover" "redis-tools are not installed"; done_testing; }

unlisted=$(sed -n '/^## Client settings/,/^## [^C]/p' "$TOP/docs/reference/failover.md" | sed -n '/^```[a-z]/,/^```$/p' |
    sed -n 's/^ *\([^` ]\)/\1/p' | while IFS= read -r line; do grep -qF -- "$line" "$WRITER_SOURCES"/* || echo "$line"; done)
equals "the manual prints the settings that the writers use" "" "$unlisted"

up failover --nodes "$nodes" --sync none
mapfile -t sentinel_ports < <(for ((i = 1; i <= nodes; i++)); do redis_port "$i"; done)
cluster_ports=()
for port in "${sentinel_ports[@]}"; do cluster_ports+=($((port + 50))); done

all_gateways_agree() {
    local port
    for port in "${cluster_ports[@]}"; do
        [[ $(redis-cli -p "$port" cluster info) == *"cluster_size:$nodes"* ]] || return 1
    done
}

master_node() {
    echo $(($(redis-cli -p "${sentinel_ports[0]}" sentinel get-master-addr-by-name gureum | tail -n 1) - sentinel_ports[0] + 1))
}

within 30 all_gateways_agree || die "the gateways find each other"
declare -A WRITERS=()
for library in $libraries; do
    run writer_prepare "$library" "$TMP" "${KV_BIN%/*}/node/node_modules"
    [ "$status" != 2 ] || { skip "$library" "$out"; continue; }
    [ "$status" = 0 ] || die "the writer for $library is built" "$out"
    for mode in sentinel cluster; do
        declare -n ports=${mode}_ports
        start_job writer_exec "$library" "$TMP" "$mode" "$library-$mode" "${ports[@]}" >"$TMP/$library-$mode.log" 2>&1
        WRITERS[$library-$mode]=$job
    done
done

[ ${#WRITERS[@]} -gt 0 ] || done_testing

# The manual's program, with this cluster's ports.
tour=''
if [ -n "${WRITERS[redis-py-sentinel]:-}" ]; then
    sed '/^## Choose a mode/q' "$TOP/docs/reference/failover.md" | sed -n '/^```python/,/^```$/{/```/!p}' |
        sed "s/7701, 7702, 7703/${sentinel_ports[0]}, ${sentinel_ports[1]}, ${sentinel_ports[2]}/" >"$TMP/tour.py"
    equals "the manual's program has five lines" 5 "$(lines_of "$TMP/tour.py")"
    grep -q "${sentinel_ports[0]}, ${sentinel_ports[1]}" "$TMP/tour.py" || die "the manual's ports are replaced"
    start_job "${KV_PYTHON:-/usr/bin/python3}" "$TMP/tour.py" >"$TMP/tour.log" 2>&1
    tour=$job
fi

has_counted() { [ "$(grep -cx '[0-9]*' "$TMP/tour.log")" -gt "$1" ]; }
has_steps() { [ "$(writer_steps "$TMP/$1.log")" -ge "$2" ]; }

# keep_writing CONDITION
keep_writing() {
    local name counted
    local -A wanted
    counted=$(lines_of "$TMP/tour.log")
    for name in "${!WRITERS[@]}"; do wanted[$name]=$(($(writer_steps "$TMP/$name.log") + STEPS)); done
    for name in "${!WRITERS[@]}"; do
        within 30 has_steps "$name" "${wanted[$name]}" || die "$name writes $1" "$(tail -n 5 "$TMP/$name.log")"
    done
    [ -z "$tour" ] || within 30 has_counted "$counted" || die "the manual's program counts $1" "$(tail "$TMP/tour.log")"
    ok "${#WRITERS[@]} clients write $1"
}

# fail_node FAULT REPAIR NODE
fail_node() {
    must cluster "$1" "$3"
    keep_writing "after: $1 $3"
    must cluster "$2" "$3"
    within 30 all_gateways_agree || die "the gateway of n$3 returns"
}

keep_writing "while all nodes are up"
for ((i = 1; i <= nodes; i++)); do fail_node kill start "$i"; done
if [ -n "$tour" ]; then # It has no timeouts, so it would wait for a paused node.
    kill "$tour"
    tour=''
    check "the manual's program has never counted backwards" sort -cnu "$TMP/tour.log"
fi
fail_node pause resume "$(master_node)"
if [ -n "${KV_LONG:-}" ]; then
    for ((i = 1; i <= nodes; i++)); do
        fail_node pause resume "$i"
        fail_node stop start "$i"
    done
fi
keep_writing "after the last node has returned"

for name in "${!WRITERS[@]}"; do
    kill "${WRITERS[$name]}"
    wait "${WRITERS[$name]}"
done 2>/dev/null
for name in "${!WRITERS[@]}"; do
    equals "$name has lost none of $(writer_steps "$TMP/$name.log") acknowledged steps" 0 \
        "$({ writer_lost "$TMP/$name.log" "$name" -p "${sentinel_ports[0]}"; } 2>&1)"
done
done_testing
