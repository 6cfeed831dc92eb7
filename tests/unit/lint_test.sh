#!/usr/bin/env bash
# Plants one defect for each tool of `make lint` in a small tree, and checks that lint.sh reports it.
set -euo pipefail
cd "$(dirname "$0")/../.."

tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
cases=0 failures=0
export KV_LINT_CACHE='' # The linters must really run. cache_test.sh tests the cache.

# lint_case TITLE FILE CONTENT STATUS PATTERN: with only FILE in the tree, lint.sh exits with STATUS and prints PATTERN.
lint_case() {
    local title=$1 file=$2 content=$3 expected=$4 pattern=$5 status=0 output
    rm -rf "${tree:?}"/*
    mkdir -p "$tree/scripts/check" "$tree/${file%/*}"
    printf '%s\n' '# exempt' src/old.c scripts/old.py >"$tree/scripts/check/lint-exempt.txt"
    printf '%s\n' "$content" >"$tree/$file"
    output=$(scripts/check/lint.sh --dir "$tree" 2>&1) || status=$?
    cases=$((cases + 1))
    if [ "$status" = "$expected" ] && grep -q -- "$pattern" <<<"$output"; then
        echo "ok $cases - $title"
    else
        echo "not ok $cases - $title"
        printf '# exit status %s\n%s\n' "$status" "$output"
        failures=$((failures + 1))
    fi
}

double_free=$'#include <stdlib.h>\nstatic inline void f(void *p) { free(p); free(p); }'
untyped=$'def twice(n):\n    return 2 * n'

lint_case "correct C passes" src/new.c 'int f(int n) { return n + 1; }' 0 'no findings in 1 C and 0 Python'
lint_case "a double free fails" src/new.c "$double_free" 1 'new.c:2:.*unix.Malloc'
lint_case "a double free in a header fails" include/new.h "$double_free" 1 'new.h:2:.*unix.Malloc'
lint_case "a double free in a test fails" tests/unit/new_test.c "$double_free" 1 'FAIL clang-tidy tests/unit/new_test.c'
lint_case "an exempt C file is skipped" src/old.c "$double_free" 0 'no findings in 0 C'
lint_case "an exempt name in another directory is checked" src/new/old.c "$double_free" 1 'src/old.c was moved'
lint_case "an unused import in a test fails" tests/new.py 'import os' 1 'new.py:1:1: F401'
lint_case "a Python script without an extension is checked" tests/new $'#!/usr/bin/env python3\nimport os' 1 F401
lint_case "an exempt Python file is skipped" scripts/old.py 'import os' 0 'and 0 Python'
lint_case "Python without types fails outside tests/" scripts/new.py "$untyped" 1 'no-untyped-def'
lint_case "Python without types passes in tests/" tests/new.py "$untyped" 0 'and 1 Python'

echo "1..$cases"
[ "$failures" = 0 ]
