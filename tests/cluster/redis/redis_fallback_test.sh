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

for command in "mset $(echo k{1..150}\ 1)" "mget $(echo k{1..150})" "del $(echo k{1..150})"; do
    matches "nor does ${command%% *} of 150 keys" '^(OK|1|150) 0$' "$(ask "$prefer" "$command") $(fallbacks '')"
done
before=$(locks)
equals "nor a MULTI of 101 keys" "OK 0 1" \
    "$(ask "$prefer" multi 'set k'{1..101}' 1' exec) $(fallbacks '') $(($(locks) - before > 100))"
before=$(locks)
equals "with require, MSET of 101 keys is a transaction" "OK 1" "$(ask "$require" "mset $(echo k{1..101}\ 1)") $(($(locks) - before > 100))"
for command in "mset $(echo k{1..10001}\ 1)" "mget $(echo k{1..10001})" "del $(echo k{1..10001})"; do
    matches "and ${command%% *} of 10,001 keys is refused" '^UNSUPPORTED .*10000 keys.*split it' "$(ask "$require" "$command")"
done

# refuses CASE CAUSE COMMAND...: the default writes nothing and names both the cause and the setting with which the commands work.
refuses() {
    must ask "$off" 'del first'
    matches "by default, $1 fails" "^[A-Z]+ .*$2.*--atomicity off" "$(printf '%s\n' "${@:3}" | redis-cli -p "$prefer" | grep -m 1 atomicity)"
    equals "and has written nothing" 0 "$(ask "$off" 'exists first')"
    matches "with off, it works" '^(OK|1) 1$' "$(ask "$off" "${@:3}") $(ask "$off" 'exists first')"
}
long=$(printf %04000d 0) large=$(printf %06000000d 0)
must curl -sf -X PUT -d x "$web/kv/cart?causal=1"
refuses "an MSET of 5,001 keys" '5000 writes' "mset first 1 $(echo k{1..5000}\ 1)"
refuses "an MSET with long names" 'limit of a transaction' "mset first 1 $(echo "$long"{1..300}\ 1)"
refuses "an MSET of 18 MB" '16 MiB' "mset first 1 $(echo large{1..3}\ "$large")"
refuses "a MULTI of 5,001 writes" '5000 written keys' multi 'set first 1' 'set k'{1..5000}' 1' exec
refuses "a MULTI of 10,001 keys" '10000 keys' multi 'set first 1' "mget $(echo k{1..10000})" 'set k1 1' exec
refuses "a MULTI with a command on all keys" 'outside MULTI' multi dbsize 'set first 1' exec
matches "an MGET of 10,001 keys fails too" '^UNSUPPORTED .*10000 keys.*--atomicity off' "$(ask "$prefer" "mget $(echo k{1..10001})")"
matches "so does a DEL that includes a mergeable key" '^WRONGTYPE .*causal key.*--atomicity off' "$(ask "$prefer" 'del first cart')"
equals "whereas MGET reads such a key, and a DEL of its own deletes it" "x 1" "$(ask "$prefer" 'mget first cart') $(ask "$prefer" 'del cart')"
matches "a strict MSET has the same limits" '^UNSUPPORTED .*5000 writes' \
    "$(ask "$prefer" 'gureum.consistency strict' "mset $(echo k{1..5001}\ 1)")"
equals "a W above a majority leaves MSET atomic" OK "$(ask "$prefer" 'gureum.consistency w 3' 'mset a 1 b 2')"
equals "none of these has fallen back" 0 "$(fallbacks '')"

equals "a DEL beyond the limits works key by key, and is counted" "5000 1" "$(ask "$prefer" "del $(echo k{1..5001})") $(fallbacks limit)"
check "and logged" grep -q 'event=not_atomic command=del reason=limit' "$DIR/n1/gate.log"
must ask "$prefer" "mset $(echo k{1..101}\ 1)"
small=$((off + 3))
start_job kvgate --redis "$small" --strict --memory 16 --timeout "$DEADLINE_MS" 2>"$TMP/small.log"
must within 10 redis-cli -p "$small" ping
must ask "$prefer" 'setrange k'{1..4}' 7000000 x'
equals "so does a DEL whose values exceed --memory" 101 "$(ask "$small" "del $(echo k{1..101})")"
soon "which is logged" 10 grep -q 'event=not_atomic command=del reason=overloaded' "$TMP/small.log"
matches "with require, a flush in MULTI is refused" '^UNSUPPORTED .*outside MULTI' "$(ask "$require" multi flushdb 'set a 1' exec)"
equals "W = 1 works key by key" "OK 1" "$(ask "$prefer" 'gureum.consistency w 1' 'mset a 1 b 2') $(fallbacks quorum)"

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
readable=() # Only a replica can tell that a key is absent.
for key in m{1..30}; do
    ! redis-cli -p "$prefer" gureum.where "$key" | sed -n '/homes/,/fallbacks/p' | grep -q '^n[12]$' || readable+=("$key")
done
run kvcli txn --crash-after locks put "$(key_on x 1)" 1 put "$held" 1

# With two nodes left, some of these keys have one replica.
must cluster kill 3 4 5
for i in 3 4 5; do must cluster wait dead "$i"; done
matches "without a majority, require fails" '^(UNAVAILABLE|TIMEOUT) ' "$(ask "$require" "mset $(echo m{1..30}\ 0)")"
equals "and has written nothing" 0 "$(ask "$off" "exists ${readable[*]}")"
for command in "mset $(echo m{1..30}\ 1)" "del $(echo m{1..30})" "sunion $(echo m{1..30})"; do
    matches "so does ${command%% *} by default" '^(UNAVAILABLE|TIMEOUT) .*--atomicity off' "$(ask "$prefer" "$command")"
done
matches "and MULTI" '^(UNAVAILABLE|TIMEOUT) .*--atomicity off' "$(ask "$prefer" multi 'set m'{1..30}' 1' exec)"
equals "neither has written anything" 0 "$(ask "$off" "exists ${readable[*]}")"
equals "with off, MSET and MULTI remain available" "OK OK" \
    "$(ask "$off" "mset $(echo m{1..30}\ 1)") $(ask "$off" multi 'set m'{1..30}' 2' exec)"
equals "by default, MGET and EXISTS do" "2 30 2" \
    "$(ask "$prefer" "mget $(echo m{1..30})") $(ask "$prefer" "exists $(echo m{1..30})") $(fallbacks unavailable)"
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
