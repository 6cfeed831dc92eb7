#!/usr/bin/env bash
# No request fails while the nodes are upgraded from the previous release one by one. Gateways and kvcli of both releases transfer
# money, renew leases and take locks meanwhile, and no client repeats a request. The cluster is then downgraded after a crash.
# KV_LONG=1 adds a downgrade and a second upgrade under the load.
# long
# shellcheck disable=SC2016,SC2154,SC2317 # The holder's shell expands its variables, lib.sh sets job, and functions are called by name.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../release.sh
. "$(dirname "$0")/../release.sh"

use_release "an upgrade without a failed request" previous kvd kvcli kvgate kvdns
declare -A BINS=([old]=$OLD [new]=$KV_BIN) PORTS=()
LEASE_S=$((15 * PATIENCE))
TRANSFER="redis.call('RPUSH', 'ledger', string.rep('x', 500))
    return redis.call('DECRBY', KEYS[1], ARGV[1]) + redis.call('INCRBY', KEYS[2], ARGV[1])"
PAUSE_S=$(sized 0.3 0.05)
LOADS=()

cli() { "${BINS[$1]}/kvcli" --timeout "$DEADLINE_MS" "${@:2}"; } # RELEASE WORD...
redis() { redis-cli -p "${PORTS[$1]}" "${@:2}"; }                 # RELEASE WORD...

# Each load takes a release, and prints "ok" or the reply that it did not expect.
expect() { if [ "$1" = "$2" ]; then echo ok; else echo "unexpected: $2"; fi; }
transfer() { expect 0 "$(redis "$1" eval "$TRANSFER" 3 debit credit ledger $((RANDOM % 100)) 2>&1)"; }
transact() { expect '' "$(cli "$1" txn put "left/$1" $RANDOM put "right/$1" $RANDOM 2>&1)"; }
renew_lease() { expect "$1" "$(redis "$1" set "lease/$1" "$1" ifeq "$1" ex $LEASE_S get 2>&1)"; }
take_lock() {
    expect 0 "$(cli "$1" lock --ttl $LEASE_S turns -- sh -c 'echo $KV_LOCK_TOKEN >>"$0"; echo $KV_LOCK_TOKEN >>"$0"' "$TMP/tokens" 2>&1; echo $?)"
}
repeat() { until [ -e "$TMP/stop" ]; do "$@" && sleep "$PAUSE_S"; done; }
loads_go_on() { for load in "${LOADS[@]}"; do more 3 "$TMP/$load"; done; }

roll() { # RELEASE
    local i
    for i in 1 2 3; do
        await 180 kvcli health --ok-to-stop "n$i"
        must cluster stop "$i"
        loads_go_on
        install_programs "${BINS[$1]}"
        must cluster start "$i"
        loads_go_on
        check "n$i runs the $1 release" test "/proc/$(pid_of "$i")/exe" -ef "${BINS[$1]}/kvd"
    done
}

up_released steady --nodes 3
# The cluster's own gateways restart with their nodes, which would close the connections of the clients.
PORTS=([old]=$(($(http_port 1) + 50)) [new]=$(($(http_port 1) + 51)))
gateways=()
for release in old new; do
    start_job "${BINS[$release]}/kvgate" --redis "${PORTS[$release]}" --timeout "$DEADLINE_MS" 2>"$TMP/gateway-$release.log"
    gateways+=("$job")
    await 30 redis-cli -e -p "${PORTS[$release]}" set "lease/$release" $release ex $LEASE_S
done
clients=()
for release in old new; do
    for kind in transfer transact renew_lease take_lock; do
        start_job repeat $kind $release >"$TMP/$kind-$release"
        LOADS+=("$kind-$release") clients+=("$job")
    done
    start_job "${BINS[$release]}/kvcli" --timeout "$DEADLINE_MS" lock --ttl $LEASE_S "leader/$release" -- \
        sh -c 'echo began; until [ -e "$0" ]; do sleep 0.2; done' "$TMP/stop" >"$TMP/leader-$release" 2>&1
    clients+=("$job")
    await 30 grep -q began "$TMP/leader-$release"
done
loads_go_on

roll new
if [ -n "${KV_LONG:-}" ]; then
    roll old
    roll new
fi

touch "$TMP/stop"
statuses=''
for client in "${clients[@]}"; do wait "$client" || statuses+=" $?"; done
equals "both leaders have kept their locks throughout" 'began began' "$(cat "$TMP"/leader-* | xargs)$statuses"
for load in "${LOADS[@]}"; do equals "$load: none of $(lines_of "$TMP/$load") requests failed" ok "$(sort -u "$TMP/$load")"; done
check "the holders of the lock took turns, with rising tokens" sort -nc "$TMP/tokens"
equals "and each had its own token" "$(cat "$TMP"/take_lock-* | wc -l)" "$(uniq "$TMP/tokens" | wc -l)"
transfers=$(cat "$TMP"/transfer-* | wc -l)
equals "each transfer was applied once" "$transfers" "$(redis new llen ledger)"

# ---- a downgrade after a crash ----

must kvcli dns zone add example.lab
must kvcli dns add www.example.lab A 10.0.0.1
# The old gateway lacks --page-collections, and has joined the pages after each of its transfers.
must redis new rpush ledger "$(printf %020000d 0)"
exits "the ledger is paged" 0 ' 1 whole' kvcli collections check
# A dump changes the id of a lock, which the old check does not expect.
kvcli dump --types --strict | grep -vE '"key":"(lease/|dns/|turns|leader/)' >"$TMP/dump"
locks=$(kvcli get --strict turns leader/old leader/new) || die "the locks are readable"
must cluster kill 1 2 3
install_programs "$OLD"
must cluster start 1 2 3
soon_exits "the old release opens the stores that today's has left in a crash" 0 ' equal, 0 different' cli old check "$TMP/dump"
equals "it has the same locks" "$locks" "$(cli old get --strict turns leader/old leader/new)"
soon_exits "it reads the paged ledger" 0 "^$((transfers + 1))\$" redis old llen ledger
soon_exits "and serves the zone" 0 '^10.0.0.1$' dig @127.0.0.1 -p $((KV_DNS + 1)) +short www.example.lab
kill "${gateways[@]}"
wait "${gateways[@]}"
done_testing
