#!/usr/bin/env bash
# kvcli dns import accepts the generated zone files that BIND accepts, refuses the others, and exports the same records.
# KV_SEED=N begins with another seed, and KV_KEEP=1 keeps the files.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

if ! command -v named-compilezone >/dev/null; then
    skip "zone files are compared with BIND" "named-compilezone is not installed"
    done_testing
    exit
fi

up zonefile --nodes 1
count=$(sized 40 100) rounds=1
[ -z "${KV_LONG:-}" ] || rounds=30
for ((round = 0; round < rounds; round++)); do
    tap python3 -B "$TOP/tests/cluster/dns_zonefile_compare.py" "$TMP/zones" $((${KV_SEED:-0} + round * count)) "$count"
done

cat >"$TMP/signed" <<'ZONE'
$ORIGIN signed.test.
$TTL 60
@ SOA ns.example.test. hostmaster 1 1 1 1 1
@ RRSIG SOA 13 2 60 20300101000000 20200101000000 1 signed.test. AAAA
@ NS ns.example.test.
@ DNSKEY 257 3 13 AAAA
@ NSEC @ NS SOA RRSIG NSEC DNSKEY
ZONE
exits "a signed zone is refused once" 6 'signed:4: the zone is signed.*1 line is invalid' kvcli dns import "$TMP/signed"
advice=$(sed -n "s|.*then run: ||; s|ZONE FILE|-i none signed.test $TMP/signed|p" <<<"$err")
exits "the command in that message imports it unsigned" 0 'signed.test: 2 records' bash -c "$advice"

cat >"$TMP/bad-ttl" <<'ZONE'
$TTL abc
@ SOA ns admin 1 2 3 4 5
www 9 A 127.0.0.1
www A 127.0.0.2
ZONE
exits "an invalid default TTL is refused" 6 'bad-ttl:1: ' kvcli dns import "$TMP/bad-ttl" ttl.test
lacks "no warning follows from that error" warning echo "$err"

done_testing
