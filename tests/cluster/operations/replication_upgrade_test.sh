#!/usr/bin/env bash
# A node of 0.3.0 holds up data centres and changes of the factor. The clients of 0.3.0 then keep working through such changes.
# modes: none
# long
# shellcheck disable=SC2154 # lib.sh sets out, err, status and job
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../release.sh
. "$(dirname "$0")/../release.sh"

RELEASE=28698f5 KEYS=200
use_release "released clients" "$RELEASE" kvd kvcli kvbench kvgate kvdns
old() { "$OLD/kvcli" --timeout "$DEADLINE_MS" "$@"; }

restart_with() { # BIN NODE
    must cluster stop "$2"
    sed -i "s|^BIN=.*|BIN=$(printf %q "$1")|" "$DIR/cluster.conf"
    must cluster start "$2"
    sed -i "s|^BIN=.*|BIN=$(printf %q "$KV_BIN")|" "$DIR/cluster.conf"
}

# ---- the gate ----

up released --nodes 4 --replicas 2 --sync none
restart_with "$OLD" 4
soon_exits "a new node refuses the change" 6 'need Gureum 0.4.0 or later on every member' kvcli --via n1 replication set 3
exits "the old node is not asked" 6 'need Gureum 0.4.0 or later on every member' kvcli --via n4 replication set 3
is_refused() { cat "$TMP/early.log" && grep -q 'event=join_refused.*status=unsupported' "$TMP/early.log"; }
start_job kvd --name early --data "$TMP/early" --listen "127.0.0.1:$(($(redis_port 1) - 60))" --datacenter us \
    --join "$(addr_of 4)" 2>"$TMP/early.log"
soon "a node with a data centre is not let in" 30 is_refused
kill -TERM "$job"
wait "$job"
exits "and no old node has taken it for a member without one" 0 '"epoch":1,' kvcli --json ring
restart_with "$KV_BIN" 4

# ---- released clients ----

OLD_HTTP=$(($(http_port 1) + 50)) OLD_DNS=$((KV_DNS + 50))
must old dns zone add example.lab
start_job "$OLD/kvgate" --http "$OLD_HTTP" --timeout "$DEADLINE_MS" 2>"$TMP/gate.log"
start_job "$OLD/kvdns" --listen "$OLD_DNS" 2>"$TMP/dns.log"
start_job "$OLD/kvcli" follow item/ --json >"$TMP/events" 2>"$TMP/follow.log"
start_job "$OLD/kvbench" --workload a --records 20 --clients 4 --rate 100 --duration 3600 --strict --timeout "$DEADLINE_MS" \
    --history "$TMP/strict.jsonl" --json >"$TMP/strict.json"
load=$job

round=0
has_events() { [ "$(grep -c "\"value\":\"round $round\"" "$1")" -ge "$KEYS" ]; }
none_is_behind() { kvcli --json status | grep -q '"behind":\[\]'; }
resolves() { [ "$(dig @127.0.0.1 -p "$OLD_DNS" +short +tries=1 "host$round.example.lab")" = "10.0.0.$round" ]; }

old_clients_work() { # WHEN
    round=$((round + 1))
    seq "$KEYS" | awk -v round="$round" '{ print "item/" $1 "\tround " round }' >"$TMP/items.tsv"
    check "$1: puts" old load "$TMP/items.tsv"
    check "$1: which a new client reads" kvcli check "$TMP/items.tsv" --strict
    check "$1: gets" old check "$TMP/items.tsv"
    equals "$1: a conditional write" "$round" "$(old add rounds 1)"
    soon "$1: all nodes have caught up" 60 none_is_behind
    equals "$1: a scan" "$KEYS" "$(old scan item/ | wc -l)"
    soon "$1: the running watch reports every change" 30 has_events "$TMP/events"
    start_job "$OLD/kvcli" follow item/ --json >"$TMP/listing"
    soon "$1: a new watch lists every key" 30 has_events "$TMP/listing"
    kill -TERM "$job"
    check "$1: a backup" old backup "$TMP/backup$round"
    soon_exits "$1: the gateway" 0 "^round $round\$" curl -fsS "http://127.0.0.1:$OLD_HTTP/kv/item/7"
    must old dns add "host$round.example.lab" A "10.0.0.$round"
    soon "$1: the DNS server" 30 resolves
}

old_clients_work "before"
soon_exits "the change is accepted after the upgrade" 0 'done' kvcli replication set 3
old_clients_work "with a factor of 3"
must kvcli datacenter rename default eu
must kvcli replication set 2
must cluster add --datacenter us --nodes 3
old_clients_work "beside an empty data centre"
must kvcli fault slow-disk 20 --to n5
must kvcli datacenter add us=2 --no-wait
old_clients_work "while it is filled"
must kvcli fault clear
must kvcli datacenter add us=2
old_clients_work "with two data centres"
must cluster latency 100
soon_exits "a conditional write crosses a slow link within the default timeout" 0 '^[0-9]+$' "$OLD/kvcli" add distant 1
must cluster latency 0
must kvcli replication set eu=1
old_clients_work "with unequal factors"
must kvcli replication set eu=2
must kvcli datacenter retire us
old_clients_work "after the retirement"

kill -TERM "$load"
wait "$load"
equals "no strict request failed" 0 "$(failures_of "$(tail -n 1 "$TMP/strict.json")")"
check "and they were linearizable" kvbench check --skew-ms "$SKEW_MS" "$TMP/strict.jsonl"
done_testing
