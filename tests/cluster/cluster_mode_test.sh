#!/usr/bin/env bash
# Cluster mode: the slot map, redirects, commands on all keys, and the errors on which clients retry.
# modes: release asan
# shellcheck source-path=SCRIPTDIR source=lib.sh
. "$(dirname "$0")/lib.sh"

command -v redis-cli >/dev/null || { skip "Cluster mode" "redis-tools are not installed"; done_testing; }

up cluster_mode --nodes 3 --sync none
theirs=$(($(http_port 3) + 50))
start_job redis_server --port "$theirs" >"$TMP/redis.log"
within 10 redis-cli -p "$theirs" ping || die "Redis starts" "$(cat "$TMP/redis.log")"

tap python3 "$TOP/tests/gate/cluster_mode.py" "$TOP/scripts/cluster.sh" "$DIR" "$(redis_port 1)" "$theirs"
kill "$job"
soon_exits "redis-cli finds the cluster consistent" 0 'All nodes agree.*All 16384 slots covered' \
    redis-cli --cluster check "127.0.0.1:$(($(redis_port 1) + 50))"
done_testing
