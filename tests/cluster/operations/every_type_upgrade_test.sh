#!/usr/bin/env bash
# A cluster of the previous release with every type of key is upgraded under load. The old programs then work against it,
# and their backup and dump restore into empty clusters.
# long
# shellcheck disable=SC2317 # functions are called by name
# shellcheck disable=SC2154 # lib.sh sets job, out and status
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../release.sh
. "$(dirname "$0")/../release.sh"

use_release "the upgrade of every type" previous kvd kvcli kvgate kvdns kvbench libkv.a
KVGATE_ARGS+=' --crdt-prefix crdt/'
TYPES=$TOP/tests/cluster/every_type.py
rounds=0
old() { "$OLD/kvcli" --timeout "$DEADLINE_MS" "$@"; }
redis() { redis-cli -p "$(redis_port "$1")" "${@:2}"; }

# restart BIN PID_FILE LOG: restarts one server with its arguments, as systemd does. cluster.sh would also restart the
# servers beside it.
restart() {
    local pid words
    pid=$(<"$DIR/$2")
    mapfile -d '' words <"/proc/$pid/cmdline"
    kill "$pid"
    await 30 has_ended "$pid"
    start_job "$1/${words[0]##*/}" "${words[@]:1}" >>"$DIR/$3" 2>&1
    echo "$job" >"$DIR/$2"
}
has_ended() { ! grep -qs '^State:.[^Z]' "/proc/$1"/task/*/status; }

# without_transfers COMMAND...: the transfers have no rate limit, so they rest during a long wait. The other loads go on.
without_transfers() {
    [ -n "${KV_LONG:-}" ] || kill -STOP "$transfers"
    "$@"
    kill -CONT "$transfers"
    more 100 "$TMP/commits"
}
restart_node() { # BIN NODE
    # On a busy machine, the previous node needs minutes to catch up.
    without_transfers await 180 kvcli health --ok-to-stop "n$2"
    restart "$1" "n$2/pid" "n$2/log"
    await 30 kvcli --via "n$2" status
    more 5 "$TMP/rounds"
}
restart_gateway() { # NODE
    restart "$KV_BIN" "n$1/gate.pid" "n$1/gate.log"
    await 30 curl -fsS "http://127.0.0.1:$(http_port "$1")/readyz"
}

# load_through NODE...: the load uses only the gateways of these nodes.
load_through() {
    local i
    for i; do redis_port "$i"; done >"$TMP/ports.new"
    mv "$TMP/ports.new" "$TMP/ports"
}
start_load() { # NODE...
    load_through "$@"
    start_job python3 "$TYPES" write "$TMP/ports" "$rounds" >>"$TMP/rounds"
    load=$job
}
end_load() { # TEXT
    load_through
    wait "$load"
    equals "$1" 0 $?
    rounds=$(lines_of "$TMP/rounds")
}
has_rounds() { python3 "$TYPES" check "$(redis_port "$1")" "$2"; } # NODE ROUNDS
balance() { "$1" --strict get account/{1..50} 2>/dev/null | cut -sf2 | add_up; }
addresses() { dig @127.0.0.1 -p $((KV_DNS + $1)) +short www.example.lab api.example.lab; }

# has_other_types CLI: the keys that the load does not change.
has_other_types() {
    "$1" get large | cmp - "$TMP/large" &&
        "$1" dns export example.lab | grep 'api.*expires=' &&
        diff <(echo 'eggs milk owner second') <({
            "$1" get cart | sort
            "$1" get lock @db1/key deleted expired | cut -sf2
        } | xargs)
}

# ---- the old cluster ----

up_released upgraded --nodes 3
head -c 3000000 /dev/urandom >"$TMP/large"
await 30 old put --causal cart milk
must old <<COMMANDS
put --causal cart eggs
put large @$TMP/large
put lock owner --if-absent --ttl 86400
put expired value --ttl 1
put deleted value
del deleted
dns zone add example.lab
dns add www.example.lab A 10.0.0.1
dns add api.example.lab 5 A 10.0.0.2 --expires 86400
$(seq -f 'put account/%.0f 100' 50)
COMMANDS
must redis 1 -n 1 set key second
must old --session "$TMP/session" put name Anna
context=$(old --json get cart | sed 's/.*"context":"\([^"]*\)".*/\1/')
stamp=$(old --json get lock | sed 's/.*"stamp":"\([^"]*\)".*/\1/')
must redis 1 -x rpush jobs < <(head -c 900000 "$TMP/large")
start_load 1 2 3
more 40 "$TMP/rounds"
end_load "the old release stores every Redis type"

saved_rounds=$rounds
must old backup "$TMP/old.backup"
old dump --types >"$TMP/old.dump" || die "the old release dumps its keys"

# ---- the upgrade ----

must "${CC:-gcc}" -I"$OLD/../../include" -I"$OLD/../../src" -o "$TMP/transfers" "$OLD/../../tests/cluster/transfers.c" \
    "$OLD/libkv.a" "$OLD/libcore.a" -luv -lprotobuf-c -llz4 -lm
start_job "$TMP/transfers" 50 1 >"$TMP/commits"
transfers=$job
start_job "$OLD/kvbench" --timeout "$DEADLINE_MS" --workload a --strict --records 50 --clients 4 --rate 50 --duration 3600 --json \
    --quiet --history "$TMP/history" >"$TMP/bench.json"
bench=$job
start_job "$OLD/kvcli" follow plain/ >"$TMP/watched" 2>"$TMP/watch.log"
watcher=$job
start_load 1 2 3
more 10 "$TMP/commits"

check "today's kvcli backs up the old nodes" kvcli backup "$TMP/new.backup" --require-consistent
for step in locks commit; do run old txn --crash-after $step put abandoned/$step new put abandoned/$step-2 new; done

restart_node "$KV_BIN" 1
# In Kubernetes, a gateway is upgraded with its node, and so works beside old nodes.
load_through 2 3
more 2 "$TMP/rounds"
restart_gateway 1
load_through 1 2 3
restart_node "$KV_BIN" 2
restart_node "$OLD" 2 # A downgrade is still possible.
restart_node "$KV_BIN" 2
restart_node "$KV_BIN" 3
without_transfers soon "the upgraded cluster is healthy" 180 kvcli health

# The gateway and the DNS server of n3 stay old.
load_through 1 3
more 2 "$TMP/rounds"
restart_gateway 2
load_through 1 2 3
for i in 1 2; do restart "$KV_BIN" "n$i/dns.pid" "n$i/dns.log"; done
more 10 "$TMP/rounds"
more 10 "$TMP/commits"
end_load "every command had the right reply during the upgrade"
kill "$transfers" "$bench"
wait "$transfers" "$bench"
note "$rounds rounds, $(lines_of "$TMP/commits") transfers, $(lines_of "$TMP/history") operations of kvbench"

version=$(kvcli --version | grep -oE '[0-9]+(\.[0-9]+){2}')
for i in 1 2 3; do
    check "n$i has logged its new version" grep -qF "version=$version" "$(log_of "$i")"
    check "the gateway of n$i has every acknowledged write" has_rounds "$i" "$rounds"
done
equals "no operation of the old kvbench failed" 0 "$(failures_of "$(<"$TMP/bench.json")")"
check "its history is linearizable" "$OLD/kvbench" --timeout "$DEADLINE_MS" check "$TMP/history"
watched_all() { [ "$(grep -o 'plain/.*' "$TMP/watched" | sort -u | wc -l)" = "$rounds" ]; }
soon "an old watcher has seen every key" 30 watched_all
kill "$watcher"
equals "only the committed one of two abandoned transactions is applied" 'abandoned/commit abandoned/commit-2' \
    "$(kvcli --strict get abandoned/{commit,locks}{,-2} 2>/dev/null | cut -sf1 | xargs)"
for cli in kvcli old; do
    equals "$cli: the transfers of the old libkv have kept the total" 5000 "$(balance $cli)"
    check "$cli: the other types are unchanged" has_other_types $cli
    exits "$cli: the session continues" 0 '^Anna$' $cli --session "$TMP/session" get name -r 1
done
check "an old version still satisfies a condition" kvcli del lock --if-stamp "$stamp"
must kvcli put --causal --context "$context" cart both
equals "an old context replaces its siblings" both "$(old get cart)"
must old dns set www.example.lab A 10.0.0.3
for i in 1 3; do soon_exits "the DNS server of n$i has the change and the lease" 0 '^10.0.0.3.10.0.0.2$' addresses $i; done
must kvcli dns add api.example.lab 5 A 10.0.0.2 --expires 1
for i in 1 3; do soon_exits "the lease expires at n$i" 0 '^10.0.0.3$' addresses $i; done
exits "the old kvcli backs up the new nodes" 0 '"consistent":true' old --json backup "$TMP/later.backup"

# ---- paged collections ----

equals "an old list grows beyond 1 MiB" 2 "$(head -c 900000 "$TMP/large" | redis 2 -x rpush jobs)"
equals "the old gateway reads that list" 2 "$(redis 3 llen jobs)"
for cli in kvcli old; do exits "$cli: all paged collections are whole" 0 ' [1-9] whole, 0 damaged' $cli collections check; done
must cluster down

# ---- restores ----

# restores NAME COMMAND: today's kvcli fills an empty cluster from that file.
restores() {
    up "from-$1" --nodes 3
    await 30 kvcli health
    exits "$1 is restored" 0 ' 0 failed' kvcli "$2" "$TMP/$1"
    check "$1 has the other types" has_other_types kvcli
    equals "$1 has the total of the accounts" 5000 "$(balance kvcli)"
    soon_exits "$1 has the zone" 0 '^10.0.0.1.10.0.0.2$' addresses 1
}
# A restore writes a zone as a new change, under other keys.
grep -v '"key":"dns/' "$TMP/old.dump" >"$TMP/expected.dump"
for source in old.backup:restore old.dump:load; do
    restores "${source%:*}" "${source#*:}"
    check "it has every Redis type" has_rounds 1 "$saved_rounds"
    check "it equals the old dump" kvcli check "$TMP/expected.dump"
    equals "it has no other key" "$(grep -c '"key":' "$TMP/expected.dump")" "$(kvcli scan | grep -vc ^dns/)"
    must cluster down
done
restores new.backup restore
done_testing
