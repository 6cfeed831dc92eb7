#!/usr/bin/env bash
# Clients transfer money while the nodes and gateways of a release are upgraded one by one. In each mixture, the nodes
# also finish or abort the transactions that clients of both releases abandon. A lease is renewed throughout, and never absent.
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../release.sh
. "$(dirname "$0")/../release.sh"

seals() { [ "$(stat_of "$1" sealing_support)" = "$2" ]; }
count_written() { kvcli --json txn get "$1/a" get "$1/b" | grep -o '"written"' | wc -l; }

abandon() { # KVCLI PREFIX
    local step
    for step in locks commit; do
        soon_exits "$2 is abandoned after its $step" 4 abandoned \
            "$1" txn --crash-after $step put "$2/$step/a" written put "$2/$step/b" written
    done
    equals "$2: only the committed transaction is applied" "0 2" "$(count_written "$2/locks") $(count_written "$2/commit")"
}

# upgrade_from COMMIT SEALING: SEALING is the sealing_support that an upgraded node reports beside nodes of that release.
upgrade_from() {
    local i leases gateways=() history=$TMP/$1.history
    note "the upgrade from $1"
    use_release "an upgrade under transfers" "$1" kvd kvcli kvgate
    use "bank-$1"
    CLUSTERS+=("$DIR")
    must "$OLD/../../scripts/cluster.sh" up --bin "$OLD" --base-port auto --timeout $((30 * PATIENCE)) --dir "$DIR"
    use "bank-$1"
    for i in 1 2 3 4 5; do gateways+=("$(redis_port $i):$(http_port $i)"); done
    start_job python3 "$TOP/tests/gate/leases.py" steady "${gateways[@]}" >"$TMP/leases" 2>&1
    leases=$job
    start_job python3 "$TOP/tests/gate/bank.py" "$history" "${gateways[@]}" >"$TMP/verdicts" 2>&1

    more 100 "$history"
    for i in 1 2 3 4 5; do
        restart_with "$KV_BIN" $i
        must cluster wait alive $i
        soon "n$i relies on seals only if every member has them" 30 seals $i $((i == 5 ? 2 : $2))
        more 100 "$history"
        # The abandoned transactions have their own keys, and mostly wait for a grace period. Restarts meet the full load.
        [ -n "${KV_LONG:-}" ] || touch "$history.slow"
        abandon "$OLD/kvcli" "old$i"
        abandon kvcli "new$i"
        rm -f "$history.slow"
    done
    soon "n1 learns that the upgrade is complete" 30 seals 1 2

    kill -TERM "$job"
    wait "$job" || not_ok "the clients end without an exception"
    tap cat "$TMP/verdicts"
    kill -TERM "$leases"
    wait "$leases" || not_ok "the clients of the lease end without an exception"
    tap cat "$TMP/leases"
    must cluster down
}

upgrade_from previous 2
upgrade_from daee8515 1 # 0.6.0 is the last release without seals.
done_testing
