#!/usr/bin/env bash
# Simulated clusters in which the rounds of gateways, tools and collectors race on paged collections.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=cases.sh
. tests/sim/cases.sh

paged() {
    "${KV_BIN:?}/kvsim" --workload paged --quiet "$@"
}

[ -n "${KV_LONG:-}" ] && seeds=5000 || seeds=32

# Rounds that never succeeded would violate no invariant.
shares_rounds() {
    local summary status=0
    summary=$(paged "$@" 2>&1) || status=$?
    echo "$summary"
    [ "$status" = 0 ] && grep -qE ' [1-9][0-9]+ shared_rounds' <<<"$summary"
}

echo 1..5
case_of "$seeds seeds" paged --seeds "$seeds"
case_of "$((seeds / 2)) long seeds with one node" shares_rounds --seeds $((seeds / 2)) --nodes 1 --faults offset --ops 150 --seconds 40
case_of "$((seeds / 4)) seeds with batches" paged --seed 10000 --seeds $((seeds / 4)) --batching on
case_of "2 seeds give the same run twice" paged --seed 20000 --seeds 2 --twice
case_of "2 seeds where a hub coordinates" paged --seed 21000 --seeds 2 --topology central
