#!/usr/bin/env bash
# Redis commands whose behaviour cannot be compared with Debian's Redis, on one node.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "Redis commands" "redis-tools are not installed"; done_testing; }

up redis_commands --nodes 1 --replicas 1 --sync none
port=$(redis_port 1)
ask() { redis-cli -p "$port" "$@"; }

# ---- DNS zones survive the ways in which applications clear a cache ----

must kvcli dns zone add example.test
must kvcli dns add www.example.test A 192.0.2.1
zone=$(kvcli dns export example.test)
for flush in flushdb flushall; do
    must ask mset page 1 dns/example.test/cached 2
    equals "SCAN lists only the application's keys" "dns/example.test/cached page" "$(ask --scan | sort | xargs)"
    equals "and so does KEYS" dns/example.test/cached "$(ask keys 'dns/*')"
    must ask "$flush"
    equals "after $flush, DBSIZE and RANDOMKEY find nothing" 0 "$(ask dbsize)$(ask randomkey)"
    equals "and the zone is unchanged" "$zone" "$(kvcli dns export example.test)"
done

# ---- field TTLs and blocking pops ----

tap python3 "$TOP/tests/gate/newer_commands.py" "$port" "$(http_port 1)" "$KV_BIN/kvcli"

# ---- refusals ----

if command -v php >/dev/null && php -r 'exit(extension_loaded("redis") ? 0 : 1);'; then
    tap php -d memory_limit=512M "$TOP/tests/gate/refusals.php" "$port" "$TOP/docs/reference/redis.md"
else
    skip "refusals through phpredis" "php-cli or php-redis is not installed"
fi

done_testing
