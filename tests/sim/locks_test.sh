#!/usr/bin/env bash
# Simulated clusters in which contenders take one lock, while they are paused, killed and cut off.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=cases.sh
. tests/sim/cases.sh

locks() {
    "${KV_BIN:?}/kvsim" --workload locks --quiet "$@"
}

[ -n "${KV_LONG:-}" ] && seeds=5000 || seeds=60

echo 1..5
case_of "$seeds seeds of three to nine nodes" locks --seeds "$seeds" --nodes 0
case_of "4 seeds give the same run twice" locks --seed 20000 --seeds 4 --twice
case_of "4 seeds where a hub coordinates" locks --seed 21000 --seeds 4 --topology central
case_of "$((seeds / 6)) seeds without faults lose no lock, and keep the order of waiters" locks --seed 22000 --seeds $((seeds / 6)) --faults none
case_of "2 seeds with data centres" locks --seed 23000 --seeds 2 --datacenters
