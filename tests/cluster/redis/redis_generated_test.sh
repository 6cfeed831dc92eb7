#!/usr/bin/env bash
# Every command with too few, too many and extreme arguments, plain, inside MULTI and inside scripts, beside a real Redis.
# KV_REDIS_PORT names another Redis on this machine to compare with, which the test flushes.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "generated commands" "redis-tools are not installed"; done_testing; }

up redis_generated --nodes 1 --replicas 1 --sync none
theirs=${KV_REDIS_PORT:-$(($(http_port 1) + 50))}
[ -n "${KV_REDIS_PORT:-}" ] || start_job redis_server --port "$theirs" >"$TMP/redis.log"
within 10 redis-cli -p "$theirs" ping || die "Redis starts" "$(cat "$TMP/redis.log")"

rounds=1
[ -z "${KV_LONG:-}" ] || rounds=8
for seed in $(sized 1 "1 2"); do
    tap python3 "$TOP/tests/gate/generated.py" "$theirs" "$(redis_port 1)" "$seed" "$rounds"
done

done_testing
