#!/usr/bin/env bash
# Redis and HTTP clients where only users get in: who may do what, by a password or by a certificate.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "users of a gate" "redis-tools are not installed"; done_testing; }
command -v openssl >/dev/null || { skip "users of a gate" "openssl is not installed"; done_testing; }
EXPECTED_ERRORS=event=keys_kept
up users --secure --nodes 3
KEYS=$DIR/keys AUTHORITY=$DIR/keys/authority.pem
make_keys() { must "$TOP/scripts/keys.sh" "$@" --dir "$KEYS"; }
make_keys user anna --role read <<<'a: "b" $c' # a password may have anything
make_keys user bert --role write --prefix app/ < <(printf über) # nor need the line have an end
make_keys user carl --role write --prefix @db1/ <<<carl
make_keys client reader --role read
make_keys client late --role admin
expired "$KEYS" late
KEYS=$TMP/other make_keys init
KEYS=$TMP/other make_keys client stranger --role admin

# What proves who it is, for redis-cli and for curl.
redis_flags() {
    case $1 in
    nothing) ;;
    wrong) printf '%s\n' --user root --pass toor ;;
    anna) printf '%s\n' --user anna --pass 'a: "b" $c' ;;
    bert) printf '%s\n' --user bert --pass über ;;
    carl) printf '%s\n' --user carl --pass carl ;;
    admin) printf '%s\n' --user admin --pass "$(cat "$KEYS/password")" ;;
    /*) printf '%s\n' --cert "$1/cert.pem" --key "$1/key.pem" ;;
    esac
}
redis() {
    local flags
    mapfile -t flags < <(redis_flags "$1")
    timeout $((20 * PATIENCE)) redis-cli -p "$(redis_port 1)" --tls --cacert "$AUTHORITY" "${flags[@]}" "${@:2}" 2>/dev/null
}
http() {
    local flags
    mapfile -t flags < <(redis_flags "$1")
    [ ${#flags[@]} = 0 ] || flags=(-u "${flags[1]}:${flags[3]}")
    curl -s -o /dev/null -w '%{http_code}' --max-time $((20 * PATIENCE)) --cacert "$AUTHORITY" "${flags[@]}" "https://localhost:$(http_port 1)$2" "${@:3}"
}
first_word() { head -1 | cut -d' ' -f1; }

must redis bert rpush app/paged {10001..25000}
equals "a prefix covers the pages of its collections, and no copy outside it" "OK 20001 NOPERM 1" \
    "$(redis bert rename app/paged app/moved) $(redis anna lindex app/moved 10000) $(redis bert copy app/moved out | first_word) $(redis bert del app/moved)"

redis admin set other mine >/dev/null
# WHO  SET app/1, SET other, GET other, KEYS *, FLUSHDB-like orders: the first word of the answer
while read -r who put outside get all; do
    name=${who##*/}
    equals "Redis, $name: SET" "$put" "$(redis "$who" set app/1 "$name" | first_word)"
    equals "Redis, $name: SET outside the prefix" "$outside" "$(redis "$who" mset app/2 1 other mine | first_word)"
    equals "Redis, $name: GET outside the prefix" "$get" "$(redis "$who" get other | first_word)"
    equals "Redis, $name: KEYS *" "$all" "$(redis "$who" keys 'othe*' | first_word)"
done <<EOT
nothing NOAUTH NOAUTH NOAUTH NOAUTH
wrong NOAUTH NOAUTH NOAUTH NOAUTH
anna NOPERM NOPERM mine other
bert OK NOPERM NOPERM NOPERM
admin OK OK mine other
$KEYS/reader NOPERM NOPERM mine other
$KEYS/n2 OK OK mine other
EOT
for who in nothing anna bert; do
    matches "Redis, $who: FLUSHDB" '^NO(AUTH|PERM)' "$(redis "$who" flushdb)"
    matches "Redis, $who: SCRIPT FLUSH" '^NO(AUTH|PERM)' "$(redis "$who" script flush)"
done
txn() { http "$1" /txn -d "$2"; }
READ_OTHER='"reads":["other"]' WRITE_APP='"writes":[{"key":"app/1","value":""},{"key":"app/2","delete":true}]'
soon_exits "a transaction within the prefix is permitted" 0 '^200$' txn bert "{$WRITE_APP}"
equals "each of its keys is checked" "403 403 403" "$(txn bert "{$READ_OTHER,$WRITE_APP}") $(
    txn bert '{"conditions":[{"key":"other","exists":true}]}') $(txn bert '{"writes":[{"key":"other","delete":true}]}')"
equals "a read-only user's transaction may only read" "200 403" "$(txn anna "{$READ_OTHER}") $(txn anna "{$WRITE_APP}")"
digest=$(redis admin script load 'return 1')
equals "a prefix-limited user does not see the scripts of others" "1 0" \
    "$(redis anna script exists "$digest") $(redis bert script exists "$digest")"
equals "and may declare only keys within the prefix" "1 NOPERM" \
    "$(redis bert eval 'return 1' 1 app/1) $(redis bert eval 'return 1' 1 other | first_word)"
must redis bert rpush app/names other
equals "the prefix also confines SORT and XREAD" "other NOPERM NOPERM NOPERM" "$(printf '%s\n' 'sort app/names by app/*' \
    'sort app/names alpha get *' 'sort app/names alpha store other' 'xread count 1 streams app/log other 0 0' |
    redis bert | cut -d' ' -f1 | xargs)"
equals "and consumer groups" "OK NOPERM NOPERM NOPERM" "$(printf '%s\n' 'xgroup create app/log streams $ mkstream' 'xinfo stream other' \
    'xgroup destroy other app/g' 'xreadgroup group streams app/c noack streams app/log other > >' | redis bert | cut -d' ' -f1 | xargs)"
equals "a read-only user inspects a group, but takes no entries" "0 NOPERM" \
    "$(printf '%s\n' 'xpending app/log streams' 'xreadgroup group streams c streams app/log >' | redis anna | cut -d' ' -f1 | xargs)"
must redis bert del app/names app/log
equals "an admin may flush scripts" "OK 0" "$(redis admin script flush) $(redis anna script exists "$digest")"
equals "one has a database to itself" "OK one" "$(printf 'select 1\nset a one\nget a\n' | redis carl | tail -n +2 | xargs)"
equals "and may clear it" "OK OK 0" "$(printf 'select 1\nflushdb\ndbsize\n' | redis carl | xargs)"
equals "but no other" "NOPERM NOPERM NOPERM" "$(printf 'get other\nflushdb\nflushall\n' | redis carl | cut -d' ' -f1 | xargs)"
equals "a certificate of another authority is refused" "" "$(redis "$TMP/other/stranger" get other)"
soon "which the gate says" 10 grep -q 'event=not_let_in' "$DIR/n1/gate.log"
await 10 eval '[ "$(redis "$KEYS/late" get other)" != mine ]'
equals "and so is one that has expired" "" "$(redis "$KEYS/late" get other)"

# WHO  PUT app/1, PUT other, GET other, list all, pause a node: HTTP's status
while read -r who put outside get all order; do
    equals "HTTP, $who: PUT" "$put" "$(http "$who" /kv/app%2F1 -X PUT -d "$who")"
    equals "HTTP, $who: PUT outside the prefix" "$outside" "$(http "$who" /kv/other -X PUT -d mine)"
    equals "HTTP, $who: PATCH of a counter outside the prefix" "${outside/204/200}" "$(http "$who" /counter/hits -X PATCH -d '{"add":1}')"
    equals "HTTP, $who: an increment" "${put/204/200}" "$(http "$who" /kv/app%2Fsum -X PATCH -d '{"add":1}')"
    equals "HTTP, $who: an increment outside the prefix" "${outside/204/200}" "$(http "$who" /kv/sum -X PATCH -d '{"add":1}')"
    equals "HTTP, $who: PATCH of a set" "${put/204/200}" "$(http "$who" /set/app%2Fset -X PATCH -d '{"add":["a"]}')"
    equals "HTTP, $who: GET outside the prefix" "$get" "$(http "$who" /kv/other)"
    equals "HTTP, $who: all keys" "$all" "$(http "$who" /kv)"
    equals "HTTP, $who: an order to the cluster" "$order" "$(http "$who" /lab -X POST -d 'x')"
done <<EOT
nothing 401 401 401 401 401
wrong 401 401 401 401 401
anna 403 403 200 200 403
bert 204 403 403 403 403
admin 204 204 200 200 403
EOT
for certificate in "$KEYS/reader" "$KEYS/late" "$TMP/other/stranger"; do
    equals "HTTP wants a password, whatever the certificate: ${certificate##*/}" 401 "$(http nothing /kv/other --cert "$certificate/cert.pem" --key "$certificate/key.pem")"
done
equals "whether it is well may be asked by all" 200 "$(http nothing /healthz)"
equals "a list inside the prefix" 200 "$(http bert '/kv?prefix=app/')"
session_after() { http "$1" "$2" -H 'Gureum-Session: new' -w '%header{gureum-session}'; }
equals "a session token with keys inside the prefix" 200 "$(http bert /kv/app/1 -H "Gureum-Session: $(session_after admin /kv/app/1)")"
equals "a session token with other keys" 403 "$(http bert /kv/app/1 -H "Gureum-Session: $(session_after admin /kv/other)")"
equals "nothing was done by those who may not" "mine" "$(redis admin get other)"

equals "RESET forgets the user" "OK RESET NOAUTH" "$(printf 'auth bert über\nreset\nget app/1\n' | redis nothing | cut -d' ' -f1 | xargs)"
matches "HELLO takes a password, too" 'proto' "$(redis nothing hello 3 auth bert über | tr '\n' ' ')"
exits "in the clear, from this machine, with a password" 0 'mine' redis-cli -p "$(redis_port 1)" --user anna --pass 'a: "b" $c' get other
guess() { redis-cli -p "$(redis_port 1)" --user anna --pass "guess$RANDOM" get other 2>&1 | grep -q 'retry later'; }
soon "after wrong passwords the next has to wait" 20 guess
equals "while the right one, which was here before, does not" mine "$(redis anna get other)"

# Bytes as no library sends them, to a Redis with the same password and certificate, too.
PASSWORD=$(cat "$KEYS/password") theirs=$(($(http_port 3) + 50))
start_job redis_server --port "$theirs" --tls-port $((theirs + 1)) --requirepass "$PASSWORD" --tls-auth-clients no \
    --tls-cert-file "$KEYS/n1/cert.pem" --tls-key-file "$KEYS/n1/key.pem" --tls-ca-cert-file "$AUTHORITY" >"$TMP/redis.log"
within 10 redis-cli -p "$theirs" ping || die "Redis starts" "$(cat "$TMP/redis.log")"
(umask 077 && "$TOP/scripts/keys.sh" user default --role admin --dir "$KEYS" <<<"$PASSWORD" >/dev/null)
tap python3 "$TOP/tests/gate/wire.py" "$theirs" "$(redis_port 1)" "$PASSWORD"
tap python3 "$TOP/tests/gate/wire.py" $((theirs + 1)) "$(redis_port 1)" "$PASSWORD" "$AUTHORITY"

# A gate of its own, whose certificate has the name that clients call; as systemd starts it, which gives it copies.
make_keys client web --role write --prefix app/ kv.example.org
port=$(($(http_port 1) + 50))
exits "with keys a gate may listen on any address" 1 'cannot listen on 192.0.2.1:1' kvgate --http 192.0.2.1:1 --keys "$KEYS/web"
cat >"$TMP/web.conf" <<EOT
http = $port # as the service's file has it
host = kv.example.org
keys = \${CREDENTIALS_DIRECTORY}/web
users = \${CREDENTIALS_DIRECTORY}/users
EOT
{ echo '# saved by an editor' && sed 's/.*/ & /' "$KEYS/users"; } | tr '\n' '\r' | iconv -f UTF-8 -t UTF-16 >"$KEYS/users.new"
must mv "$KEYS/users.new" "$KEYS/users"
start_job env CREDENTIALS_DIRECTORY="$KEYS" kvgate --config "$TMP/web.conf" 2>"$TMP/web.log"
web() { curl -s --cacert "$AUTHORITY" --resolve "kv.example.org:$port:127.0.0.1" -u "bert:über" "$1://kv.example.org:$port/kv/app%2Fweb" "${@:2}"; }
soon "curl accepts the certificate of a client with host names" 10 web https -f -X PUT -d here
equals "plain HTTP is told why it gets no answer" "This port requires HTTPS. Use an address that begins with https://" "$(web http)"
kill -HUP "$job"
soon "a service says how new certificates reach it" 10 grep -q 'event=keys_read .*systemd.* restart the service' "$TMP/web.log"
kill "$job"
make_keys user bert --remove
lacks "no entry of a file in UTF-16 is overlooked" bert: sed 's/\x00//g' "$KEYS/users"
make_keys user bert --role write <<<first
sed -i 's/^/ /; s/$/\r/' "$KEYS/users"
make_keys user bert --role read <<<other
equals "a user is replaced in a file that an editor has saved" bert:read "$(grep -ao 'bert:[a-z]*' "$KEYS/users")"

# Another authority's certificate takes over without a stop.
KEYS=$TMP/new make_keys init
KEYS=$TMP/new make_keys node n1
cat "$TMP/new/authority.pem" >>"$KEYS/n1/authority.pem"
cp "$TMP/new/n1/cert.pem" "$TMP/new/n1/key.pem" "$KEYS/n1/"
kill -HUP "$(cat "$DIR/n1/gate.pid")"
AUTHORITY=$TMP/new/authority.pem
soon "HTTP shows a new certificate" 10 eval '[ "$(http admin /kv/other)" = 200 ]'
equals "and so does Redis" mine "$(redis admin get other)"
echo broken >"$KEYS/n1/cert.pem"
kill -HUP "$(cat "$DIR/n1/gate.pid")"
soon "a broken one is named" 10 grep -q 'event=keys_kept.*cert.pem' "$DIR/n1/gate.log"
equals "and changes nothing" 200 "$(http admin /kv/other)"

lacks "a password is in no log" 'über|toor|guess' cat "$DIR"/n*/*log
done_testing
