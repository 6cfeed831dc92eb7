#!/usr/bin/env bash
# The gate's HTTP as the RFCs have it: queries, conditions, targets, addresses, TLS, connections.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up http --nodes 3
PORT=$(http_port 1)
URL=http://localhost:$PORT
ask() { curl -sS --max-time $((10 * PATIENCE)) "$@"; }
status_of() { ask -o /dev/null -w '%{http_code}' "$@"; }

# ---- lists ----

for key in plain 'tab%09' %ff1 %ff2 %e0%80 구름 %00; do must ask -X PUT -d x "$URL/kv/odd%2F$key"; done
# follow PREFIX: keys that pages of one show; a cursor is text.
follow() {
    local page cursor=''
    for _ in {1..20}; do
        page=$(ask -G "$URL/kv" -d "prefix=$1" -d limit=1 ${cursor:+--data-urlencode "cursor=$cursor"})
        grep -o '"key"' <<<"$page"
        cursor=$(sed -n 's/.*"cursor":"\([^"]*\)".*/\1/p' <<<"$page" | sed 's/\\\\/\\/g')
        [ -n "$cursor" ] || break
    done
}
equals "pages of one have every key, whatever its bytes" 7 "$(follow odd/ | wc -l)"
equals "so has kvcli's cursor" 0 "$(for n in {1..7}; do kvcli --json scan odd/ --limit "$n"; done | grep -c '"cursor":{')"

# ---- queries: what is not understood is not done ----

while read -r wanted method query why; do
    equals "$method $query: $wanted, $why" "$wanted" "$(status_of -X "$method" "$URL/kv$query")"
done <<'EOT'
400 PUT /q?ttl=0 it would stay for ever
400 PUT /q?tll=30 misspelt
400 PUT /q?ttl no value
400 PUT /q?ttl=10&ttl=20 which of them?
400 PUT /q?ttl=1.5 no whole number
404 GET /q so nothing was written
400 GET /q?stict=1 misspelt
400 GET /q?strict no value
400 DELETE /q?ttl=5 not for that
400 GET ?prefx=odd it would list all
400 GET ?prefix=50% a wrong escape
204 PUT /q?ttl=3000&w=2&strict=1 all of it is understood
204 PUT /?key=.. a key that a browser takes out of a path
200 GET /?key=%2E%2E the same
400 GET /q?key=q twice
400 GET / none
EOT
equals "pages without parameters take any: probes add some" 200 "$(status_of "$URL/healthz?x=1")"
equals "a part of a value is refused, not taken for all of it" 400 \
    "$(status_of -X PUT -d part -H 'Content-Range: bytes 0-3/10' "$URL/kv/q")"

# ---- a heartbeat for many keys ----

renew() { ask -X PUT "$URL/renew?$1" "${@:2}"; }
for key in beat/1 beat/2; do must kvcli put "$key" x --ttl 100; done
equals "keys that are listed are renewed, and those that are gone named" '{"renewed":2,"gone":["beat/3"]}' \
    "$(renew ttl=2000 -d '["beat/1", "beat/3", "beat/2"]')"
equals "they live on" 1 "$(($(kvcli --json get beat/2 | sed 's/.*"ttl_ms":\([0-9]*\).*/\1/') > 1000000))"
equals "all are gone" '{"renewed":0,"gone":["beat/3"]}' "$(renew ttl=2000 -d '["beat/3"]')"
equals "all that begin so" '{"renewed":2,"complete":true}' "$(renew 'ttl=2000&prefix=beat/')"
equals "not both" 400 "$(status_of -X PUT -d '["beat/1"]' "$URL/renew?ttl=5&prefix=beat/")"
equals "nor for ever" 400 "$(status_of -X PUT -d '["beat/1"]' "$URL/renew")"

# ---- conditions (RFC 9110, 13.1): T is the value's tag ----

must ask -X PUT -d 12345 "$URL/kv/if"
# A home that is very slow may cost the value another stamp in between: then it is tried again.
on_condition() {
    local tag got flags=()
    for _ in {1..10}; do
        tag=$(ask -i "$URL/kv/if?strict=1" | tr -d '\r' | sed -n 's/^ETag: //p')
        flags=()
        while IFS= read -r line; do flags+=(-H "${line//T/$tag}"); done <<<"${2//; /$'\n'}"
        got=$(status_of -X "$1" "${flags[@]}" "$URL/kv/if")
        [ "$got" != "$3" ] || break
    done
    equals "$1, $2" "$3" "$got"
}
while IFS='|' read -r method header wanted; do on_condition "$method" "$header" "$wanted"; done <<'EOT'
GET|if-none-match: T|304
GET|if-none-match: W/T|304
GET|if-none-match: "x", T|304
GET|if-none-match: "x"; if-none-match: T|304
GET|if-none-match: *|304
GET|if-none-match: "x", W/"a,b"|200
GET|if-match: T|200
GET|if-match: W/T|412
GET|if-match: "x"|412
PUT|if-match: "x", T|204
PUT|if-match: W/T|412
PUT|if-match: "x"|412
PUT|if-match: *|204
PUT|if-match: x|400
PUT|if-match: T; if-none-match: "x"|204
PUT|if-match: *; if-none-match: T|412
PUT|if-none-match: "x"|204
PUT|if-none-match: "x", W/T|412
PUT|if-none-match: *|412
DELETE|if-none-match: T|412
DELETE|if-match: "x", T|204
PUT|if-match: *|412
PUT|if-match: "x"|412
PUT|if-none-match: "x"|204
EOT
must ask -X PUT -d 12345 "$URL/kv/if"
tag=$(ask -i "$URL/kv/if" | tr -d '\r' | sed -n 's/^ETag: //p')
matches "a 304 has the length of the value, or none" '^304 (5 )?$' \
    "$(ask -i -H "If-None-Match: $tag" "$URL/kv/if" | tr -d '\r' | sed -n 's/^Content-Length: //p; s/^HTTP.1.1 \([0-9]*\) .*/\1/p' | tr '\n' ' ')"

# ---- targets ----

equals "the gate may be asked as a proxy is" 12345 "$(ask -x "$URL" "$URL/kv/if")"
equals "then that address counts, and not the header" "200 421" \
    "$(status_of -H 'Host: evil.example' --request-target "$URL/kv/if" "$URL") $(status_of --request-target http://evil.example/kv/if "$URL")"

# ---- connections ----

exec 7<>"/dev/tcp/127.0.0.1/$PORT"
kept_alive() { ss -Htno state established "sport = :$PORT" | grep -q 'timer:(keepalive'; }
soon "the kernel asks silent clients whether they are there" 5 kept_alive
exec 7<&-
start_job kvgate --http $((PORT + 50)) --redis $((PORT + 51)) --idle 1 --nodes "$KV_NODES" 2>"$TMP/idle.log"
await 10 status_of "http://localhost:$((PORT + 50))/healthz"
for port in $((PORT + 50)) $((PORT + 51)); do
    exec 7<>"/dev/tcp/127.0.0.1/$port"
    exits "who says nothing for so long has to go ($((port - PORT)))" 1 '^$' timeout $((10 * PATIENCE)) bash -c 'read -r line <&7'
    exec 7<&-
done

# ---- with keys, on all addresses ----

must "$TOP/scripts/keys.sh" init --dir "$TMP/keys"
must "$TOP/scripts/keys.sh" node n1 --dir "$TMP/keys"
start_job kvgate --http "[::]:$((PORT + 52))" --redis "[::]:$((PORT + 53))" --keys "$TMP/keys/n1" --trust-network --nodes "$KV_NODES" 2>"$TMP/keys.log"
https=https://127.0.0.1:$((PORT + 52))
within 10 eval 'grep -q event=listening "$TMP/keys.log" || ! kill -0 "$job"'
if grep -q event=listening "$TMP/keys.log"; then
    equals "[::] takes IPv4 as well" 401 "$(status_of -k "$https/kv/if")"
    equals "and a client of this machine is one" 'NOAUTH Authentication required.' "$(redis-cli -p $((PORT + 53)) get if)"
else
    skip "[::] takes IPv4 as well" "no IPv6 here: $(tail -n 1 "$TMP/keys.log")"
fi
for version in 1 1_1 1_2 1_3; do
    openssl s_client -connect "${https#*//}" -tls$version -cipher DEFAULT:@SECLEVEL=0 </dev/null 2>/dev/null | grep -o '^New, TLS[^,]*'
done >"$TMP/versions"
equals "TLS 1.2 and newer only" 2 "$(grep -c TLSv1 "$TMP/versions")"
done_testing
