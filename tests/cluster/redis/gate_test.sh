#!/usr/bin/env bash
# The gate beside each node: for curl, for redis-cli, for Prometheus; with nodes that die, and clients that behave badly.
# make test
# modes: release asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

redis() { redis-cli -p "$(redis_port "$I")" "$@"; }
# http PATH [CURL'S OPTION...]: the answer's status, headers and body.
http() { curl -sS -i --max-time $((10 * PATIENCE)) "http://localhost:$(http_port "$I")$1" "${@:2}" | tr -d '\r'; }
status_is() { matches "$1" "^HTTP/1.1 (100 Continue..HTTP/1.1 )?$2 " "$(tr '\n' . <<<"$3")"; }
tag_of() { sed -n 's/^ETag: //p' <<<"$1"; }

up gate
I=1
matches "up says how to try it" "redis-cli -p $(redis_port 1) .*http://localhost:$(($(http_port 1) - 1))/" "$(tr '\n' ' ' <"$TMP/gate.up")"

# ---- one value through all doors ----

status_is "PUT" 204 "$(http /kv/greeting -X PUT --data-binary 'hello, cloud')"
equals "redis-cli reads it, through the gate of another node" "hello, cloud" "$(I=3 redis get greeting)"
equals "and kvcli" "hello, cloud" "$(kvcli get greeting)"
got=$(http /kv/greeting)
status_is "GET" 200 "$got"
equals "has the value alone" "hello, cloud" "$(tail -n 1 <<<"$got")"
status_is "GET of what is not there" 404 "$(http /kv/none)"
status_is "DELETE" 204 "$(http /kv/greeting -X DELETE)"
status_is "twice is the same" 204 "$(http /kv/greeting -X DELETE)"
equals "it is gone" "(nil)" "$(redis --no-raw get greeting)"

printf 'a\0b\377\n' >"$TMP/bytes"
http "/kv/a%2Fb%00%ff?ttl=100" -T "$TMP/bytes" >/dev/null
equals "any bytes, in the key too" "$(md5sum <"$TMP/bytes")" "$(curl -s "localhost:$(http_port 1)/kv/a%2Fb%00%ff" | md5sum)"
matches "time left" 'Gureum-TTL-Ms: [1-9][0-9]{4}$' "$(http "/kv/a%2Fb%00%ff" | grep -a TTL)"
head -c 8388608 /dev/urandom >"$TMP/large"
status_is "8 MiB" 204 "$(http /kv/large -T "$TMP/large")"
equals "come back" "$(md5sum <"$TMP/large")" "$(curl -s "localhost:$(http_port 1)/kv/large" | md5sum)"
status_is "a byte more is refused" 413 "$(echo >>"$TMP/large"; http /kv/large -T "$TMP/large")"
status_is "far more, before it is sent" 413 "$(truncate -s 100M "$TMP/large"; http /kv/large -T "$TMP/large")"
rm "$TMP/large"

# ---- only if ----

first=$(http /kv/once -X PUT -d 1 -H 'If-None-Match: *')
status_is "created once" 204 "$first"
status_is "and not again" 412 "$(http /kv/once -X PUT -d 2 -H 'If-None-Match: *')"
answer=$first
for _ in {1..20}; do # a home that is very slow may cost the value another stamp: then the answer has it
    answer=$(http /kv/once -X PUT -d 2 -H "If-Match: $(tag_of "$answer")")
    grep -q '^HTTP/1.1 412' <<<"$answer" || break
done
status_is "replaced by who knows it" 204 "$answer"
status_is "which holds once" 412 "$(http /kv/once -X PUT -d 3 -H "If-Match: $(tag_of "$first")")"
status_is "nothing new" 304 "$(http /kv/once -H "If-None-Match: $(tag_of "$(http /kv/once)")")"
equals "it has the second value" 2 "$(redis get once)"

# ---- lists ----

must redis mset user:1 a user:2 b user:3 c
page=$(http '/kv?prefix=user:&limit=2' | tail -n 1)
cursor=$(jq -r .cursor <<<"$page" 2>/dev/null || sed -n 's/.*"cursor":"\([^"]*\)".*/\1/p' <<<"$page")
equals "pages by a cursor" 3 "$( (echo "$page"; curl -sG "localhost:$(http_port 2)/kv" -d prefix=user: --data-urlencode "cursor=$cursor") | grep -o '"key":"user:[123]"' | sort -u | wc -l)"

# ---- the cluster ----

equals "/status is kvcli's" "$(kvcli --json status | grep -o '"name":"n[1-5]"')" "$(http /status | grep -o '"name":"n[1-5]"')"
equals "/where too" "$(kvcli --json where x)" "$(http /where/x | tail -n 1)"
matches "/stats is of the gate's own node" '"node":"n2"' "$(I=2 http /stats)"
matches "or of another" '"node":"n3"' "$(http /stats/n3)"
status_is "/healthz" 200 "$(http /healthz)"
matches "/metrics has both doors and the node" 'request="set".*request="PUT /kv/KEY".*gureum_node_rows\{node="n1"\}' \
    "$(redis set m 1 >/dev/null; http /metrics | tr '\n' ' ')"

# ---- who may not ----

status_is "another name for this machine" 421 "$(http /kv/once -H 'Host: evil.example')"
status_is "a page of another site" 403 "$(http /kv/once -X PUT -d x -H 'Origin: http://evil.example')"
status_is "its own page may" 204 "$(http /kv/own -X PUT -d x -H "Origin: http://localhost:$(http_port 1)")"
status_is "a form cannot write" 405 "$(http /kv/once -d x)"
matches "a value is no page" 'Content-Security-Policy: default-src .none.; sandbox' "$(http /kv/once)"
status_is "a wrong escape" 400 "$(http /kv/50%)"
status_is "a wrong number" 400 "$(http '/kv/once?r=x')"
status_is "no such page" 404 "$(http /no/such)"

# ---- it lives and dies with its node ----

must cluster kill 2
exits "the gate of a killed node is gone" 1 'refused' redis-cli -p "$(redis_port 2)" ping
equals "the others serve" 2 "$(redis get once)"
must cluster kill 3
for i in 1 2 3 4 5 6 7 8; do redis set "without$i" "$i"; done >"$TMP/sets"
equals "all keys can be written with two of five dead" 8 "$(grep -c OK "$TMP/sets")"
matches "a strict one says when it cannot" 'UNAVAILABLE|OK' "$(redis set x y)"
must cluster start 2 3
equals "it is back with its node" 5 "$(I=2 redis get without5)"
must cluster pause 4
exits "a paused one says nothing" 124 '^$' timeout 1 redis-cli -p "$(redis_port 4)" ping
must cluster resume 4
equals "and goes on" PONG "$(I=4 redis ping)"

# ---- clients that behave badly ----

exec 7<>"/dev/tcp/127.0.0.1/$(redis_port 1)"
printf '*3\r\n$3\r\nSET\r\n$1\r\na\r\n$536870912\r\nxxxx' >&7
exec 8<>"/dev/tcp/127.0.0.1/$(redis_port 1)"
printf '*3\r\n$3\r\nSET\r\n$1\r\na\r\n$536870913\r\nxxxx' >&8
read -r -t $((10 * PATIENCE)) line <&8
matches "a length that nothing has is no RESP" '^-ERR Protocol error: invalid bulk length' "$line"
exec 7<&- 8<&-

# ---- the program ----

exits "--help has examples" 0 'redis-cli -p .*curl localhost' kvgate --help
exits "no door" 2 'give --redis PORT, --http PORT or both' kvgate
exits "a port that is taken" 1 "cannot listen on $(redis_port 1): address already in use" kvgate --redis "$(redis_port 1)"
exits "so for HTTP" 1 "cannot listen on $(http_port 1): Address already in use" kvgate --http "$(http_port 1)"
exits "not to everybody" 2 '--trust-network' kvgate --redis 0.0.0.0:1234
printf 'http = %s\r\nnodes = "%s"\r\n' "$(($(http_port 1) + 50))" "$KV_NODES" >"$TMP/gate.conf"
start_job kvgate --config "$TMP/gate.conf" 2>"$TMP/gate.log"
soon "its settings may be in a file" 10 curl -sf "localhost:$(($(http_port 1) + 50))/healthz"
curl -s "localhost:$(($(http_port 1) + 50))/kv/once" >/dev/null
kill -TERM "$job"
wait "$job"
equals "SIGTERM ends it" 0 "$?"
[ "$KV_MODE" != asan ] || done_testing # what follows takes minutes there

gate=$(cat "$DIR/n1/gate.pid")
memory_mib() { awk '/^VmRSS/ { print int($2 / 1024) }' "/proc/$gate/status"; }
redis -x set big <<<"$(head -c 3000000 /dev/zero | tr '\0' x)" >/dev/null
(
    trap '' PIPE # the gate closes some
    for i in {1..40}; do
        exec {fd}<>"/dev/tcp/127.0.0.1/$(redis_port 1)"
        printf 'GET big\r\n%.0s' {1..50} >&"$fd"
    done
    for i in {1..10}; do redis get once >/dev/null; memory_mib; done >"$TMP/memory"
) 2>/dev/null
between "who never reads costs a bounded amount (MiB)" 1 "$(sort -n "$TMP/memory" | tail -n 1)" 700
equals "others are served" 2 "$(redis get once)"

must cluster remove 5
equals "the gate of a node that left has ended" "" "$(tr '\0' ' ' 2>/dev/null <"/proc/$(cat "$DIR/n5/gate.pid")/cmdline")"

done_testing
