#!/usr/bin/env bash
# Simulated clusters in which writers, readers and collectors race on paged collections.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=cases.sh
. tests/sim/cases.sh

paged() {
    "${KV_BIN:?}/kvsim" --workload paged --quiet "$@"
}

[ -n "${KV_LONG:-}" ] && seeds=5000 || seeds=32

echo 1..4
case_of "$seeds seeds" paged --seeds "$seeds"
case_of "$((seeds / 8)) long seeds with one node" paged --seeds $((seeds / 8)) --nodes 1 --faults delay --ops 300 --seconds 20
case_of "2 seeds give the same run twice" paged --seed 20000 --seeds 2 --twice
case_of "2 seeds where a hub coordinates" paged --seed 21000 --seeds 2 --topology central
