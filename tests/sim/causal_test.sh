#!/usr/bin/env bash
# Simulated clusters with causal keys, counters and sets, under every class of faults.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=cases.sh
. tests/sim/cases.sh

causal() {
    "${KV_BIN:?}/kvsim" --workload causal --quiet "$@"
}

[ -n "${KV_LONG:-}" ] && seeds=10000 || seeds=60

echo 1..5
case_of "$seeds seeds of three to nine nodes" causal --seeds "$seeds" --nodes 0
case_of "10 seeds give the same run twice" causal --seed 20000 --seeds 10 --twice
case_of "10 seeds where a hub coordinates" causal --seed 21000 --seeds 10 --topology central
case_of "10 seeds where a hub keeps the list" causal --seed 22000 --seeds 10 --topology directory
case_of "an unknown workload is refused" test "$(causal --workload nonsense >/dev/null 2>&1; echo $?)" = 2
