#!/usr/bin/env bash
# Runs tests and sums them up; `make test`, `make test-all`, `make unit` and `make cluster-test` call it. --help says how.
set -euo pipefail
export LC_ALL=C.UTF-8 # Bash, mawk and sort would otherwise use a decimal comma in some locales.
cd "$(dirname "$0")/.."

usage() {
    cat <<'TEXT'
usage: scripts/run-tests.sh [--build DIR] [--mode MODE] [--match PATTERN] [--only NAMES] GROUP...

Runs groups of tests, and stops after the first group with a failure. It prints one line per test program, and the totals
in the last line.

The group `all` is `make test-all`. It consists of these stages. Each stage builds what it needs, so it can run without
the others:

  packages     installs what the other stages need
  test         the group of `make test`: the release build, the reference check, the unit tests except the slowest,
               and the simulator and cluster tests that have the line `# make test`
  sources      the groups `checks` and `lint`, and the analysers of `make lint`
  build        every build that the later stages use
  offline      the purity and the call cycles of the objects, `make spec`, the unit tests in the release and asan builds,
               and the fuzz corpus in the asan build
  alone        the cluster tests that have the line `# alone`, one after the other; if `simulations` follows, that stage
               begins in the idle time, and so does the `make spec` of `offline`
  simulations  tests/sim/*_test.sh
  together     the other cluster tests, several in parallel

The other groups expect that the programs have been built:

  checks    shellcheck, eslint, include directions, references in comments and docs, formatting, the table of `make test-for`
  lint      the tests that `make lint` finds planted defects, and that the caches hide none
  spec      the models of consensus, as in `make spec`
  unit      the programs DIR/MODE/tests/unit/*_test
  fuzz      every harness in tests/fuzz, each for $FUZZ_SECONDS seconds (default 8), four in parallel, in a build of its own
  corpus    every harness in tests/fuzz, once on its corpus
  sim       tests/sim/*_test.sh
  cluster   tests/cluster/*/*_test.sh, all in the build of --mode

Options:

  --build DIR       the Makefile's build directory (default build)
  --mode MODE       the build to test (default release)
  --match PATTERN   run only the tests whose name contains this glob pattern
  --only NAMES      of the groups unit, sim and cluster, run only the tests with these full names, which spaces separate

A script in tests/sim or tests/cluster can have these comment lines:

  # make test               `make test` runs the script
  # modes: release asan     `all` runs the cluster test in these builds (default release); `none` leaves it to `make test-long`
  # long                    the script starts before the others
  # alone                   no other test competes with this cluster test, because the load would change its result
  # time-limit: SECONDS     the script may take longer than the usual limit

Clusters keep their data in /dev/shm if 2 GiB are free there and programs may run there.
Set $KV_TMP to use another directory.

Calls that name the same directory in $KV_RESULTS form one run: they repeat no stage and no test, and their totals add up.

With CI=true, a skipped case fails unless tests/allowed-skips.txt lists it.

Tests find the programs in $KV_BIN, the word list in $KV_WORDS and the services file in $KV_SERVICES. The logs are kept
in DIR/MODE/log/.
TEXT
}

STAGES=(packages test sources build offline alone simulations together)
BUILD=build MODE=release MATCH='' ONLY='' groups=()
while [ $# -gt 0 ]; do
    case $1 in
    --build) BUILD=$2; shift 2 ;;
    --mode) MODE=$2; shift 2 ;;
    --match) MATCH=$2; shift 2 ;;
    --only) ONLY=$2; shift 2 ;;
    --help) usage; exit 0 ;;
    all) groups+=("${STAGES[@]}"); shift ;;
    checks | lint | spec | unit | fuzz | corpus | sim | cluster) groups+=("$1"); shift ;;
    *)
        [[ " ${STAGES[*]} " == *" $1 "* ]] || { usage >&2; echo "run-tests.sh: unknown argument '$1'" >&2; exit 2; }
        groups+=("$1")
        shift
        ;;
    esac
done
[ ${#groups[@]} -gt 0 ] || { usage >&2; exit 2; }

FUZZ_SECONDS=${FUZZ_SECONDS:-8}
FUZZ_JOBS=4    # each has its time, whatever it gets done in it
SMALL_JOBS=3   # checks, simulations and unit tests: some wait for a disk
IDLE_JOBS=2    # simulations beside the cluster tests that run alone
CLUSTER_JOBS=6 # Many cluster tests mostly wait, so fewer would leave one of two processors idle.
# With huge pages, compilers and analysers spend less of their short lives in page faults.
COMPILER_MALLOC=glibc.malloc.hugetlb=1:glibc.malloc.top_pad=16777216
# Each of these takes over 10 s, so `test` leaves them to `offline`, and only `make test-long` runs them with ASan.
SLOW_UNIT_TESTS='^(store_(full|index|journal|mend|power)|uv_(twin|rows)|cmd_check|sim_(form|change|purge)|client_random)_test$'
# Each of these sleeps for over 10 s, so it starts first and takes no slot.
SLEEPING_UNIT_TESTS=(uv_shell_test client_shell_test)

RESULTS=${KV_RESULTS:-$(mktemp -d)}
[ -n "${KV_RESULTS:-}" ] || trap 'rm -rf "$RESULTS"' EXIT
unset KV_RESULTS # A test may call this script, and must not add to this run.
mkdir -p "$RESULTS"/{begun,tests}
# shellcheck source=scripts/check/results.sh
. scripts/check/results.sh

# Each make has its own -j, and sees the packages that were just installed.
unset MAKEFLAGS MFLAGS MAKELEVEL
export -n MODE
[ ! -d .deps/run ] || PATH=$PWD/.deps/run:$PATH

# A version manager such as pyenv puts a script in front of Python, which more than doubles the cost of each start.
if python=$(command -v python3) && [[ $python = */shims/* ]] && python=$(python3 -c 'import sys; print(sys.executable)'); then
    [ "${python%/*}" -ef /usr/bin ] || PATH=${python%/*}:$PATH
fi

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

# in_slots SLOTS COMMAND...: in the background, as soon as fewer than that many jobs run beside SLEEPING_JOB.
SLEEPING_JOB=
in_slots() {
    local slots=$1
    shift
    while [ "$(jobs -rp | grep -cvx "$SLEEPING_JOB")" -ge "$slots" ]; do wait -n || true; done
    "$@" &
}

wanted() {
    [[ -z $ONLY || $group != @(unit|sim|cluster) || " $ONLY " == *" $1 "* ]] || return 1
    # shellcheck disable=SC2053 # MATCH is a glob
    [ -z "$MATCH" ] || { [[ $1 == *$MATCH* ]] && : >"$RESULTS/matched"; }
}

has_group() { [[ " ${groups[*]} " == *" $1 "* ]]; }

# marked FILE MARK: whether a test's script has such a line.
marked() { grep -q "^# $2\>" "$1"; }

# run_build MODE NAME TARGET...: a run builds each NAME of a MODE only once.
run_build() {
    local MODE=$1
    [ -e "$(result_of "build/$2")" ] || echo "building the $2 in $BUILD/$MODE ..."
    run_one "build/$2" make -j"$(nproc)" MODE="$MODE" BUILD="$BUILD" "${@:3}"
}

# build_release COMMIT PROGRAM...
build_release() { MODE=$1 run_one build/programs scripts/check/build-release.sh "$BUILD" "$@"; }

# Most files have no planted bug, not even in a header, so the planted-bug build takes their objects from the release build.
reuse_release_objects() (
    make -s MODE=mutants BUILD="$BUILD" "$BUILD/mutants/compile.flags"
    planted=$(grep -rl MUTANT src | grep -vx src/base/mutant.h)
    cd "$BUILD/release" || return
    mapfile -t rules < <(grep -rLF --include='*.d' "$planted" obj/src)
    cp -u --parents "${rules[@]}" "${rules[@]/%.d/.o}" ../mutants
)

# needs BUILD...: fails if one of these builds, or anything before them, has failed. `mutants` must follow `release`.
needs() {
    local what
    local -x GLIBC_TUNABLES=$COMPILER_MALLOC
    for what; do
        ! has_failures || return
        case $what in
        release | asan) run_build "$what" programs all tools ;;
        release-tests) run_build release tests tests ;;
        asan-tests) run_build asan tests tests fuzzers ;;
        tsan) run_build tsan programs "$BUILD"/tsan/{kvd,kvcli,kvbench} ;;
        mutants)
            reuse_release_objects
            run_build mutants programs "$BUILD"/mutants/{kvsim,tests/unit/store_index_test}
            ;;
        fuzz) run_build fuzz tests CC=clang-22 fuzzers ;;
        released) build_release previous kvd kvcli kvgate kvdns kvbench libkv.a ;;
        esac
    done
    ! has_failures
}

# Side by side; the caller waits for them.
run_checks() {
    local MODE=checks
    # Following lib.sh from every cluster test takes minutes. Without it, shellcheck cannot tell which variables are set or
    # used, so only `make test-long` checks those in the cluster tests.
    local scripts cached=(scripts/check/cached-lint.py --language shell) follow=('--exclude=SC1091,SC2034,SC2154')
    [ -z "${KV_LONG:-}" ] || follow=(-x)
    if wanted shellcheck; then
        if command -v shellcheck >/dev/null; then
            mapfile -t scripts < <(find .ci/run scripts tests -name run -o -name '*.sh' ! -path 'tests/cluster/*/*_test.sh' | sort)
            in_slots $SMALL_JOBS run_one shellcheck "${cached[@]}" "${scripts[@]}" -- shellcheck --norc --severity=warning -x {}
            in_slots $SMALL_JOBS run_one shellcheck_tests "${cached[@]}" tests/cluster/*/*_test.sh -- \
                shellcheck --norc --severity=warning "${follow[@]}" {}
        else
            skip_one shellcheck "shellcheck is not installed"
        fi
    fi
    ! wanted includes || in_slots $SMALL_JOBS run_one includes scripts/check/check-includes.sh
    ! wanted references || in_slots $SMALL_JOBS run_one references scripts/check/check-references.sh
    ! wanted checks_test || in_slots $SMALL_JOBS run_one checks_test tests/unit/checks_test.sh
    ! wanted test_for_test || in_slots $SMALL_JOBS run_one test_for_test tests/unit/test_for_test.sh
    if wanted eslint && [ -e "$BUILD/node/node_modules/eslint" ]; then
        in_slots $SMALL_JOBS run_one eslint "$BUILD/node/node_modules/.bin/eslint" --config tests/gate/eslint.config.mjs src/gate/lab/page src/course/{playground,editor,lesson,dynamo/runtime}/page scripts/manual tests/gate
    elif wanted eslint; then
        skip_one eslint "scripts/deps.sh --web installs it"
    fi
    if wanted format; then
        if command -v clang-format-22 >/dev/null; then
            in_slots $SMALL_JOBS run_one format make fmt-check
        else
            skip_one format "clang-format-22 is not installed; others format differently"
        fi
    fi
}

has_unit_test() { wanted "$1" && [ -x "$BUILD/$MODE/tests/unit/$1" ]; }

# Side by side, from the last name to the first: uv_ and sim_ take long, base_ nothing, so that no core is left
# waiting at the end. The caller waits for them.
run_unit() {
    local MODE=$1
    local prefix=() name
    [ "$MODE" != tsan ] || prefix=(setarch -R) # its shadow memory and address randomisation collide on some kernels
    for name in "${SLEEPING_UNIT_TESTS[@]}"; do
        ! has_unit_test "$name" || run_one "$name" "${prefix[@]}" "$BUILD/$MODE/tests/unit/$name"
    done &
    SLEEPING_JOB=$!
    for name in $(find tests/unit -name '*_test.c' -printf '%f\n' | sed 's/\.c$//' | sort -r); do
        [[ $group/$MODE != @(test/*|offline/asan) || ! $name =~ $SLOW_UNIT_TESTS ]] || continue
        [[ " ${SLEEPING_UNIT_TESTS[*]} " != *" $name "* ]] || continue
        ! has_unit_test "$name" || in_slots $SMALL_JOBS run_one "$name" "${prefix[@]}" "$BUILD/$MODE/tests/unit/$name"
    done
}

# One harness: what it does not survive is in its log and in BUILD/fuzz/.
fuzz_one() {
    local name=$1 seeds=tests/fuzz/corpus/$1 seconds=$FUZZ_SECONDS
    [[ $name != dns_* ]] || seconds=$((3 * seconds)) # its input comes from anywhere
    mkdir -p "$BUILD/fuzz/corpus/$name"
    run_one "fuzz/$name" "$BUILD/fuzz/tests/fuzz/$name" -max_total_time="$seconds" \
        -rss_limit_mb=1024 -print_final_stats=1 -artifact_prefix="$BUILD/fuzz/$name-" \
        "$BUILD/fuzz/corpus/$name" "$seeds"
}

# build_fuzz: false, with the reason, when there is nothing to run.
build_fuzz() {
    local MODE=fuzz
    if ! echo 'int LLVMFuzzerTestOneInput(void){return 0;}' | clang-22 -fsanitize=fuzzer -x c - -o "$RESULTS/probe" 2>/dev/null; then
        skip_one fuzz "needs clang-22 with libFuzzer (Debian: clang-22, libclang-rt-22-dev)"
        return 1
    fi
    rm -f "$RESULTS/probe"
    needs fuzz
}

# run_fuzz JOBS: so many harnesses at a time.
run_fuzz() {
    local jobs=$1 source name
    local MODE=fuzz
    echo "== fuzzers, $FUZZ_SECONDS s each, those of DNS three times as long"
    for source in tests/fuzz/*_fuzz.c; do
        name=$(basename "$source" .c)
        ! wanted "$name" || in_slots "$jobs" fuzz_one "$name"
    done
    wait
}

# Side by side; the caller waits for them.
replay_corpus() {
    local MODE=$1 source name
    for source in tests/fuzz/*_fuzz.c; do
        name=$(basename "$source" .c)
        ! wanted "$name" || in_slots $SMALL_JOBS run_one "fuzz/$name" "$BUILD/$MODE/tests/fuzz/$name" "tests/fuzz/corpus/$name"/*
    done
}

name_of() { local name=${1#tests/}; echo "${name%.sh}"; }

run_script() { # MODE FILE [WRAPPER]
    local MODE=$1 TIMEOUT_S=$TIMEOUT_S
    ! marked "$2" time-limit || TIMEOUT_S=$(sed -n 's/^# time-limit: //p' "$2")
    KV_BIN=$(realpath -m "$BUILD/$MODE") KV_MODE=$MODE run_one "$(name_of "$2")" "${@:3}" "$2"
}

# selected FILE...: prints the scripts that the group runs, the long ones first.
selected() {
    local script
    for script in $(grep -l '^# long\>' "$@") $(grep -L '^# long\>' "$@"); do
        if wanted "$(name_of "$script")" && { [ "$group" != test ] || marked "$script" 'make test'; }; then echo "$script"; fi
    done
}

# Where the clusters in lanes have their data: in memory, if there is room (they use half a GiB). Twenty nodes that sync
# all the time wait for the disk and not for what is tested.
lane_data() {
    local dir=/dev/shm free_mib
    # Tests keep programs beside their data, and Docker mounts the directory with noexec.
    [[ $(findmnt -no OPTIONS -T $dir 2>/dev/null | tail -n 1) != *noexec* ]] || return 1
    free_mib=$(df -m --output=avail $dir 2>/dev/null | tail -n 1)
    [ "$(stat -f -c %T $dir 2>/dev/null)" = tmpfs ] && [ -w $dir ] && [ "${free_mib:-0}" -ge 2048 ] && echo $dir
}

# run_lanes JOBS MODE:FILE...: so many at a time, each with ports of its own: a test may kill all its nodes, and nobody else
# may take their ports meanwhile. They lie below those that Linux gives to clients, and are whole ranges of ports.sh, so
# that a test which needs more meets the locks of the next lane.
run_lanes() {
    local jobs=$1 job l lane=()
    local -x KV_TMP=${KV_TMP-$(lane_data || true)}
    shift
    for job; do
        while :; do
            for ((l = 0; l < jobs; l++)); do
                if [ -z "${lane[l]:-}" ] || ! kill -0 "${lane[l]}" 2>/dev/null; then break 2; fi
            done
            wait -n || true
        done
        KV_BASE_FROM=$((7600 + l * 10 * 400)) run_script "${job%%:*}" "${job#*:}" &
        lane[l]=$!
    done
    for l in "${lane[@]}"; do wait "$l" || true; done
}

# Side by side; the caller waits for them.
run_sim() {
    local script
    for script in $(selected tests/sim/*_test.sh); do in_slots $SMALL_JOBS run_script "$1" "$script"; done
}

run_sim_when_idle() {
    local script
    # nproc obeys this variable, so the models take one slot.
    ! has_group offline || OMP_NUM_THREADS=1 MODE=checks run_one spec scripts/check/when-idle.sh tests/spec/check.sh &
    for script in $(selected tests/sim/*_test.sh); do in_slots $IDLE_JOBS run_script release "$script" scripts/check/when-idle.sh; done
    wait
}

# modes_of FILE: prints the builds in which `all` runs a cluster test.
modes_of() {
    if marked "$1" modes; then sed -n '/^# modes: none/d; s/^# modes://p' "$1"; else echo release; fi
}

# run_cluster alone|together [MODE]: without MODE, each test runs in the builds that it names.
run_cluster() {
    local script mode kind lanes=$CLUSTER_JOBS queue=()
    [ "$1" != alone ] || lanes=1
    for script in $(selected tests/cluster/*/*_test.sh); do
        marked "$script" alone && kind=alone || kind=together
        [ "$kind" = "$1" ] || continue
        for mode in ${2:-$(modes_of "$script")}; do queue+=("$mode:$script"); done
    done
    run_lanes "$lanes" "${queue[@]}"
}

# ---- groups ----

install_optional() { scripts/deps.sh "--$1" || echo "the tests that need scripts/deps.sh --$1 are skipped"; }

group_packages() {
    local extra
    scripts/deps.sh --test-all --lint || { record packages 0 1 0 0 "FAIL scripts/deps.sh --test-all --lint"; return; }
    record packages 1 0 0 0 "ok   the required packages are installed"
    install_optional web
    # Each of these is unpacked in a directory of its own, so they need no lock of apt.
    for extra in dns-servers prometheus locales; do install_optional $extra & done
}

group_sources() {
    local MODE=checks
    GLIBC_TUNABLES=$COMPILER_MALLOC run_one analysers make BUILD="$BUILD" lint-files &
    group_lint &
    group_checks
}

group_build() { needs release release-tests asan asan-tests tsan mutants released || true; }

group_test() {
    needs release || return 0
    run_cluster together release & # The clusters mostly wait, so the unit tests compile meanwhile.
    needs release-tests || return 0
    MODE=checks run_one references scripts/check/check-references.sh
    run_sim release
    run_unit release
}

group_offline() {
    needs release release-tests asan asan-tests || return 0
    [[ " ${groups[*]} " == *" offline alone simulations "* ]] || group_spec & # Otherwise the models wait for idle time.
    MODE=checks run_one purity scripts/check/check-purity.sh "$BUILD/release/libcore.a"
    MODE=checks run_one cycles scripts/check/check-cycles.py "$BUILD/release/obj"
    run_unit release
    run_unit asan
    replay_corpus asan
}

# The chaos test takes the load average for overload, and that average remembers the previous stage for a while.
group_alone() {
    local load deadline
    needs release || return 0
    if has_group simulations; then
        needs asan mutants || return 0
        run_sim_when_idle &
    fi
    deadline=$((SECONDS + 60))
    while read -r load _ </proc/loadavg && ((${load%.*} >= $(nproc) + IDLE_JOBS && SECONDS < deadline)); do sleep 1; done
    run_cluster alone
}

group_simulations() { ! needs release asan mutants || run_sim release; }

group_together() {
    needs release asan tsan mutants released || return 0
    KV_PLAIN_CLI=$(realpath "$BUILD/release/kvcli") run_cluster together
}

group_lint() {
    local MODE=checks
    run_one lint_test tests/unit/lint_test.sh &
    run_one cache_test tests/unit/cache_test.sh
    wait $!
}

group_spec() { MODE=checks run_one spec tests/spec/check.sh; }
group_corpus() { replay_corpus "$MODE"; }
group_checks() { run_checks; }
group_unit() { run_unit "$MODE"; }
group_fuzz() { ! build_fuzz || run_fuzz $FUZZ_JOBS; }
group_sim() { run_sim "$MODE"; }
group_cluster() { run_cluster together "$MODE"; run_cluster alone "$MODE"; }

for group in "${groups[@]}"; do
    ! has_failures || break
    ! grep -qs "^$group " "$RESULTS/stages" || continue
    echo "== $group"
    begin=$SECONDS idle=$(idle_seconds)
    "group_$group"
    wait
    fail_unjudged
    echo "$group $((SECONDS - begin)) $(($(idle_seconds) - idle))" >>"$RESULTS/stages"
done

if [[ -n $MATCH && ! -e $RESULTS/matched ]] && ! has_failures; then
    print_nearest "$MATCH" >&2
    exit 1
fi
if [ "$(wc -l <"$RESULTS/stages")" -gt 1 ]; then print_times; else echo "== $SECONDS s"; fi
print_totals
