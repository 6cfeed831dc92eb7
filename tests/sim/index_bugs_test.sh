#!/usr/bin/env bash
# The random histories of store_index_test find every bug that is planted in the index. With KV_LONG=1, many more histories
# run without a bug.
set -euo pipefail
cd "$(dirname "$0")/../.."
BUILD=$(realpath -m --relative-to=. "${KV_BIN:?}/..")
HISTORIES=$BUILD/mutants/tests/unit/store_index_test
SEARCHED_SEEDS=40
# shellcheck source-path=SCRIPTDIR source=cases.sh
. tests/sim/cases.sh

env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL make -s -j2 MODE=mutants BUILD="$BUILD" "$HISTORIES" >/dev/null

is_found() { [[ $(KV_BUG=$1 "$HISTORIES" 1 $SEARCHED_SEEDS 2>&1) == *'failed; replay with'* ]]; }

mapfile -t bugs < <(sed -n 's/^    BUG(\([a-z_0-9]*\),.*/\1/p' src/base/mutant_table.h)
echo "1..$((${#bugs[@]} + 1))"
seeds=3
[ -z "${KV_LONG:-}" ] || seeds=1000
case_of "$seeds histories pass without a bug" "$HISTORIES" 1 $seeds
for bug in "${bugs[@]}"; do
    case_of "$bug" is_found "$bug"
done
[ ${#bugs[@]} -gt 0 ]
