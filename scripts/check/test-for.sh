#!/usr/bin/env bash
# Selects the tests that guard some files, from the table tests/test-for.txt, and builds and runs them.
set -euo pipefail
shopt -s extglob
export LC_ALL=C.UTF-8
cd "$(dirname "$0")/../.."

usage() {
    cat <<'TEXT'
usage: scripts/check/test-for.sh [--build DIR] [--mode MODE] [--list] [PATH...]
       scripts/check/test-for.sh --check

Runs the unit tests, simulations and cluster tests that guard the files or folders PATH. Without PATH, it runs those for the
uncommitted changes. The table tests/test-for.txt assigns the tests. `make test-for FILE="PATH..."` calls this script.

  --build DIR   the Makefile's build directory (default build)
  --mode MODE   the build to test (default release)
  --list        only print the names of the tests
  --check       check that the table is complete, and that each of its paths and patterns matches something
TEXT
}

TABLE=tests/test-for.txt
COVERED=(src include proto scripts tests docs)
GROUP='@(checks|lint|spec|corpus)'

build=build mode=release action=run paths=()
while [ $# -gt 0 ]; do
    case $1 in
    --build) build=${2:?--build needs a directory}; shift ;;
    --mode) mode=${2:?--mode needs a mode}; shift ;;
    --list | --check) action=${1#--} ;;
    --help) usage; exit 0 ;;
    -*) echo "test-for.sh: unknown option '$1'; see --help" >&2; exit 2 ;;
    *) paths+=("$1") ;;
    esac
    shift
done

declare -A ROW
while read -r path patterns; do
    [[ -z $path || $path == '#'* ]] || ROW[$path]=$patterns
done <$TABLE
# A test is named here by its path below tests/, without the ending.
mapfile -t TESTS < <(find tests -path 'tests/unit/*_test.c' -o -path 'tests/sim/*_test.sh' -o -path 'tests/cluster/*/*_test.sh' |
    sed -E 's/^tests\///; s/_test\.(c|sh)$//' | sort)

# find_row PATH: sets $row to the path of the row that applies, or leaves it empty. The row of a folder also applies to the
# file of the same name, as that of scripts/deps does to scripts/deps.sh.
find_row() {
    row=${1%.+([a-z])}
    while [ -n "$row" ] && [ -z "${ROW[$row]+listed}" ]; do
        [[ $row == */* ]] && row=${row%/*} || row=''
    done
}

# matching PATTERN: prints the tests, or the group.
matching() {
    local test
    # shellcheck disable=SC2053 # These are patterns.
    if [[ $1 == $GROUP ]]; then echo "$1"; else for test in "${TESTS[@]}"; do [[ $test != $1 ]] || echo "$test"; done; fi
}

# naming FILE: prints the tests that name the file, except those that only `make test-long` runs.
naming() {
    { grep -rlwF --include='*_test.c' --include='*_test.sh' -e "${1##*/}" tests/{unit/*/,sim,cluster} || true; } |
        { xargs -r grep -L '^# modes: none' || true; } | sed -E 's/^tests\///; s/_test\.(c|sh)$//'
}

tests_for() { # FILE
    local row pattern patterns test=${1#tests/}
    test=${test%_test.@(c|sh)}
    if [[ " ${TESTS[*]} " == *" $test "* ]]; then
        echo "$test"
        return
    fi
    find_row "$1"
    if [ -z "$row" ]; then
        echo "test-for.sh: $TABLE has no row for $1" >&2
        return
    fi
    read -ra patterns <<<"${ROW[$row]}"
    [[ $1 != tests/unit/*/* ]] || patterns=("${test%/*}/*") # A helper serves the unit tests of its folder.
    [[ $1 != tests/unit/@(lint|cache)_test.sh ]] || patterns=(lint)
    for pattern in "${patterns[@]}"; do matching "$pattern"; done
    [[ $1 != @(tests|docs)/* || $1 == tests/fuzz/* || $row == "${1%.*}" ]] || naming "$1"
}

check_table() {
    local file row pattern patterns found named=''
    while IFS= read -r file; do
        find_row "$file"
        [ -n "$row" ] || echo "$TABLE: no row applies to ${file%/*}/; add one with the tests that guard that folder"
    done < <(find "${COVERED[@]}" -type f ! -path '*/corpus/*')
    for row in "${!ROW[@]}"; do
        [ -e "$row" ] || compgen -G "$row.*" >/dev/null || echo "$TABLE: there is no file or folder $row; update its row"
        read -ra patterns <<<"${ROW[$row]}"
        [ ${#patterns[@]} -gt 0 ] || echo "$TABLE: the row $row names no test"
        for pattern in "${patterns[@]}"; do
            found=$(matching "$pattern")
            [ -n "$found" ] || echo "$TABLE: $pattern in the row $row matches no test"
            named+=$found$'\n'
        done
    done
    comm -23 <(matching 'unit/*') <(sort -u <<<"$named") | sed "s|.*|$TABLE: no row names the test &; add its folder to a row|"
}

if [ "$action" = check ]; then
    ! check_table | sort -u | grep .
    exit
fi

files=()
for path in "${paths[@]}"; do
    [ -e "$path" ] || { echo "test-for.sh: there is no file '$path'; give its path from the top of the repository" >&2; exit 2; }
    mapfile -t -O ${#files[@]} files < <(find "$(realpath --relative-to=. "$path")" -type f)
done
if [ ${#paths[@]} = 0 ]; then
    changes=$(git diff --name-only --no-renames HEAD && git ls-files --others --exclude-standard)
    [ -n "$changes" ] || { echo 'test-for.sh: there are no uncommitted changes; name files with make test-for FILE="PATH..."' >&2; exit 2; }
    mapfile -t files <<<"$changes"
fi
selected=$(for file in "${files[@]}"; do tests_for "$file"; done | sort -u)
[ -n "$selected" ] || { echo "test-for.sh: no test guards these files" >&2; exit 2; }
[ "$action" = run ] || { echo "$selected"; exit; }

names=() targets=() kinds=()
for test in $selected; do
    case $test in
    unit/*) names+=("${test##*/}_test") targets+=("$build/$mode/tests/unit/${test##*/}_test") ;;
    sim/*) names+=("${test}_test") targets+=("$build/$mode/kvsim") ;;
    cluster/*) names+=("${test}_test") targets+=(all tools) ;;
    corpus) targets+=(fuzzers) ;;
    esac
done
for kind in unit corpus checks lint sim spec cluster; do # The fastest come first, because a failure ends the run.
    ! grep -q "^$kind\>" <<<"$selected" || kinds+=("$kind")
done
unset MAKEFLAGS MFLAGS MAKELEVEL
[ ${#targets[@]} = 0 ] || make -s -j"$(nproc)" MODE="$mode" BUILD="$build" "${targets[@]}"
exec scripts/run-tests.sh --build "$build" --mode "$mode" --only "${names[*]}" "${kinds[@]}"
