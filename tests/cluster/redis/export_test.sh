#!/usr/bin/env bash
# kvcli dump --format redis against real Redis servers: the round trip of every type, what Redis cannot hold, and dumps that
# fail. KV_REDIS_SERVER=PATH names another server; Redis 7.4 and Valkey 9 add the TTLs of hash fields.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "kvcli dump --format redis" "redis-tools is not installed"; done_testing; }
unset REDISCLI_AUTH

KVGATE_ARGS="$KVGATE_ARGS --crdt-prefix merging:" up export --nodes 1
origin=$(($(http_port 1) + 50)) target=$(($(http_port 1) + 51))
for port in "$origin" "$target"; do
    start_job redis_server --port "$port" >"$TMP/redis.$port.log"
    within 10 redis-cli -p "$port" ping || die "Redis starts" "$(cat "$TMP/redis.$port.log")"
done
helper() { python3 "$TOP/tests/gate/redis_export.py" "$@"; }
gate() { redis-cli -p "$(redis_port 1)" "$@"; }
redis() { redis-cli -p "$target" "$@"; }

# Prints the exit statuses of both programs last.
move() {
    kvcli dump --format redis "$@" | redis --pipe
    echo "statuses ${PIPESTATUS[*]}"
}
MOVED='errors: 0.*statuses 0 0$'

exits "an empty cluster is moved" 0 "$MOVED" move

# ---- the round trip ----

must python3 "$TOP/tests/gate/redis_import.py" fill "$origin"
must helper fill "$origin"
exits "valkey:// is imported" 0 ' 0 failed' kvcli import "valkey://127.0.0.1:$origin"
exits "some collections are paged" 0 '5 whole' kvcli collections check paged
exits "all keys are moved back" 0 "$MOVED" move
check "and equal the originals, with their TTLs, databases and consumer groups" helper compare "$origin" "$target"
must helper spoil "$target"
must redis set bystander 1
exits "the target may have the keys already" 0 "$MOVED" move
equals "its other keys remain" 1 "$(redis del bystander)"
check "and the moved keys have nothing of the old ones" helper compare "$origin" "$target"

must redis flushall
must redis config set client-query-buffer-limit 1mb slowlog-log-slower-than 0 slowlog-max-len 1000
exits "a prefix selects keys" 0 "$MOVED" move 'paged l'
equals "and a large collection arrives whole" "1 20000" "$(redis dbsize) $(redis llen 'paged list')"
between "in batches" 10 "$(redis slowlog get 1000 | grep -c RPUSH)" 500
check "redis-cli fails if the dump ends after any write but the last" helper cuts "$target" kvcli dump --format redis @db9/

# ---- what is written through a gateway ----

must gate hset ttl:some a 1 b 2 gone 3
must gate hpexpireat ttl:some 4000000000000 fields 1 a
must gate hpexpire ttl:some 1 fields 1 gone
for key in ttl:all ttl:later; do
    must gate hset "$key" a 1
    must gate hpexpireat "$key" 4000000000000 fields 1 a
done
must gate pexpireat ttl:later 5000000000000
has_expired() { [ "$(gate hlen ttl:some)" = 2 ]; }
within 10 has_expired || die "a field expires"
run move ttl:
equals "a hash keeps its own TTL, and loses its expired fields" "-1 5000000000000 2" \
    "$(redis pexpiretime ttl:all) $(redis pexpiretime ttl:later) $(redis hlen ttl:some)"
if [[ $(redis hpttl) = *'unknown command'* ]]; then
    matches "a Redis without TTLs of fields fails the move" "statuses 0 1.*unknown command 'HPEXPIREAT'.*'4000000000000' 'FIELDS' '1' 'a'" "$out$err"
else
    equals "fields keep their TTLs" "4000000000000 -1" "$(redis hpexpiretime ttl:some fields 2 a b | xargs)"
fi
must gate del ttl:some ttl:all ttl:later

must gate incrby merging:count -5
must gate sadd merging:set $'two\nlines' '' removed
must gate srem merging:set removed
must kvcli put --causal merging:resolved milk
must kvcli put --causal merging:resolved milk
exits "mergeable keys are moved, and so is a lock" 0 'errors: 0' \
    kvcli lock merging:lock -- bash -c "set -o pipefail; kvcli dump --format redis merging: | redis-cli -p $target --pipe"
equals "a counter and a causal key become strings" "-5 milk" "$(redis mget merging:count merging:resolved | xargs)"
equals "a set keeps its members" "2 1 1" "$(redis scard merging:set) $(redis smismember merging:set $'two\nlines' '' | xargs)"
matches "a lock becomes the string that a gateway shows" '^state=held token=' "$(redis get merging:lock)"

# ---- what Redis cannot hold ----

must kvcli put dns/plain kept
must kvcli put --causal dns/cart milk
must kvcli put --causal dns/cart eggs
printf '\0gureumq\0\0\0\1\0\0\0\2\1a' | must kvcli put dns/later -
printf '\0gureums\0\0\0\2\0\0\0\4\1b\1a' | must kvcli put dns/damaged -
must kvcli dns zone add example.test
must kvcli dns add www.example.test A 192.0.2.1
must redis flushall
exits "what Redis cannot hold makes both programs fail" 0 'statuses 6 1.*lacks the 4 items.*DUMP IS INCOMPLETE' move dns/
for expected in 'dns/cart: .*siblings' 'dns/later: .*later release' 'dns/damaged: .*damaged' 'example.test.*kvcli dns export'; do
    equals "the list has /$expected/ once" 1 "$(grep -c "$expected" <<<"$err")"
done
equals "and the rest is moved" dns/plain "$(redis keys '*')"
must kvcli put dns/cart milk,eggs
must kvcli del dns/later
must kvcli del dns/damaged
must kvcli dns zone del example.test
exits "the move succeeds once those keys are resolved or deleted" 0 "$MOVED" move dns/

# ---- dumps that fail ----

exits "an unknown format is refused" 2 'use --format dump or --format redis' kvcli dump --format csv
exits "a usage error makes redis-cli fail" 0 'statuses 2 1.*--json' move --json
exits "a full disk is reported" 6 'No space left' bash -c 'kvcli dump --format redis merging: >/dev/full'

# The dump is larger than a pipe, so it cannot end before the reader goes on.
interrupt() { # SIGNAL SECONDS
    local dump
    exec {dump}< <(exec kvcli dump --format redis)
    { head -c 1000 && kill "-$1" $! && cat; } <&"$dump" >"$TMP/cut.resp"
    exec {dump}<&-
    redis --pipe --pipe-timeout "$2" <"$TMP/cut.resp"
}
must redis config set client-query-buffer-limit 1gb
exits "redis-cli fails if the dump is interrupted" 1 'interrupted.*DUMP IS INCOMPLETE' interrupt TERM 30
exits "or killed" 1 'Protocol error|No replies' interrupt KILL 1

must "$KV_BIN/tests/cluster/lose_page" 'paged list'
exits "a lost page makes both programs fail" 0 'statuses 6 1.*paged list: .*lost' move 'paged l'
must cluster pause 1 # A killed node would free its ports for another test.
exits "and so does a cluster that does not answer" 0 'statuses [347] 1.*DUMP IS INCOMPLETE' move --timeout 500
must cluster resume 1
kill "${JOBS[@]}"
wait
done_testing
