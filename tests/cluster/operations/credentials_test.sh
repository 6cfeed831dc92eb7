#!/usr/bin/env bash
# Clients without a login cannot take a gateway's connections. A revoked or expired certificate ends watches and the waits for locks.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v openssl >/dev/null || { skip "credentials" "openssl is not installed"; done_testing; }
up credentials --secure --nodes 1
KEYS=$DIR/keys
certs() { "$TOP/scripts/keys.sh" "$@" --dir "$KEYS"; }
redis=$(($(http_port 1) + 50)) http=$(($(http_port 1) + 51))
ready() { curl -sf --max-time $((20 * PATIENCE)) --cacert "$KEYS/authority.pem" "https://localhost:$http/readyz"; }
has_ended() { ! kill -0 "$1"; }
ends_revoked() { # TEXT PID OUTPUT
    within 30 has_ended "$2" || kill "$2"
    wait "$2"
    matches "$1" '^6 kvcli: not_permitted: .*revoked' "$? $(tail -n 1 "$3")"
}

must certs client gateway --role write localhost
start_job kvgate --redis "$redis" --http "$http" --tls-dir "$KEYS/gateway" --users "$KEYS/users" --connections 8 \
    --timeout "$DEADLINE_MS" 2>"$TMP/gateway.log"
gateway=$job
within 10 ready || die "the gateway starts" "$(cat "$TMP/gateway.log")"
tap python3 -B "$TOP/tests/gate/credentials.py" "$TOP/scripts/cluster.sh" "$KEYS" "$redis" "$http" "$gateway"
check "displaced connections are logged" grep -q 'event=unauthenticated.*connection limit' "$TMP/gateway.log"
check "and so are closed subscribers" grep -q 'event=client_closed.*revoked' "$TMP/gateway.log"
kill "$gateway"
wait "$gateway"
equals "the gateway stops cleanly" 0 $?

start_job env KV_TLS_DIR="$KEYS/admin" kvgate --redis "$redis" 2>"$TMP/plain-gateway.log"
within 10 grep -q event=listening "$TMP/plain-gateway.log" || die "a gateway with plain listeners starts"
kill -HUP "$job"
soon "SIGHUP reloads the certificate of KV_TLS_DIR too" 10 grep -q event=keys_read "$TMP/plain-gateway.log"
kill "$job"

for name in app rotated late; do must certs client "$name" --role write; done
cp -a "$KEYS/app" "$TMP/app"
serial=$(openssl x509 -in "$KEYS/rotated/cert.pem" -noout -serial | cut -d= -f2)
start_job kvcli --tls-dir "$TMP/app" follow news/ >"$TMP/plain" 2>&1
plain=$job
start_job kvcli --tls-dir "$TMP/app" follow news/ --exec cat >"$TMP/exec" 2>&1
with_exec=$job
start_job kvcli --tls-dir "$KEYS/rotated" follow news/ >"$TMP/rotated" 2>&1
rotated=$job
for output in plain exec rotated; do
    within 20 grep -q news/1 "$TMP/$output" || die "kvcli follow starts" "$(cat "$TMP/$output")"
done
start_job kvcli --tls-dir "$TMP/app" lock --ttl 5 job -- sh -c 'echo runs; exec sleep 600' >"$TMP/holder" 2>&1
holder=$job
await 20 grep -q runs "$TMP/holder"
start_job kvcli --tls-dir "$TMP/app" --verbose lock job -- true >"$TMP/waiter" 2>&1
waiter=$job
await 20 grep -q 'waiting for job' "$TMP/waiter"
must certs revoke app
ends_revoked "a lock's waiter ends when its certificate is revoked" "$waiter" "$TMP/waiter"
exits "and none begins to wait" 6 revoked timeout $((30 * PATIENCE)) kvcli --tls-dir "$TMP/app" lock job -- true
ends_revoked "kvcli follow ends when its certificate is revoked" "$plain" "$TMP/plain"
ends_revoked "and so does --exec" "$with_exec" "$TMP/exec"
exits "it does not start with that certificate" 6 revoked timeout $((30 * PATIENCE)) kvcli --tls-dir "$TMP/app" follow
wait "$holder"
matches "the holder names the cause of its loss" '^122 kvcli: lost the lock job: .*revoked' "$? $(tail -n 1 "$TMP/holder")"

must certs client rotated --role write
must certs revoke --serial "$serial"
within 20 grep -q 'event=access_ended.*user="rotated"' "$(log_of 1)" || die "the node closes the connection"
must kvcli --tls-dir "$KEYS/admin" put news/2 two
soon "it continues if the certificate was replaced before the revocation" 20 grep -q news/2 "$TMP/rotated"
kill "$rotated"

# ---- certificates that expire while they are in use ----

expires_at() { # NAME TIME
    local own=$KEYS/$1
    : >"$TMP/issued"
    printf '%s\n' '[brief]' "database=$TMP/issued" rand_serial=yes copy_extensions=copy policy=any '[any]' commonName=supplied >"$TMP/ca.conf"
    openssl x509 -x509toreq -in "$own/cert.pem" -signkey "$own/key.pem" -copy_extensions copy -out "$TMP/request" &&
        openssl ca -config "$TMP/ca.conf" -name brief -batch -notext -md sha256 -in "$TMP/request" -outdir "$TMP" \
            -cert "$KEYS/authority.pem" -keyfile "$KEYS/authority.key" -enddate "$2" -out "$own/cert.pem"
}
# The checks also hold on a machine so busy that the certificate expires before the first connection.
must expires_at late "$(date -u -d '+3 seconds' +%Y%m%d%H%M%SZ)"
start_job env KV_TLS_DIR="$KEYS/late" kvgate --redis $((redis + 2)) --http "$http" 2>"$TMP/late-gateway.log"
gateway=$job
start_job kvcli --tls-dir "$KEYS/late" follow news/ >"$TMP/late" 2>&1
late=$job
start_job redis-cli -p "$(redis_port 1)" --tls --cacert "$KEYS/authority.pem" --cert "$KEYS/late/cert.pem" \
    --key "$KEYS/late/key.pem" subscribe channel >"$TMP/subscriber" 2>&1
subscriber=$job
ends_revoked "kvcli follow ends when its certificate expires" "$late" "$TMP/late"
must redis-cli -p "$(redis_port 1)" --user admin --pass "$(cat "$KEYS/password")" publish channel secret
soon "so does a subscriber's connection" 20 has_ended "$subscriber"
equals "without a further message" 0 "$(grep -c secret "$TMP/subscriber")"
follow() { curl -s -m 1 "127.0.0.1:$http/follow?prefix=news/"; }
soon_exits "an expired gateway refuses watches" 0 'not_permitted.*expired' follow
must certs client late --role write
kill -HUP "$gateway"
soon_exits "until its certificate is renewed" 28 news/2 follow
kill "$gateway"

# ---- --require-crl ----

must "$TOP/scripts/keys.sh" init --dir "$TMP/ca"
must "$TOP/scripts/keys.sh" node n1 --dir "$TMP/ca"
for server in "kvd --name n1 --data $TMP/unused --listen 127.0.0.1:$redis --initial n1=127.0.0.1:$redis" \
    "kvgate --redis $redis" "kvdns --listen $redis"; do
    # shellcheck disable=SC2086 # $server is a command with its options.
    exits "${server%% *} does not start without a required list" 1 'required revocation list .*n1/crl.pem' \
        timeout 60 $server --tls-dir "$TMP/ca/n1" --require-crl
done
exits "an older list does not replace the one of KV_TLS_CRL" 1 'required revocation list .*absent.pem' \
    env KV_TLS_CRL="$TMP/absent.pem" timeout 60 kvgate --redis "$redis" --tls-dir "$KEYS/admin" --require-crl
must certs crl
exits "certs crl keeps the revocations" 0 "$serial" openssl crl -in "$KEYS/crl.pem" -noout -text
done_testing
