#!/usr/bin/env bash
# The DNS server beside each node: names from a file and by hand, asked for while nodes are dead, while the network is cut
# and changed on both sides, and when no node is left.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

dns_port() { local at; at=$(addr_of "$1"); echo $((${at##*:} + 200)); }
# ask I WORD...: what node I's server answers, in one line.
ask() { dig @127.0.0.1 -p "$(dns_port "$1")" +tries=1 +time=$((2 * PATIENCE)) +short "${@:2}" | LC_ALL=C sort | tr '\n' ' '; }
# all_say EXPECTED NAME TYPE I...
all_say() {
    local i
    for i in "${@:4}"; do [ "$(ask "$i" "$2" "$3")" = "$1" ] || return 1; done
}
status_of() { dig @127.0.0.1 -p "$1" +tries=1 +time=$((2 * PATIENCE)) "${@:2}" | sed -n 's/.*status: \([A-Z]*\).*/\1/p'; }

up dns

# ---- names ----

cat >"$TMP/zone" <<'ZONE'
$ORIGIN example.lab.
$TTL 1h
@       SOA ns hostmaster (7 1h 10m 1w 1m) ; a class
        NS  ns
ns      A   127.0.0.1
www     A   10.0.0.7
shop    CNAME www
*.user  TXT "one of many"
ZONE
exits "a zone is imported" 0 'example.lab: 6 records, 6 of them new, 0 removed' kvcli dns import "$TMP/zone"
soon "every server has it" 10 all_say "10.0.0.7 www.example.lab. " shop.example.lab A 1 2 3 4 5
soon "over TCP, too" 10 eval '[ "$(ask 2 +tcp ann.user.example.lab TXT)" = "\"one of many\" " ]'
equals "there is no such name" NXDOMAIN "$(status_of "$(dns_port 1)" no.example.lab)"
equals "nor is it asked elsewhere" REFUSED "$(status_of "$(dns_port 1)" example.net)"
sed 's/10.0.0.7/10.0.0/' "$TMP/zone" >"$TMP/wrong"
exits "a wrong line is named, and nothing stored" 6 'wrong:6: .*10\.0\.0.*nothing was stored' kvcli dns import "$TMP/wrong"
exits "what would hide another record is refused" 5 'a CNAME cannot coexist' kvcli dns add shop.example.lab A 10.0.0.9
must kvcli dns export example.lab
kvcli dns export example.lab >"$TMP/again"
exits "an exported zone is the same" 0 'example.lab: 6 records, 0 of them new, 0 removed' kvcli dns import "$TMP/again"

# ---- two dead ----

cluster kill 2 4 >/dev/null
equals "a killed node's server is gone" "" "$(status_of "$(dns_port 2)" www.example.lab)"
must kvcli dns set www.example.lab A 10.0.0.8
soon "the others have what is changed" 10 all_say "10.0.0.8 " www.example.lab A 1 3 5
cluster start 2 4 >/dev/null
soon "and those that come back" 20 all_say "10.0.0.8 " www.example.lab A 2 4

# ---- services, and updates by DNS ----

must kvcli dns add api.example.lab 5 A 127.0.0.1 --expires 3600 --check "tcp:$(dns_port 1)"
must kvcli dns add api.example.lab 5 A 127.0.0.2 --check tcp:1
serial=$(kvcli dns show | awk '{ print $3 }')
must kvcli dns add api.example.lab 5 A 127.0.0.1 --expires 3600
equals "a heartbeat changes nothing" "$serial" "$(kvcli dns show | awk '{ print $3 }')"
must kvcli dns add api.example.lab 5 A 127.0.0.3 --expires 1
soon "an address that does not answer is left out, one that has expired is gone" 20 all_say "127.0.0.1 " api.example.lab A 1 2 3 4 5
# update PORT OPTIONS LINE...
update() { printf '%s\n' "server 127.0.0.1 $1" "zone example.lab" "${@:3}" send | timeout $((20 * PATIENCE)) nsupdate $2 2>&1; }
lacks "nsupdate changes names at any server" '' update "$(dns_port 4)" '' 'add mine.example.lab 5 TXT first'
equals "and sees it there at once" '"first" ' "$(ask 4 mine.example.lab TXT)"
equals "one of those who want a name gets it" "update failed: YXDOMAIN" \
    "$( (for i in 1 2 3; do update "$(dns_port "$i")" '' 'prereq nxdomain one.example.lab' "add one.example.lab 5 TXT $i" & done; wait) | sort -u)"
await 10 eval '[ -n "$(ask 1 one.example.lab TXT)" ]' # The winner may have used another server.
soon "and nobody else" 10 all_say "$(ask 1 one.example.lab TXT)" one.example.lab TXT 2 3 4 5

# ---- a cut ----

cluster partition 1,2/3,4,5 >/dev/null
cluster wait dead 1 2 3 4 5
lacks "the smaller side of a cut takes changes" '' update "$(dns_port 1)" '' 'add www.example.lab 5 A 10.0.0.1'
lacks "and so does the larger one" '' update "$(dns_port 5)" '' 'add www.example.lab 5 A 10.0.0.5'
soon "each side has its own address" 20 all_say "10.0.0.1 10.0.0.8 " www.example.lab A 1 2
soon "and the other its own" 20 all_say "10.0.0.5 10.0.0.8 " www.example.lab A 3 4 5
cluster heal >/dev/null
soon "what was added on both sides is there when it has healed" 30 all_say "10.0.0.1 10.0.0.5 10.0.0.8 " www.example.lab A 1 2 3 4 5
serials() { for i in 1 2 3 4 5; do ask "$i" example.lab SOA; done | tr ' ' '\n' | awk 'NR % 7 == 3' | sort | uniq -c | awk '{ print $1 }'; }
soon "with the same serial everywhere" 10 eval '[ "$(serials)" = 5 ]'

# ---- no node ----

alone=$(($(dns_port 5) + 50))
(umask 077 && printf 'key "me" {\n\talgorithm hmac-sha256;\n\tsecret "c2VjcmV0IG9mIHRoZSB0ZXN0cw==";\n};\n' >"$TMP/key")
start_job kvdns --listen "$alone" --update-keys "$TMP/key" 2>"$TMP/alone.log"
answers() { [ "$(status_of "$alone" "$1")" = "$2" ]; }
soon "one more server, when it has read all" 60 answers no.example.lab NXDOMAIN
equals "where there are keys, updates are signed" "update failed: REFUSED" "$(update "$alone" '' 'add mine.example.lab 5 TXT second')"
taken() { [ -z "$(update "$alone" "-k $TMP/key" 'add mine.example.lab 5 TXT second')" ]; }
soon "and then taken, when it has read all" 10 taken
exits "so may be a whole zone, which is signed throughout" 0 'mine.example.lab.*second' dig -k "$TMP/key" @127.0.0.1 -p "$alone" example.lab AXFR
cluster kill 1 2 3 4 5 >/dev/null
equals "goes on without any node" NOERROR "$(status_of "$alone" www.example.lab)"
equals "also to say what is not there" NXDOMAIN "$(status_of "$alone" no.example.lab)"
kill "$job" && wait "$job"
equals "it stops when told to" 0 $?
start_job kvdns --listen "$alone" 2>"$TMP/alone.log"
soon "one that knows nothing yet does not say that there is nothing" 10 answers www.example.lab SERVFAIL

done_testing
