#!/usr/bin/env bash
# Simulated clusters in which a lease is renewed, while its readers, its holder and their coordinators pause.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=cases.sh
. tests/sim/cases.sh

leases() {
    "${KV_BIN:?}/kvsim" --workload leases --quiet "$@"
}

[ -n "${KV_LONG:-}" ] && seeds=5000 || seeds=100

echo 1..5
case_of "$seeds seeds of three to nine nodes" leases --seeds "$seeds" --nodes 0
case_of "4 seeds give the same run twice" leases --seed 20000 --seeds 4 --twice
case_of "4 seeds where a hub coordinates" leases --seed 21000 --seeds 4 --topology central
case_of "2 seeds without faults serve every request" leases --seed 22000 --seeds 2 --faults none
case_of "2 seeds with data centres" leases --seed 23000 --seeds 2 --datacenters
