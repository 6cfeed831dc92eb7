#!/usr/bin/env bash
# The reference solution of hunt exposes every bug of the pool. `scripts/lab.sh verify` covers only one student id.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

STUDENTS=(s5 s1 s2 s14 s3 s6 s8 s4) # These ids get the bug reports 1 to 8.
STUDENTS+=(s:00000{8,9,a,b,c,d})    # Only tickets get the others.
cd "$TOP" || exit

grade() { scripts/lab.sh grade hunt --student "$1" --file "$2" "${@:3}"; }

# The copy states its report number as an expectation, which fails on correct code if the id gets another report.
for report in "${!STUDENTS[@]}"; do
    sed "s/^    a = hunt_node/    hunt_expect(hunt_report() == $((report + 1)), \"the id has its report\");\n&/" \
        src/course/hunt/solution.c >"$TMP/hunt.c"
    [ -n "${KV_LONG:-}" ] && scope=() || scope=(--only violates_a_guarantee)
    exits "the solution exposes the bug of report $((report + 1))" 0 'ok +violates_a_guarantee' \
        grade "${STUDENTS[report]}" "$TMP/hunt.c" "${scope[@]}"
done

sed 's/scenarios\[hunt_report() - 1\]/scenarios[1]/' src/course/hunt/solution.c >"$TMP/hunt.c"
exits "another student's solution earns only the first check" 1 'your 10 points count half.*Score: 5 of 100' grade "${STUDENTS[3]}" "$TMP/hunt.c"

sed -n '/^void hunt_scenario/,/^}/p' docs/course/assignments/hunt.md >"$TMP/hunt.c"
[ -n "${KV_LONG:-}" ] && reports=("${!STUDENTS[@]}") || reports=(1 7)
for report in "${reports[@]}"; do
    exits "the handout's example does not solve report $((report + 1))" 1 'Score: 5 of 100' grade "${STUDENTS[report]}" "$TMP/hunt.c"
done

report_of() { grade "$1" src/course/hunt/start.c --only passes_on_correct_code "${@:2}" | tr -s ' \n' ' ' | grep -o 'report [0-9]*'; }
secret_report=$(report_of s1 --secret autumn)
matches "a secret chooses another report than the id alone" '^report ([13-9]|1[0-4])$' "$secret_report"
equals "the ticket gets that report without the secret" "$secret_report" "$(report_of "$(scripts/lab.sh tickets --secret autumn s1)")"
check "another secret gives another ticket" test "$(scripts/lab.sh tickets --secret autumn s1)" != "$(scripts/lab.sh tickets --secret spring s1)"

mkdir "$TMP/class"
echo 'void hunt_scenario(void) { hunt_sleep(5); hunt_put(1, "k", "v", HUNT_SLOPPY); }' >"$TMP/class/s1.c"
must scripts/lab.sh class "$TMP/class" hunt --secret autumn --no-sandbox --out "$TMP/results"
page=$(sed 's/&quot;/"/g' "$TMP/results/reports/s1/report.html")
matches "a student's report names the bug and the ticket" "chooses bug $secret_report\..*--student=$(scripts/lab.sh tickets --secret autumn s1)" "$page"
matches "a sleep is no step, and a put shows its quorum and value" ' 1\. sloppy hunt_put of "k" = "v"' "$page"
matches "a run without a violation has no diagram" 'no diagram: the simulated cluster violated no guarantee' "$page"

# A secret also changes the report, so each report needs an id that has it under this secret.
if [ -n "${KV_LONG:-}" ]; then
    holders=()
    for ticket in $(scripts/lab.sh tickets --secret long s{1..200}); do
        holders[16#${ticket#*:} % ${#STUDENTS[@]}]=$ticket
    done
    equals "a large class gets all reports" "${#STUDENTS[@]}" "${#holders[@]}"
    for ticket in "${holders[@]}"; do
        exits "the solution for $ticket passes with secret seeds" 0 'Score: 100' grade "$ticket" src/course/hunt/solution.c --secret long
    done
fi

done_testing
