#!/usr/bin/env bash
# A gateway uses a bounded number of watches whatever its clients ask for, and a watch outside the prefix of a certificate
# or user is refused at once.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up many --nodes 3
tap python3 "$TOP/tests/gate/watches.py" many "$(redis_port 1)" "$(http_port 1)" n1
must cluster down

command -v openssl >/dev/null || { skip "watches under a prefix" "openssl is not installed"; done_testing; }
up limited --secure --nodes 1
KEYS=$DIR/keys
PASSWORD=$(cat "$KEYS/password")
must "$TOP/scripts/keys.sh" user app --role write --prefix app/ --dir "$KEYS" <<<"$PASSWORD"
must "$TOP/scripts/keys.sh" client web --role write --prefix app/ localhost --dir "$KEYS"
redis=$(($(http_port 1) + 50)) http=$(($(http_port 1) + 51))
start_job kvgate --redis "$redis" --http "$http" --tls-dir "$KEYS/web" --users "$KEYS/users" --timeout "$DEADLINE_MS" 2>"$TMP/web.log"
gateway=$job
web() { curl -s --max-time $((20 * PATIENCE)) --cacert "$KEYS/authority.pem" -u "admin:$PASSWORD" "https://localhost:$http$1" "${@:2}"; }
within 10 web /readyz -f || die "a gateway with a limited certificate starts" "$(cat "$TMP/web.log")"

tap python3 "$TOP/tests/gate/watches.py" limited "$(redis_port 1)" "$redis" "$PASSWORD"
matches "/follow outside the certificate's prefix is refused" 'not_permitted.*403$' "$(web '/follow?prefix=' -w '%{http_code}')"
matches "and so is a listing" 'not_permitted.*403$' "$(web /kv -w '%{http_code}')"
ask() { REDISCLI_AUTH=$PASSWORD redis-cli --tls --cacert "$KEYS/authority.pem" -h localhost -p "$redis" --user admin "$@"; }
if command -v redis-cli >/dev/null; then
    must ask set app/kept old
    for commands in 'mset app/kept new other 1' 'del app/kept other' $'multi\nset app/kept new\nset other 1\nexec'; do
        matches "${commands%%[[:space:]]*} with one key outside the prefix is refused" NOPERM "$(ask <<<"$commands")"
        equals "... and writes nothing" old "$(ask get app/kept)"
    done
fi
lacks "the refusals cost the gateway no connection" event=lost cat "$TMP/web.log"

limited() { KV_TLS_DIR=$KEYS/web timeout $((20 * PATIENCE)) kvcli "$@"; }
for words in "follow secret/" follow scan dump "backup $TMP/backup"; do
    # shellcheck disable=SC2086
    exits "kvcli ${words%% /*} names the permitted prefix" 6 "not_permitted: .*begin with 'app/'" limited $words
done
exits "kvcli dump works within the prefix" 0 'app/1' limited dump app/
start_job env KV_TLS_DIR="$KEYS/web" kvbench follow --key-prefix app/ --clients 1 --pipeline 2060 --rate 1 >/dev/null 2>&1
soon "a node without room for a watcher logs it" 30 grep -q event=watch_refused "$(log_of 1)"
kill "$job"
equals "once" 1 "$(grep -c event=watch_refused "$(log_of 1)")"

kill "$gateway"
wait "$gateway"
equals "the gateway stops cleanly" 0 $?
done_testing
