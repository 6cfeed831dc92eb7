#!/usr/bin/env bash
# The starter repository is complete, gives nothing away, and states the marking scheme that the grader applies.
# KV_LONG=1 builds it from nothing, and grades every reference solution in it.
# modes: none
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

STARTER="$TMP/my course"
exits "export writes a repository" 0 'git init' "$TOP/scripts/lab.sh" export "$STARTER"
exits "export overwrites nothing" 2 'already exists' "$TOP/scripts/lab.sh" export "$STARTER"
cd "$STARTER" || die "the repository exists"

lacks "it has no solutions, mistakes, lazy submissions, answers, tests or history" '' \
    find . -name 'solution*' -o -name 'mistakes*' -o -name 'lazy*' -o -name answers.md -o -name tests -o -name .git
lacks "it lacks the pages for Gureum's developers" '' find docs -name contributing.md -o -path docs/course/internals.md
# The repository omits most of the source, so other references are dead, and the script exits with 1.
dead_references() { "$TOP/scripts/check/check-references.sh" . || [ $? = 1 ]; }
lacks "its links lead to pages that it has" '^README|^docs/course/|^docs/.*no (section|file .*\.md)' dead_references
check "the dev container has its files" python3 -c '
import json, os
os.chdir(".devcontainer")
build = json.load(open("devcontainer.json"))["build"]
assert os.path.isfile(build["dockerfile"]) and os.path.isfile(build["context"] + "/deps.sh")'
exits "verify explains that it needs the solutions" 2 "teacher's repository" scripts/lab.sh verify
exits "a starting point comes only from the teacher" 2 'ask your teacher' scripts/lab.sh start dynamo --stage 2

check "the marking scheme agrees with the grader" env PYTHONPATH=scripts/lab python3 -Bc '
import re, assignment, grade, report
page = open("docs/course/teaching.md").read()
claims = [f"| {a.name} | {a.weight:g} | the grader |" for a in assignment.all_assignments()]
claims += [f"| {report.TITLES[stage]} | {points} |" for stage, points in grade.WEIGHTS.items()]
claims += [f"a pass needs {grade.PASS_SCORE}.", f"caps the score at {grade.UNSAFE_SCORE_MAX}."]
for claim in claims:
    assert claim in page, claim
courses = [re.findall(r"([\d.]+) \| the (?:grader|teacher) \|", table) for table in page.split("| Part of the ")[1:]]
assert [sum(map(float, weights)) for weights in courses] == [100, 100]'

for manifest in "$TOP"/src/course/*/assignment.ini; do
    name=$(basename "$(dirname "$manifest")")
    check "$name: the README links to its handout" grep -qF "(docs/course/assignments/$name.md)" README.md
    [ -n "${KV_LONG:-}" ] || continue
    check "$name: a student can start" scripts/lab.sh start "$name"
    cp "$TOP/src/course/$name/solution.c" "assignments/$name.c" 2>/dev/null ||
        cp "$TOP/src/course/$name/python/solution.py" "assignments/$name.py"
    exits "$name: the repository builds and grades on its own" 0 'Score: 100' \
        scripts/lab.sh grade "$name" --student s1 --time-factor "$PATIENCE"
done
if [ -n "${KV_LONG:-}" ]; then
    check "a student can start in Python" scripts/lab.sh start merkle --python
    cp "$TOP/src/course/merkle/python/solution.py" assignments/merkle.py
    exits "the repository grades Python on its own" 0 'Score: 100' scripts/lab.sh grade merkle --python
fi
check "make finds every source of the grader and the nodes" \
    make -n -f scripts/lab/course.mk ASSIGNMENT=quorum course-runner course-programs
done_testing
