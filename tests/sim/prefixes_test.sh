#!/usr/bin/env bash
# Simulated clusters in which clients page through ranges and take consistent listings, under faults and ring changes.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=cases.sh
. tests/sim/cases.sh

prefixes() {
    "${KV_BIN:?}/kvsim" --workload prefixes --quiet "$@"
}

[ -n "${KV_LONG:-}" ] && seeds=3000 || seeds=40

echo 1..5
case_of "$seeds seeds of three to nine nodes" prefixes --seeds "$seeds" --nodes 0
case_of "2 seeds give the same run twice" prefixes --seed 20000 --seeds 2 --twice
case_of "4 seeds where a hub coordinates" prefixes --seed 21000 --seeds 4 --topology central
case_of "4 seeds without faults" prefixes --seed 22000 --seeds 4 --faults none
case_of "2 seeds with data centres" prefixes --seed 23000 --seeds 2 --datacenters
