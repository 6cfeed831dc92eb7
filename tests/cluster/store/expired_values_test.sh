#!/usr/bin/env bash
# Values that expire while a member is down are dropped, and health says why their keys remain.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

export KVD_ARGS='--purge-interval 1 --lab-grace 5 --lab-keep-expired 2'
KEYS=200
dropped_all() { [ "$(stat_of 1 expired_values_dropped) $(stat_of 2 expired_values_dropped)" = "$KEYS $KEYS" ]; }
health_says() { [[ $(kvcli health 2>&1) == *"$1"* ]]; }
only_the_live_key_remains() { [ "$(stat_of 1 rows) $(stat_of 2 rows) $(stat_of 3 rows)" = '1 1 1' ]; }
blocked_by_member() { [ "$(stat_of 1 garbage_overdue)" = 1 ]; }
no_warning() { ! health_says Warning; }

up expired --nodes 3
must kvcli put live value --ttl 3600
head -c $((KEYS * 30000)) /dev/urandom | base64 -w 40000 | awk '{ print "session/" NR "\t" $0 }' >"$TMP/sessions"
must cluster kill 3
must kvcli load --ttl 1 "$TMP/sessions"
soon "the two running nodes drop every expired value" 60 dropped_all
between "the values have left the cache (bytes)" 0 "$(stat_of 1 memory_rows_bytes)" 1000000
equals "a key that has not expired keeps its value" value "$(kvcli get live)"
soon "health names the member that blocks the collection" 60 health_says 'cannot be collected while n3 is missing'
soon "and the metric has the cause" 30 blocked_by_member
must cluster start 3
soon "the keys are collected once the member is back" 120 only_the_live_key_remains
soon "and the warning ends" 30 no_warning
done_testing
