#!/usr/bin/env bash
# Simulated clusters with several data centres and changing replication factors. KV_LONG=1 runs more seeds.
set -euo pipefail
cd "$(dirname "$0")/../.."
KVSIM=${KV_BIN:?}/kvsim
# shellcheck source-path=SCRIPTDIR source=cases.sh
. tests/sim/cases.sh

scale=1
[ -z "${KV_LONG:-}" ] || scale=50
sites() { "$KVSIM" --datacenters --quiet "$@"; }

echo 1..6
case_of "every class of faults" sites --seeds $((25 * scale))
case_of "the same seeds give the same runs" sites --seed 20000 --seeds 3 --twice
case_of "changes without faults" sites --seed 21000 --seeds $((4 * scale)) --faults none
case_of "transactions" sites --seed 22000 --seeds $((4 * scale)) --workload bank
case_of "mergeable keys" sites --seed 23000 --seeds $((4 * scale)) --workload causal
case_of "a scenario has its own cluster" test "$(sites --scenario all >/dev/null 2>&1; echo $?)" = 2
