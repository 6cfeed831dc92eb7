#!/usr/bin/env bash
# kvsim --explain on planted bugs: the page names the cause, stays small, and its command replays the failure.
# modes: none
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

BUILD_DIR=$(realpath --relative-to="$TOP" "$(dirname "$KV_BIN")")
must make -C "$TOP" -j2 BUILD="$BUILD_DIR" MODE=mutants "$BUILD_DIR/mutants/kvsim"
KVSIM=$(dirname "$KV_BIN")/mutants/kvsim
PAGE=$TMP/why.html
PRIVATE_WORDS='\b(homes?|stamps?|stamped|write-back|purged?|stand-in|set aside|followers?)\b'

# explains BUG SECONDS CAUSE OPTION...: the first failing seed is explained, and the page states the cause.
explains() {
    local bug=$1 seconds=$2 cause=$3 text replay invariant
    shift 3
    exits "$bug is explained" 1 'diagram: ' "$KVSIM" --bug "$bug" --seeds 200 --explain "$PAGE" --explain-seconds "$seconds" "$@"
    explained=$out
    text=$(sed '/<pre>/d; s/<style>.*<\/style>//; s/<[^>]*>/ /g' "$PAGE")
    matches "$bug: the page names the cause" "$cause" "$text"
    between "$bug: arrows" 2 "$(grep -o "class='message" "$PAGE" | wc -l)" $((seconds ? 45 : 60))
    lacks "$bug: no private words, and no other unit of time" "$PRIVATE_WORDS|[0-9] (s|ns|us)\\b" echo "$text"
    replay=$(sed -n 's/^  replay: //p' <<<"$explained")
    invariant=$(sed -n 's/^seed .* (\([a-z]*\))$/\1/p' <<<"$explained")
    exits "$bug: the command replays the failure" 1 "VIOLATED $invariant," bash -c "$replay"
}

# The time limit is never reached, so the result does not depend on the machine. Without KV_LONG, only two runs are shrunk.
LIMIT=3600
[ -n "${KV_LONG:-}" ] && MAYBE=$LIMIT || MAYBE=0
SMALL=(--ops 300 --seconds 10)

# The bug is in a node, and only a hub coordinates every put of a healthy cluster.
explains quorum_off_by_one $LIMIT 'The write quorum is 2 of the 3 replicas' "${SMALL[@]}" --faults none --topology central
matches "it shrinks to at most two operations" ' to [12] operations? and 0 faults' "$explained"
explains drop_write_back $LIMIT 'The get did no read repair' "${SMALL[@]}" --faults full_disk,pause
matches "it shrinks to a few operations and faults" ' to [1-5] operations? and [0-3] faults?' "$explained"
matches "its faults are listed with their ends" ' until [0-9.]+ ms' "$(cat "$PAGE")"
explains ack_before_sync "$MAYBE" 'acknowledges the write before it has stored it' "${SMALL[@]}"
matches "a second acknowledgement is labelled" 'second reply to the same write' "$(cat "$PAGE")"
explains no_stamp_round "$MAYBE" 'did not first ask a quorum for the newest version' "${SMALL[@]}" --faults offset,jump
matches "a skewed timestamp has its source" 'client [0-9]+ has the time [0-9]+ ' "$(cat "$PAGE")"
explains resurrect_tombstone "$MAYBE" 'even if it is a tombstone' "${SMALL[@]}" --faults full_disk
# This bug more often makes a conditional write apply twice, which has another explanation.
run "$KVSIM" --bug timeout_is_failure "${SMALL[@]}" --faults pause,crash --seeds 150 --quiet
seed=$(sed -n '/VIOLATED linear/ { s/^seed \([0-9]*\).*/\1/p; q; }' <<<"$out")
explains timeout_is_failure "$MAYBE" 'must be reported as unknown' "${SMALL[@]}" --faults pause,crash --seed "$seed"
explains no_refutation "$MAYBE" 'has not raised its incarnation number' --ops 0 --seconds 10 --faults partition

offenders() { grep -o "<td class='offender'>[^<]*" "$PAGE"; }
explains txn_reader_ignores_lock 0 'transaction \(' "${SMALL[@]}" --workload bank
matches "a transaction is marked as an offender" 'transaction \(' "$(offenders)"
lacks "the steps of a transaction are no retries" 'This retry has a new timestamp' cat "$PAGE"

# first_seed BUG VERDICT OPTION...: the first seed whose verdict matches.
first_seed() {
    "$KVSIM" --bug "$1" --seeds 200 --json "${@:3}" | sed -n "/$2/ { s/^{\"seed\":\([0-9]*\).*/\1/p; q; }"
}
BANK=(--workload bank --ops 300 --seconds 5 --faults pause)
explains txn_reader_ignores_lock 0 'saw the write of #[0-9]+ to bank/[a-z0-9-]+, but not the write of #[0-9]+ to bank/' \
    "${BANK[@]}" --seed "$(first_seed txn_reader_ignores_lock 'but not the write' "${BANK[@]}")"
operation=$(grep -oP '#[0-9]+(?= saw the write)' <<<"$explained")
matches "the offender has the numbers of the plan and the verdict" "bank client [1-5]: transaction [^#]*$operation " "$(offenders)"
matches "its reads of all keys are listed" ' sees .* sees ' "$(grep "^$operation," "$PAGE")"
ORDERING=(--workload ordering --ops 100 --seconds 4 --faults none)
explains order_put_replaces_lock 0 'n[0-9] discarded the put of "bank/item-[0-9]" with version t=' \
    "${ORDERING[@]}" --seed "$(first_seed order_put_replaces_lock 'discarded the put' "${ORDERING[@]}")"
matches "the discarded put is marked as an offender" 'bank client [1-5]: ' "$(offenders)"
equals "the diagram and its header scale with the window" 2 "$(grep -c '<svg [^>]*viewBox' "$PAGE")"

explains session_forgets_reads 0 'went back in time' --workload session --faults partition
between "both operations of the session are marked" 2 "$(offenders | wc -l)" 4
explains remote_counts_as_local 0 'replicas in the local data centre' "${SMALL[@]}" --datacenters --faults partition
matches "the local put is marked as an offender" 'local put' "$(offenders)"

run "$KVSIM" --bug quorum_off_by_one "${SMALL[@]}" --topology central --seeds 5
exits "the replay line of a planted bug works as printed" 1 VIOLATED bash -c "$(sed -n 's/^  replay: //p' <<<"$out" | head -1)"

run "$KVSIM" --bug resurrect_tombstone "${SMALL[@]}" --faults full_disk --seeds 10
matches "a history is printed in milliseconds" '[0-9.]+ to [0-9.]+ ms' "$out"

exits "a passing run says so" 0 'the run passes' kvsim --ops 50 --seconds 2 --explain "$PAGE"
exits "a file that cannot be written is refused" 2 "cannot write $TMP/none/why.html" kvsim --explain "$TMP/none/why.html"
exits "a full disk is reported" 2 'cannot write /dev/full' kvsim --ops 50 --seconds 2 --explain /dev/full
exits "--json is refused" 2 'cannot be combined' kvsim --explain "$PAGE" --json
exits "a bad plan is refused" 2 "step '5 put k'" kvsim --plan '5 put k'
printf '\xef\xbb\xbf# a plan\r\n5 put k\r\n  client=1 \r6 get j\r\n' >"$TMP/plan"
for plan in "@$TMP/plan" "$(<"$TMP/plan")"; do
    exits "a plan is read as an editor saved it" 2 "step '6 get j': an operation needs" kvsim --plan "$plan"
done
exits "a plan may end before a watcher begins" 0 'ok' kvsim --seed 6 --seconds 600 --plan '0 watch; 10 heal'

TINY=(--ops 20 --seconds 1 --faults none)
exits "--quiet prints one line for all passing runs" 0 '^3 runs, 0 failed[a-z, ]*$' kvsim "${TINY[@]}" --seeds 3 --quiet --explain "$PAGE"
matches "the last passing run writes the page" 'Seed 3 violates no' "$(cat "$PAGE")"

# interrupt SIGNAL OPTION...: sends the signal once a run has ended.
# shellcheck disable=SC2317
interrupt() {
    rm -f "$TMP/batch"
    "$KVSIM" "${TINY[@]}" "${@:2}" >"$TMP/batch" &
    local pid=$!
    within 30 grep -q '^seed' "$TMP/batch" || { kill -KILL "$pid"; echo "no seed has ended"; return 1; }
    kill "-$1" "$pid"
    wait "$pid"
}
exits "an interrupted batch is no success" 130 'interrupted after [0-9]+ of 1000000 runs' interrupt INT --seeds 1000000
exits "an interrupt is the normal end of --forever" 0 '' interrupt INT --forever
echo earlier >"$PAGE"
run interrupt TERM --seeds 1000000 --explain "$PAGE"
equals "an interrupted search keeps the page" earlier "$(cat "$PAGE")"

exits "a batch without seeds says so" 0 'runs no simulation' kvsim --seeds 0
exits "a bad number gets the range" 2 'from 0 to 9' kvsim --nodes 10
exits "a bad workload gets the choices" 2 'one of plain.*swarm' kvsim --workload swam
exits "a bad fault gets the choices" 2 ' crash .* snapshots' kvsim --faults kill
exits "an unknown planted bug is refused" 2 "unknown planted bug 'nosuch'" "$KVSIM" mutants nosuch
exits "mutants has a help text" 0 'Usage: kvsim mutants' "$KVSIM" mutants --help

done_testing
