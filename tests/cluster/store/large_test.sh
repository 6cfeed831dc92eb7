#!/usr/bin/env bash
# The largest values from many clients all at once: each has an answer, no node ends, and others are served after it.
# modes: none
# shellcheck disable=SC2154 # lib.sh sets out
. "$(dirname "$0")/../lib.sh"

up large
size=8388608
[ "$KV_MODE" = release ] || size=500000
exits "one client's burst of large puts succeeds" 0 'ok +30 ' \
    kvbench --workload put --records 5000 --clients 1 --pipeline 30 --value-size "$size" --ops 30 --timeout 60000
run kvbench --workload put --records 50 --clients 50 --value-size "$size" --ops 50 --timeout 60000 --json
note "50 clients put $size bytes at once: $out"
equals "50 large puts at once: each has an answer" 50 "$(number_of "$out" ops)"
soon "and small ones are served after it" 90 kvcli --timeout "$DEADLINE_MS" put after it
for i in 1 2 3 4 5; do
    check "n$i runs" kill -0 "$(pid_of "$i")"
    note "n$i, peak: $(awk '/^VmHWM/ { print int($2 / 1024) }' "/proc/$(pid_of "$i")/status") MiB"
done

done_testing
