#!/usr/bin/env bash
# A running gateway, DNS server, watcher and strict load keep working while the replication factor and the data centres change.
# modes: none
# long
# shellcheck disable=SC2154 # lib.sh sets out, err, status and job
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

KEYS=200
up clients --nodes 4 --replicas 2 --sync none

HTTP=$(($(http_port 1) + 50)) DNS=$((KV_DNS + 50))
must kvcli dns zone add example.lab
start_job kvgate --http "$HTTP" --timeout "$DEADLINE_MS" 2>"$TMP/gate.log"
start_job kvdns --listen "$DNS" 2>"$TMP/dns.log"
start_job kvcli follow item/ --json >"$TMP/events" 2>"$TMP/follow.log"
start_job kvbench --workload a --records 20 --clients 4 --rate 100 --duration 3600 --strict \
    --history "$TMP/strict.jsonl" --json >"$TMP/strict.json"
load=$job

round=0
has_events() { [ "$(grep -c "\"value\":\"round $round\"" "$1")" -ge "$KEYS" ]; }
none_is_behind() { kvcli --json status | grep -q '"behind":\[\]'; }
resolves() { [ "$(dig @127.0.0.1 -p "$DNS" +short +tries=1 "host$round.example.lab")" = "10.0.0.$round" ]; }

clients_work() { # WHEN
    round=$((round + 1))
    seq "$KEYS" | awk -v round="$round" '{ print "item/" $1 "\tround " round }' >"$TMP/items.tsv"
    check "$1: puts" kvcli load "$TMP/items.tsv"
    check "$1: strict gets" kvcli check "$TMP/items.tsv" --strict
    check "$1: gets" kvcli check "$TMP/items.tsv"
    equals "$1: a conditional write" "$round" "$(kvcli add rounds 1)"
    soon "$1: all nodes have caught up" 60 none_is_behind
    equals "$1: a scan" "$KEYS" "$(kvcli scan item/ | wc -l)"
    soon "$1: the running watch reports every change" 30 has_events "$TMP/events"
    start_job kvcli follow item/ --json >"$TMP/listing"
    soon "$1: a new watch lists every key" 30 has_events "$TMP/listing"
    kill -TERM "$job"
    check "$1: a backup" kvcli backup "$TMP/backup$round"
    soon_exits "$1: the gateway" 0 "^round $round\$" curl -fsS "http://127.0.0.1:$HTTP/kv/item/7"
    must kvcli dns add "host$round.example.lab" A "10.0.0.$round"
    soon "$1: the DNS server" 30 resolves
}

clients_work "before"
soon_exits "the factor is raised" 0 'done' kvcli replication set 3
clients_work "with a factor of 3"
must kvcli datacenter rename default eu
must kvcli replication set 2
must cluster add --datacenter us --nodes 3
clients_work "beside an empty data centre"
must kvcli fault slow-disk 20 --to n5
must kvcli datacenter add us=2 --no-wait
clients_work "while it is filled"
must kvcli fault clear
must kvcli datacenter add us=2
clients_work "with two data centres"
must cluster latency 100
soon_exits "a conditional write crosses a slow link within the default timeout" 0 '^[0-9]+$' "$KV_BIN/kvcli" add distant 1
must cluster latency 0
must kvcli replication set eu=1
clients_work "with unequal factors"
must kvcli replication set eu=2
must kvcli datacenter retire us
clients_work "after the retirement"

kill -TERM "$load"
wait "$load"
equals "no strict request failed" 0 "$(failures_of "$(tail -n 1 "$TMP/strict.json")")"
check "and they were linearizable" kvbench check --skew-ms "$SKEW_MS" "$TMP/strict.jsonl"
done_testing
