#!/usr/bin/env bash
# Clients transfer money while the nodes and gateways of the previous release are upgraded one by one. In each mixture, the nodes
# also finish or abort the transactions that clients of both releases abandon. A lease is renewed throughout, and never absent.
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../release.sh
. "$(dirname "$0")/../release.sh"

count_written() { kvcli --json txn get "$1/a" get "$1/b" | grep -o '"written"' | wc -l; }

abandon() { # KVCLI PREFIX
    local step
    for step in locks commit; do
        soon_exits "$2 is abandoned after its $step" 4 abandoned \
            "$1" txn --crash-after $step put "$2/$step/a" written put "$2/$step/b" written
    done
    equals "$2: only the committed transaction is applied" "0 2" "$(count_written "$2/locks") $(count_written "$2/commit")"
}

gateways=() history=$TMP/history
use_release "an upgrade under transfers" previous kvd kvcli kvgate
up_released bank
for i in 1 2 3 4 5; do gateways+=("$(redis_port $i):$(http_port $i)"); done
start_job python3 "$TOP/tests/gate/leases.py" steady "${gateways[@]}" >"$TMP/leases" 2>&1
leases=$job
start_job python3 "$TOP/tests/gate/bank.py" "$history" "${gateways[@]}" >"$TMP/verdicts" 2>&1

more 100 "$history"
for i in 1 2 3 4 5; do
    restart_with "$KV_BIN" $i
    must cluster wait alive $i
    more 100 "$history"
    # The abandoned transactions have their own keys, and mostly wait for a grace period. Restarts meet the full load.
    [ -n "${KV_LONG:-}" ] || touch "$history.slow"
    abandon "$OLD/kvcli" "old$i"
    abandon kvcli "new$i"
    rm -f "$history.slow"
done

kill -TERM "$job"
wait "$job" || not_ok "the clients end without an exception"
tap cat "$TMP/verdicts"
kill -TERM "$leases"
wait "$leases" || not_ok "the clients of the lease end without an exception"
tap cat "$TMP/leases"
done_testing
