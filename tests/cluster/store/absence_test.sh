#!/usr/bin/env bash
# A stored key is never reported absent, through any interface, while three of five nodes are down. Writes that read first
# stay available on both sides of a network partition.
# shellcheck disable=SC2317 # The helpers of lib.sh call the functions.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "Redis clients" "redis-tools are not installed"; done_testing; }

KEYS=1000
up absence --sync none
redis() { redis-cli -p "$(redis_port 5)"; }
for_keys() { seq "$1" | sed "s|.*|$2|"; }
count() { grep -cE "$1" || true; }

must kvcli -w 3 load <(for_keys $KEYS 'key/&\tvalue')
equals "hashes are stored" 100 "$(for_keys 100 'HSET hash/& field value' | redis | count '^1$')"
must kvcli -w 3 <<<"$(for_keys 100 'counter add counter/& 7'; for_keys 100 'set add set/& member')"
await 60 kvcli health

must cluster kill 1 2 3
must cluster wait dead 1 2 3

# reads INTERFACE TOTAL VALUE ERROR ANSWERS: each answer is the value or says why the read has failed, and most are values.
reads() {
    local values failures
    values=$(count "$3" <<<"$5") failures=$(count "$4" <<<"$5")
    equals "$1 reports no stored key absent" "$2" $((values + failures))
    between "and returns most values" $(($2 * 8 / 10)) "$values" $(($2 - 1))
}
UNREACHABLE="the key's replicas are unreachable"
reads GET $KEYS '^value$' "^UNAVAILABLE $UNREACHABLE" "$(for_keys $KEYS 'GET key/&' | redis)"
reads EXISTS $KEYS '^1$' '^UNAVAILABLE' "$(for_keys $KEYS 'EXISTS key/&' | redis)"
reads TTL $KEYS '^-1$' '^UNAVAILABLE' "$(for_keys $KEYS 'TTL key/&' | redis)"
reads HGET 100 '^value$' '^UNAVAILABLE' "$(for_keys 100 'HGET hash/& field' | redis)"
reads HTTP $KEYS ' 200$' ' 503$' "$(curl -s -w ' %{http_code}\n' "localhost:$(http_port 5)/kv/key/[1-$KEYS]")"
reads kvcli $KEYS '"value":"value"' "\"unavailable\".*$UNREACHABLE" "$(for_keys $KEYS 'get key/&' | kvcli --json)"
exits "check does not exit as if keys were missing" 3 ' 0 missing' kvcli check <(for_keys $KEYS 'key/&\tvalue')
reads "a counter" 100 '"status":"ok"' '"unavailable"' "$(for_keys 100 'counter get counter/&' | kvcli --json)"
reads "a set" 100 '"member"' '"unavailable"' "$(for_keys 100 'set members set/&' | kvcli --json)"
matches "MGET fails as a whole" '^UNAVAILABLE' "$(echo MGET key/{1..100} | redis | head -n 1)"
reads "a get of a key that was never written" 100 '"not_found"' '"unavailable"' "$(for_keys 100 'get none/&' | kvcli --json)"

# The partition comes last, because the temporary replicas that it creates would keep every key readable above.
must cluster start 1 2 3
must cluster wait alive 1 2 3 4 5
must cluster partition 1,2/3,4,5
must cluster wait dead 1 2 3 4 5
for node in n1 n4; do
    for write in 'counter add new/& 1' 'set add other/& a' 'set remove third/& a' 'put --causal cart/& a' 'del --causal gone/&' 'del old/&'; do
        equals "through $node, every '${write/\/&/}' succeeds" 60 \
            "$(for_keys 60 "$write" | kvcli --via $node --json | count '^\{"status":"ok"')"
    done
done

deleted_keys() { for_keys 60 "get old/& $1" | kvcli --via n4 --json | grep '"proven":true' | grep -o 'old/[0-9]*' | sort; }
with_majority=$(deleted_keys --strict)
proves_only_those() { [ "$(deleted_keys '')" = "$with_majority" ]; }
between "some deleted keys have a majority on one side" 1 "$(wc -l <<<"$with_majority")" 59
soon "their tombstones prove the absence, and those on fallback nodes do not" 60 proves_only_those
done_testing
