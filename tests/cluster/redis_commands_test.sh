#!/usr/bin/env bash
# Redis commands whose behaviour cannot be compared with Debian's Redis, on one node.
# modes: release asan
# shellcheck source-path=SCRIPTDIR source=lib.sh
. "$(dirname "$0")/lib.sh"

command -v redis-cli >/dev/null || { skip "Redis commands" "redis-tools are not installed"; done_testing; }

up redis_commands --nodes 1 --replicas 1 --sync none
port=$(redis_port 1)

if command -v php >/dev/null && php -r 'exit(extension_loaded("redis") ? 0 : 1);'; then
    tap php -d memory_limit=512M "$TOP/tests/gate/refusals.php" "$port" "$TOP/docs/reference/redis.md"
else
    skip "refusals through phpredis" "php-cli or php-redis is not installed"
fi

done_testing
