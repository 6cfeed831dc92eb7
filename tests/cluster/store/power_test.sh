#!/usr/bin/env bash
# All five nodes lose power at one moment under load, four times: of what they had not synced pages are lost, torn or
# zero. All start again, and nothing that was acknowledged is missing.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

EXPECTED_ERRORS='event=hints_unreadable' # until the others have given back what the torn pages held

${CC:-cc} -shared -fPIC -O1 -o "$TMP/syncs.so" "$TOP/tests/cluster/preload/syncs.c" || die "the preloaded library builds"
# started NODE...: with it.
started() { LD_PRELOAD=$TMP/syncs.so cluster start "$@"; }

export KV_HANG_SYNCS=$TMP/hanging
lost=
gone() { ! kill -0 "${pids[@]}"; }
has_put() { [ "$(stat_of 1 rows_written)" -gt "$1" ]; }
# Until the nodes have found each other, they cannot tell that a key is absent. A check that has found a loss is not repeated.
check_is_final() {
    run kvbench check --skew-ms "$SKEW_MS" "$1"
    [[ $out != *'could not be read, of the others 0 lost'* ]]
}
have_journals() {
    local i
    for i in 1 2 3 4 5; do grep -qs 'CFOptions "journal"' "$DIR/n$i"/data/OPTIONS-* || return; done
}

LD_PRELOAD=$TMP/syncs.so up power
must kvcli put before 'the power cut'
for round in 1 2 3 4; do
    # Values of several pages each, so that batches are cut in their midst. The last round writes small values, which go
    # through the journal, and enough of them that the first entries are deleted again.
    size=6000 pipeline=4 rows=500
    [ $round != 4 ] || size=400 pipeline=32 rows=15000
    start_job kvbench --workload put --unique --key-prefix "r$round-" --clients 16 --pipeline $pipeline --value-size $size --duration 600 \
        --timeout 500 --json --history "$TMP/$round.jsonl" >"$TMP/$round.json"
    load=$job
    before=$(stat_of 1 rows_written)
    within 20 has_put $((before + rows)) || die "the load writes" "$before, and now $(stat_of 1 rows_written)"
    if [ $round = 4 ] && [ "$(df -m --output=size "$DIR" | tail -n 1)" -ge 2048 ]; then # a smaller disk has no journal
        soon "round 4: the nodes write through their journals" 60 have_journals
    fi
    pids=()
    for i in 1 2 3 4 5; do pids+=("$(pid_of "$i")"); done
    # On a busy machine, the nodes mostly wait for the load, so a random moment may find nothing unsynced.
    if [ $round = 1 ]; then
        touch "$KV_HANG_SYNCS"
        within 20 test -s "$KV_HANG_SYNCS" || die "a node is in the middle of a sync"
    fi
    kill -KILL "${pids[@]}" # under load, however slow the machine is
    rm -f "$KV_HANG_SYNCS"
    kill -TERM "$load"
    wait "$load"
    await 10 gone
    lost+=$("$KV_BIN/tests/cluster/power" "$round" "$DIR"/n{1,2,3,4,5}/data)$'\n'
    exits "round $round: all five start" 0 '' started 1 2 3 4 5
    within 30 check_is_final "$TMP/$round.jsonl"
    matches "and nothing acknowledged is missing" ' [1-9][0-9]* acknowledged: 0 lost' "$out$err"
done
matches "there were pages to lose" 'pages lost' "$lost"
note "$lost"
equals "nor what was there before" 'the power cut' "$(kvcli get before)"

done_testing
