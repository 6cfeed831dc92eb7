#!/usr/bin/env bash
# Redis clients as they are, against the gates of five nodes of which two are dead: what they ask when they connect, what
# people do with them, and the answers of Redis itself beside ours. Each key has five copies, so that a majority is left.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "Redis clients" "redis-tools are not installed"; done_testing; }

KVGATE_ARGS+=' --collection-max 1'
up redis --replicas 5
must cluster kill 2 4
port=$(redis_port 1)

# ---- the same commands, there and here ----

theirs=$(($(http_port 5) + 50))
start_job redis_server --port "$theirs" >"$TMP/redis.log"
within 10 redis-cli -p "$theirs" ping || die "Redis starts" "$(cat "$TMP/redis.log")"
for version in 2 3; do
    tap python3 "$TOP/tests/gate/compare.py" "$TOP/tests/gate/commands.txt" "$theirs" "$port" "$version"
    must redis-cli -p "$theirs" flushall
    must redis-cli -p "$port" flushall
done
tap python3 "$TOP/tests/gate/wire.py" "$theirs" "$port"
tap python3 "$TOP/tests/gate/pipelines.py" "$theirs" "$port" 1 5
off=$((theirs + 9))
start_job "$KV_BIN/kvgate" --redis "$off" --atomicity off --timeout "$DEADLINE_MS" 2>"$TMP/off.log"
must within 30 redis-cli -p "$off" ping
tap python3 "$TOP/tests/gate/pipelines.py" "$theirs" "$off" 6 5 off
tap python3 "$TOP/tests/gate/all_types.py" "$theirs" "$port" 1 2000

redis-cli -p "$port" hset hash a 1 b x >/dev/null
equals "kvcli get shows a hash" '{"a":"1","b":"x"}' "$(kvcli get hash)"
rounds() { for i in 1 3 5; do stat_of "$i" update_rounds; done | add_up; }
before=$(rounds)
for i in {1..30}; do echo "hset hash c $i"; done | redis-cli -p "$port" >/dev/null
between "of 30 changes of a hash not all have to ask what it has" 0 $(($(rounds) - before)) 29
large=$(printf '%700000s' '')
echo "rpush large $large" | tr ' ' x | sed 's/^rpushxlargex/rpush large /' >"$TMP/large"
redis-cli -p "$port" <"$TMP/large" >/dev/null
exits "a list of more than 1 MiB is refused" 0 'OVERLOADED a list is limited to 1 MiB; nothing was changed' redis-cli -p "$port" <"$TMP/large"
equals "and stays as it was" 1 "$(redis-cli -p "$port" llen large)"
must redis-cli -p "$port" flushall
for i in {1..40}; do echo "set key$i $i"; done | redis-cli -p "$port" >/dev/null
equals "RANDOMKEY draws all of 40 keys" 40 "$(for i in {1..1000}; do echo randomkey; done | redis-cli -p "$port" | sort -u | grep -c '^key')"

must redis-cli -p "$port" flushall
soon "FLUSHALL says in the log what it did" 5 grep -qE 'command=flushall database=0 keys=[1-9][0-9]* status=ok' "$DIR/n1/gate.log"
equals "all keys are gone" 0 "$(redis-cli -p "$port" dbsize)"
redis-cli -p "$port" -n 3 setex dying 100 x >/dev/null
matches "INFO keyspace counts what there is" 'db3:keys=1,expires=1,avg_ttl=[1-9]' "$(redis-cli -p "$port" info keyspace)"
equals "a database is seen through other doors" x "$(kvcli get @db3/dying)"
exits "whose keys are not those of 0" 0 "database 3; use SELECT 3" redis-cli -p "$port" get @db3/dying

[ "$KV_MODE" != asan ] || done_testing # each command has been there

# ---- redis-cli and redis-benchmark ----

for test in set get incr mset; do
    exits "redis-benchmark $test" 0 'requests per second' timeout $((60 * PATIENCE)) redis-benchmark -p "$port" -q -n 2000 -c 20 -P 4 -r 1000 -t "$test"
done
count=$(redis-cli -p "$port" dbsize)
equals "redis-cli --scan passes each key once" "$count" "$(redis-cli -p "$port" --scan | sort | uniq -c | awk '$1 == 1' | wc -l)"
exits "--bigkeys" 0 "Sampled $count keys" timeout $((60 * PATIENCE)) redis-cli -p "$port" --bigkeys

need_words
head -n "$(sized 12000 -0)" "$KV_WORDS" >"$TMP/words"
LC_ALL=C awk '{ printf "*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n%d\r\n", length($0), $0, length(NR), NR }' "$TMP/words" >"$TMP/words.resp"
awk '{ print $0 "\t" NR }' "$TMP/words" >"$TMP/words.tsv"
words=$(lines_of "$TMP/words")
exits "--pipe writes the word list" 0 "errors: 0, replies: $words" timeout $((60 * PATIENCE)) redis-cli -p "$port" --pipe <"$TMP/words.resp"
exits "kvcli finds all of it" 0 "^$words equal" kvcli check "$TMP/words.tsv"
equals "DBSIZE counts it" $((count + words)) "$(redis-cli -p "$port" dbsize)"
equals "KEYS lists it" $((count + words)) "$(redis-cli -p "$port" keys '*' | wc -l)"
exits "beyond a script's limit, KEYS names SCAN instead" 0 'OVERLOADED.* more than 10000 keys .* match; SCAN' \
    redis-cli -p "$port" eval 'return #redis.call("keys", "*")' 0
exits "-3" 0 '^1$' redis-cli -3 -p "$port" get A

# ---- libraries ----

emptied() { [ "$(redis-cli -p "$port" flushall)" = OK ]; }
# known COMMAND...: its cases. It begins anew when the outcome of a request was not known: then the machine stood still.
known() {
    for _ in {1..5}; do
        timeout $((150 * PATIENCE)) "$@" >"$TMP/known" 2>&1 || echo "not ok - it ends well: ${2##*/}" >>"$TMP/known"
        grep -q TIMEOUT "$TMP/known" && within 30 emptied || break
    done
    tap cat "$TMP/known"
}

python=$(for p in python3 /usr/bin/python3; do "$p" -c 'import redis' 2>/dev/null && echo "$p" && break; done)
if [ -n "$python" ]; then
    known "$python" "$TOP/tests/gate/clients.py" "$port"
else
    skip "redis-py" "python3-redis is not installed"
fi

if [ -n "$python" ] && "$python" -c 'import django_redis' 2>/dev/null; then
    known "$python" "$TOP/tests/gate/django_cache.py" "$port"
else
    skip "a Django application" "python3-django-redis is not installed"
fi

if [ -e "${KV_BIN%/*}/node/node_modules/ioredis" ]; then
    ln -s "${KV_BIN%/*}/node/node_modules" "$TMP/node_modules"
    cp "$TOP/tests/gate/clients.mjs" "$TMP/"
    known node "$TMP/clients.mjs" "$port"

    start_job node "$TMP/clients.mjs" "$port" loop >"$TMP/loop"
    loop=$job
    # Its key is in no list of words, so there is a number only once the loop has written one.
    counts() {
        now=$(redis-cli -p "$port" get io:loop)
        case $now in '' | *[!0-9]*) return 1 ;; esac
        [ "$now" -gt "$1" ]
    }
    soon "ioredis counts" 10 counts 10
    must cluster start 2 4
    must cluster kill 5
    must cluster pause 3
    soon "it is read while a node is dead and another hangs" 10 counts 0
    soon "and counts on" 10 counts $((now + 50))
    must cluster resume 3
    must cluster start 5
    kill -TERM "$loop"
    wait "$loop"
    note "$(cat "$TMP/loop")"
    matches "it never read a wrong value" '"wrong":0,' "$(cat "$TMP/loop")"
    matches "and met no errors but those with names" '"errors":\{("(UNAVAILABLE|TIMEOUT|OVERLOADED)":[0-9]+,?)*\}' "$(cat "$TMP/loop")"
else
    skip "ioredis and node-redis" "scripts/deps.sh --web installs them"
fi

done_testing
