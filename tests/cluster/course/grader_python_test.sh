#!/usr/bin/env bash
# A solution in Python runs behind the bridge, and its faults are explained in the student's terms.
# Without KV_LONG=1, the test grades only one simulation and one exception. assignments_test.sh covers the other assignments.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

BUILD=$(realpath --relative-to="$TOP" "$KV_BIN/..")
LAB=$TOP/scripts/lab.sh
COURSE=$TOP/src/course
SOLUTION=$COURSE/quorum/python/solution.py
FILE=assignments/quorum.py
grade() { "$LAB" grade quorum --build "$BUILD" "$@"; }
json() { python3 -c "import json, sys; grade = json.load(sys.stdin); print($1)" <<<"$out"; }

# fault KIND PATTERN STATEMENT: a file whose compare_versions() begins with the statement.
fault() {
    sed "/^def compare_versions/a\\    $3" "$SOLUTION" >$FILE
    run grade --only versions_are_ordered --json
    matches "$1: $3" "^1 $1 .*$2" "$status $(json '*map(grade["stages"][0]["checks"][0].get, ["kind", "message", "output"])')"
}

mkdir "$TMP/my work"
cd "$TMP/my work" || die "there is a working directory"
exits "start writes the file and its interface" 0 "quorum_api.py.*$FILE" "$LAB" start quorum --python
exits "hunt has no Python version" 2 'only in C' "$LAB" start hunt --python
{ printf '\xef\xbb\xbf'; sed 's/$/\r/' "$SOLUTION"; } >$FILE
exits "a simulated cluster runs on a file with a BOM and CRLF" 0 'passed' grade --only write_then_read
line=$(($(sed -n '/^def compare_versions/=' "$SOLUTION") + 1))
fault crash "ZeroDivisionError.*compare_versions at $FILE:$line: .* 42 한글" 'print(6 * 7, "한글"); 1 / 0'
[ -n "${KV_LONG:-}" ] || done_testing

fault crash 'result of compare_versions.. must be of type int, but is None' 'return'
fault crash 'SystemExit' 'exit(0)'
fault crash 'process ended' 'import os; os._exit(0)'
fault crash "not deterministic.*random.random.*$FILE:$line" 'from random import random; random()'
fault crash 'not deterministic.*global variables' 'global n; n = globals().get("n", 0) + 1; return n'
fault cpu_limit "endless loop.*$FILE:$line" 'while True: pass'
fault blocked_limit 'slept' 'import select; select.select([], [], [])'
fault output_limit 'printed more' 'while True: print(" " * 60000)'
echo 'def broken(' >$FILE
exits "a syntax error is a result" 1 'quorum.py:1: SyntaxError.*runs Python 3\.[0-9]+.*Score: 0 of' grade
{ cat "$SOLUTION"; printf 'match 1:\n    case 1: pass\n'; } >$FILE
run grade --only versions_are_ordered
matches "newer syntax is pointed out" 'needs Python 3\.10|runs Python 3\.9' "$out"
echo 'import solution' >$FILE
exits "only the standard library can be imported" 1 'standard library.*Score: 0 of' grade
echo 'unrelated = 1' >$FILE
exits "missing functions are named" 1 'does not define coordinate_write, compare_versions' grade
sed '/^def coordinate_read/,$d' "$SOLUTION" | iconv -t UTF-16 >$FILE
exits "a part of a solution is graded, also in UTF-16" 0 'does not define coordinate_read.*passed' grade --only versions_are_ordered
cp "$COURSE/quorum/python/start.py" $FILE
run grade --only versions_are_ordered --json
matches "a hint omits its advice for C" 'writer id\.$' "$(json 'grade["stages"][0]["checks"][0]["hint"]')"
run grade --only write_fails_early
matches "a report has Python's names" 'Your step: Outcome\.WAIT' "$out"
check "and so has its diagram" grep -q 'Outcome\.WAIT' assignments/quorum-failure.html
lacks "neither has those of C" 'QUORUM_|SEND_|In C,' cat - assignments/quorum-failure.html <<<"$out"
run grade --only write_fails_early --file "$COURSE/quorum/start.c" --diagram c.html
matches "a C student keeps C's names" 'Your step: QUORUM_WAIT' "$out"

sed 's/^    return collect_replies(request, Send.WRITE)/    return {}[7]/' "$SOLUTION" >$FILE
run grade --only write_then_read
check "an exception in a simulation is drawn" grep -q 'KeyError: 7' assignments/quorum-failure.html

in_python() {
    PYTHONPATH=$TOP/scripts/lab python3 -Bc 'import sys, wording
sys.stdout.write(wording.Wording(sys.argv[1], wording.Language.PYTHON).text(sys.stdin.read()))' "$1"
}

# same_failure NAME CHECK C_EDIT PYTHON_EDIT
same_failure() {
    local suffix
    sed "$3" "$COURSE/$1/solution.c" >"assignments/$1.c"
    sed "$4" "$COURSE/$1/python/solution.py" >"assignments/$1.py"
    for suffix in c py; do
        run "$LAB" grade "$1" --build "$BUILD" --file "assignments/$1.$suffix" --only "$2" --json --diagram "$1-$suffix.html"
        json 'grade["stages"]' >"report.$suffix"
    done
    check "$2: both languages get the same report, but for the names" cmp <(in_python "$1" <report.c) report.py
    check "$2: and the same diagram" cmp <(in_python "$1" <"$1-c.html") "$1-py.html"
}
same_failure quorum new_then_old 's/if (linearizable &&/if (false \&\&/' 's/if linearizable and/if False and/'
same_failure raft vote_survives 's/save_ballot(r, m->term, from)/r->ballot.voted_for = from/' \
    's/self.save_ballot(term, sender)/self.voted_for = sender/'
exits "files in both languages need a choice" 2 'add --c or --python' grade
exits "a Python Raft is plotted" 0 'The plot is in' \
    "$LAB" plot raft --build "$BUILD" --file "$COURSE/raft/python/solution.py" --out plot.svg

if PYTHONPATH=$TOP/scripts/lab python3 -Bc 'import sandbox; exit(bool(sandbox.why_unavailable()))'; then
    mkdir -p class/{right,reads}
    cp "$COURSE/merkle/python/solution.py" class/right/merkle.py
    cp "$COURSE/merkle/python/merkle_api.py" class/right/
    echo "exec(open('$PWD/class/right/merkle.py').read())" >class/reads/merkle.py
    check "class grades Python" "$LAB" class class merkle --secret autumn --out results --build "$BUILD"
    check "Gradescope gets full marks from the sandbox" grep -q '^  "score": 100' results/reports/right/merkle/results.json
    check "the sandbox hides another student's file" grep -q FileNotFoundError results/reports/reads/report.html
else
    skip "class grades Python" "bubblewrap does not work here"
fi
check "marks and hints need no processes" env PYTHONPATH="$TOP/scripts/lab" python3 -BSc '
import sys, grade, report
assert "subprocess" not in sys.modules'
done_testing
