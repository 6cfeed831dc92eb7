#!/usr/bin/env bash
# Three minutes of scripts/chaos.sh find no violation. With KV_LONG=1, the same program must find planted bugs: a lost write,
# a transaction that misses a put, a live lease or a stored key that is absent, and gets that see half a transaction.
# On an overloaded machine it suspends its rules of availability, so other tests get only the idle time.
# alone
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

chaos() { "$TOP/scripts/chaos.sh" --build "$KV_BIN" --seed 1 "$@"; }

# finds BUG PATTERN OPTION...: the programs are linked with a constructor that enables this bug of base/mutant_table.h.
finds() {
    local build=${KV_BIN%/*}/chaos-bugs
    must "${CC:-gcc}" -DMUTANTS -I"$TOP/src" -include base/mutant_table.h -x c -c -o "$TMP/$1.o" - \
        <<<"__attribute__((constructor)) static void wake(void) { mutant_awake = MUTANT_$1; }"
    build=$(realpath -m --relative-to="$TOP" "$build") # make cannot handle a space in the checkout's path.
    must env -u MAKEFLAGS -u MAKELEVEL make -s -j"$(nproc)" -C "$TOP" MODE=mutants BUILD="$build" LDLIBS="$TMP/$1.o" \
        "$build"/mutants/{kvd,kvcli,kvgate}
    exits "the planted bug $1 is found" 1 "$2" chaos --bin "$TOP/$build/mutants" --minutes 4 --out "$TMP/$1" "${@:3}"
}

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
    finds update_minority 'an acknowledged write is (lost|not visible)' --only partition
    finds txn_abort_unsealed "violates 'serial'" --only stall
    finds expiry_late_in_field "violates 'leased'" --only lease
    finds absence_without_holder "violates 'present'" --only kill-replicas
    finds get_ignores_lock "violates 'atomic'" --only race
fi
done_testing
