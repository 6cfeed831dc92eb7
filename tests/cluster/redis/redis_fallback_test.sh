#!/usr/bin/env bash
# When Redis commands on several keys work key by key, what --atomicity changes, and what the gateway reports.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "Redis clients" "redis-tools are not installed"; done_testing; }

up redis_fallback --sync none
prefer=$(redis_port 1) require=$((prefer + 10)) off=$((prefer + 11)) web=localhost:$(http_port 1)
start_job kvgate --redis "$require" --atomicity require --timeout "$DEADLINE_MS" 2>"$TMP/require.log"
start_job kvgate --redis "$off" --atomicity off --timeout "$DEADLINE_MS" 2>"$TMP/off.log"
for port in "$require" "$off"; do must within 10 redis-cli -p "$port" ping; done
exits "an unknown mode is refused" 2 'expected prefer, require or off' kvgate --atomicity some

ask() { printf '%s\n' "${@:2}" | redis-cli -p "$1" | grep . | tail -n 1; }
metric() { curl -s "$web/metrics" | awk -v name="gureum_gate_$1" 'index($1, name) == 1 { n += $2 } END { print n }'; }
fallbacks() { metric "not_atomic_total{reason=\"$1"; }
locks() { for i in 1 2 3 4 5; do stat_of "$i" locks_acquired; done | awk '{ n += $1 } END { print n }'; }

equals "with off, MSET and MULTI take no locks" "OK 1 0" \
    "$(ask "$off" 'mset a 1 b 2') $(ask "$off" multi 'set c 1' 'del a' exec) $(locks)"
equals "an uncontended MGET takes no locks either" "2 0" "$(ask "$prefer" 'mget a b') $(locks)"
equals "by default, nothing falls back" "OK 2 0" \
    "$(ask "$prefer" 'mset a 1 b 2') $(ask "$prefer" 'del a b') $(fallbacks '')"

for command in "mset $(echo k{1..101}\ 1)" "mget $(echo k{1..101})" "del $(echo k{1..101})"; do
    before=$(fallbacks '')
    matches "on a strict connection, ${command%% *} of 101 keys is atomic" "^(OK|1|101) $before\$" \
        "$(ask "$prefer" 'gureum.consistency strict' "$command") $(fallbacks '')"
    matches "on others, it works key by key" '^(OK|1|0)$' "$(ask "$prefer" "$command")"
done
before=$(locks)
equals "with require, MSET of 101 keys is a transaction" "OK 1" "$(ask "$require" "mset $(echo k{1..101}\ 1)") $(($(locks) - before > 100))"
for command in "mset $(echo k{1..10001}\ 1)" "mget $(echo k{1..10001})" "del $(echo k{1..10001})"; do
    matches "and ${command%% *} of 10,001 keys is refused" '^UNSUPPORTED .*10000 keys.*split it' "$(ask "$require" "$command")"
done
equals "each fallback is counted" 3 "$(fallbacks limit)"
check "the first is logged" grep -q 'event=not_atomic command=mset reason=limit' "$DIR/n1/gate.log"
long=$(printf %04000d 0)
equals "a strict MSET that exceeds a transaction still works" "OK 4" \
    "$(ask "$prefer" 'gureum.consistency strict' "mset $(echo "$long"{1..300}\ 1)") $(fallbacks limit)"
small=$((off + 3))
start_job kvgate --redis "$small" --strict --memory 16 --timeout "$DEADLINE_MS" 2>"$TMP/small.log"
must within 10 redis-cli -p "$small" ping
must ask "$prefer" 'setrange k'{1..4}' 7000000 x'
equals "so does a strict DEL whose values exceed --memory" 101 "$(ask "$small" "del $(echo k{1..101})")"
soon "which is logged" 10 grep -q 'event=not_atomic command=del reason=overloaded' "$TMP/small.log"
matches "with require, a flush in MULTI is refused" '^UNSUPPORTED .*outside MULTI' "$(ask "$require" multi flushdb 'set a 1' exec)"
equals "W = 1 works key by key" "OK 1" "$(ask "$prefer" 'gureum.consistency w 1' 'mset a 1 b 2') $(fallbacks quorum)"
must curl -sf -X PUT -d x "$web/kv/cart?causal=1"
equals "so does a mergeable key" "2 1" "$(ask "$prefer" 'del a cart') $(fallbacks mergeable)"

# An abandoned lock lasts half a second, which a busy machine can miss. Each attempt therefore has a lock of its own.
hasty=$((off + 2)) attempt=0
start_job kvgate --redis "$hasty" --timeout 400 --lock-wait 1 2>"$TMP/hasty.log"
must within 10 redis-cli -p "$hasty" ping
# shellcheck disable=SC2317 # soon calls these by name.
{
    replies() { [[ $(ask "$hasty" "${1//@/wait$attempt}") =~ $2 ]]; }
    gives_up() {
        attempt=$((attempt + 1))
        kvcli txn --crash-after locks put "wait${attempt}a" 1 put "wait${attempt}b" 1
        replies "$@"
    }
}
soon "with --lock-wait, a contended SET is not acknowledged out of order" 30 gives_up 'set @a 2' '^TIMEOUT '
for command in 'mget @a @c' 'del @a' 'mset @a 2 @c 2'; do
    soon "and ${command%% *} fails instead of falling back" 30 gives_up "$command" '^UNAVAILABLE .*--lock-wait'
done
equals "the MSET has written nothing" 0 "$(ask "$prefer" "exists wait${attempt}c")"
soon "such short waits still get the lock resolved" 30 replies 'incr @a' '^[0-9]+$'

# The key $held keeps its majority below, but the key with the commit record does not.
key_on() {
    for i in {1..200}; do
        [ "$(redis-cli -p "$prefer" gureum.where "$1$i" | sed -n '/homes/,/fallbacks/p' | grep -c '^n[12]$')" != "$2" ] || break
    done
    echo "$1$i"
}
held=$(key_on y 2) live=$(key_on live 2) lost=$(key_on lost 1)
run kvcli txn --crash-after locks put "$(key_on x 1)" 1 put "$held" 1

# With two nodes left, some of these keys have one replica.
must cluster kill 3 4 5
for i in 3 4 5; do must cluster wait dead "$i"; done
matches "without a majority, require fails" '^(UNAVAILABLE|TIMEOUT) ' "$(ask "$require" "mset $(echo m{1..30}\ 0)")"
equals "and has written nothing" 0 "$(ask "$off" "exists $(echo m{1..30})")"
equals "by default, MSET, MULTI and MGET remain available" "OK OK 2 3" \
    "$(ask "$prefer" "mset $(echo m{1..30}\ 1)") $(ask "$prefer" multi 'set m'{1..30}' 2' exec) $(
        ask "$prefer" "mget $(echo m{1..30})") $(fallbacks unavailable)"
matches "but not on a strict connection" '^(UNAVAILABLE|TIMEOUT) ' \
    "$(ask "$prefer" 'gureum.consistency strict' "mget $(echo m{1..30})")"
equals "with W = 1, DEL needs no majority" "30 0" \
    "$(ask "$prefer" 'gureum.consistency w 1' "del $(echo m{1..30})") $(ask "$off" "exists $(echo m{1..30})")"

count="eval redis.call([[incr]],ARGV[1])return(redis.call([[incr]],KEYS[1]))"
errors=$(printf '%s\n' "1 $live $live" "2 $live $lost $lost" "1 $live $live" "1 $live $lost" "1 $live $live" |
    sed "s/^/$count /" | redis-cli -p "$prefer" --pipe --pipe-timeout 0 2>&1 | grep -cE '^(UNAVAILABLE|TIMEOUT) ')
equals "scripts with an unavailable key drop out of a shared round, and the others commit" "2 6" "$errors $(ask "$prefer" "get $live")"

soon_exits "a strict get explains a lock that cannot be resolved" 3 'kept the key locked' "$KV_BIN/kvcli" --strict get "$held"
start_job kvgate --redis $((off + 1)) 2>"$TMP/default.log"
must within 10 redis-cli -p $((off + 1)) ping
# shellcheck disable=SC2317 # soon calls it by name.
deletes() { [ "$(ask $((off + 1)) "del $held")" = 0 ]; }
soon "nor does a lock that cannot be resolved stop a DEL" 10 deletes

done_testing
