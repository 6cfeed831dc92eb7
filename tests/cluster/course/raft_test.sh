#!/usr/bin/env bash
# The capstone's checks accept correct solutions of other designs, and catch the central mistakes in them. Its parts are
# marked separately, and its plot is measured. assignments_test.sh covers the reference solution and mistakes.txt.
# KV_LONG=1 tries every design.
# modes: none
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

BUILD=$(realpath --relative-to="$TOP" "$KV_BIN/..")
SOLUTION=$TOP/src/course/raft/solution.c
FILE=$TMP/raft.c
FAST='.tick_ms = 5, .heartbeat_ms = 20, .least_ms = 150, .most_ms = 300'
USUAL='.tick_ms = 20, .heartbeat_ms = 100, .least_ms = 300, .most_ms = 600'
SLOW='.tick_ms = 20, .heartbeat_ms = 200, .least_ms = 850, .most_ms = 1000'
declare -A DESIGNS=(
    [elaborate]="$USUAL, .batch = 28, .features = NO_OP | READ_INDEX | PRE_VOTE | STICKY | PIPELINE"
    [fastest]="$FAST, .batch = 8, .features = NO_OP | PIPELINE | STEP_BACK"
    [slowest]="$SLOW, .batch = 1, .features = GROUP_COMMIT | STEP_BACK"
    [patient]="$SLOW, .batch = 28, .features = NO_OP | READ_INDEX | PRE_VOTE | STICKY | PIPELINE | GROUP_COMMIT"
    [sticky]="$USUAL, .batch = 8, .features = READ_INDEX | STICKY"
)

# shellcheck disable=SC2317 # run and exits call it
lab() { "$TOP/scripts/lab.sh" "$1" raft --file "$FILE" --build "$BUILD" "${@:2}"; }
grade() { run lab grade --json --secret 'a secret' --time-factor "$PATIENCE" "$@"; }
failures() { jq -r '.compile_error // (.stages[].checks[] | select(.status == "failed") | .message, .hint)' <<<"$out"; }
points() { jq -c '[.score, .stages[].points]' <<<"$out"; }

# write_design NAME MISTAKE
write_design() {
    echo "#define OPTIONS ${DESIGNS[$1]}, .mistake = $2" | cat - "$TOP/tests/cluster/course/raft/designs.c" >"$FILE"
}

accepts() {
    grade
    equals "$1 earns full marks" '[100,30,40,30]' "$(points)$(failures)"
}

# catches DESIGN MISTAKE CHECK HINT
catches() {
    write_design "$1" "$2"
    grade --only "$3"
    matches "$1: $3 catches $2" "$4" "$(failures)"
}

[ -n "${KV_LONG:-}" ] && designs=("${!DESIGNS[@]}") || designs=(elaborate)
for design in "${designs[@]}"; do
    write_design "$design" NONE
    accepts "the design '$design'"
    catches "$design" KEEPS_TAIL conflicting_tail 'all that follow it'
    catches "$design" FORGETS_VOTE vote_survives 'forgets its vote in a crash'
    catches "$design" COMMITS_OLD_TERM figure_8 'figure 8 of the paper'
    catches "$design" READS_LOCALLY deposed_leader 'does not know that it is deposed'
done
page=$(cat "$TMP/raft-failure.html")
matches "the diagram shows the stale answer" '<svg.*get k1 \(id [0-9]+\): [0-9]+' "$page"
matches "the student's labels stay text" 'append &#60;t[0-9]+&#62;' "$page"

sed 's/r->role != LEADER || m->term != r->ballot.term/r->role != LEADER/
     s/^ *r->last = index + count - 1;/& env_note("log <%d>", r->last);/' "$SOLUTION" >"$FILE"
grade --only leader_returns
page=$(cat "$TMP/raft-failure.html")
matches "the diagram shows a stale reply that had no effect at once" '<svg.*delayed appended' "$page"
matches "a table shows the logs" 'index 1<td>.*put k.*last note<td>log &#60;' "$page"

sed 's/^ *save_ballot(r, m->term, from);//' "$SOLUTION" >"$FILE"
grade --only random_elections
matches "random runs find a double vote" 'has two leaders' "$(failures)"
check "their 100 steps are shrunk" test "$(failures | grep -cE '^[0-9]+\. ')" -le 12

if [ -n "${KV_LONG:-}" ]; then
    catches elaborate SYNCS_LATE vote_survives 'before the message leaves'
    catches elaborate TRUSTS_OLD_ACKS deposed_leader 'sent after the get arrived'
    catches elaborate READS_EARLY new_leader_reads 'an entry of its own term'
    cp "$TOP/tests/cluster/course/raft/multi_paxos.c" "$FILE"
    accepts Multi-Paxos

    sed -E '/^ *env_disk_(write|truncate)/d' "$SOLUTION" >"$FILE"
    grade
    equals "a solution without a disk earns two parts, and does not pass" '[35,30,40,0]' "$(points)"
    sed '/^ *env_disk_truncate/d' "$SOLUTION" >"$FILE"
    grade
    matches "a solution that loses data is capped" '^\[40,30,40,' "$(points)"
    sed 's/^#define BATCH_MAX .*/#define BATCH_MAX 99/; /static_assert/d' "$SOLUTION" >"$FILE"
    grade --only logs_diverge
    matches "a message that is too long is explained" 'but the limit is 512' "$(failures)"

    sed 's/if (r->role != LEADER) {/if (true) {/' "$SOLUTION" >"$FILE"
    grade
    equals "a solution that only elects earns the first part" '[15,30,0,0]' "$(points)"
    exits "its plot shows no availability" 0 'Whole run +0% +[1-9][0-9]% +[1-9][0-9]+%' lab plot
fi

cp "$SOLUTION" "$FILE"
exits "only the hub's cluster stops with n1" 0 'n1 +(9[0-9]|100)% +0% +(9[0-9]|100)%' lab plot --out "$TMP/가용성 1.svg"
matches "only the leader's cluster stops without a majority" 'n3 n4 n5 +0% +[1-9][0-9]+% +[1-9][0-9]+%' "$out"
check "the plot is well-formed" python3 -c 'import sys, xml.dom.minidom as x; x.parse(sys.argv[1])' "$TMP/가용성 1.svg"
exits "the plot overwrites no source file" 2 'must name an .svg file' lab plot --out "$FILE"

done_testing
