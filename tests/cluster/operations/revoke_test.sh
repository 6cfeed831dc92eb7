#!/usr/bin/env bash
# Revoking the certificates of a client and of a node, without replacing the CA.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v openssl >/dev/null || { skip "revocation" "openssl is not installed"; done_testing; }
EXPECTED_ERRORS=event=crl_rejected
up revoke --secure --nodes 3
KEYS=$DIR/keys
export KV_TLS_DIR=$KEYS/admin
certs() { "$TOP/scripts/keys.sh" "$@" --dir "$KEYS"; }
all_log() { for i in 1 2 3; do grep -q "$1" "$(log_of "$i")" || return; done; }

# A client whose directory was copied away before a renewal, and which never gets the list.
must certs client app --role write
cp -a "$KEYS/app" "$TMP/stolen"
must certs client app --role write
must kvcli --tls-dir "$TMP/stolen" put news/1 one
start_job kvcli --tls-dir "$TMP/stolen" follow news/ >"$TMP/watched" 2>/dev/null
soon "a client watches keys" 20 grep -q news/1 "$TMP/watched"
exits "an unknown name cannot be revoked" 1 "no record of a certificate for 'typo'" certs revoke typo
exits "nor can a serial that is no number" 2 'hexadecimal' certs revoke --serial ''
exits "an empty prefix does not grant all keys" 2 'must not be empty' certs client team --role write --prefix ''
exits "an admin's prefix comes with a warning" 0 'can still change the ring' certs client chief --role admin --prefix a/
equals "revoke covers the earlier certificates of a name" 2 "$(certs revoke app | grep -c '^revoked')"
check "OpenSSL accepts the list" openssl crl -in "$KEYS/crl.pem" -CAfile "$KEYS/authority.pem" -noout
matches "list marks the certificate" 'app .*\(revoked\)' "$(certs list | grep '^app')"
kill -HUP "$(pid_of 1)" # the other nodes notice the file by themselves
soon "all nodes read the list" 20 all_log 'event=crl_read revoked=2'
soon "the client's connections are closed" 10 grep -q 'event=access_ended host=127.0.0.1 user="app"' "$DIR"/n*/log
must kvcli put news/2 two
soon_exits "the certificate is refused, with the reason" 7 'revoked' kvcli --tls-dir "$TMP/stolen" --timeout 1000 get news/1
soon "the refusal is logged with the name" 10 grep -q 'event=not_let_in host=127.0.0.1 user="app"' "$DIR"/n*/log
equals "the watcher saw nothing after the revocation" 0 "$(grep -c news/2 "$TMP/watched")"
must certs client app --role write
check "a new certificate of the same name works" kvcli --tls-dir "$KEYS/app" put news/3 three

# Nothing takes a revocation back while a node runs, and a node does not start with an unusable list.
refused_by_n1() { ! kvcli --tls-dir "$TMP/stolen" --nodes "$(addr_of 1)" --timeout 1000 stats; }
head -c 200 "$KEYS/crl.pem" >"$KEYS/n1/crl.pem"
soon "a damaged list is logged" 20 grep -q 'event=crl_rejected .*crl.pem is damaged' "$(log_of 1)"
check "and the revocation stays" refused_by_n1
exits "kvd does not start with it" 1 'crl.pem is damaged' kvd --name n1 --listen "$(addr_of 1)" --data "$TMP/data" \
    --initial "n1=$(addr_of 1)" --tls-dir "$KEYS/n1"
exits "nor does kvgate" 1 'crl.pem is damaged' kvgate --http "$(http_port 1)" --tls-dir "$KEYS/n1"
rm "$KEYS/n1/crl.pem"
soon "a deleted list is logged" 20 grep -q 'event=crl_incomplete missing=2' "$(log_of 1)"
check "and the revocation stays" refused_by_n1

# The node's audit log.
must kvcli repair
check "a repair is logged with its user" grep -q 'event=admin_action host=127.0.0.1 user="admin" action=repair target=""$' "$DIR"/n*/log
run kvcli --tls-dir "$KEYS/app" repair
check "and so is a denied one" grep -q 'event=not_permitted host=127.0.0.1 user="app"' "$DIR"/n*/log

# A node. First only one client has the list, in the file that the systemd units name.
cp -a "$KEYS" "$TMP/ca"
must "$TOP/scripts/keys.sh" revoke --dir "$TMP/ca" --serial "$(openssl x509 -in "$KEYS/n3/cert.pem" -noout -serial | cut -d= -f2 | tr A-F a-f)"
soon_exits "a client does not trust a revoked node" 7 "certificate is revoked" \
    env KV_TLS_CRL="$TMP/ca/crl.pem" kvcli --nodes "$(addr_of 3)" --timeout 1000 stats
cp "$TMP/ca/crl.pem" "$KEYS/n1/"
cp "$TMP/ca/crl.pem" "$KEYS/n2/"
soon "the other nodes declare the revoked node dead" 60 grep -q 'event=member_dead.* name=n3' "$(log_of 1)"
soon "the cluster serves requests without it" 30 kvcli --nodes "$(addr_of 1)" put news/4 four
cp "$TMP/ca/crl.pem" "$KEYS/n3/"
soon "the node logs that it is revoked" 20 grep -q 'event=own_certificate_revoked' "$(log_of 3)"
must certs node n3
cp "$TMP/ca/crl.pem" "$KEYS/n3/"
kill -HUP "$(pid_of 3)" "$(cat "$DIR/n3/gate.pid")"
soon "with a new certificate, it returns without a restart" 60 cluster wait alive 3
soon "and so does its gateway" 30 curl -sf --cacert "$KEYS/authority.pem" -u "admin:$(cat "$KEYS/password")" \
    -X PUT -d five "https://localhost:$(http_port 3)/kv/news%2F5?w=3"

# A second CA is trusted for a while. Its clients are idle when it is removed.
must "$TOP/scripts/keys.sh" init --dir "$TMP/second"
must "$TOP/scripts/keys.sh" client guest --role write --dir "$TMP/second"
GUEST=$TMP/second/guest
cp "$KEYS/authority.pem" "$GUEST/"
trust() { cat "$@" >"$KEYS/n2/authority.pem" && kill -HUP "$(pid_of 2)" "$(cat "$DIR/n2/gate.pid")" "$(cat "$DIR/n2/dns.pid")"; }
must trust "$KEYS/authority.pem" "$TMP/second/authority.pem"
for log in log gate.log dns.log; do soon "SIGHUP reloads the certificates ($log)" 20 grep -q event=keys_read "$DIR/n2/$log"; done
start_job kvcli --tls-dir "$GUEST" --nodes "$(addr_of 2)" follow news/ >"$TMP/guest" 2>/dev/null
start_job redis-cli -p "$(redis_port 2)" --tls --cacert "$GUEST/authority.pem" --cert "$GUEST/cert.pem" --key "$GUEST/key.pem" \
    subscribe channel >"$TMP/subscriber" 2>&1
soon "a client of the second CA watches keys" 20 grep -q news/ "$TMP/guest"
soon "another one subscribes" 20 grep -q channel "$TMP/subscriber"
must trust "$KEYS/authority.pem"
for log in log gate.log; do
    soon "removing the CA closes their connections ($log)" 20 grep -q 'event=access_ended.*user="guest".*authority_removed' "$DIR/n2/$log"
done
exits "kvcli warns of a list that is named but missing" 0 'absent.pem does not exist' env KV_TLS_CRL="$TMP/absent.pem" kvcli get news/4
done_testing
