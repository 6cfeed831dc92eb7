#!/usr/bin/env bash
# Mergeable writes, which cannot simply be repeated at another node, neither fail nor count twice when nodes stop cleanly.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up clean_stop --nodes 3 --sync none
start_job kvbench --workload counter --records 12 --key-prefix c --clients 16 --duration 600 \
    --timeout "$DEADLINE_MS" --json >"$TMP/load.json"
load=$job
total() { kvcli scan c | while read -r key; do kvcli --strict counter get "$key"; done | add_up; }
exceeds() { [ "$(total)" -gt "$1" ] 2>/dev/null; }
await 30 exceeds 0
for node in 1 2 3 1 2 3; do
    must cluster stop "$node"
    must cluster start "$node"
    must cluster wait alive 1 2 3
    await 30 exceeds $(($(total) + 1000))
done
kill -TERM "$load"
wait "$load"
note "$(<"$TMP/load.json")"
equals "every addition succeeds" 0 "$(failures_of "$(<"$TMP/load.json")")"
equals "and counts once" "$(sed 's/^[^{]*{[^{]*"ops":\([0-9]*\),.*/\1/' "$TMP/load.json")" "$(total)"

done_testing
