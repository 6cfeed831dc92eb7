#!/usr/bin/env bash
# A gateway that has only seen small values reads many large ones at once. Its memory stays bounded.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "Redis clients" "redis-tools are not installed"; done_testing; }

KEYS=100 BYTES=8000000 BOUND_MIB=300
[ -z "${KV_LONG:-}" ] || KEYS=400

up read_burst --sync none
port=$(($(redis_port 1) + 10))
start_job kvgate --redis "$port" --memory 64 --timeout "$DEADLINE_MS" 2>"$TMP/gate.log"
must within 10 redis-cli -p "$port" ping
must redis-cli -p "$(redis_port 1)" <<<"$(seq -f "setrange large%g $((BYTES - 1)) x" "$KEYS")"

# Sends the command for all keys at once, and prints the replies. Each has its own connection, whose window would pace them.
burst() {
    local clients=() client i
    for i in $(seq "$KEYS"); do
        exec {client}<>"/dev/tcp/127.0.0.1/$port"
        clients[i]=$client
    done
    must redis-cli -p "$port" --pipe <<<"$(seq -f "get $1%g" 5000)" # These reads widen the gateway's window.
    kill -STOP "$job"
    for i in "${!clients[@]}"; do printf '%s\n' "$1 large$i" quit >&"${clients[i]}"; done
    kill -CONT "$job"
    for client in "${clients[@]}"; do cat <&"$client"; done
}
equals "each plain read finds its value" "$KEYS" "$(burst strlen | grep -c "^:$BYTES")"
equals "so does each round for which --memory has room" "$KEYS" "$(burst lpop | grep -cE '^-(WRONGTYPE|OVERLOADED .*--memory)')"
[ "$KV_MODE" != release ] ||
    between "the gateway holds only a few values at a time" 1 "$(awk '/^VmHWM/ { print int($2 / 1024) }' "/proc/$job/status")" "$BOUND_MIB"

done_testing
