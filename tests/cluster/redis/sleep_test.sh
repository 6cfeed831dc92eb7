#!/usr/bin/env bash
# TTLs follow the cluster's time: at a gateway or kvcli with a wrong clock, and after the whole cluster has slept.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

${CC:-cc} -shared -fPIC -O1 -o "$TMP/sleep.so" "$TOP/tests/cluster/preload/sleep.c" || die "the preloaded library builds"
set_clocks() { printf '%-15s %-15s\n' "$2" "$3" 1<>"$TMP/$1.clocks"; } # MACHINE WALL_SECONDS BOOT_SECONDS
on() { SLEEP_FILE=$TMP/$1.clocks LD_PRELOAD=$TMP/sleep.so "${@:2}"; }  # MACHINE COMMAND...
redis() { redis-cli -p "$(redis_port "$1")" "${@:2}"; }
serves() { [ "$(redis "$1" set warm 1)" = OK ]; }

set_clocks laptop 0 0
set_clocks wrong 600 0
on laptop up sleep --nodes 3
must cluster stop 3
on wrong must cluster start 3
soon "the gateway with the wrong clock serves" 30 serves 3

must redis 1 hset user token secret name Ann
must redis 1 hexpire user 300 fields 1 token
must redis 3 hset user city Seoul
equals "its HSET keeps a field that has a TTL" secret "$(redis 1 hget user token)"
matches "kvcli with the wrong clock shows that field" secret "$(on wrong kvcli get user)"
must redis 3 hexpire user 300 fields 1 city
between "its HEXPIRE sets the right TTL" 200 "$(redis 1 httl user fields 1 city)" 302
must redis 1 set dated v
must redis 3 expireat dated $((EPOCHSECONDS + 300))
between "its EXPIREAT sets the right TTL" 200 "$(redis 1 ttl dated)" 302
must redis 3 eval 'redis.call("expireat", KEYS[1], redis.call("time")[1] + 150)' 1 dated
between "its scripts use the cluster's time" 50 "$(redis 1 ttl dated)" 152
between "its TIME is the cluster's" $((EPOCHSECONDS - 100)) "$(redis 3 time | sed -n 1p)" $((EPOCHSECONDS + 100))

# The clock of a node that is down must not hold the others at the old time.
must cluster kill 3

sleep_for_an_hour() { # NAME WALL_SECONDS BOOT_SECONDS
    local now=$((EPOCHSECONDS + $2))
    must redis 1 set old v ex 300
    must redis 1 hset "$1" old v new v
    must redis 1 hexpire "$1" 300 fields 1 old
    set_clocks laptop "$2" "$3"
    must redis 1 hexpire "$1" 300 fields 1 new
    equals "$1: a lock is taken at once" OK "$(redis 2 set lock first nx ex 300)"
    equals "$1: a key has expired during the sleep" 0 "$(redis 1 exists old)"
    equals "$1: a field has expired during the sleep" new "$(redis 1 hkeys "$1")"
    between "$1: the lock has its whole TTL" $((now + 298)) "$(redis 1 expiretime lock)" $((now + 400))
    between "$1: a field has its whole TTL" $((now + 298)) "$(redis 2 hexpiretime "$1" fields 1 new)" $((now + 400))
}

reported() { [[ $(tr -d '\n' <"$TMP/events") =~ $1 ]]; }
must redis 1 set watched v ex 300
start_job env SLEEP_FILE="$TMP/laptop.clocks" LD_PRELOAD="$TMP/sleep.so" kvcli --json follow watched >"$TMP/events" 2>/dev/null
soon "a watch is ready" 30 reported ready
sleep_for_an_hour suspend 3600 3600
soon "the watch reports the gap before the expiry, and recovers" 30 reported 'ready.*cut_off.*expired.*ready'
sleep_for_an_hour hypervisor 7200 3600
done_testing
