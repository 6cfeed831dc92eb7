#!/usr/bin/env bash
# The table of `make test-for` is complete. In a small tree, test-for.sh runs the right tests and finds the gaps of a table.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=tap.sh
. tests/unit/tap.sh

expect "the table is complete" 0 '^$' scripts/check/test-for.sh --check

tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
mkdir -p "$tree"/{src/{ring/inner,wire},include,proto,docs,scripts/check,tests/{unit/{ring,wire},sim,cluster/store}}
cp --parents scripts/run-tests.sh scripts/check/{test-for,results}.sh "$tree"
cd "$tree"
touch src/{ring/{ring,inner/inner},wire/wire}.c tests/unit/{ring/ring_{table_test,support},wire/wire_frame_test}.c tests/cluster/load.py
for test in sim/seeds cluster/store/{kill,all_kill}; do install /dev/stdin tests/${test}_test.sh <<<$'#!/bin/sh\necho ok 1'; done
echo '# load.py' >>tests/cluster/store/all_kill_test.sh
printf 'all tools build/release/kvsim:\n\t@:\nbuild/%%:\n\tinstall -D tests/sim/seeds_test.sh $@\n' >Makefile
echo /build/ >.gitignore
cat >tests/test-for.txt <<'TABLE'
src/ring        unit/ring/* sim/seeds cluster/store/kill
src/ring/inner  sim/seeds
src/wire        unit/wire/*
scripts         checks
tests           checks
TABLE
git init -q
git add .
git -c user.name=test -c user.email=test@example.org -c commit.gpgsign=false commit -qm 'A small tree'

test_for() { scripts/check/test-for.sh "$@"; }
list() { test_for --list "$@" | xargs; }

expect "a file has the tests of its folder" 0 '^cluster/store/kill sim/seeds unit/ring/ring_table$' list src/ring/ring.c
expect "the longest path applies" 0 '^sim/seeds$' list "$PWD/src/ring/inner/inner.c"
expect "a folder has the tests of its files" 0 '^unit/wire/wire_frame$' list src/wire/
expect "a test runs itself" 0 '^cluster/store/kill$' list tests/cluster/store/kill_test.sh
expect "a helper of unit tests runs those of its folder" 0 '^unit/ring/ring_table$' list tests/unit/ring/ring_support.c
expect "another helper runs the tests that name it" 0 '^checks cluster/store/all_kill$' list tests/cluster/load.py
expect "a misspelt file is refused" 2 "no file 'src/rign.c'" list src/rign.c
expect "the selected tests are built and run, and no others" 0 'ring_table_test.*sim/seeds_test.*store/kill_test.*[^0-9]3 passed, 0 failed$' \
    test_for src/ring/ring.c

expect "a clean checkout needs a file" 2 'no uncommitted changes' list
rm src/wire/wire.c
touch src/ring/inner/new.c
expect "otherwise the uncommitted changes count" 0 '^sim/seeds unit/wire/wire_frame$' list
echo 'exit 1' >>tests/sim/seeds_test.sh
expect "a failed test fails the run" 1 'FAIL.*sim/seeds_test' test_for src/ring/inner

expect "the small table is complete" 0 '^$' test_for --check
mkdir src/new tests/unit/new
touch src/new/new.c tests/unit/new/new_test.c
rm -r src/wire tests/cluster/store/kill_test.sh
expect "a folder without a row fails" 1 'no row applies to src/new/' test_for --check
expect "so does a unit test without a row" 1 'no row names the test unit/new/new' test_for --check
expect "a row without a folder" 1 'no file or folder src/wire' test_for --check
expect "and a pattern without a test" 1 'cluster/store/kill in the row src/ring matches no test' test_for --check
done_testing
