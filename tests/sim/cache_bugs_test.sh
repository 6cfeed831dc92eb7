#!/usr/bin/env bash
# rows_table_test finds every bug that is planted in the row cache.
set -euo pipefail
cd "$(dirname "$0")/../.."
BUILD=$(realpath -m --relative-to=. "${KV_BIN:?}/..")
CASES=$BUILD/mutants/tests/unit/rows_table_test
# shellcheck source-path=SCRIPTDIR source=cases.sh
. tests/sim/cases.sh

env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL make -s -j2 MODE=mutants BUILD="$BUILD" "$CASES" >/dev/null

is_found() { ! KV_BUG=$1 "$CASES"; }

mapfile -t bugs < <(sed -n 's/^    CACHE_BUG(\([a-z_0-9]*\),.*/\1/p' src/base/mutant_table.h)
echo "1..$((${#bugs[@]} + 1))"
case_of "the cases pass without a bug" "$CASES"
for bug in "${bugs[@]}"; do
    case_of "$bug" is_found "$bug"
done
[ ${#bugs[@]} -gt 0 ]
