#!/usr/bin/env bash
# Simulated clusters in which puts, conditional writes and transactions race on the same keys.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=cases.sh
. tests/sim/cases.sh

ordering() {
    "${KV_BIN:?}/kvsim" --workload ordering --quiet "$@"
}

[ -n "${KV_LONG:-}" ] && seeds=10000 || seeds=48

echo 1..5
case_of "$seeds seeds of three to nine nodes" ordering --seeds "$seeds" --nodes 0
case_of "4 seeds give the same run twice" ordering --seed 20000 --seeds 4 --twice
case_of "4 seeds where a hub coordinates" ordering --seed 21000 --seeds 4 --topology central
case_of "12 seeds without faults order every default write" ordering --seed 22000 --seeds 12 --faults none
case_of "2 seeds with data centres" ordering --seed 23000 --seeds 2 --datacenters
