#!/usr/bin/env bash
# An invitation of 0.8.0 opens whole, and a backup of the authority from before it can revoke its certificates.
# tests/release/invitation.tar.gz has both, from `host`, `certs user` and `invite` of 1bb7cb22. rebuild_test.sh joins with such files.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

must tar -C "$TMP" -xzf "$TOP/tests/release/invitation.tar.gz"
mkdir "$TMP/plain" "$TMP/mailed"
exits "the invitation has its settings" 0 'name = n2.host = 198.51.100.2.ports = 7600,6379,8080' kvcerts unpack "$TMP/n2.invite" --out "$TMP/plain"
check "and its users" cmp "$TMP/authority/users" "$TMP/plain/users"
{ echo Hello,; fold -s -w 40 "$TMP/n2.invite" | sed 's/^/  > /; s/$/\r/'; } >"$TMP/mail"
check "it opens quoted and wrapped in a mail" kvcerts unpack "$TMP/mail" --out "$TMP/mailed"
check "with the same files" diff -r "$TMP/plain" "$TMP/mailed"
sed '/^admin:/ s/.\{8\}$/00000000/' "$TMP/n2.invite" >"$TMP/changed"
exits "a changed password hash is refused" 1 'does not match its checksum' kvcerts unpack "$TMP/changed" --out "$TMP/mailed"
sed '/^#/d; /^admin:/ s/.$//' "$TMP/n2.invite" >"$TMP/changed"
exits "so is half a user" 1 'gateway user admin is incomplete' kvcerts unpack "$TMP/changed" --out "$TMP/mailed"

exits "the backup revokes the machine" 0 'revoked the certificates of n2' kvcerts revoke n2 --force --offline --dir "$TMP/authority"
for part in node gate; do
    exits "its list has the certificate of the $part" 2 'certificate revoked' \
        openssl verify -no_check_time -crl_check -CAfile "$TMP/authority/authority.pem" -CRLfile "$TMP/authority/crl.pem" "$TMP/plain/$part-cert.pem"
done
check "and its users are unchanged" cmp "$TMP/authority/users" "$TMP/plain/users"
done_testing
