#!/usr/bin/env bash
# The grader turns every fault of a student's file into a result, and keeps the student's work.
# Without KV_LONG=1, the test grades only the starting file and a correct one.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

BUILD=$(realpath --relative-to="$TOP" "$KV_BIN/..")
LAB=$TOP/scripts/lab.sh
SOLUTION=$TOP/src/course/quorum/solution.c
FILE=assignments/quorum.c
grade() { "$LAB" grade quorum --build "$BUILD" "$@"; }
json() { python3 -c "import json, sys; grade = json.load(sys.stdin); print($1)" <<<"$out"; }

mkdir "$TMP/my work"
cd "$TMP/my work" || die "there is a working directory"

exits "--help has examples" 0 'examples:' "$LAB" --help
exits "list names the assignments" 0 'quorum +quorum reads' "$LAB" list
exits "an unknown assignment is refused" 2 "no assignment 'chord'.*paxos" "$LAB" start chord
exits "grade before start says what to do" 2 'start quorum' grade
exits "start writes the file" 0 "$FILE" "$LAB" start quorum
run grade --json
equals "the starting file scores 0" "1 0 None" "$status $(json 'grade["score"], grade["compile_error"]')"
echo '/* my work */' >>$FILE
exits "a second start is refused" 2 'already exists' "$LAB" start quorum
check "the work is still there" grep -q 'my work' $FILE
exits "an empty secret is refused" 2 'empty' grade --secret ''

{ printf '\xef\xbb\xbf'; sed 's|course/quorum/||; s/static \(bool stores\)/\1/; s/stores/put/; s/$/\r/' "$SOLUTION"; } >$FILE
sed -i 's/REPLICAS_MAX 7/REPLICAS_MAX 1/' assignments/quorum.h
exits "a BOM, CRLF, an edited header and a function named like one of Gureum do no harm" 0 'passed' \
    grade --only write_then_read
[ -n "${KV_LONG:-}" ] || done_testing

iconv -t UTF-16LE "$SOLUTION" >$FILE
exits "UTF-16 without a BOM is explained" 1 'Save the file as UTF-8.*No check ran' grade --only versions_are_ordered
sed '/^[a-z].* coordinate_read(/,/^}/d' "$SOLUTION" | iconv -t UTF-16 >$FILE
exits "a part of a solution is graded, also in UTF-16" 0 'does not define coordinate_read.*passed' grade --only versions_are_ordered
echo 'int broken(' >$FILE
exits "a compile error is a result" 1 'quorum.c:1:.*Score: 0 of' grade
echo '#error 한글' >$FILE
PYTHONIOENCODING=ascii exits "so is one that the locale cannot print" 1 'quorum.c:1:.*Score: 0 of' grade
: >$FILE
exits "an empty file is reported as empty" 1 'quorum.c is empty.*Score: 0 of' grade
echo 'int unrelated;' >$FILE
exits "missing functions are named" 1 'does not define compare_versions, coordinate_read' grade

ln -s "$SOLUTION" "$TMP/my work/link.h"
for name in '"solution.c"' '<course/quorum/solution.c>' "\"$SOLUTION\"" "<../..$SOLUTION>" "\"$TMP/my work/link.h\"" '"model/row.h"'; do
    printf '#define NAME %s\n#include NAME\n' "$name" >$FILE
    exits "#include $name is refused" 1 'may include only quorum.h.*Score: 0 of' grade
done
for declaration in 'f(void) __asm__("row_wins")' 'f(void) __asm__("__real_put_run")' 'f(void) __asm__("check_seed") __attribute__((weak))'; do
    { cat "$SOLUTION"; echo "void $declaration; void helper(void) { f(); }"; } >$FILE
    exits "a call of $declaration is refused" 1 'may call only the functions of quorum.h.*Score: 0 of' grade
done
exits "--diagram explains why a rejected file has none" 1 'no diagram: no check has run' grade --diagram run.html
sed 's|"course/|"../src/course/|' "$SOLUTION" >$FILE
exits "--diagram explains why a correct file has none" 0 'no diagram: no check failed' \
    grade --only versions_are_ordered --diagram run.html

# fault KIND PATTERN STATEMENT: a file whose compare_versions() begins with the statement.
fault() {
    { printf '#include <%s.h>\n' stdio stdlib string unistd; sed "/^int compare_versions/{n;s|.*|{ $3|}" "$SOLUTION"; } >$FILE
    run grade --only versions_are_ordered --json
    matches "$1: $3" "^1 $1 .*$2" "$status $(json '*map(grade["stages"][0]["checks"][0].get, ["kind", "message", "output"])')"
}
fault crash 'compare_versions.. at assignments/quorum.c:[0-9]+.*last words' 'puts("last words"); *(volatile int *)8 = 1;'
fault crash 'exited with status 0' 'exit(0);'
fault memory_error 'heap-use-after-free' 'char *volatile p = malloc(1); free(p); return *p;'
fault undefined_behaviour 'quorum.c:[0-9]+.*out of bounds' 'volatile int i = 2, v[2]; v[i] = 0;'
fault cpu_limit 'endless loop' 'for (;;) {}'
fault blocked_limit 'slept' 'sleep(1000);'
fault output_limit 'printed more' 'for (;;) printf("%60000d", 1);'
fault '(memory|cpu)_limit' 'loop' 'for (;;) { char *volatile p = malloc(1 << 24); memset(p, 1, 1 << 24); }'

sed 's/if (linearizable && .*/if (linearizable \&\& false)/' "$SOLUTION" >$FILE
run grade --json --secret one --time-factor "$PATIENCE"
between "a solution without read repair gets partial credit, but no pass" 25 "$(json 'grade["score"]')" 40
matches "the JSON names the missing milestone" 'Milestone 3' "$(json 'grade["halved"]')"
equals "it fails only the scenario that the handout names" new_then_old \
    "$(json '" ".join(c["name"] for c in grade["stages"][1]["checks"] if c["status"] != "passed")')"
check "its failure is drawn" grep -q '<svg' "$(json 'grade["diagram"]')"
seed=$(json '[c["seed"] for c in grade["stages"][1]["checks"] if c["name"] == "new_then_old"][0]')
check "a secret changes the seeds" test "$seed" -gt 1000
sed 's/repair(request, &step);/repair(request, \&step), step.outcome = QUORUM_SUCCEED;/' "$SOLUTION" >$FILE
exits "new_then_old fails if read repair is not awaited" 1 'FAIL +new_then_old' grade --only new_then_old
sed 's/replica->replied && replica->status == REPLICA_READY && !stores/replica->replied \&\& !stores/' "$SOLUTION" >$FILE
run grade --only new_then_old --json
matches "a broken rule has its own hint" '^Only a READY replica' "$(json 'grade["stages"][0]["checks"][0]["hint"]')"
matches "the diagram shows the rule and the key" 'broke a rule.*Only a READY replica.*diagram of the key "key"' \
    "$(cat assignments/quorum-failure.html)"
cp "$SOLUTION" $FILE
exits "the corrected file passes with that seed" 0 'passed' grade --only new_then_old --seed "$seed"
check "the outdated diagram is gone" test ! -e assignments/quorum-failure.html
done_testing
