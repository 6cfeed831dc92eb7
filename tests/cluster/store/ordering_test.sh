#!/usr/bin/env bash
# An acknowledged write stays written: plain writes race conditional writes and transactions through several gateways.
# alone: the default timeouts of the slow network leave no room for a starved gateway
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

rounds=60
[ -z "${KV_LONG:-}" ] || rounds=2000
# shellcheck disable=SC2046 # Each port is one word.
scenario() { tap python3 "$TOP/tests/gate/ordering.py" "$1" "$rounds" $(for i in 1 2 3 4 5; do redis_port "$i"; done); }
put() { curl -si -X PUT -d x "localhost:$(http_port 1)/kv/$1" | grep -ci '^Gureum-Unordered: 1'; }
total() {
    for i in 1 2 3 4 5; do curl -s "localhost:$(http_port "$i")/metrics"; done |
        awk -v name="gureum_gate_$1" 'index($1, name) == 1 { n += $2 } END { print n }'
}

up ordering --sync none
scenario races
scenario crowd
[ -z "${KV_LONG:-}" ] || scenario long_watch
equals "on a healthy cluster, every write is ordered and atomic" "0 0 0" \
    "$(put plain) $(total unordered_writes_total) $(total not_atomic_total)"
equals "a write with W = 1 is reported as unordered" "1 1" "$(put 'weak?w=1') $(total unordered_writes_total)"
scenario paused_gateway

# The node's gateway keeps running.
replica=$(kvcli where crowd | grep -om 1 '\bn[1-5]\b' | head -n 1)
kill -KILL "$(pid_of "${replica#n}")"
must cluster wait dead "${replica#n}"
scenario crowd
must cluster down

# The queue for a lock is longer than the default timeout.
KVGATE_ARGS='' up slow --sync none
must kvcli fault delay 150
scenario slow_queue
equals "and every write is ordered and atomic" "0 0" "$(total unordered_writes_total) $(total not_atomic_total)"
must cluster down

# Only a partition between data centres also cuts off the gateways.
up sites --sync none --datacenters eu:2,us:3 --replicas eu=1,us=2
must cluster partition eu/us
scenario log_out
must cluster heal
for i in 1 2 3 4 5; do must cluster wait alive "$i"; done
soon "the hints are delivered" 30 no_hints
scenario logged_out

done_testing
