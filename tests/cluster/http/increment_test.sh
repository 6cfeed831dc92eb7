#!/usr/bin/env bash
# Atomic increments through PATCH /kv/KEY and kvcli add: sums, TTLs, refusals, contention, and what a failure reports.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up increment --nodes 3
URL=http://localhost:$(http_port 1)
ask() { curl -sS --max-time $((20 * PATIENCE)) "$@"; }
add() { ask -w ' %{http_code}' -X PATCH -d "{\"add\": $2}" "$URL/kv/$1" "${@:3}" | tr -d '\n'; } # TARGET N [CURL_OPTION...]
ttl_of() { ask -o /dev/null -w '%header{gureum-ttl-ms}' "$URL/kv/$1?strict=1"; }
is_absent() { [ "$(ask -o /dev/null -w '%{http_code}' "$URL/kv/$1?strict=1")" = 404 ]; }

equals "an absent key counts as 0" '{"key":"n","value":5} 200' "$(add n 5)"
equals "the key may be in the query, and the amount negative" '{"key":"n","value":-2} 200' "$(add '?key=n&via=n2' -7)"
equals "kvcli adds to the same value" 1 "$(kvcli add n 3)"
matches "a session gets a new token" '200 [^ ]{4,}$' "$(add n 0 -H 'Gureum-Session: new' -w ' %{http_code} %header{gureum-session}')"

# ---- TTLs ----

must add 'n?ttl=600' 1
equals "a permanent key stays permanent" "2 " "$(kvcli get n --strict) $(ttl_of n)"
must add 'window?ttl=600' 1
between "a new key gets the TTL" 400000 "$(ttl_of window)" 600000
must add 'window?ttl=6000' 1
must add window 1
equals "kvcli counts on" 4 "$(kvcli add window 1 --ttl 6000)"
between "later increments keep that TTL" 400000 "$(ttl_of window)" 600000
equals "kvcli creates a key with a TTL" 9 "$(kvcli add brief 9 --ttl 1)"
soon "that key expires" 20 is_absent brief
equals "an expired key counts as absent" '{"key":"brief","value":1} 200' "$(add 'brief?ttl=600' 1)"
between "and gets a new TTL" 400000 "$(ttl_of brief)" 600000

# ---- refusals ----

must kvcli put text 007
must kvcli put empty ''
must kvcli put long "$(seq 5000)"
must kvcli put causal 1 --causal
must kvcli counter add counter 1
must kvcli set add set 1
must redis-cli -p "$(redis_port 1)" hset hash field 1
must redis-cli -p "$(redis_port 1)" rpush paged {100000..110000}
must kvcli put most 9223372036854775807
must kvcli put least -- -9223372036854775808
before=$(kvcli --json scan --sort | grep -o '"stamp":"[^"]*"')
for key in text empty long causal counter set hash paged; do
    matches "the key '$key' has the wrong type" '"status":"wrong_type".*"unknown":false.* 409$' "$(add "$key?ttl=1" 1)"
done
matches "an overflow is invalid" '"status":"invalid".*overflow.* 400$' "$(add 'most?ttl=1' 1)"
matches "so is an underflow" '"status":"invalid".*overflow.* 400$' "$(add least -1)"
for amount in 1.5 '"1"' null 9223372036854775808 '1, "ttl": 5'; do
    matches "the amount $amount is refused" '"status":"invalid".* 400$' "$(add n "$amount")"
done
for query in ttl=0 ttl=1.5 r=1 w=3 strict=1 local_quorum=1 causal=1 explain=1; do
    matches "$query is refused" '"status":"invalid".* 400$' "$(add "n?$query" 1)"
done
for header in 'If-Match: *' 'If-None-Match: *' 'Gureum-Context: x'; do
    matches "$header is refused" '"status":"invalid".* 400$' "$(add n 1 -H "$header")"
done
matches "an empty key is refused" '"status":"invalid".* 400$' "$(add '' 1)"
equals "no refusal has changed a key" "$before" "$(kvcli --json scan --sort | grep -o '"stamp":"[^"]*"')"

# ---- contention ----

clients=()
for client in {1..16}; do
    ask -X PATCH -d '{"add": 1}' "http://localhost:$(http_port $((client % 3 + 1)))/kv/hot?ttl=[601-650]" >"$TMP/sums$client" &
    clients+=($!)
done
wait "${clients[@]}"
equals "16 clients get every sum exactly once" "$(seq 800)" "$(sed 's/.*"value":\([0-9]*\)}/\1/' "$TMP"/sums* | sort -n)"
between "and the key has the first TTL" 400000 "$(ttl_of hot)" 601000

# ---- failures ----

must cluster stop 2
must cluster stop 3
matches "without a majority, the answer says that nothing was written" '"unknown":false.* 503$' "$(add 'n?ttl=600' 1)"
done_testing
