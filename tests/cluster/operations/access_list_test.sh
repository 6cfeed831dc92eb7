#!/usr/bin/env bash
# The members spread the users and the revocations: to a machine that was down, to one that joins, and past an authority that
# was restored from a backup. No machine here reads a file that the authority writes.
# modes: release
# shellcheck disable=SC2154 # lib.sh sets job and out
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

EXPECTED_ERRORS=event=access_list_unusable
cluster_programs kvd kvgate
up spread --secure --nodes 3
CA=$TMP/authority
cp -a "$DIR/keys" "$CA"
export KV_TLS_DIR=$DIR/keys/admin
certs() { "$TOP/scripts/keys.sh" "$@" --dir "$CA"; }
cli() { kvcli --tls-dir "$CA/$1" --nodes "$(addr_of "$2")" --via "$(addr_of "$2")" "${@:3}"; }
login() { curl -s -o /dev/null -w '%{http_code}' --cacert "$CA/authority.pem" -u "$1:secret" "https://localhost:$(http_port "$2")/kv/a"; }
send() { python3 "$TOP/tests/cluster/access_client.py" "$(addr_of 1)" "$CA/$1" "${@:2}"; }
same_list() { cmp -s "$CA/authority.list" "$DIR/n$1/data/ACCESS"; }
must kvcli put a 1

# ---- a change is one command ----

exits "a mistyped address changes nothing" 1 'nothing was changed' certs user anna --role read --nodes 127.0.0.1:1 <<<secret
check "and is not remembered" test ! -e "$CA/authority.cluster"
exits "--nodes connects an authority" 0 'nodes that have the change: n1 n2 n3.gateways that have the change:( n[123]){3}$' \
    certs user anna --role read --nodes "$(addr_of 1)" <<<secret
equals "a new user works on every gateway when the command returns" '200 200 200' "$(login anna 1) $(login anna 2) $(login anna 3)"
must certs user bert --role read <<<secret
must certs client laptop --role write
cp -a "$CA" "$TMP/backup"
must certs client phone --role write
cp -a "$CA/phone" "$TMP/phone"

must cluster kill 3
exits "a revocation names the machine that lacks it" 0 'have the change: n1 n2.*n3 lacks the change' certs revoke laptop
must certs user anna --remove
for i in 1 2; do
    exits "n$i refuses the certificate" 7 revoked cli laptop "$i" get a
    equals "and its gateway refuses the user" 401 "$(login anna "$i")"
done
soon_exits "health names that machine too" 5 'have not confirmed the latest users and revocations: n3' kvcli health

# While the members hang, the node may serve only once its five seconds are over.
must cluster pause 1 2
began_ms=$(now_ms)
start_job cluster start 3 >/dev/null 2>&1
await 30 bash -c ": </dev/tcp/$(addr_of 3 | tr : /)"
run cli laptop 3 --timeout 500 get --local a
check "a machine that returns serves nothing before the members have answered" test "$out" != 1 -o $(($(now_ms) - began_ms)) -ge 5000
must cluster resume 1 2
wait "$job"
soon_exits "it refuses the certificate" 7 revoked cli laptop 3 get a
equals "its gateway refuses the removed user" 401 "$(login anna 3)"
soon_exits "and admits the other" 0 200 login bert 3
soon_exits "health no longer names it" 0 '"lack_access_list":\[\]' kvcli --json health

# ---- what is no list of the authority ----

sed 's/^\(user.anna.[0-9]*.\)$/\1anna:admin::/; 2s/[0-9]*$/9999999999999/' "$CA/authority.list" >"$TMP/forged"
head -c -9 "$CA/authority.list" >"$TMP/damaged"
{ head -c 1100000 /dev/zero | tr '\0' x; cat "$CA/authority.list"; } >"$TMP/oversized"
for list in forged damaged oversized backup/authority.list; do
    exits "the node answers an offer of $list" 0 ^reply send n2 sync "$TMP/$list"
    check "and keeps its list" same_list 1
done
check "it logs the refusal" grep -q 'event=access_list_refused' "$(log_of 1)"
for step in sync fetch request collect grant; do exits "an administrator may not $step" 0 '^refused 0$' send admin "$step"; done
exits "a survey has no list" 0 '^reply 0$' send phone survey
exits "a member gets the list" 0 "^reply $(stat -c %s "$CA/authority.list")$" send n2 fetch

# ---- an authority from a backup ----

rm -r "$CA" && cp -a "$TMP/backup" "$CA" && cp -a "$TMP/phone" "$CA/.phone"
exits "it revokes a certificate that was issued after the backup" 0 'have the change: n1 n2 n3' certs revoke phone
exits "the node refuses that certificate" 7 revoked cli .phone 1 get a
exits "the earlier revocation stays" 7 revoked cli laptop 1 get a
equals "and the removed user does not return" 401 "$(login anna 1)"

# A backup that reaches only a stale member signs a list without the latest change.
must cluster kill 3
cp -a "$CA" "$TMP/before-fork"
must certs user bert --remove
must cluster kill 1 2
rm -r "$CA" && mv "$TMP/before-fork" "$CA"
must cluster start 3
exits "a node without members serves with its stored list" 7 revoked cli laptop 3 get --local a
must certs user carl --role read <<<secret
must cluster start 1 2
soon "the others refuse that list" 20 grep -q 'access_list_refused.*lacks a change' "$(log_of 1)"
exits "sync merges the two" 0 'have the change: n1 n2 n3' certs sync
equals "into a list with both changes" '401 200 401 200' "$(login bert 1) $(login carl 1) $(login bert 3) $(login carl 3)"

# ---- files ----

sed -i '/^carl:/d' "$CA/users"
must certs sync
equals "an edit of the authority's users file is a change" 401 "$(login carl 2)"
kvgate --new-user dora:read: <<<secret >>"$DIR/keys/users"
kvgate --new-user anna:read: <<<secret >>"$DIR/keys/users"
equals "a gateway's own file adds users, but none that the list has removed" '200 401' "$(login dora 2) $(login anna 2)"

must cluster kill 1 2 3
truncate -s 100 "$DIR/n2/data/ACCESS"
start_job cluster start 2 >/dev/null 2>&1
await 30 grep -q event=access_list_unusable "$(log_of 2)"
soon_exits "a node with a damaged list serves nobody while it is alone" 4 timeout cli laptop 2 --timeout 500 get --local a
must cluster start 1 3
wait "$job"
exits "it gets the list from a member" 7 revoked cli laptop 2 get --local a
check "and stores it" same_list 2

must cluster add
exits "so has a node that joins" 7 revoked kvcli --tls-dir "$CA/laptop" --via "$(kvcli status --tsv | awk '$1 == "n4" { print $3 }')" get a

# The members give a revoked node no list, so it cannot know who else has lost access.
must certs client visitor --role write
cp -a "$CA/visitor" "$TMP/visitor"
must certs revoke n3 visitor
soon_exits "a revoked node serves no client" 7 "this node's certificate is revoked" \
    kvcli --tls-dir "$TMP/visitor" --nodes "$(addr_of 3)" --via "$(addr_of 3)" get --local a
check "and the others serve a client that lists it" kvcli --timeout "$DEADLINE_MS" put a 2

must cluster down
cp "$CA/authority.list" "$TMP/last"
exits "a change without any member fails" 1 'nothing was changed' certs revoke admin
check "and has no effect later" cmp "$TMP/last" "$CA/authority.list"
done_testing
