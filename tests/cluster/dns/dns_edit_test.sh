#!/usr/bin/env bash
# A kvcli dns command does all that it was asked, or fails. Leases and health checks survive export and import.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up edit --nodes 1
port=$(($(addr_of 1 | sed 's/.*://') + 200))

# The records of a name in one line, without the name and the class, and with the time left of a lease as N.
records() { kvcli dns show "$1" | cut -f 2,4- | sed 's/expires=[0-9]*/expires=N/' | tr '\t\n' ' |'; }
transfers() { dig @127.0.0.1 -p "$port" +tries=1 +noall +answer lab AXFR | grep -q "$1"; }

# ---- the apex ----

must kvcli dns zone add lab ns1.example.net ns2.example.net
must kvcli dns del lab NS NS2.example.net
before=$(kvcli dns export lab)
exits "a CNAME cannot replace the apex" 5 'CNAME cannot coexist' kvcli dns set lab CNAME lb.example.net
exits "the apex cannot be deleted" 5 'dns zone del' kvcli dns del lab
exits "the SOA record cannot be deleted" 5 'must keep its SOA' kvcli dns del lab SOA
exits "the NS records cannot be deleted" 5 'must keep an NS' kvcli dns del lab NS
exits "the last NS record cannot be deleted" 5 'must keep an NS' kvcli dns del lab NS ns1.example.net
exits "the NS records cannot become a lease" 5 'does not expire' kvcli dns set lab NS a.example.net --expires 60
exits "the SOA record cannot become a lease" 5 'cannot expire' kvcli dns set lab SOA a.lab b.lab 9 1 1 1 1 --expires 60
exits "an SOA record belongs at the apex" 5 'at its apex' kvcli dns add x.lab SOA a.lab b.lab 2000000000 1 1 1 1
exits "a DS record does not" 5 'parent zone' kvcli dns add lab DS 1 8 200 00
exits "a wildcard cannot be delegated" 5 'wildcard' kvcli dns add '*.lab' NS a.example.net
exits "or redirected" 5 'wildcard' kvcli dns add '*.lab' DNAME example.net
exits "a port is range-checked" 6 "SRV port '80800'" kvcli dns add _s._tcp.lab SRV 0 0 80800 a.lab
exits "an error quotes the argument as typed" 6 "argument '\"a' has no closing" kvcli dns add t.lab TXT '"a' 'b"'
exits "generic data is validated" 6 'TXT data .* is invalid' kvcli dns add t.lab TXT '\#' 3 056162
exits "an option that would be ignored is refused" 2 'only to dns add and dns set' kvcli dns zone add other --expires 60
equals "none of these changed the zone" "$before" "$(kvcli dns export lab)"

# ---- sets of records ----

must kvcli dns add c.lab CNAME Api.lab
check "names in data match in any case" kvcli dns del c.lab CNAME api.LAB
must kvcli dns add d.lab DNAME example.net
exits "a name has one DNAME" 5 'already has a record of this type' kvcli dns add d.lab DNAME example.org
exits "a record below it gets a warning" 0 'not served, because d.lab has a DNAME' kvcli dns add x.d.lab TXT x
must kvcli dns add w.lab 5 A 192.0.2.1 --check tcp:80
must kvcli dns add w.lab IN 1m A 192.0.2.2
equals "a new TTL applies to the whole set" "60 A 192.0.2.1 ; gureum: check=tcp:80|60 A 192.0.2.2|" "$(records w.lab)"
must kvcli dns zone add child.lab
must kvcli dns add child.lab DS 1 8 200 00
exits "a DS record goes into the parent zone" 0 'child.lab..3600.IN.DS' kvcli dns export lab
check "and is deleted there" kvcli dns del child.lab DS

# ---- leases ----

must kvcli dns add a.lab 5 A 192.0.2.1
must kvcli dns set a.lab A 192.0.2.2 --expires 3600
equals "set --expires replaces another record" "5 A 192.0.2.2 ; gureum: expires=N|" "$(records a.lab)"
must kvcli dns set a.lab A 192.0.2.2
must kvcli dns set a.lab A 192.0.2.2 --expires 3600
equals "and the same record" "5 A 192.0.2.2 ; gureum: expires=N|" "$(records a.lab)"

must kvcli dns add h.lab 300 A 192.0.2.1
must kvcli dns add h.lab 5 A 192.0.2.9 --expires 3600 --check tcp:81
both="5 A 192.0.2.1|5 A 192.0.2.9 ; gureum: expires=N check=tcp:81|"
kvcli dns export lab >"$TMP/zone"
grep -v 192.0.2.9 "$TMP/zone" >"$TMP/without"
exits "an import keeps a lease that the file omits" 0 '0 of them new, 0 removed; kept 1 other lease' \
    kvcli dns import "$TMP/without"
sed 's/expires=[0-9]*/expires=3700/' "$TMP/zone" >"$TMP/longer"
exits "a lease that is only extended is not new" 0 ' 0 of them new, 0 removed' kvcli dns import "$TMP/longer"
must kvcli dns zone del lab
must kvcli dns import "$TMP/zone"
equals "an import restores leases" "$both" "$(records h.lab)"
equals "and health checks" "60 A 192.0.2.1 ; gureum: check=tcp:80|60 A 192.0.2.2|" "$(records w.lab)"
must kvcli dns add h.lab 5 A 192.0.2.9 --expires 7200
must kvcli dns import "$TMP/zone"
between "an import does not shorten a renewed lease" 3701 "$(kvcli --json dns show h.lab | grep -o '"expires_s": *[0-9]*' | tr -dc 0-9)" 7201
must kvcli dns del h.lab A 192.0.2.9
equals "the lease's TTL was not passed on to the permanent record" "300 A 192.0.2.1|" "$(records h.lab)"
echo 'brief.lab. 5 A 192.0.2.3 ; gureum: expires=1' | cat "$TMP/without" - >"$TMP/brief"
must kvcli dns import "$TMP/brief"
soon_exits "an imported lease expires" 1 'no such name' kvcli dns show brief.lab
sed 's/^a\.lab\..*/a.lab. 5 CNAME w.lab./' "$TMP/without" >"$TMP/alias"
must kvcli dns import "$TMP/alias"
equals "a CNAME in the file replaces a lease" "5 CNAME w.lab.|" "$(records a.lab)"

# ---- errors and warnings in included files ----

mkdir "$TMP/files"
printf '$TTL 60\n@ SOA a.lab. b 1 1 1 1 1\n@ NS a.lab.\n$INCLUDE hosts\n' >"$TMP/files/main"
printf 'a A 192.0.2.1\nb A 192.0.2\n' >"$TMP/files/hosts"
exits "an error names the included file" 6 "files/hosts:2: A address '192.0.2'" kvcli dns import "$TMP/files/main" inc.lab
echo '@ NS ns' >"$TMP/files/hosts"
exits "a name server needs an address" 0 'hosts:1: warning: .* no A or AAAA' kvcli dns import "$TMP/files/main" inc.lab
printf '@ NS ns.d\nns.d A 192.0.2.1\nd DNAME lab.\n' >"$TMP/files/hosts"
exits "that no DNAME hides" 6 'hosts:1: the name server .* below a DNAME' kvcli dns import "$TMP/files/main" inc.lab

# ---- removals that exceed the largest value ----

label=$(printf '%060d' 0)
printf '@ 60 SOA a.lab. b 1 1 1 1 1\n@ NS a.lab.\n' >"$TMP/small"
printf '$GENERATE 1-40000 %s TXT $\n' "$label.$label.$label.$label" | cat "$TMP/small" - >"$TMP/large"
must kvcli dns import "$TMP/large" big
exits "an import that cannot be atomic says what to do" 6 'removes 40000 records.*in several steps' kvcli dns import "$TMP/small" big
check "the zone can still be deleted" kvcli dns zone del big
must kvcli dns zone add big
exits "with all of its records" 0 'big  *serial [0-9]*, 3 records' kvcli dns show

# ---- a malformed record that release 0.3.0 stored ----

# A part in the format of dns/zone/part.h with one record: bad.lab 60 TXT, whose string claims 5 bytes and has 2.
part='DNS\1\0\3lab\0\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0\0\0\0\0\1'
printf "$part"'\2\3bad\3lab\0\0\20\0\0\0\74\0\3\5ab' | kvcli put dns/lab/00000000000010000000000000001 -
must kvcli dns add z.lab TXT last
exits "it is exported as a comment, with a warning" 0 \
    'malformed: bad.lab..60.IN.TXT.\\# 3 056162.*z.lab.*warning: bad.lab has a malformed TXT' kvcli dns export lab
soon "it does not break a zone transfer" 20 transfers '"last"'
check "which leaves it out" eval '! transfers bad.lab'
check "it can be deleted by its data" kvcli dns del bad.lab TXT '\#' 3 056162
exits "and is then gone" 1 'no such name' kvcli dns show bad.lab

done_testing
