#!/usr/bin/env bash
# A gateway never combines small commands into the cluster's first long commit record, which would rule out a downgrade to 0.5.0.
# modes: release
# shellcheck disable=SC2154 # lib.sh sets job
# shellcheck disable=SC2317 # The helpers of lib.sh call the functions.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up reversible --nodes 1 --replicas 1 --sync none
soon "transactions are available" 30 kvcli txn put a 1 put b 1

# As after an upgrade, this gateway lacks --page-collections.
REDIS=$(($(redis_port 1) + 40)) HTTP=$(($(http_port 1) + 40))
start_job kvgate --redis "$REDIS" --http "$HTTP" --timeout "$DEADLINE_MS" 2>"$TMP/gate.log"
soon "the gateway is ready" 30 curl -fs "127.0.0.1:$HTTP/readyz"

# script KEYS FIRST LAST: a command that declares the keys 1 to KEYS, and increments those from FIRST to LAST.
script() { echo "EVAL \"for i = $2, $3 do redis.call('INCR', KEYS[i]) end\" $1 $(seq -s ' ' -f k%.0f "$1")"; }
for i in {1..300}; do echo "EVAL \"redis.call('INCR', KEYS[1]) redis.call('INCR', KEYS[2])\" 2 jobs job$i"; done >"$TMP/jobs"
for i in 1 2 3; do script 120 1 60 && script 120 61 120; done >"$TMP/halves"

shared() { curl -s "127.0.0.1:$1/metrics" | sed -n 's/^gureum_gate_shared_transactions_total //p'; }
shares_commits() { # FILE REDIS_PORT HTTP_PORT
    local before
    before=$(shared "$3")
    redis-cli -p "$2" --pipe <"$TMP/$1" && [ "$(shared "$3")" -gt "$before" ]
}

soon "small commands share commits" 30 shares_commits jobs "$REDIS" "$HTTP"
equals "each is applied once" $((300 * $(kvcli get job300))) "$(kvcli get jobs)"
equals "and the upgrade stays reversible" 2 "$(stat_of 1 large_support)"
must redis-cli -p "$REDIS" --pipe <"$TMP/halves"
equals "also if commands write different parts of the same keys" 2 "$(stat_of 1 large_support)"

soon "a gateway with --page-collections combines those commands" 30 shares_commits halves "$(redis_port 1)" "$(http_port 1)"
equals "which makes the upgrade permanent" 3 "$(stat_of 1 large_support)"
soon "the other gateway then combines them too" 30 shares_commits halves "$REDIS" "$HTTP"
kill "$job"

done_testing
