#!/usr/bin/env bash
# Outages in which only some writes fail: `kvcli follow --exec` keeps its listing while disks are slow, and operations on
# many keys report how much they did.
# modes: release
# shellcheck disable=SC2317 # functions are called by name
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../heartbeats.sh
. "$(dirname "$0")/../heartbeats.sh"

up outage

# ---- slow disks ----

start_services
for i in 1 2 3 4; do must kvcli fault slow-disk 5000 --to "n$i"; done
services_expire
must kvcli fault clear
services_recover

# ---- two of five nodes are dead ----

seq 1500 | awk '{ print "item/" $1 "\tv" }' >"$TMP/items.tsv"
must kvcli load "$TMP/items.tsv" --ttl 1000
must cluster kill 4 5
must cluster wait dead 4 5

renew() { curl -sS --max-time $((30 * PATIENCE)) -w '%{http_code}' -X PUT "http://127.0.0.1:$(http_port 1)/renew?$1" "${@:2}"; }
soon_exits "PUT /renew with a prefix reports a partial renewal" 0 '"[1-9][0-9]* renewed, [1-9][0-9]* failed.*503$' renew 'ttl=5000&prefix=item/'
lacks "... without denying it" 'nothing was' echo "$out$err"
list=$(seq -f '"item/%g"' 200 | paste -sd,)
soon_exits "so does a list of keys" 0 '"gone":\[\],"failed_keys":\["item/.*"renewed":[1-9].*503$' renew ttl=5000 -d "[$list]"
equals "... which accounts for every key" 200 "$(($(number_of "$out" renewed) + $(number_of "$out" failed)))"
lacks "... without denying it" 'nothing was' echo "$out$err"

soon_exits "kvcli renew --prefix names keys, and counts them" 3 'unavailable: item/[0-9]+: .*kvcli: [1-9][0-9]* renewed, [1-9][0-9]* failed' \
    kvcli renew --prefix item/ --ttl 9000
between "... in a few lines" 2 "$(wc -l <<<"$err")" 7
equals "... and goes on after a page with failures" 1500 "$(awk '/ renewed, [0-9]+ failed/ { print $2 + $4 }' <<<"$err")"

redis() {
    local line
    exec 3<>"/dev/tcp/127.0.0.1/${GATE:-$(redis_port 1)}" || return
    printf '%s\r\n' "$*" >&3
    read -r -t $((30 * PATIENCE)) line <&3
    exec 3<&-
    echo "$line"
}
GATE=$(($(http_port 1) + 51))
start_job kvgate --redis "$GATE" --atomicity off --nodes "$KV_NODES" 2>/dev/null
# shellcheck disable=SC2046 # one word per key
soon_exits "with --atomicity off, Redis DEL says how many keys it deleted" 0 '^-UNAVAILABLE .*item/[0-9]+.* [1-9][0-9]* of 100 were done' redis DEL $(seq -f item/%g 100)
lacks "... without denying it" 'nothing was' echo "$out$err"

# ---- a write whose outcome is unknown ----

must cluster start 4 5
must cluster wait alive 1 2 3 4 5
GATE=$(($(http_port 1) + 50))
start_job kvgate --redis "$GATE" --timeout 300 --nodes "$KV_NODES" 2>/dev/null
soon_exits "a gateway with a short timeout starts" 0 '^\+OK' redis SET k v
must kvcli fault slow-disk 5000
soon_exits "Redis says once that the outcome is unknown" 0 '^-TIMEOUT .*the write may still be applied.$' redis SET k v
if command -v redis-cli >/dev/null; then
    equals "an EXEC that times out reports that for each command to a client that may be phpredis" 2 \
        "$(redis-cli -p "$GATE" <<<$'MULTI\nINCR n\nINCR n\nEXEC' | grep -c '^TIMEOUT .*applies to the whole transaction')"
    equals "... and once to other clients" 1 "$(redis-cli -p "$GATE" <<<$'multi\nincr m\nincr m\nexec' | grep -c '^TIMEOUT')"
fi
must kvcli fault clear
kill "$job"
wait "$job"

done_testing
