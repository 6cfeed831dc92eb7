#!/usr/bin/env bash
# The helpers of the tests can fail: each gets a wrong or missing result here, and must report it.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../pages.sh
. "$(dirname "$0")/../pages.sh"

rejects() { matches "$1" '(^|[[:space:]])not ok' "$("${@:2}")"; }
accepts() { equals "$1" ok "$("${@:2}" | grep -oE '^(not )?ok' | sort -u)"; }

# ---- lib.sh ----

equals "failures_of adds the failures" 5 "$(failures_of '{"phase":"run","ops":9,"failures":{"timeout":2,"unavailable":3}}')"
equals "failures_of finds none in a good report" 0 "$(failures_of '{"phase":"run","ops":9,"failures":{}}')"
rejects "a missing report is not free of failures" equals '' 0 "$(failures_of '')"
rejects "nor is a run without operations" equals '' 0 "$(failures_of '{"phase":"run","ops":0,"failures":{}}')"
rejects "the total of no counters is not 0" equals '' 0 "$(add_up </dev/null)"
PATIENCE=0 rejects "await fails if its condition never holds" await 1 false
accepts "tap passes a case on" tap echo 'ok - fine'
rejects "tap requires a case" tap true
rejects "tap sees a numbered failure" tap printf 'ok - fine\nnot ok 2 - wrong\n'
rejects "tap sees a last line without a newline" tap printf 'ok - fine\nnot ok - wrong'

printf 'level=info a\nlevel=error b\n' >"$TMP/log"
: >"$TMP/empty"
accepts "lacks passes a log without the pattern" lacks '' 'level=(warn|debug)' cat "$TMP/log"
rejects "lacks finds the pattern" lacks '' 'level=(warn|error)' cat "$TMP/log"
rejects "also among binary data" lacks '' secret printf '\0\377secret'
rejects "lacks needs the log" lacks '' level=warn cat "$TMP/missing"
rejects "and each of several logs" lacks '' level=warn cat "$TMP/log" "$TMP/missing"
rejects "and a line in it" lacks '' level=warn cat "$TMP/empty"
rejects "an unset variable has no line either" lacks '' level=warn echo ''
rejects "lacks reports a malformed pattern" lacks '' '(' cat "$TMP/log"
accepts "lacks passes its flags to grep" lacks '' -v ^level cat "$TMP/log"
rejects "which then decide" lacks '' -v ^level=info cat "$TMP/log"
rejects "a pattern may begin with a dash" lacks '' --force echo 'use --force'
accepts "the empty pattern accepts silence" lacks '' '' cat "$TMP/empty"
rejects "but no output" lacks '' '' cat "$TMP/log"
rejects "and no failure" lacks '' '' false
accepts "a search may find nothing" lacks '' '' grep level=warn "$TMP/log"
rejects "if its file exists" lacks '' '' grep level=warn "$TMP/missing"
DIR=$TMP/missing rejects "a cluster without logs is not free of errors" lacks '' '' logged_errors

lacks "tests use lacks instead of comparing a file's lines with an empty string" "equals .* (''|\"\") \"\\$\\((awk|cat|find|grep|ls|sed|tail) " \
    grep -rh --include='*.sh' --exclude=lib.sh equals "$TOP/tests/cluster"
lacks "no test ignores the result of within at its top level" -vE '\|\||&&|\\$' grep -hE '^within ' "$TOP"/tests/cluster/*/*_test.sh

# ---- pages.sh ----

KV_BASE_PORT=20000
page() { # COMMAND LINE...
    { echo; printf '    %s\n' "\$ $1" "${@:2}"; } >"$TMP/page.md"
    follow "$TMP/page.md"
}
accepts "a page may show another duration, version and base port" \
    page 'echo 12 us 01a2b9b0a90f0000-2503515d6ed8a787 127.0.0.1:20001' '3456 us 01a29c5e7c4f0000-9f2d2b4c0c6a1d11 127.0.0.1:7601'
rejects "but not another status code" page 'echo 204' 412
rejects "nor another balance" page 'echo alice 70, bob 0' 'alice 70, bob 30'
rejects "nor another address" page 'echo 10.0.0.8' 10.0.0.7
rejects "nor another node's port" page 'echo 127.0.0.1:20002' 127.0.0.1:7601
rejects "a command of a page must succeed" page 'echo a; false' a
accepts "unless the page states its status" page 'echo a; false  # exit status 1' a
rejects "which it must then have" page 'echo a  # exit status 1' a

# ---- run-tests.sh ----

mkdir -p "$TMP/tree"/{scripts/check,tests/{sim,spec},build/release}
cp "$TOP/scripts/run-tests.sh" "$TMP/tree/scripts/"
cp "$TOP/scripts/check/results.sh" "$TMP/tree/scripts/check/"
printf '# A comment.\n\n^sim/planted_test: .*# SKIP allowed\n' >"$TMP/tree/tests/allowed-skips.txt"
runner() { # CI LINE...: runs a test that prints these lines.
    printf '%s\n' '#!/bin/sh' 'cat <<END' "${@:2}" END >"$TMP/tree/tests/sim/planted_test.sh"
    chmod +x "$TMP/tree/tests/sim/planted_test.sh"
    CI=$1 "$TMP/tree/scripts/run-tests.sh" sim ${NEXT_GROUP:+"$NEXT_GROUP"}
}
exits "a test without cases fails" 1 'no case ran' runner ''
exits "a misspelt check fails" 1 'a command was not found' runner '' 'ok 1 - a' 'a_test.sh: line 7: equal: command not found'
exits "a failure shows the error of a background job" 1 'not ok 2.*earlier: load: TIMEOUT' runner '' 'load: TIMEOUT' 'ok 1 - a' 'not ok 2 - b'
mapfile -t explanation < <(seq -f '# Line %g explains the failure.' 5000)
exits "a failure counts, however long its explanation is" 1 '1 passed, 1 failed$' runner '' 'ok 1 - a' 'not ok 2 - b' "${explanation[@]}"
# The runner's job is the parent of `timeout`, which is the parent of the test.
exits "a test counts as failed if its job dies before the verdict" 1 'planted_test.*no verdict.*0 passed, 1 failed' \
    runner '' 'ok 1 - a' '$(kill -KILL "$(cut -d " " -f 4 /proc/$PPID/stat)")'
exits "a user's run may skip a case" 0 '1 passed, 0 failed, 1 skipped' runner '' 'ok 1 - a' 'ok 2 - b # SKIP no tool'
exits "CI may not" 1 'allowed-skips.txt.*no tool' runner true 'ok 1 - a' 'ok 2 - b # SKIP no tool'
exits "unless the skip is listed" 0 '1 skipped' runner true 'ok 1 - a' 'ok 2 - b # SKIP allowed'
for group in '' 'tests: '; do
    summary=("[==========] ${group}Running 3 test(s)." '[  PASSED  ] 2 test(s).' "[  SKIPPED ] ${group}1 test(s), listed below:" '[  SKIPPED ] b')
    exits "cmocka's summary is counted${group:+ with a group name}" 0 '2 passed, 0 failed, 1 skipped' runner '' "${summary[@]}"
    exits "and its skip fails in CI" 1 '2 passed, 1 failed' runner true "${summary[@]}"
done

install /dev/stdin "$TMP/tree/tests/spec/check.sh" <<<$'#!/bin/sh\necho "ok 1 - later"'
NEXT_GROUP=spec exits "a run of several stages ends with its times and totals" 0 \
    'the slowest tests.*planted_test.*the stages.* sim.* spec.*2 passed, 0 failed$' runner '' 'ok 1 - a'
NEXT_GROUP=spec exits "a failed stage ends the run" 1 'the failed tests.*not ok 1 - a.0 passed, 1 failed$' runner '' 'not ok 1 - a'
KV_RESULTS=$TMP/results must runner '' 'ok 1 - a'
KV_RESULTS=$TMP/results NEXT_GROUP=spec exits "a continued run repeats nothing, and counts everything" 0 '2 passed, 0 failed$' \
    runner '' 'not ok 1 - repeated'

exits "a pattern that matches no test names the nearest tests" 1 "has 'redis_atomc' in its name[^=]*=cluster/redis/redis_atomic_test" \
    "$TOP/scripts/run-tests.sh" --match redis_atomc unit
exits "and the command for a source file of that name" 1 'make test-for FILE=src/.*/atomicity.c' "$TOP/scripts/run-tests.sh" --match atomicity unit

stages=$(sed -n 's/^STAGES=(\(.*\))$/\1/p' "$TOP/scripts/run-tests.sh" | sed 's/packages //; s/build //; s/ /, /g')
check "the hosted workflow has a job for each stage with tests" grep -qF "stage: [${stages:?}]" "$TOP/.github/workflows/ci.yml"

exits "test-long.sh names its parts" 2 'the parts are: data .* sim-' "$TOP/scripts/check/test-long.sh" nonsense
done_testing
