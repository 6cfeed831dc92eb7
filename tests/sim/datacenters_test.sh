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

echo 1..21
case_of "every class of faults" sites --seeds $((25 * scale))
case_of "the same seeds give the same runs" sites --seed 20000 --seeds 3 --twice
case_of "changes without faults" sites --seed 21000 --seeds $((4 * scale)) --faults none
case_of "transactions" sites --seed 22000 --seeds $((4 * scale)) --workload bank
case_of "mergeable keys" sites --seed 23000 --seeds $((4 * scale)) --workload causal
case_of "a watcher that meets joining nodes still finds the hub" sites --seed 6018 --topology directory
case_of "a scan during a change of factor misses no key" sites --seed 13301
case_of "nor does a scan of half the replicas after one" sites --seed 7802
case_of "a fallback node and its replica are not two copies" sites --seed 3699
case_of "a watcher searches the nodes of a retiring site" sites --seed 6926
case_of "a local write survives an eviction that is undone" sites --seed 39495
case_of "a joining node does not turn an absence into a failure" sites --seed 31885
case_of "a write that a second replica missed is audited" sites --seed 37966
case_of "a delayed request does not make a departed node a member again" sites --seed 50191
case_of "a hint for a departing replica reaches the others" sites --seed 41078
case_of "health counts a write quorum while it verifies" sites --seed 45374
case_of "a watcher searches a former replica" sites --seed 45735
case_of "the last member does not wait to catch up" sites --seed 46074
case_of "a client does not use a remote node that answers at a local address" sites --seed 53795
case_of "a blank node joins after its data centre was retired" sites --seed 91 --faults restore --ops 10
case_of "a scenario has its own cluster" test "$(sites --scenario all >/dev/null 2>&1; echo $?)" = 2
