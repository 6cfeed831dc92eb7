#!/usr/bin/env bash
# Redis transactions, scripts and commands on several keys: atomic through two gateways, and refused without a majority.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "Redis clients" "redis-tools are not installed"; done_testing; }

KVGATE_ARGS+=' --collection-max 1'
up redis_atomic --nodes 3 --sync none
port=$(redis_port 1)
rounds=10
[ -z "${KV_LONG:-}" ] || rounds=300
tap python3 "$TOP/tests/gate/atomic.py" "$port" "$(redis_port 2)" "$rounds"
tap python3 "$TOP/tests/gate/computed_keys.py" "$port" "$(redis_port 2)" "$rounds"
tap python3 "$TOP/tests/gate/shared_rounds.py" "$port" "$(redis_port 2)" "$(http_port 1)" "$rounds"
tap python3 -B "$TOP/tests/gate/expiry_times.py" "$port" "$(redis_port 2)"
tap python3 -B "$TOP/tests/gate/multi_replies.py" "$port"

# A read of a hot key cannot starve, but it would if it kept sharing its round with a write to its other key.
locks() { echo $(($(stat_of 1 locks_acquired) + $(stat_of 2 locks_acquired) + $(stat_of 3 locks_acquired))); }
writers=()
for i in 1 2 3; do
    start_job redis-cli -p "$(redis_port 2)" -r -1 incr hot >/dev/null
    writers+=("$job")
done
start_job redis-cli -p "$port" -r -1 hincrby warm n 1 >/dev/null
both_exist() { [ "$(redis-cli -p "$port" exists hot warm)" = 2 ]; }
soon "the writers run" 10 both_exist
before=$(locks)
slow_read="for _ = 1, 2000000 do end return redis.call('get', KEYS[1]) + redis.call('hget', KEYS[2], 'n')"
must redis-cli -p "$port" -r 5 eval "$slow_read" 2 hot warm
between "a read stops sharing its round with writes after a conflict" 0 $(($(locks) - before)) 60
kill "$job" "${writers[@]}"

# While replication is slow, the other gateway's EXPIRE wins against every compare-and-set, so these writes need a prelock.
must redis-cli -p "$port" set renewed 0 ex 5000
must kvcli fault delay 5
writers=()
for i in {1..8}; do
    start_job redis-cli -p "$(redis_port 2)" -r -1 -i "0.00$i" expire renewed 5000 >/dev/null
    writers+=("$job")
done
strictly() { printf '%s\n' 'gureum.consistency strict' "$@" | redis-cli -p "$port" | tail -n $# | xargs; }
equals "SET with KEEPTTL, IFEQ or GET takes effect on a hot key" "OK 1 OK 2 2 3" \
    "$(strictly 'set renewed 1 keepttl' 'get renewed' 'set renewed 2 ifeq 1' 'get renewed' 'set renewed 3 get' 'get renewed')"
must redis-cli -p "$port" --pipe < <(printf '%s\r\n' 'incr renewed' 'set renewed 5 ifeq 4')
equals "also in a pipeline" 5 "$(strictly 'get renewed')"
kill "${writers[@]}"
must kvcli fault clear

counts_little() { [ "$(redis-cli -p "$port" info memory | sed -n 's/^waiting_bytes:\([0-9]*\).*/\1/p')" -lt 100000 ]; }
soon "the memory of finished transactions is no longer counted" 10 counts_little

must cluster kill 2 3
ask() { redis-cli -p "$port" <<<"$(printf '%s\n' 'gureum.consistency r 1 w 1' "$@")" | grep . | tail -n 1; }
sets_both() { [ "$(ask multi 'set p 1' 'set q 2' exec)" = OK ]; }
soon "plain writes in MULTI need no majority" 10 sets_both
matches "other transactions do" '^(UNAVAILABLE|TIMEOUT) ' "$(ask multi 'incr p' 'incr q' exec)"
for command in 'select 0' 'info server' 'wait 0 0'; do
    matches "so does one that reads, even with $command" '^(UNAVAILABLE|TIMEOUT) ' "$(ask multi "$command" 'get p' 'set q 3' exec)"
done
matches "a script cannot catch the failed read of a computed key" '^(UNAVAILABLE|TIMEOUT) ' \
    "$(ask "eval \"pcall(redis.pcall, 'incr', 'q') return 1\" 0")"
for command in 'getset q 3' 'set q 3 keepttl' 'getdel q' 'incrbyfloat q 1' 'expire q 0 nx' 'delex q ifeq 2'; do
    matches "$command needs a majority" '^(UNAVAILABLE|TIMEOUT) ' "$(ask "$command")"
done
equals "they have written nothing" 2 "$(ask 'get q')"

# Each failed read can take a whole timeout, so the commands in a key's line must not repeat that read one after another.
failed_reads() { echo $(($(stat_of 1 updates_unavailable) + $(stat_of 1 updates_unknown))); }
before=$(failed_reads)
errors=$(printf 'lpush list %s\r\n' {1..100} | redis-cli -p "$port" --pipe 2>&1 | grep -cE '^(UNAVAILABLE|TIMEOUT) ')
equals "each command that waits for an unavailable key fails" 100 "$errors"
between "they share the failed reads" 1 $(($(failed_reads) - before)) 50

done_testing
