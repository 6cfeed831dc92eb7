#!/usr/bin/env bash
# A node is stopped (SIGSTOP) under load and goes on later: no request fails; the node is suspected, then dead, then
# refutes and is alive, and nobody else is called dead.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up pause
must kvbench --timeout "$DEADLINE_MS" --load --records 2000 --clients 32 --workload put --ops 1 --json
start_job kvbench --workload a --records 2000 --clients 32 --rate 1000 --duration 600 --timeout "$DEADLINE_MS" --json --history "$TMP/a.jsonl" >"$TMP/a.json"
load=$job
more 1000 "$TMP/a.jsonl"
must cluster pause 3
more 1000 "$TMP/a.jsonl"
must cluster wait dead 3
more 1000 "$TMP/a.jsonl"
must cluster resume 3
check "the paused node is alive again for everybody" cluster wait alive 3
kill -TERM "$load"
wait "$load"
note "$(cat "$TMP/a.json")"
equals "no operation failed" 0 "$(failures_of "$(cat "$TMP/a.json")")"

# ---- what the nodes said of each other ----

# Each of the others' changes of mind about n3 since the ring was formed. One that hears of both at once has not suspected it.
doubted='alive>suspect suspect>alive ' died='(alive>suspect suspect|alive)>dead dead>alive '
stories=
for i in 1 2 4 5; do
    story=$(sed -n 's/.*event=member_\([a-z]*\) member=[0-9]* name=n3 .*was=\([a-z]*\).*/\2>\1/p' "$(log_of "$i")" | tail -n +2 | tr '\n' ' ')
    matches "n$i saw n3 dead, then alive" "^($doubted)*$died($doubted|$died)*(alive>suspect )?\$" "$story"
    note "n$i: $story"
    stories+=$story
done
matches "it was suspected before" 'suspect>dead' "$stories"
matches "n3 says why" 'event=stalled ms=[0-9]{4}' "$(cat "$(log_of 3)")"
between "n3 refuted" 1 "$(stat_of 3 swim_refutations)" 100
for i in 1 2 4 5; do
    # On a machine that is busy enough it may stand still, too, and then says so.
    grep -q event=stalled "$(log_of "$i")" || lacks "nobody ever called n$i dead" "event=member_dead .* name=n$i " cat "$DIR"/n?/log
done

done_testing
