#!/usr/bin/env bash
# A few dozen simulated clusters from their seeds, with every class of faults; more_seeds_test.sh has hundreds.
# make test
set -euo pipefail
cd "$(dirname "$0")/../.."
KVSIM=${KV_BIN:?}/kvsim
# shellcheck source-path=SCRIPTDIR source=cases.sh
. tests/sim/cases.sh

echo 1..6
case_of "10 seeds, twice each and alike" "$KVSIM" --seed 10000 --seeds 10 --twice --quiet
case_of "10 seeds where a hub coordinates" "$KVSIM" --seed 11000 --seeds 10 --nodes 0 --topology central --quiet
case_of "10 seeds where a hub keeps the list" "$KVSIM" --seed 12000 --seeds 10 --nodes 0 --topology directory --quiet
case_of "5 seeds with sessions, twice each and alike" "$KVSIM" --seed 14000 --seeds 5 --workload session --twice --quiet
case_of "an unknown fault is refused" test "$("$KVSIM" --faults nonsense >/dev/null 2>&1; echo $?)" = 2
case_of "what there is, is listed" "$KVSIM" list
