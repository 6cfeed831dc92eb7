#!/usr/bin/env bash
# The reference solution of hunt exposes every bug of the pool. `scripts/lab.sh verify` covers only one student id.
# modes: none
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

STUDENTS=(s5 s1 s2 s14 s3 s6 s8 s4) # These ids get the bug reports 1 to 8.
cd "$TOP" || exit

grade() { scripts/lab.sh grade hunt --student "$1" --file "$2" "${@:3}"; }

# The copy states its report number as an expectation, which fails on correct code if the id gets another report.
for report in "${!STUDENTS[@]}"; do
    sed "s/^    a = hunt_node/    hunt_expect(hunt_report() == $((report + 1)), \"the id has its report\");\n&/" \
        src/course/hunt/solution.c >"$TMP/hunt.c"
    [ -n "${KV_LONG:-}" ] && scope=(--secret long) || scope=(--only violates_a_guarantee)
    exits "the solution exposes the bug of report $((report + 1))" 0 'ok +violates_a_guarantee' \
        grade "${STUDENTS[report]}" "$TMP/hunt.c" "${scope[@]}"
done

sed 's/scenarios\[hunt_report() - 1\]/scenarios[1]/' src/course/hunt/solution.c >"$TMP/hunt.c"
exits "another student's solution earns only the first check" 1 'Score: 17 of 100' grade "${STUDENTS[3]}" "$TMP/hunt.c"

done_testing
