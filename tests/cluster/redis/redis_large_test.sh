#!/usr/bin/env bash
# Redis transactions and scripts of the largest size.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up redis_large --nodes 3 --sync none
tap python3 "$TOP/tests/gate/large_transactions.py" "$(redis_port 1)" "$(redis_port 2)"
ask() { redis-cli -p "$(redis_port 1)" "$@" | tail -n 1; }
read -ra pairs <<<"$(echo most{1..5000}\ 1)"
equals "MSET, MGET and DEL take as many keys as a transaction" "OK 1 5000" \
    "$(ask mset "${pairs[@]}") $(ask mget most{10000..1}) $(ask del most{1..5000})"
lacks "and none of them works key by key" event=not_atomic cat "$DIR/n1/gate.log"
between "the gateway's peak memory in MiB stays below --memory" 1 \
    "$(awk '/VmHWM/ { print int($2 / 1024) }' "/proc/$(<"$DIR/n1/gate.pid")/status")" 256
done_testing
