#!/usr/bin/env bash
# Cluster mode: the slot map, redirects, commands on all keys, and the errors on which clients retry.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "Cluster mode" "redis-tools are not installed"; done_testing; }

up cluster_mode --nodes 3 --sync none
port=$(($(redis_port 1) + 50))
theirs=$(($(http_port 3) + 50))
start_job redis_server --port "$theirs" >"$TMP/redis.log"
within 10 redis-cli -p "$theirs" ping || die "Redis starts" "$(cat "$TMP/redis.log")"

tap python3 "$TOP/tests/gate/cluster_mode.py" "$TOP/scripts/cluster.sh" "$DIR" "$(redis_port 1)" "$theirs"
kill "$job"
soon_exits "redis-cli finds the cluster consistent" 0 'All nodes agree.*All 16384 slots covered' \
    redis-cli --cluster check "127.0.0.1:$port"

if "${KV_PYTHON:-/usr/bin/python3}" -c 'import redis' 2>/dev/null; then
    for i in 0 1 2; do
        within 30 exits_so 0 cluster_size:3 redis-cli -p $((port + i)) cluster info || die "the gateways find each other"
    done
    must cluster wait alive 1 2 3
    tap "${KV_PYTHON:-/usr/bin/python3}" "$TOP/tests/gate/cluster_client.py" "$port"
else
    skip "redis-py" "python3-redis is not installed"
fi
done_testing
