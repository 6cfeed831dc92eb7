#!/usr/bin/env bash
# A well-behaved client keeps being served beside each careless client of scripts/bench/careless/, and the gateway's resident
# memory stays within the documented bound. scripts/bench.sh careless measures how long that client waits.
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

MEMORY_MIB=64
BOUND_MIB=$((MEMORY_MIB + 320)) # Below the bound in docs/limits.md, since the clients run one at a time.
SIZE=(--small)
[ -z "${KV_LONG:-}" ] || SIZE=()

# run_clients OPTION...: of run.py. Each gateway listens on the ports of a ninth node, which this cluster lacks.
run_clients() {
    local name peak_mib gets problem
    python3 "$TOP/scripts/bench/careless/run.py" "$KV_BIN/kvgate" $(($(redis_port 1) + 8)) "${SIZE[@]}" --log "$TMP/gate.log" "$@" \
        -- --memory $MEMORY_MIB --timeout "$DEADLINE_MS" >"$TMP/results" 2>"$TMP/errors" && [ -s "$TMP/results" ] ||
        not_ok "all careless clients run" "$(tail -n 20 "$TMP/errors")"
    while IFS=$'\t' read -r name _ peak_mib gets problem; do
        [ "$gets" -gt 0 ] || problem="no GET was answered: $problem"
        [ "$KV_MODE" != release ] || [ "$peak_mib" -le $BOUND_MIB ] || problem="$peak_mib MiB were resident"
        equals "$name: $gets GETs, $peak_mib MiB" ok "$problem"
    done <"$TMP/results"
}

up open --nodes 1
tap python3 "$TOP/tests/gate/large_commands.py" "$(redis_port 1)"
run_clients
must cluster down

if command -v openssl >/dev/null; then
    up secure --nodes 1 --secure
    must "$TOP/scripts/keys.sh" client limited --role write --prefix app/ --dir "$DIR/keys"
    tap python3 "$TOP/tests/gate/large_commands.py" "$(redis_port 1)" "$DIR/keys/authority.pem" "$(cat "$DIR/keys/password")"
    run_clients --certificate "$DIR/keys/limited"
else
    skip "a gateway with a limited certificate" "openssl is not installed"
fi
lacks "no gateway logged an error" "$BAD_LOG_LINE" cat "$TMP/gate.log"
done_testing
