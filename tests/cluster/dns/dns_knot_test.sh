#!/usr/bin/env bash
# Beside Knot DNS: it follows a zone as a secondary, by NOTIFY and IXFR, and then both are asked
# the same random questions.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../dns_servers.sh
. "$(dirname "$0")/../dns_servers.sh"

need_dns_servers knotd
up knot --nodes 1
port=$(($(addr_of 1 | cut -d: -f2) + 250)) theirs=$(($(addr_of 1 | cut -d: -f2) + 251))

# Names of all kinds; whatever an alias or a cut may lead to.
awk 'function any(n) { return 1 + int(rand() * n) }
    BEGIN {
        srand(7)
        print "$TTL 300\n@ SOA ns hostmaster 1 3600 600 86400 60\n@ NS ns\n@ NS ns2.example.net.\nns A 10.0.0.1\nns AAAA fd00::1"
        print "@ MX 10 h1\n@ MX 20 a1\n@ TXT \"v=spf1 -all\" \"and more\"\n@ CAA 0 issue \"ca.example.net\"\n* TXT \"anything\""
        for (i = 1; i <= 400; i++) {
            print "h" i, "A", "10.1." int(i / 256) "." i % 256
            if (i % 3 == 0) print "h" i, "AAAA", "fd00::1:" i
            if (i % 5 == 0) print "h" i, "MX", i, "h" any(400)
            if (i % 7 == 0) print "_http._tcp.h" i, "SRV 0 0 80", "h" any(400)
            if (i % 11 == 0) print "h" i, "TYPE4711 \\# 3 010203"
            if (i % 13 == 0) print "h" i, "HTTPS 1 . alpn=h2"
        }
        for (i = 1; i <= 100; i++) {
            split("h" any(400) ",a" any(100) ",no.h" any(400) ",www.example.net.,x.w" any(20) ",x.k" any(20) ",w" any(20), to, ",")
            print "a" i, "CNAME", to[any(7)]
        }
        for (i = 1; i <= 20; i++) {
            print "*.w" i, i % 4 ? "A 10.2.0." i : "CNAME h" i
            if (i % 2) print "deep.er.w" i, "TXT below"
            print "k" i, "NS", i % 3 ? "ns.k" i : "ns.example.net."
            if (i % 3) print "ns.k" i, "A 10.3.0." i
            if (i % 4 == 0) print "k" i, "DS 1 8 2", "0123456789ABCDEF0123456789ABCDEF0123456789ABCDEF0123456789ABCDEF"
            if (i % 2) print "d" i, "DNAME", i % 3 ? "w" i : "example.net."
            if (i % 4 == 1) print "d" i, "TXT beside"
            for (j = 0; j < i * 4; j++) print "many" i, "A", "10.4." i "." j
        }
    }' >"$TMP/zone"
must kvcli dns import "$TMP/zone" example.lab
start_job kvdns --listen "$port" --secondary "127.0.0.1:$theirs" 2>"$TMP/kvdns.log"

mkdir "$TMP/knotd"
cat >"$TMP/knot.conf" <<CONF
server:
    rundir: "$TMP/knotd"
    listen: 127.0.0.1@$theirs
database:
    storage: "$TMP/knotd"
remote:
  - id: ours
    address: 127.0.0.1@$port
acl:
  - id: ours
    address: 127.0.0.1
    action: notify
zone:
  - domain: example.lab
    storage: "$TMP/knotd"
    master: ours
    acl: ours
CONF
start_job "$(dns_server knotd)" -c "$TMP/knot.conf" >"$TMP/knot.log" 2>&1
asked() { dig "@127.0.0.1" -p "$1" +tries=1 +time=$((2 * PATIENCE)) +short "$2" "$3"; }
has() { [ "$(asked "$theirs" "$1" "$2")" = "$3" ]; }
soon "Knot has read the zone" 20 has h1.example.lab A 10.1.0.1
must kvcli dns set h1.example.lab A 10.9.9.9
soon "and hears what has changed" 20 has h1.example.lab A 10.9.9.9
soon "with the same serial" 10 eval '[ "$(asked "$port" example.lab SOA)" = "$(asked "$theirs" example.lab SOA)" ]'
tap_compare() { "$KV_BIN/tests/cluster/dns_compare" "$port" "$theirs" example.lab "$TMP/zone" "$@"; }
exits "20,000 questions have the same answers" 0 ' 0 answered differently' tap_compare "${KV_SEED:-1}" 20000
if command -v kzonecheck >/dev/null; then
    kvcli dns export example.lab >"$TMP/exported"
    exits "an exported zone is valid for kzonecheck" 0 '' kzonecheck -o example.lab "$TMP/exported"
fi

done_testing
