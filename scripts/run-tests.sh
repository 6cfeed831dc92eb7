#!/usr/bin/env bash
# Runs tests and sums them up; `make test`, `make test-all`, `make unit` and `make cluster-test` call it. --help says how.
#
# One line per executable. Cases inside are counted from what it prints: cmocka's summary, or TAP lines
# (`ok N - text`, `not ok N - text`, `# SKIP reason`). An executable that ends badly without naming a failed case,
# or that claims success without having run a case it planned, counts as one failed. So does a test without any case.
set -euo pipefail
cd "$(dirname "$0")/.."

usage() {
    cat <<'TEXT'
usage: scripts/run-tests.sh [--build DIR] [--mode MODE] [--match PATTERN] test|all|checks|lint|unit|fuzz|sim|cluster

Runs a group of tests and prints one line per test program. The last line gives the totals.

  test      the group of `make test`: the release build, the reference check, the unit tests except the slowest,
            and the simulator and cluster tests that have the line `# make test`
  all       the group of `make test-all`: every test, with the unit tests in both the release and the asan build.
            Tests that `test` has just passed on the same sources are not repeated
  checks    shellcheck, include directions, references in comments and docs, purity of the core library, formatting
  lint      the test that `make lint` finds planted defects
  unit      the programs DIR/MODE/tests/unit/*_test
  fuzz      every harness in tests/fuzz, each for $FUZZ_SECONDS seconds (default 8), four in parallel
  sim       tests/sim/*_test.sh
  cluster   tests/cluster/*/*_test.sh, four in parallel. Their data is in /dev/shm if 2 GiB are free there; set $KV_TMP
            to use another directory

Options:

  --build DIR       the Makefile's build directory (default build)
  --mode MODE       the build to test (default release)
  --match PATTERN   run only the tests whose name contains this glob pattern

A script in tests/sim or tests/cluster can have these comment lines:

  # make test               `make test` runs the script; without this line only `make test-all` does
  # modes: release asan     `all` runs the script in these builds (default release)
  # long                    the script starts before the others
  # alone                   the cluster test runs after the others, because their load would change its result
  # waits                   the cluster test mostly waits, so `all` runs it while the sanitizer builds compile

With CI=true, a skipped case fails unless tests/allowed-skips.txt lists it.

Tests find the programs in $KV_BIN, the word list in $KV_WORDS and the services file in $KV_SERVICES. The logs are kept
in DIR/MODE/log/.
TEXT
}

BUILD=build MODE=release MATCH='' WHAT=''
while [ $# -gt 0 ]; do
    case $1 in
    --build) BUILD=$2; shift 2 ;;
    --mode) MODE=$2; shift 2 ;;
    --match) MATCH=$2; shift 2 ;;
    --help) usage; exit 0 ;;
    test | all | checks | lint | unit | fuzz | sim | cluster) WHAT=$1; shift ;;
    *) usage >&2; echo "run-tests.sh: unknown argument '$1'" >&2; exit 2 ;;
    esac
done
[ -n "$WHAT" ] || { usage >&2; exit 2; }

FUZZ_SECONDS=${FUZZ_SECONDS:-8}
FUZZ_JOBS=4    # each has its time, whatever it gets done in it
SMALL_JOBS=3   # checks, simulations and unit tests: some wait for a disk
CLUSTER_JOBS=4 # five take as long: then no processor is idle
TIMEOUT_S=1500 # of a test that hangs; no other comes near it, on any machine
[ -z "${KV_LONG:-}" ] || TIMEOUT_S=3600
SHOWN_LINES=120
ALLOWED_SKIPS=tests/allowed-skips.txt
# Each of these takes over 10 s, so `test` leaves them to `all`.
SLOW_UNIT_TESTS='^(store_(full|journal|mend|power)|uv_(twin|rows)|cmd_check|sim_(form|change|purge)|client_random)_test$'

RESULTS=$(mktemp -d)
FAILURES=$(mktemp) # These are repeated at the end, because the middle of a long log is easily missed.
trap 'rm -rf "$RESULTS" "$FAILURES"' EXIT

# `test` leaves here what passed, and of which sources, so that `all` need not run it again.
PASSED=$BUILD/passed
BEFORE= # where `all` finds it
sources() {
    find src include proto tests scripts docs README.md Makefile .clang-format -type f -print0 | LC_ALL=C sort -z | xargs -0 sha1sum | sha1sum
}

# A failed test must end in a report, not in a silent half.
export ASAN_OPTIONS=${ASAN_OPTIONS:-detect_leaks=1}
export UBSAN_OPTIONS=${UBSAN_OPTIONS:-print_stacktrace=1}
export TSAN_OPTIONS=${TSAN_OPTIONS:-ignore_noninstrumented_modules=1}

# first_of FILE...: prints the first that exists, or the first.
first_of() {
    local file
    for file; do [ ! -e "$file" ] || { echo "$file"; return; }; done
    echo "$1"
}

# The tests' real input, where apt or `deps.sh --user` puts it.
KV_WORDS=$(first_of /usr/share/dict/american-english "$PWD/.deps/usr/share/dict/american-english" /usr/share/dict/words)
KV_SERVICES=$(first_of /etc/services "$PWD/.deps/etc/services")
export KV_WORDS KV_SERVICES

# count_cases LOG: prints "passed failed skipped planned", 0 planned when it did not say.
count_cases() {
    awk '
        /^\[.*: (Running )?[0-9]+ test\(s\)/ { sub(/\] .*: /, "] ") } # Since 1.1.6, cmocka names the group here.
        /^\[  PASSED  \] [0-9]+ test\(s\)/ { passed += $4 }
        /^\[  FAILED  \] [0-9]+ test\(s\)/ { failed += $4 }
        /^\[  SKIPPED \] [0-9]+ test\(s\)/ { skipped += $4 }
        /^\[==========\] Running [0-9]+ test\(s\)/ { planned += $3 }
        /^ok [0-9]/ { if (/# SKIP/) tap_skipped++; else tap_passed++ }
        /^not ok [0-9]/ { tap_failed++ }
        /^1\.\.[0-9]+$/ { tap_planned += substr($0, 4) }
        END {
            if (planned) print passed + 0, failed + 0, skipped + 0, planned
            else print tap_passed + 0, tap_failed + 0, tap_skipped + 0, tap_planned + 0
        }' "$1"
}

# failure_of LOG: the failed cases with what they say, or else the end of the log.
failure_of() {
    if grep -q '^not ok [0-9]' "$1"; then
        awk '/^(not )?ok [0-9]/ { shown = /^not/ } shown' "$1" | head -n "$SHOWN_LINES"
    else
        tail -n "$SHOWN_LINES" "$1"
    fi
}

# skips_of LOG: prints the skipped cases.
skips_of() { awk '/^ok [0-9].*# SKIP|^\[  SKIPPED \] / && !/ test\(s\)/ && !seen[$0]++' "$1"; }

# may_skip NAME: whether that test may skip all the cases on standard input.
may_skip() {
    [ "${CI:-}" != true ] || [ "$(sed "s|^|$1: |" | grep -cvEf <(grep '^[^#]' $ALLOWED_SKIPS))" = 0 ]
}

# run_one NAME TIMEOUT_S COMMAND...: runs it, prints its line, leaves its counts in $RESULTS.
run_one() {
    local name=$1 limit=$2 log status=0 start end passed failed skipped planned verdict=ok why='' cases
    [ -z "$BEFORE" ] || [ ! -e "$BEFORE/$MODE-${name//\//_}" ] || return 0
    shift 2
    log=$BUILD/$MODE/log/${name//\//_}.log
    [ -d "${log%/*}" ] || mkdir -p "${log%/*}"
    start=${EPOCHREALTIME/[.,]/}
    timeout --kill-after=10 "$limit" "$@" >"$log" 2>&1 </dev/null || status=$?
    end=${EPOCHREALTIME/[.,]/}
    read -r passed failed skipped planned < <(count_cases "$log")
    cases=$((passed + failed + skipped))
    if [ "$status" = 124 ] || [ "$status" = 137 ]; then
        failed=$((failed + 1)) why="not done after $limit s"
    elif [ "$status" != 0 ] && [ "$failed" = 0 ]; then
        failed=1 why="exit $status"
    elif [ "$cases" -lt "$planned" ]; then
        failed=$((failed + 1)) why="$cases of $planned cases ran"
    elif [ "$skipped" != 0 ] && ! may_skip "$name" <<<"$(skips_of "$log")"; then
        failed=$((failed + 1)) why="a skip is not in $ALLOWED_SKIPS"
    elif grep -aqE '^[^# ]+: line [0-9]+: .*: command not found$' "$log"; then
        failed=$((failed + 1)) why="a command was not found" # It may be a misspelt check, which would never fail.
    elif [ "$cases" = 0 ] && [[ $name == *_test ]]; then
        failed=1 why="no case ran"
    elif [ "$cases" = 0 ]; then
        passed=1 # a check: it has one answer, its exit status
    fi
    [ "$failed" = 0 ] || verdict=FAIL
    echo "$passed $failed $skipped" >"$RESULTS/$MODE-${name//\//_}"
    local seconds=$(((end - start) / 10000)) line
    line=$(printf '%-4s %-8s %-40s %5d cases %4d.%02d s  %s' "$verdict" "$MODE" "$name" \
        $((passed + failed + skipped)) $((seconds / 100)) $((seconds % 100)) "$why")
    [ "$skipped" = 0 ] || line+=$'\n'$(skips_of "$log" | sed 's/^/     /')
    [ "$failed" = 0 ] || line+=$'\n'$(failure_of "$log" | sed 's/^/     | /')
    printf '%s\n' "$line"
    [ "$failed" = 0 ] || head -n 6 <<<"$line" | cut -c 1-200 >>"$FAILURES"
}

# A check whose tool is not here is skipped with the reason, never passed.
skip_one() {
    local verdict=skip counts='0 0 1'
    may_skip "$1" <<<"$2" || verdict=FAIL counts='0 1 0'
    printf '%s %-8s %-40s %s\n' $verdict "$MODE" "$1" "$2"
    echo "$counts" >"$RESULTS/$MODE-${1//\//_}"
}

# in_slots SLOTS COMMAND...: in the background, as soon as fewer than that many run.
in_slots() {
    local slots=$1
    shift
    while [ "$(jobs -rp | wc -l)" -ge "$slots" ]; do wait -n || true; done
    "$@" &
}

wanted() {
    # shellcheck disable=SC2053 # MATCH is a glob
    [ -z "$MATCH" ] || [[ $1 == *$MATCH* ]]
}

# marked FILE MARK: whether a test's script has such a line.
marked() { grep -q "^# $2\>" "$1"; }

# make_for MODE TARGET...: not a child of the make that called us: it has its own -j, and sees packages that were
# just installed.
make_for() {
    env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL make -j"$(nproc)" MODE="$1" BUILD="$BUILD" "${@:2}"
}

run_build() { # MODE TARGET...
    MODE=$1
    echo "== build $MODE"
    if make_for "$@"; then
        echo "1 0 0" >"$RESULTS/build-$MODE"
    else
        echo "FAIL build $MODE"
        echo "0 1 0" >"$RESULTS/build-$MODE"
        return 1
    fi
}

# Side by side; the caller waits for them.
run_checks() {
    MODE=checks
    # Following lib.sh from every cluster test takes minutes. Without it, shellcheck cannot tell which variables are set or
    # used, so only `make test-long` checks those in the cluster tests.
    local core=$BUILD/release/libcore.a scripts follow=('--exclude=SC1091,SC2034,SC2154')
    [ -z "${KV_LONG:-}" ] || follow=(-x)
    if wanted shellcheck; then
        if command -v shellcheck >/dev/null; then
            mapfile -t scripts < <(find .ci/run scripts tests -name run -o -name '*.sh' ! -path 'tests/cluster/*/*_test.sh' | sort)
            in_slots $SMALL_JOBS run_one shellcheck "$TIMEOUT_S" shellcheck -x --severity=warning "${scripts[@]}"
            in_slots $SMALL_JOBS run_one shellcheck_tests "$TIMEOUT_S" shellcheck --severity=warning "${follow[@]}" tests/cluster/*/*_test.sh
        else
            skip_one shellcheck "shellcheck is not installed"
        fi
    fi
    ! wanted includes || in_slots $SMALL_JOBS run_one includes "$TIMEOUT_S" scripts/check/check-includes.sh
    ! wanted references || in_slots $SMALL_JOBS run_one references "$TIMEOUT_S" scripts/check/check-references.sh
    ! wanted checks_test || in_slots $SMALL_JOBS run_one checks_test "$TIMEOUT_S" tests/unit/checks_test.sh
    if wanted eslint && [ -e "$BUILD/node/node_modules/eslint" ]; then
        in_slots $SMALL_JOBS run_one eslint "$TIMEOUT_S" "$BUILD/node/node_modules/.bin/eslint" --config tests/gate/eslint.config.mjs src/gate/lab/page src/course/playground/page tests/gate
    elif wanted eslint; then
        skip_one eslint "scripts/deps.sh --web installs it"
    fi
    [ ! -e "$core" ] || ! wanted purity || in_slots $SMALL_JOBS run_one purity "$TIMEOUT_S" scripts/check/check-purity.sh "$core"
    if wanted format; then
        if "$(command -v clang-format-14 || echo clang-format)" --version 2>/dev/null | grep -q 'version 14\.'; then
            in_slots $SMALL_JOBS run_one format "$TIMEOUT_S" make fmt-check
        else
            skip_one format "clang-format 14 is not installed; others format differently"
        fi
    fi
}

# Side by side, from the last name to the first: uv_ and sim_ take long, base_ nothing, so that no core is left
# waiting at the end. The caller waits for them.
run_unit() {
    MODE=$1
    local tests=("$BUILD/$MODE"/tests/unit/*_test) prefix=() i name
    [ "$MODE" != tsan ] || prefix=(setarch -R) # its shadow memory and address randomisation collide on some kernels
    for ((i = ${#tests[@]} - 1; i >= 0; i--)); do
        name=${tests[i]##*/}
        [[ $WHAT != test || ! $name =~ $SLOW_UNIT_TESTS ]] || continue
        # What is left of a test whose source is gone is no test.
        if [ -x "${tests[i]}" ] && wanted "$name" && [ -n "$(find tests/unit -name "$name.c")" ]; then
            in_slots $SMALL_JOBS run_one "$name" "$TIMEOUT_S" "${prefix[@]}" "${tests[i]}"
        fi
    done
}

# One harness: what it does not survive is in its log and in BUILD/fuzz/.
fuzz_one() {
    local name=$1 seeds=tests/fuzz/corpus/$1 seconds=$FUZZ_SECONDS
    [[ $name != dns_* ]] || seconds=$((3 * seconds)) # its input comes from anywhere
    mkdir -p "$BUILD/fuzz/corpus/$name"
    run_one "fuzz/$name" "$TIMEOUT_S" "$BUILD/fuzz/tests/fuzz/$name" -max_total_time="$seconds" \
        -rss_limit_mb=1024 -print_final_stats=1 -artifact_prefix="$BUILD/fuzz/$name-" \
        "$BUILD/fuzz/corpus/$name" "$seeds"
}

# build_fuzz: false, with the reason, when there is nothing to run.
build_fuzz() {
    MODE=fuzz
    if ! echo 'int LLVMFuzzerTestOneInput(void){return 0;}' | clang -fsanitize=fuzzer -x c - -o "$RESULTS/probe" 2>/dev/null; then
        skip_one fuzz "needs clang with libFuzzer (Debian: clang, libclang-rt-dev)"
        return 1
    fi
    rm -f "$RESULTS/probe"
    run_build fuzz CC=clang fuzzers
}

# run_fuzz JOBS: so many harnesses at a time.
run_fuzz() {
    local jobs=$1 source name
    MODE=fuzz
    echo "== fuzzers, $FUZZ_SECONDS s each, those of DNS three times as long"
    for source in tests/fuzz/*_fuzz.c; do
        name=$(basename "$source" .c)
        ! wanted "$name" || in_slots "$jobs" fuzz_one "$name"
    done
    wait
}

# run_scripts MODE TIMEOUT_S FILE...: one after the other.
run_scripts() {
    local limit=$2 script name
    MODE=$1
    shift 2
    KV_BIN=$(cd "$BUILD/$MODE" && pwd) || return 0
    export KV_BIN KV_MODE=$MODE
    for script; do
        name=${script#tests/}
        name=${name%.sh}
        if [ -e "$script" ] && wanted "$name" && { [ "$WHAT" != test ] || marked "$script" 'make test'; }; then
            run_one "$name" "$limit" "$script"
        fi
    done
}

# Where the clusters in lanes have their data: in memory, if there is room (they use half a GiB). Twenty nodes that sync
# all the time wait for the disk and not for what is tested.
lane_data() {
    local dir=/dev/shm free_mib
    free_mib=$(df -m --output=avail $dir 2>/dev/null | tail -n 1)
    [ "$(stat -f -c %T $dir 2>/dev/null)" = tmpfs ] && [ -w $dir ] && [ "${free_mib:-0}" -ge 2048 ] && echo $dir
}

# run_lanes JOBS MODE:FILE...: so many at a time, each with ports of its own: a test may kill all its nodes, and nobody else
# may take their ports meanwhile. They lie below those that Linux gives to clients, and are whole ranges of ports.sh, so
# that a test which needs more meets the locks of the next lane.
run_lanes() {
    local jobs=$1 job l lane=()
    shift
    for job; do
        while :; do
            for ((l = 0; l < jobs; l++)); do
                if [ -z "${lane[l]:-}" ] || ! kill -0 "${lane[l]}" 2>/dev/null; then break 2; fi
            done
            wait -n || true
        done
        KV_BASE_FROM=$((7600 + l * 13 * 400)) run_scripts "${job%%:*}" "$TIMEOUT_S" "${job#*:}" &
        lane[l]=$!
    done
    for l in "${lane[@]}"; do wait "$l" || true; done
}

# Side by side; the caller waits for them.
run_sim() {
    local script
    for script in tests/sim/*_test.sh; do in_slots $SMALL_JOBS run_scripts "$1" "$TIMEOUT_S" "$script"; done
}

# runs_in MODE FILE: whether `all` runs a cluster test in that build.
runs_in() {
    if marked "$2" modes; then grep -qE "^# modes:.*\<$1\>" "$2"; else [ "$1" = release ]; fi
}

# run_cluster MODE...
run_cluster() {
    local mode script long=() short=() alone=()
    for mode; do
        for script in tests/cluster/*/*_test.sh; do
            if [ "$WHAT" = all ] && { ! runs_in "$mode" "$script" || marked "$script" waits; }; then
                continue
            elif [ "$WHAT" = test ] && ! marked "$script" 'make test'; then
                continue
            elif marked "$script" alone; then
                alone+=("$mode:$script")
            elif marked "$script" long; then
                long+=("$mode:$script")
            else
                short+=("$mode:$script")
            fi
        done
    done
    KV_TMP=${KV_TMP-$(lane_data || true)} run_lanes $CLUSTER_JOBS "${long[@]}" "${short[@]}"
    KV_TMP=${KV_TMP-$(lane_data || true)} run_lanes 1 "${alone[@]}"
}

run_waiting() {
    local script waiting=()
    for script in tests/cluster/*/*_test.sh; do ! marked "$script" waits || waiting+=("release:$script"); done
    KV_TMP=${KV_TMP-$(lane_data || true)} run_lanes $CLUSTER_JOBS "${waiting[@]}"
}

begin=$SECONDS
case $WHAT in
checks)
    run_checks
    wait
    ;;
lint) MODE=checks run_one lint_test "$TIMEOUT_S" tests/unit/lint_test.sh ;;
unit)
    run_unit "$MODE"
    wait
    ;;
fuzz) ! build_fuzz || run_fuzz $FUZZ_JOBS ;;
sim)
    run_sim "$MODE"
    wait
    ;;
cluster) run_cluster "$MODE" ;;
test)
    rm -rf "$PASSED"
    hash=$(sources)
    if run_build release all tools; then
        echo "== clusters of real nodes, while the unit tests compile"
        run_cluster release &
        if run_build release tests; then
            MODE=checks run_one references "$TIMEOUT_S" scripts/check/check-references.sh
            wait
            echo "== simulations, unit tests"
            run_sim release
            run_unit release
        fi
        wait
    fi
    mkdir -p "$PASSED"
    grep -lE '^[0-9]+ 0 ' -r "$RESULTS" | xargs -r cp -t "$PASSED"
    rm -f "$PASSED"/build-*
    echo "$hash" >"$PASSED/sources"
    ;;
all)
    if [ "$(cat "$PASSED/sources" 2>/dev/null)" = "$(sources)" ]; then
        BEFORE=$PASSED
        echo "== not run again: $(($(find "$PASSED" -type f | wc -l) - 1)) tests that \`make test\` has passed on the same sources"
    fi
    built=() fuzzers='' tsan=''
    ! run_build release all tests || built+=(release)
    [ ${#built[@]} = 0 ] || run_waiting &
    ! run_build asan all tests || built+=(asan)
    ! run_build tsan "$BUILD"/tsan/{kvd,kvcli,kvbench} || tsan=built
    run_build debug "$BUILD/debug/kvsim" || true # whose traces are compared
    run_build mutants "$BUILD/mutants/kvsim" || true # which an exercise runs, and would build on one processor
    ! build_fuzz || fuzzers=built
    wait
    echo "== checks, simulations, unit tests"
    run_checks
    [[ " ${built[*]} " != *" release "* ]] || run_sim release
    for mode in "${built[@]}"; do run_unit "$mode"; done
    wait
    [ -z "$fuzzers" ] || run_fuzz $FUZZ_JOBS
    echo "== clusters of real nodes"
    run_cluster ${tsan:+tsan} "${built[@]}"
    rm -rf "$PASSED"
    ;;
esac

[ ! -s "$FAILURES" ] || { echo "== the failed tests"; cat "$FAILURES"; }
echo "== $((SECONDS - begin)) s"
find "$RESULTS" -type f -exec cat {} + | awk '
    { passed += $1; failed += $2; skipped += $3 }
    END {
        printf "%d passed, %d failed", passed, failed
        if (skipped) printf ", %d skipped", skipped
        printf "\n"
        exit (failed > 0 || passed == 0)
    }'
