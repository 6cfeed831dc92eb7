#!/usr/bin/env bash
# Simulated clusters with multi-key transactions, under every class of faults.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=cases.sh
. tests/sim/cases.sh

bank() {
    "${KV_BIN:?}/kvsim" --workload bank --quiet "$@"
}

[ -n "${KV_LONG:-}" ] && seeds=10000 || seeds=24

echo 1..6
case_of "$seeds seeds of three to nine nodes" bank --seeds "$seeds" --nodes 0
case_of "4 seeds give the same run twice" bank --seed 20000 --seeds 4 --twice
case_of "4 seeds where a hub coordinates" bank --seed 21000 --seeds 4 --topology central
case_of "4 seeds without faults, on slow networks" bank --seed 22000 --seeds 4 --faults none
case_of "2 seeds with data centres" bank --seed 23000 --seeds 2 --datacenters
case_of "$((seeds / 4)) seeds in which clients follow nodes and a hub that move" bank --seeds $((seeds / 4)) --topology directory --faults move --ops 100
