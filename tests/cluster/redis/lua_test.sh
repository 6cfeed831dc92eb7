#!/usr/bin/env bash
# Lua scripts answer as they do in Redis, and run in worker processes where they cannot hurt the gateway.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "Lua scripts" "redis-tools are not installed"; done_testing; }

up lua --nodes 1
theirs=$(($(http_port 1) + 50)) port=$(($(http_port 1) + 51))

# The gateway runs from a copy of the executable, which is then replaced as in an upgrade.
start_gateway() {
    rm -f "$TMP/kvgate"
    cp "$KV_BIN/kvgate" "$TMP/kvgate"
    # Linux shares the processors by session. In the session of all tests, a worker with low priority could starve.
    # shellcheck disable=SC2086 # The options are separate words.
    start_job setsid env TEST_SECRET=1 "$TMP/kvgate" --redis "$port" --nodes "$KV_NODES" $KVGATE_ARGS "$@" 2>>"$TMP/gateway.log"
    gateway=$job
    within 30 redis-cli -p "$port" get key || die "the gateway starts" "$(cat "$TMP/gateway.log")"
    rm "$TMP/kvgate"
    cp /bin/false "$TMP/kvgate"
}
has_ended() { ! ps -o stat= -p "$1" | grep -qv Z; }

start_gateway --script-max 32
equals "--script-max raises the limits of arguments and results" 17000001 \
    "$(head -c 17000000 /dev/zero | redis-cli -p "$port" -x eval 'return ARGV[1]' 0 | wc -c)"
kill "$gateway" && wait "$gateway"

start_gateway
equals "a worker starts after the executable was replaced" 1 "$(redis-cli -p "$port" eval 'return 1' 0)"
worker=$(pgrep -P "$gateway")
kill -STOP "$worker"
{ kill -KILL "$gateway" && wait "$gateway"; } 2>/dev/null
soon "a worker dies with its gateway" 10 has_ended "$worker"

start_gateway
start_job redis_server --port "$theirs" >"$TMP/redis.log"
within 10 redis-cli -p "$theirs" ping || die "Redis starts" "$(cat "$TMP/redis.log")"
for version in 2 3; do
    tap python3 "$TOP/tests/gate/compare.py" "$TOP/tests/gate/lua_commands.txt" "$theirs" "$port" "$version"
done

tap python3 "$TOP/tests/gate/lua_workers.py" "$port" "$gateway"
within 30 has_ended "$gateway" || die "the gateway stops"
wait "$gateway"
equals "the gateway exits cleanly" 0 $?
check "the log reports stopped scripts" grep -q 'event=script_stopped reason=".*CPU time"' "$TMP/gateway.log"
done_testing
