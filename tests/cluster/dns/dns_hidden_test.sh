#!/usr/bin/env bash
# Records that are stored but not served: a restore leaves none behind, and kvcli reports the others.
# modes: asan
# shellcheck disable=SC2154 # lib.sh sets err
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up hidden --nodes 1 --sync none

records() { kvcli dns show "$1" | sed 's/expires=[0-9]*/expires=N/' | cut -f 4- | tr '\t\n' ' |'; }
beat() { kvcli dns add "$1" 5 A 192.0.2.7 --expires 3600; }
restore() { kvcli restore "$TMP/$1" --replace --prefix "${2:-dns/lab/}"; }
# concurrent_cname LETTER TIME: stores LETTER.lab CNAME lab as a writer would that has seen no other record of the name.
# TIME is the tag's time, as 16 hexadecimal digits.
concurrent_cname() {
    local tag
    tag=$(sed 's/../\\x&/g' <<<"${2}0000000000000001")
    # shellcheck disable=SC2059 # the format holds the bytes of the part
    printf 'DNS\1\0\3lab\0\0\0\0\0\0\0\0\1'"$tag"'\0\0\0\0\0\0\0\0\0\0\0\1\2\1'"$1"'\3lab\0\0\5\0\0\0\74\0\5\3lab\0' |
        kvcli put "dns/lab/${2:3}0000000000000001" -
}

# ---- leases that have become permanent ----

must kvcli dns zone add old
must beat running.old
for name in expired moved; do must kvcli dns add $name.old 5 A 192.0.2.7 --expires 3; done
must kvcli backup "$TMP/leases"
kvcli dns export old >"$TMP/leases.zone"
soon_exits "the short leases expire" 1 'no such name' kvcli dns show moved.old
for name in running expired; do must kvcli dns add $name.old 5 A 192.0.2.7; done
must kvcli dns add moved.old 5 A 192.0.2.8
exits "a restore of their leases changes nothing" 0 '^0 restored' restore leases dns/old/
equals "the records stay permanent" "A 192.0.2.7|A 192.0.2.7|A 192.0.2.8|" \
    "$(records running.old)$(records expired.old)$(records moved.old)"
exits "an import warns that a record becomes a lease" 0 'warning: the record was permanent and is now a lease' \
    kvcli dns import "$TMP/leases.zone"
equals "and follows its file" "A 192.0.2.7 ; gureum: expires=N|" "$(records running.old)"
must kvcli dns zone del old

# ---- restore --replace ----

must kvcli dns zone add lab
must beat a.lab
must beat b.lab
must kvcli dns add c.lab CNAME lab.
must kvcli dns add p.lab A 192.0.2.7
must kvcli dns add k.lab A 192.0.2.1
must kvcli backup "$TMP/backup"

must kvcli dns set a.lab CNAME wrong.example
must concurrent_cname b 0000000000000001
must kvcli dns set c.lab 5 A 192.0.2.7 --expires 3600
must kvcli dns set p.lab 5 A 192.0.2.7 --expires 3600
must beat k.lab
exits "an older CNAME is hidden" 0 'superseded.*CNAME' kvcli dns show b.lab
must restore backup
lease="A 192.0.2.7 ; gureum: expires=N|"
equals "a restored lease replaces a CNAME" "$lease" "$(records a.lab)"
equals "a hidden record is removed" "$lease" "$(records b.lab)"
equals "a restored CNAME replaces a lease" "CNAME lab.|" "$(records c.lab)"
exits "whose next heartbeat fails" 5 'CNAME cannot coexist' beat c.lab
equals "a permanent record replaces an equal lease" "A 192.0.2.7|" "$(records p.lab)"
equals "another lease stays" "A 192.0.2.1|$lease" "$(records k.lab)"
exits "a repeated restore changes nothing" 0 '^0 restored' restore backup
for prefix in dns/LAB/ dns/lab./; do
    must kvcli dns del k.lab
    exits "the prefix $prefix selects the zone" 0 '^[1-9][0-9]* restored' restore backup $prefix
done
exits "a longer name does not" 1 'no key that begins' restore backup dns/lab.x/

# ---- heartbeats ----

has_wills() { [ "$(kvcli scan dns//.will.lab | wc -l)" = 2 ]; }
within 20 has_wills || die "the server stores the wills, without which a heartbeat reads the zone"
must concurrent_cname a 000003ff00000000
soon_exits "a heartbeat fails once a concurrent CNAME hides its record" 5 'CNAME cannot coexist' beat a.lab
must restore backup
equals "a restore brings the hidden lease back" "$lease" "$(records a.lab)"
must beat x.d.lab
within 20 eval '[ "$(kvcli scan dns//.will.lab | wc -l)" = 3 ]' || die "the server stores the will"
must kvcli dns add d.lab DNAME example.net
soon_exits "a heartbeat warns once a DNAME occludes its record" 0 'not served, because d.lab' beat x.d.lab
exits "and so does the next one" 0 'not served, because d.lab' beat x.d.lab

# ---- DNAME records and delegations ----

exits "show marks a record below a DNAME" 0 'expires=[0-9]* ; not served, because d.lab has a DNAME' kvcli dns show x.d.lab
exits "also in JSON" 0 '"served": *false' kvcli --json dns show x.d.lab
must kvcli dns add far.lab NS ns.far.lab
must kvcli dns add ns.far.lab A 192.0.2.53
exits "a record beside a delegation gets a warning" 0 'far.lab is delegated' kvcli dns add far.lab TXT x
equals "glue is not marked" "A 192.0.2.53|" "$(records ns.far.lab)"
kvcli dns export lab >"$TMP/zone"
exits "an import keeps such records, and warns" 0 \
    ' 0 of them new, 0 removed.*warning: .* d.lab has a DNAME.*warning: .* far.lab is delegated' kvcli dns import "$TMP/zone"

# ---- child zones ----

must kvcli dns add h.s.lab A 192.0.2.1
must kvcli dns add s.lab TXT old
must kvcli dns add cut.s.lab NS a.lab
exits "a new zone warns about its parent's records" 0 'hides 3 records of the zone lab, beginning at s.lab' kvcli dns zone add s.lab
exits "show finds such a record" 0 '192.0.2.1 ; not served, because s.lab is a separate zone' kvcli dns show h.s.lab
shadowed() { kvcli dns "$1" lab | sed -n 's/\t.* ; not served, because \(.*\) is a separate zone.*/ \1/p' | tr '\n' '|'; }
for verb in show export; do
    equals "$verb of the parent marks them all" "s.lab. s.lab|cut.s.lab. s.lab|h.s.lab. s.lab|" "$(shadowed $verb)"
done
exits "also in JSON" 0 '"h.s.lab[^}]*"served": *false' kvcli --json dns export lab
kvcli dns export lab >"$TMP/zone"
exits "and an import keeps them" 0 ' 0 of them new, 0 removed' kvcli dns import "$TMP/zone"
check "del removes a delegation inside the child" kvcli dns del cut.s.lab
check "and any other record" kvcli dns del h.s.lab
exits "so that it is gone" 1 'no such name' kvcli dns show h.s.lab
check "also at the child's apex" kvcli dns del s.lab TXT
{ kvcli dns export lab && echo 'l.s.lab. 5 A 192.0.2.7 ; gureum: expires=3600'; } >"$TMP/zone"
must kvcli dns import "$TMP/zone"
within 20 eval '[ "$(kvcli scan dns//.will.lab | wc -l)" = 4 ]' || die "the server stores the will"
soon "a heartbeat moves an imported lease into the child" 10 eval 'beat l.s.lab && kvcli dns export s.lab | grep "^l.s.lab"'
must kvcli dns del l.s.lab
check "del reaches the parent once the child has no match" kvcli dns del l.s.lab
printf '@ 60 SOA a.lab. b 1 1 1 1 1\n@ NS a.lab.\n' >"$TMP/child"
exits "an import warns too, but not about the delegation" 0 'hides 1 record of' kvcli dns import "$TMP/child" far.lab
equals "the export marks neither the delegation nor its glue" "far.lab. far.lab|" "$(shadowed export)"
exits "del leaves the parent's glue alone" 1 'no such record' kvcli dns del ns.far.lab
must kvcli dns zone del far.lab
equals "a deleted zone hides nothing" "" "$(shadowed export)"

# ---- name servers that do not resolve ----

# agrees WHAT STATUS RECORDS: the import exits with STATUS, and named-checkzone has the same verdict.
agrees() {
    printf '@ 60 SOA a.lab. b 1 1 1 1 1\n%b\n' "$3" >"$TMP/servers"
    run kvcli dns import "$TMP/servers" servers.test
    named-checkzone -q -i none servers.test "$TMP/servers"
    equals "$1" "$2 $(($2 > 0))" "$status $?"
}
agrees "a name server cannot be a CNAME" 6 '@ NS c\nc CNAME ns\nns A 192.0.2.1'
agrees "even through a wildcard" 6 '@ NS x.C\n* CNAME ns\nns A 192.0.2.1'
agrees "or be below a DNAME" 6 '@ NS ns.d\nns.d A 192.0.2.1\nd DNAME lab.'
agrees "a closer wildcard counts" 0 '@ NS x.c\n* CNAME lab.\n*.c A 192.0.2.1'
agrees "a name below a delegation is not checked" 0 '@ NS ns.d\nd NS a.lab.\nns.d CNAME a.lab.'
agrees "nor is the server of a delegation" 0 '@ NS a.lab.\nd NS c\nc CNAME a.lab.'

done_testing
