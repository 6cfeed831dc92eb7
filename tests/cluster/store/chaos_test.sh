#!/usr/bin/env bash
# Three minutes of scripts/chaos.sh find no violation. With KV_LONG=1, the same program must find a lost write in 0.4.0,
# a transaction that misses a put in 0.6.0, and a live lease that is absent in 0.7.0.
# On an overloaded machine it suspends its rules of availability, so other tests get only the idle time.
# alone
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../release.sh
. "$(dirname "$0")/../release.sh"

chaos() { "$TOP/scripts/chaos.sh" --build "$KV_BIN" --seed 1 "$@"; }

run chaos --minutes 3 ${KV_TINY_PAGES:+--pages} --out "$TMP/today"
note "$out$err"
equals "the guarantees hold under faults and operator actions" 0 "$status$(grep -A 20 ' violates ' <<<"$out$err")"
between "the percentage of operations that are judged in full" 50 "$(sed -n 's/.*: \(.*\)% judged in full.*/\1/p' <<<"$out")" 100
matches "commands have shared commits" 'pipelined commands shared: [1-9]' "$out"
matches "contenders have taken the lock" 'Lock: [1-9][0-9]+ grants' "$out"
check "the report names the faults that ran, and overload" grep -q 'Faults: [1-9].*Overload.* suspended' "$TMP/today/report.html"
check "the report has a timeline with faults" grep -q '<title>round 2: ' "$TMP/today/report.html"

if [ -n "${KV_LONG:-}" ]; then
    exits "the guarantees hold with the index" 0 'judged in full' chaos --minutes 3 --index --pages --out "$TMP/index"
    use_release "0.4.0 loses a write" bbbcb717 kvd kvcli kvgate
    exits "0.4.0 loses a write" 1 'an acknowledged write is lost' chaos --bin "$OLD" --minutes 1 --only skew --out "$TMP/old"
    use_release "0.6.0 lets a put past a lock" daee8515 kvd kvcli kvgate
    exits "0.6.0 lets a put past a lock" 1 "violates 'serial'" chaos --bin "$OLD" --minutes 4 --only stall --out "$TMP/unsealed"
    use_release "0.7.0 misses a live lease" b3840b5b kvd kvcli kvgate
    exits "0.7.0 misses a live lease" 1 "violates 'leased'" chaos --bin "$OLD" --minutes 4 --only lease --out "$TMP/leases"
fi
done_testing
