#!/usr/bin/env bash
# Paged collections through the Redis protocol: the replies of Redis, races with the collector, limits, and the return of space.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "paged collections" "redis-tools are not installed"; done_testing; }

KVGATE_ARGS+=" $TINY_PAGES" up redis_paged --nodes 1 --replicas 1 --sync none
port=$(redis_port 1) theirs=$(($(http_port 1) + 50))
other=$((theirs + 1)) plain=$((theirs + 2)) default=$((theirs + 3))

start_gateway() {
    start_job "$KV_BIN/kvgate" --timeout "$DEADLINE_MS" --redis "$@" 2>>"$TMP/gateways.log"
    within 30 redis-cli -p "$1" ping || die "a gateway starts" "$(<"$TMP/gateways.log")"
}
start_job redis_server --port "$theirs" >"$TMP/redis.log"
within 10 redis-cli -p "$theirs" ping || die "Redis starts" "$(<"$TMP/redis.log")"
start_gateway "$plain" --inline-collections --memory 8 --lab-page-grace 0
start_gateway "$other" --page-collections --lab-page-bytes 64 --lab-page-grace 600000 # Its garbage is left to the first gateway.
disown "$job"

tap python3 -B "$TOP/tests/gate/paged.py" "$theirs" "$port" "$other" "$plain" "$job"
commands=1000
[ -z "${KV_LONG:-}" ] || commands=20000
tap python3 "$TOP/tests/gate/all_types.py" "$theirs" "$port" 2 "$commands"
matches "the metrics count pages" 'gureum_gate_pages_deleted_total [1-9]' "$(curl -fsS "127.0.0.1:$(http_port 1)/metrics")"

start_gateway "$default"
must redis-cli -p "$default" hset small field{1..5000}{,-value}
between "by default, a hash far below 1 MiB is paged" 2 "$("$KV_BIN/tests/cluster/count_pages" small)" 1000

done_testing
