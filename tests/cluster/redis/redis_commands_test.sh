#!/usr/bin/env bash
# Redis commands whose behaviour cannot be compared with Debian's Redis, on one node.
# modes: asan
# shellcheck disable=SC2317 # functions are called by name
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "Redis commands" "redis-tools are not installed"; done_testing; }

KVGATE_ARGS+=' --collection-max 1'
up redis_commands --nodes 1 --replicas 1 --sync none
port=$(redis_port 1)
ask() { redis-cli -p "$port" "$@"; }

# ---- DNS zones survive the ways in which applications clear a cache ----

must kvcli dns zone add example.test
must kvcli dns add www.example.test A 192.0.2.1
zone=$(kvcli dns export example.test)
for flush in flushdb flushall; do
    must ask mset page 1 dns/example.test/cached 2
    equals "SCAN lists only the application's keys" "dns/example.test/cached page" "$(ask --scan | sort | xargs)"
    equals "and so does KEYS" dns/example.test/cached "$(ask keys 'dns/*')"
    must ask "$flush"
    equals "after $flush, DBSIZE and RANDOMKEY find nothing" 0 "$(ask dbsize)$(ask randomkey)"
    equals "and the zone is unchanged" "$zone" "$(kvcli dns export example.test)"
done

# ---- field TTLs and blocking pops ----

tap python3 "$TOP/tests/gate/newer_commands.py" "$port" "$(http_port 1)" kvcli

# ---- the limit of a collection ----

push() { head -c "$2" /dev/zero | redis-cli -p "$1" -x "${@:3}"; }
warnings() { curl -fsS "127.0.0.1:$(http_port 1)/metrics" | sed -n 's/^gureum_gate_large_collection_writes_total //p'; }
equals "a list below half of the limit causes no warning" "1 0" "$(push "$port" 500000 rpush jobs) $(warnings)"
equals "a larger list is counted" "2 1" "$(push "$port" 100000 rpush jobs) $(warnings)"
soon "and its key is logged" 10 grep -q 'event=collection_large key="jobs" type=list' "$DIR/n1/gate.log"
matches "the refusal names the option" '^OVERLOADED .*1 MiB.*--collection-max' "$(push "$port" 900000 rpush jobs)"
roomy=$(($(http_port 1) + 50))
start_job "$KV_BIN/kvgate" --redis "$roomy" --timeout "$DEADLINE_MS" --collection-max 3 2>"$TMP/roomy.log"
within 30 redis-cli -p "$roomy" ping || die "a second gateway starts" "$(<"$TMP/roomy.log")"
equals "--collection-max raises the limit" 3 "$(push "$roomy" 900000 rpush jobs)"
equals "also for scripts" 4 "$(push "$roomy" 900000 eval "return redis.call('rpush', KEYS[1], ARGV[1])" 1 jobs)"
equals "and for stored results" 4 "$(redis-cli -p "$roomy" sort jobs alpha store sorted)"
matches "up to its value" '^OVERLOADED .*3 MiB' "$(push "$roomy" 900000 rpush jobs)"
matches "a gateway with a lower limit does not let that list grow" ^OVERLOADED "$(ask rpush jobs x)"
before=$(warnings)
matches "nor store a sorted copy" ^OVERLOADED "$(ask sort jobs alpha store copy)"
equals "a large source causes no warning" "1 $before" "$(ask sort jobs alpha limit 0 1 store copy) $(warnings)"
equals "the gateway drains the list" "OK 3" "$(ask ltrim jobs 1 -1) $(ask llen jobs)"
for i in {1..20}; do must push "$port" 530000 rpush "many$i" && must ask rpush "many$i" x; done
logged_once() { [ "$(grep -c 'event=collection_large key="many' "$DIR/n1/gate.log")" = 20 ]; }
soon "each of 20 large keys is logged once" 5 logged_once

plain=$((roomy + 1))
start_job "$KV_BIN/kvgate" --redis "$plain" --timeout "$DEADLINE_MS" 2>"$TMP/plain.log"
within 30 redis-cli -p "$plain" ping || die "a gateway without options starts" "$(<"$TMP/plain.log")"
equals "the default limit is 1 GiB" $((1 << 30)) "$(redis-cli -p "$plain" config get gureum-collection-max | tail -n 1)"
must push "$plain" 4300000 rpush huge
equals "a list may exceed the nodes' --value-max" 2 "$(push "$plain" 4300000 rpush huge)"
matches "an element may not" '^OVERLOADED .*--value-max' "$(push "$plain" 9000000 rpush huge)"
exits "--read-max must fit into --memory" 2 'more than twice' "$KV_BIN/kvgate" --redis "$plain" --read-max 128

# ---- MONITOR, SLOWLOG, CONFIG, and limits that an operator raises ----

raised=$((port + 20))
start_job "$KV_BIN/kvgate" --redis "$raised" --timeout "$DEADLINE_MS" --read-max 80 --pattern-max 1000 --log-slow 0 2>"$TMP/raised.log"
within 10 redis-cli -p "$raised" ping || die "a gateway with raised limits starts" "$(cat "$TMP/raised.log")"
tap python3 -B "$TOP/tests/gate/inspection.py" "$port" "$raised" "$DIR/n1/gate.log"

# ---- a consumer group across gateways, and in a backup ----

must ask flushall
must ask xgroup create bus work 0 mkstream
consumers=()
for at in "$port" "$raised"; do
    timeout 120 redis-cli -p "$at" -r 50 xreadgroup group work "at$at" count 1 block 0 streams bus '>' >"$TMP/taken.$at" &
    consumers+=($!)
done
must ask -r 100 xadd bus '1-*' field value
wait "${consumers[@]}"
equals "consumers at two gateways get each entry once" "$(seq 0 99)" "$(sed -n 's/^1-//p' "$TMP"/taken.* | sort -n)"
state=$(ask xinfo stream bus full count 0)
must kvcli backup "$TMP/backup"
must ask del bus
must kvcli restore "$TMP/backup" --replace
equals "a backup restores the group" "$state" "$(ask xinfo stream bus full count 0)"

# ---- refusals ----

if command -v php >/dev/null && php -r 'exit(extension_loaded("redis") ? 0 : 1);'; then
    tap php -d memory_limit=512M "$TOP/tests/gate/refusals.php" "$port" "$TOP/docs/reference/redis.md"
else
    skip "refusals through phpredis" "php-cli or php-redis is not installed"
fi

done_testing
