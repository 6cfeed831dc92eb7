#!/usr/bin/env bash
# store_disk_test and store_repair_test find every bug that is planted in the checks and repairs of a data directory.
set -euo pipefail
cd "$(dirname "$0")/../.."
BUILD=$(realpath -m --relative-to=. "${KV_BIN:?}/..")
CASES=$BUILD/mutants/tests/unit
# shellcheck source-path=SCRIPTDIR source=cases.sh
. tests/sim/cases.sh

env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL make -s -j2 MODE=mutants BUILD="$BUILD" "$CASES"/store_{disk,repair}_test >/dev/null

is_found() { ! KV_BUG=$2 "$CASES/$1"; }

# find_bugs PROGRAM MACRO
find_bugs() {
    local bug bugs
    mapfile -t bugs < <(sed -n "s/^    $2(\([a-z_0-9]*\),.*/\1/p" src/base/mutant_table.h)
    case_of "$1 passes without a bug" "$CASES/$1"
    for bug in "${bugs[@]}"; do case_of "$bug" is_found "$1" "$bug"; done
    [ ${#bugs[@]} -gt 0 ]
}

echo "1..$(($(grep -cE '^    (DISK|FILES)_BUG\(' src/base/mutant_table.h) + 2))"
find_bugs store_disk_test DISK_BUG
find_bugs store_repair_test FILES_BUG
