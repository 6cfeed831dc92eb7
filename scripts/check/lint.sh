#!/usr/bin/env bash
# Static analysis of the C and Python files that were added after release 0.3.0. `make lint` runs this script.
set -euo pipefail

usage() {
    cat <<'TEXT'
usage: scripts/check/lint.sh [--dir DIR] [--match WORD] [-- COMPILER_FLAG...]

Checks every C and Python file that is not listed in scripts/check/lint-exempt.txt:

  clang-tidy   C sources and headers; each header must compile by itself
  flake8       Python
  mypy         Python outside tests/, in strict mode

Prints the findings and exits with status 1 if there are any. `make lint` installs the tools and supplies the compiler
flags; `make lint T=WORD` passes --match. A file that has passed is checked again only after a change to the file, its
dependencies, the tool or the flags; see scripts/check/cached-lint.py --help.

  --dir DIR      check the source tree in DIR instead of this repository
  --match WORD   check only the files whose path contains WORD
TEXT
}

# The disabled checks report idioms that are correct here: adjacent parameters of one type, assignments in conditions,
# products of small constants, switch cases with equal bodies, sizeof of a pointer in an array of pointers, and the C11
# Annex K functions, which glibc does not have.
TIDY_CHECKS=(
    '-*' 'clang-analyzer-*' 'bugprone-*' 'performance-*'
    misc-redundant-expression readability-misleading-indentation readability-duplicate-include
    readability-inconsistent-declaration-parameter-name
    -bugprone-easily-swappable-parameters -bugprone-assignment-in-if-condition -bugprone-reserved-identifier
    -bugprone-implicit-widening-of-multiplication-result -bugprone-branch-clone -bugprone-sizeof-expression
    -clang-analyzer-security.insecureAPI.DeprecatedOrUnsafeBufferHandling -clang-analyzer-optin.performance.Padding
    # These are for other languages and platforms. They find nothing in our C, but take a sixth of the time.
    '-clang-analyzer-'{'*osx','*cplusplus',webkit,fuchsia,nullability,optin.mpi}'.*'
    # These report container_of, allocations without a cast, increments that && sequences,
    # enums that hold flags, and dirfd, which cannot fail for an open directory.
    -bugprone-casting-through-void -bugprone-multi-level-implicit-pointer-conversion -bugprone-inc-dec-in-conditions
    -clang-analyzer-optin.core.EnumCastOutOfRange -clang-analyzer-unix.StdCLibraryFunctions
    # These report container_of again, an initialiser that leaves an enum unset, and every number that sscanf reads.
    -clang-analyzer-security.ArrayBound -bugprone-invalid-enum-default-initialization
    -bugprone-unchecked-string-to-number-conversion
)
# A failed cmocka assertion ends the test, but it is not declared noreturn. The analyzer would follow the path beyond it.
TEST_CHECKS=(
    -clang-analyzer-core.NullDereference -clang-analyzer-core.NonNullParamChecker -clang-analyzer-unix.Stream
    -bugprone-suspicious-realloc-usage
)
# The analyzer gives up on a function after this many states. Its default, which `make tidy` uses, takes four times as long.
ANALYZER_BUDGET=(-Xclang -analyzer-config -Xclang max-nodes=25000)
# The analyzer does not know the builtin behind C23's va_start, and would take every va_list for uninitialised.
KNOWN_VA_START=-D__builtin_c23_va_start=__builtin_va_start
PYTHON_COLUMNS=120
EXEMPT=scripts/check/lint-exempt.txt
CACHED=$(realpath "$(dirname "$0")/cached-lint.py")

dir=$(dirname "$0")/../.. match=''
while [ $# -gt 0 ]; do
    case $1 in
    --dir) dir=${2:?--dir needs a directory}; shift 2 ;;
    --match) match=${2?--match needs a word}; shift 2 ;;
    --help) usage; exit 0 ;;
    --) shift; break ;;
    *) usage >&2; echo "lint.sh: unknown argument '$1'" >&2; exit 2 ;;
    esac
done
compiler_flags=("$@")
cd "$dir"
export LC_ALL=C

tidy=clang-tidy-22 # Other versions have other checks.
for tool in "$tidy" flake8 mypy; do
    command -v "$tool" >/dev/null || { echo "lint.sh: $tool is not installed; run scripts/deps.sh --lint" >&2; exit 1; }
done
[ -r $EXEMPT ] || { echo "lint.sh: cannot read $EXEMPT in $PWD" >&2; exit 1; }

# Python scripts need not have an extension, so they are also recognised by their first line.
source_files() {
    local top file
    for top in src include tests scripts docs .ci; do
        [ ! -d $top ] || find $top -type f ! -path '*/corpus/*' \( -name '*.[ch]' -o -name '*.py' -o ! -name '*.*' \)
    done | while IFS= read -r file; do
        if [[ ${file##*/} == *.* ]] || head -n 1 "$file" | grep -q '^#!.*python'; then echo "$file"; fi
    done | sort
}

mapfile -t all_files < <(source_files)
c_files=() c_tests=() python_files=() typed_files=()
while IFS= read -r file; do
    case $file in
    tests/*.[ch]) c_tests+=("$file") ;;
    *.[ch]) c_files+=("$file") ;;
    tests/*) python_files+=("$file") ;;
    *) python_files+=("$file"); typed_files+=("$file") ;;
    esac
done < <(printf '%s\n' "${all_files[@]}" | comm -23 - <(sort $EXEMPT) | grep -F -- "$match")
c_count=$((${#c_files[@]} + ${#c_tests[@]}))
if [ -n "$match" ] && [ $((c_count + ${#python_files[@]})) = 0 ]; then
    echo "lint.sh: no file that is checked has '$match' in its path" >&2
    exit 2
fi

while IFS= read -r file; do
    [ -e "$file" ] || echo "lint.sh: note: $file was moved or deleted; update its line in $EXEMPT"
done < <(grep -v '^#' $EXEMPT)

mypy_cache=$(mktemp -d)
trap 'rm -rf "$mypy_cache"' EXIT

check_python() {
    local -A folders=()
    local folder files file inputs=() status=0
    "$CACHED" --language python --batch 1000 "${python_files[@]}" -- flake8 --isolated --max-line-length=$PYTHON_COLUMNS {} || status=1
    # mypy follows imports, also into exempt files, so a result depends on all the modules outside tests/.
    for file in "${all_files[@]}"; do [[ $file == @(*.[ch]|tests/*) ]] || inputs+=(--input "$file"); done
    # mypy starts slowly, but one run can take only one folder, because folders have modules of the same name.
    for file in "${typed_files[@]}"; do folders[${file%/*}]+=$file$'\n'; done
    for folder in "${!folders[@]}"; do
        mapfile -t files <<<"${folders[$folder]%$'\n'}"
        MYPYPATH=src/course/bridge/python MYPY_CACHE_DIR=$mypy_cache "$CACHED" --language python --batch 1000 "${inputs[@]}" "${files[@]}" -- \
            mypy --config-file= --strict --ignore-missing-imports --follow-imports=silent --scripts-are-modules {} || status=1
    done
    return $status
}

# check_c CHECKS FILE...: with --config, clang-tidy reads no configuration file, which the cache would not know. The
# empty header filter keeps a file from being blamed for the exempt headers that it includes.
check_c() {
    "$CACHED" --language c "${@:2}" -- "$tidy" --quiet --config='{ }' --warnings-as-errors='*' --checks="${1// /,}" \
        --header-filter= {} -- -x c -std=gnu23 $KNOWN_VA_START "${ANALYZER_BUDGET[@]}" "${compiler_flags[@]}"
}

status=0
check_python &
check_c "${TIDY_CHECKS[*]}" "${c_files[@]}" || status=1
check_c "${TIDY_CHECKS[*]} ${TEST_CHECKS[*]}" "${c_tests[@]}" || status=1
wait $! || status=1

[ $status = 0 ] || exit 1
echo "lint: no findings in $c_count C and ${#python_files[@]} Python files"
