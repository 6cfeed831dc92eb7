#!/usr/bin/env bash
# Clients without a login cannot take a gateway's connections. A revoked certificate ends watches; an expired one does not.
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
for output in plain exec rotated; do
    within 20 grep -q news/1 "$TMP/$output" || die "kvcli follow starts" "$(cat "$TMP/$output")"
done
must certs revoke app
ends_revoked "kvcli follow ends when its certificate is revoked" "$plain" "$TMP/plain"
ends_revoked "and so does --exec" "$with_exec" "$TMP/exec"
exits "it does not start with that certificate" 6 revoked timeout $((30 * PATIENCE)) kvcli --tls-dir "$TMP/app" follow

must certs client rotated --role write
must certs revoke --serial "$serial"
within 20 grep -q 'event=access_ended.*user="rotated"' "$(log_of 1)" || die "the node closes the connection"
must kvcli --tls-dir "$KEYS/admin" put news/2 two
soon "it continues if the certificate was replaced before the revocation" 20 grep -q news/2 "$TMP/rotated"
kill "$job"

expired "$KEYS" late
refused_as_expired() { [[ $(kvcli --tls-dir "$KEYS/late" --timeout 1000 get news/1 2>&1) == *rejected*expired* ]]; }
within 20 refused_as_expired || die "the certificate expires"
start_job kvcli --tls-dir "$KEYS/late" follow news/ >"$TMP/late" 2>&1
soon "an expired certificate is only a warning" 20 grep -q 'may be out of date.*expired' "$TMP/late"
check "and the watch keeps running" kill "$job"
done_testing
