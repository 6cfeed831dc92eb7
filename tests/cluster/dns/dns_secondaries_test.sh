#!/usr/bin/env bash
# BIND and Knot DNS as secondaries of two kvdns servers. They must end with the primaries' content after leases, a
# restore, a network partition and restarts. The zone's refresh time is an hour, so only NOTIFY can cause a transfer.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../dns_servers.sh
. "$(dirname "$0")/../dns_servers.sh"

need_dns_servers named knotd
up secondaries --nodes 4

# Each party has its own loopback address, because kvdns tells its clients apart by address.
PORT=$(($(addr_of 1 | cut -d: -f2) + 250))
BIND=127.0.0.1 ONE=127.0.0.2 THREE=127.0.0.3 KNOT=127.0.0.4 TESTER=127.0.0.9
declare -A PIDS

# The first primary signs NOTIFY, and Knot accepts no other NOTIFY from it.
SECRET=$(head -c 32 /dev/urandom | base64)
(umask 077 && echo "key shared { algorithm hmac-sha256; secret \"$SECRET\"; };" >"$TMP/tsig.keys")
exits "a secondary's key must exist" 2 "the TSIG key 'typo'" kvdns --listen "$ONE:$PORT" --secondary "$KNOT:$PORT/typo"

mkdir "$TMP/named" "$TMP/knotd"
cat >"$TMP/named.conf" <<CONF
options {
    directory "$TMP/named";
    pid-file none;
    session-keyfile none;
    listen-on port $PORT { $BIND; };
    listen-on-v6 { none; };
    transfer-source $BIND;
    recursion no;
    dnssec-validation no;
    notify no;
};
controls { };
include "$TMP/tsig.keys";
zone "example.lab" { type secondary; file "example.lab"; primaries port $PORT { $ONE; $THREE; }; };
CONF
cat >"$TMP/knot.conf" <<CONF
server:
    rundir: "$TMP/knotd"
    listen: $KNOT@$PORT
database:
    storage: "$TMP/knotd"
log:
  - target: stderr
    any: info
key:
  - id: shared
    algorithm: hmac-sha256
    secret: $SECRET
remote:
  - id: one
    address: $ONE@$PORT
    via: $KNOT
  - id: three
    address: $THREE@$PORT
    via: $KNOT
acl:
  - id: signed
    address: $ONE
    key: shared
    action: notify
  - id: unsigned
    address: $THREE
    action: notify
  - id: tester
    address: $TESTER
    action: transfer
zone:
  - domain: example.lab
    storage: "$TMP/knotd"
    master: [one, three]
    acl: [signed, unsigned, tester]
CONF

# start_primary ADDRESS NODE: a server that shares the node's side of a network partition.
start_primary() {
    local key=
    [ "$1" != "$ONE" ] || key=/shared
    start_job kvdns --listen "$1:$PORT" --nodes "$(addr_of "$2")" --lab-reach "$DIR/n$2/reach" \
        --log debug --update-keys "$TMP/tsig.keys" --secondary "$BIND:$PORT$key,$KNOT:$PORT$key" 2>>"$TMP/$1.log"
    PIDS[$1]=$job
    within 30 content "$1" || die "kvdns starts" "$(tail -n 5 "$TMP/$1.log")"
}
start_secondaries() {
    start_job "$(dns_server named)" -g -4 -n 1 -c "$TMP/named.conf" 2>>"$TMP/named.log"
    PIDS[$BIND]=$job
    start_job "$(dns_server knotd)" -c "$TMP/knot.conf" 2>>"$TMP/knotd.log"
    PIDS[$KNOT]=$job
}
stop() {
    local address
    for address; do kill "${PIDS[$address]}" && wait "${PIDS[$address]}"; done
}
tear_down() { [ "$FAILED" = 0 ] || tail -n 25 "$TMP"/*.log | sed 's/^/#   /'; }

ask() { dig -b "$TESTER" "@$1" -p "$PORT" +tries=1 +time=$((2 * PATIENCE)) "${@:2}"; }
content() { ask "$1" +noall +answer +onesoa example.lab AXFR | sort | grep -v '^;'; }
serial() { ask "$1" +short example.lab SOA | cut -d' ' -f3; }
update() { printf '%s\n' "server $1 $PORT" "zone example.lab" "${@:2}" send | nsupdate -v -k "$TMP/tsig.keys"; }

# agree PRIMARY PRESENT [ABSENT]: the primary's zone matches one pattern and not the other, and both secondaries have it.
agree() {
    local zone
    zone=$(content "$1") && [[ $zone =~ $2 && ! $zone =~ ${3:-^$} ]] &&
        diff <(echo "$zone") <(content "$BIND") && diff <(echo "$zone") <(content "$KNOT")
}
# soa_records PRIMARY SERIAL: the answer to an IXFR request has four if it is a difference, and two if it is the whole zone.
soa_records() { ask "$1" +tcp +noall +answer example.lab "IXFR=$2" | grep -cw SOA; }
# is_late TIME: a change from that time is older than the three seconds that kvdns tolerates.
is_late() { [ $(($(now_ms) - $1)) -gt $((3000 + SKEW_MS)) ]; }
# transfers PRIMARY KIND: how many transfers of that kind BIND and Knot have had.
transfers() { for client in $BIND $KNOT; do grep -c "event=transfer client=${client}[: ].* kind=$2" "$TMP/$1.log"; done | xargs; }

{
    printf '%s\n' '$TTL 60' '@ SOA ns hostmaster 1 3600 3600 86400 60' '@ NS ns' "ns A $ONE" 'www A 192.0.2.1'
    seq -f 'host%g A 192.0.2.200' 50
} >"$TMP/zone"
must kvcli dns import "$TMP/zone" example.lab
start_primary "$ONE" 1
start_secondaries
soon "both secondaries load the zone" 30 agree "$ONE" www

# ---- changes, leases and a restore arrive as differences ----

must update "$ONE" 'add www.example.lab 300 A 192.0.2.2' 'add old.example.lab 60 DNAME example.lab.' 'del host1.example.lab'
soon "they follow a new TTL, a DNAME and a deletion" 30 agree "$ONE" DNAME 'host1\.'
must kvcli dns add api.example.lab 5 A 192.0.2.10 --expires 3600
soon "a lease" 30 agree "$ONE" api
must kvcli dns add api.example.lab 5 A 192.0.2.10 --expires 1
soon "and its end" 30 agree "$ONE" www api
for i in $(seq 10); do must update "$ONE" 'del burst.example.lab' "add burst.example.lab 60 TXT change$i"; done
soon "a burst of changes" 30 agree "$ONE" change10
bad_answers() { grep -c 'no valid signature' "$TMP/$ONE.log"; }
during_start=$(bad_answers)
must kvcli backup "$TMP/backup"
must kvcli dns del www.example.lab
soon "a deleted name" 30 agree "$ONE" burst www
must kvcli restore "$TMP/backup" --replace
soon "and its restore" 30 agree "$ONE" www
equals "the signatures of their answers to NOTIFY are accepted" "$during_start" "$(bad_answers)"
equals "only the first transfer was a whole zone" "1 1" "$(transfers "$ONE" whole)"

# ---- a network partition gives one serial two meanings ----

start_primary "$THREE" 3
must cluster partition 1,2/3,4
must cluster wait dead 1 2 3 4
must update "$THREE" 'add right.example.lab 60 A 192.0.2.3'
written_ms=$(now_ms)
soon "the secondaries take a change from one side of a network partition" 30 agree "$THREE" right
must update "$ONE" 'add left.example.lab 60 A 192.0.2.1'
equals "the other side reaches the same serial with other content" "$(serial "$THREE")" "$(serial "$ONE")"
base=$(serial "$ONE")
must content "$ONE" # The server now has a checkpoint with that serial, which the secondaries did not receive.
must update "$ONE" 'add second.example.lab 60 A 192.0.2.1'
soon "when that side is ahead, they get its content and no mixture" 30 agree "$ONE" 'left.*second' right
equals "a client that received that serial from this server gets a difference" 4 "$(soa_records "$ONE" "$base")"
await 10 is_late "$written_ms"
must cluster heal
soon "after the network partition, they have the changes of both sides" 60 agree "$ONE" 'left.*right.*second'
soon "as has the other primary" 60 agree "$THREE" 'left.*right.*second'
equals "a change that arrived late has ended the trust in earlier transfers" 2 "$(soa_records "$ONE" "$base")"

# ---- restarts ----

stop "$BIND" "$KNOT"
must update "$ONE" 'add missed.example.lab 60 A 192.0.2.4'
start_secondaries
soon "restarted secondaries catch up" 60 agree "$ONE" missed

must kvcli dns add api.example.lab 5 A 192.0.2.10 --expires 3600
soon "they have a lease" 30 agree "$ONE" api
before=$(serial "$ONE")
stop "$ONE" "$THREE"
for i in 1 2 3 4; do kill "$(cat "$DIR/n$i/dns.pid")"; done
must kvcli dns add api.example.lab 5 A 192.0.2.10 --expires 1
must cluster stop 1 2 3 4
must cluster start 1 2 3 4
start_primary "$ONE" 1
soon "a lease that expired while no server ran disappears from them" 60 agree "$ONE" www api
between "because the serial has grown" $((before + 1)) "$(serial "$ONE")" $((before + 10))
must kvcli dns set www.example.lab A 192.0.2.99
soon "and the next change arrives" 30 agree "$ONE" '192\.0\.2\.99'

lacks "no difference failed to apply" -iE 'not exact|fallback|failed to apply|refused notify' cat "$TMP"/{named,knotd}.log
stop "$ONE" "$BIND" "$KNOT"
done_testing
