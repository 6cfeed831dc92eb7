# shellcheck shell=bash
# Runs one test program, judges its output, and sums up a run. run-tests.sh sources this file, and sets BUILD, MODE and RESULTS.
#
# Cases are counted from what a program prints: cmocka's summary, or TAP lines (`ok N - text`, `not ok N - text`,
# `# SKIP reason`). A program that ends badly without naming a failed case, or that claims success without having run a case
# it planned, counts as one failed. So does a test without any case.
#
# The directory $RESULTS holds:
#   tests/MODE-NAME   "PASSED FAILED SKIPPED SECONDS MODE NAME" of each finished test
#   begun/MODE-NAME   "MODE NAME" of each test that has begun
#   failures          the first lines of each failure, because the middle of a long log is easily missed
#   stages            "NAME SECONDS IDLE_SECONDS" of each finished stage

TIMEOUT_S=1500 # of a test that hangs; no other comes near it, on any machine
[ -z "${KV_LONG:-}" ] || TIMEOUT_S=3600
SHOWN_LINES=120
SHOWN_SLOWEST=20
SHOWN_NEAREST=5
ALLOWED_SKIPS=tests/allowed-skips.txt

result_of() { echo "$RESULTS/tests/$MODE-${1//\//_}"; }

# record NAME PASSED FAILED SKIPPED SECONDS REPORT
record() {
    echo "$2 $3 $4 $5 $MODE $1" >"$(result_of "$1")"
    printf '%s\n' "$6"
    [ "$3" = 0 ] || head -n 6 <<<"$6" | cut -c 1-200 >>"$RESULTS/failures"
}

has_failures() { [ -s "$RESULTS/failures" ]; }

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

# failure_of LOG: the failed cases with what they say, or else the end of the log without make's progress. A background
# job that ends a test prints its error before the failed case, so the last such line is shown after that case.
failure_of() {
    if grep -q '^not ok [0-9]' "$1"; then
        awk '/^(not )?ok [0-9]/ { shown = /^not/ }
            shown { print; if (stray != "") print "#     earlier: " stray; stray = "" }
            !shown && !/^(ok [0-9]|#|1\.\.|$)/ { stray = $0 }' "$1" | sed -n "1,${SHOWN_LINES}p" # head would break the pipe.
    else
        sed -E '/^  (CC|AR|LD) /d' "$1" | tail -n "$SHOWN_LINES"
    fi
}

# skips_of LOG: prints the skipped cases.
skips_of() { awk '/^ok [0-9].*# SKIP|^\[  SKIPPED \] / && !/ test\(s\)/ && !seen[$0]++' "$1"; }

# may_skip NAME: whether that test may skip all the cases on standard input.
may_skip() {
    [ "${CI:-}" != true ] || [ "$(sed "s|^|$1: |" | grep -cvEf <(grep '^[^#]' $ALLOWED_SKIPS))" = 0 ]
}

# run_one NAME COMMAND...: runs the test and prints its line, unless an earlier stage has run it.
run_one() {
    local name=$1 log status=0 start end passed failed skipped planned verdict=ok why='' cases
    [ ! -e "$(result_of "$name")" ] || return 0
    shift
    echo "$MODE $name" >"$RESULTS/begun/$MODE-${name//\//_}"
    log=$BUILD/$MODE/log/${name//\//_}.log
    [ -d "${log%/*}" ] || mkdir -p "${log%/*}"
    start=${EPOCHREALTIME/[.,]/}
    timeout --kill-after=10 "$TIMEOUT_S" "$@" >"$log" 2>&1 </dev/null || status=$?
    end=${EPOCHREALTIME/[.,]/}
    read -r passed failed skipped planned < <(count_cases "$log")
    cases=$((passed + failed + skipped))
    if [ "$status" = 124 ] || [ "$status" = 137 ]; then
        failed=$((failed + 1)) why="not done after $TIMEOUT_S s"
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
    local seconds line
    printf -v seconds '%d.%02d' $(((end - start) / 1000000)) $(((end - start) / 10000 % 100))
    printf -v line '%-4s %-8s %-40s %5d cases %7s s  %s' "$verdict" "$MODE" "$name" $((passed + failed + skipped)) "$seconds" "$why"
    [ "$skipped" = 0 ] || line+=$'\n'$(skips_of "$log" | sed 's/^/     /')
    [ "$failed" = 0 ] || line+=$'\n'$(failure_of "$log" | sed 's/^/     | /')
    record "$name" "$passed" "$failed" "$skipped" "$seconds" "$line"
}

# Tests run in background jobs, whose exit status nobody sees. A job that dies must not take its test out of the totals.
fail_unjudged() {
    local MODE name
    while read -r MODE name; do
        [ -e "$(result_of "$name")" ] || record "$name" 0 1 0 0 "FAIL $MODE $name: its job ended with no verdict"
    done < <(find "$RESULTS/begun" -type f -exec cat {} +)
}

# A check whose tool is not here is skipped with the reason, never passed.
skip_one() {
    local verdict=skip failed=0
    may_skip "$1" <<<"$2" || verdict=FAIL failed=1
    record "$1" 0 $failed $((1 - failed)) 0 "$(printf '%s %-8s %-40s %s' $verdict "$MODE" "$1" "$2")"
}

all_results() { find "$RESULTS/tests" -type f -exec cat {} +; }

# Prints the time for which an average processor has been idle, or has waited for a disk, since the machine started.
idle_seconds() { awk '/^cpu[0-9]/ { ticks += $5 + $6; n++ } END { printf "%d\n", ticks / n / 100 }' /proc/stat; }

print_times() {
    echo "== the slowest tests"
    all_results | LC_ALL=C sort -k 4,4nr |
        awk -v most=$SHOWN_SLOWEST '$6 !~ /^build\// && ++shown <= most { printf "%6d s  %-8s %s\n", $4, $5, $6 }'
    echo "== the stages"
    awk '{ printf "%6d s  %-8s %5d s idle\n", $2, $1, $3; total += $2 } END { printf "%6d s  in all\n", total }' "$RESULTS/stages"
}

# print_nearest PATTERN: names the tests in which a part of the name has the smallest edit distance to the pattern.
print_nearest() {
    local word=${1//[^[:alnum:]_\/]/} file
    echo "No test of this group has '$1' in its name. The nearest names are:"
    find tests -name '*_test.c' -o -name '*_fuzz.c' -o -path 'tests/cluster/*_test.sh' -o -path 'tests/sim/*_test.sh' |
        awk -v word="$word" '
            function least(a, b) { return a < b ? a : b }
            function distance(name,    i, j, best, diagonal, above, column) {
                for (i = 0; i <= length(word); i++) column[i] = i
                best = length(word)
                for (j = 1; j <= length(name); j++) {
                    diagonal = 0
                    for (i = 1; i <= length(word); i++) {
                        above = column[i]
                        column[i] = least(diagonal + (substr(word, i, 1) != substr(name, j, 1)), least(above, column[i - 1]) + 1)
                        diagonal = above
                    }
                    best = least(best, column[length(word)])
                }
                return best
            }
            {
                name = $0
                sub(/\.(c|sh)$/, "", name)
                sub(/^tests\/(unit\/(.*\/)?|fuzz\/)?/, "", name)
                if (name ~ /^sim\//) command = "scripts/run-tests.sh sim --match "
                else command = "make " (name ~ /^cluster\// ? "cluster-test" : name ~ /_fuzz$/ ? "fuzz" : "unit") " T="
                print distance(name), length(name), command name
            }' | sort -k 1,1n -k 2,2n -k 3 | awk -v most=$SHOWN_NEAREST 'NR <= most { $1 = $2 = ""; print }'
    file=$(find src -name "*$word*.c" 2>/dev/null | sort | sed -n 1p)
    [ -z "$file" ] || echo "To run the tests that guard a source file, use: make test-for FILE=$file"
}

# Fails if a test has failed, or if none has passed.
print_totals() {
    ! has_failures || { echo "== the failed tests"; cat "$RESULTS/failures"; }
    all_results | awk '
        { passed += $1; failed += $2; skipped += $3 }
        END {
            printf "%d passed, %d failed", passed, failed
            if (skipped) printf ", %d skipped", skipped
            printf "\n"
            exit (failed > 0 || passed == 0)
        }'
}
