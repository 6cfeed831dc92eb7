#!/usr/bin/env bash
# Simulated clusters in which each seed draws its features, settings, faults and operator actions.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=cases.sh
. tests/sim/cases.sh

swarm() {
    "${KV_BIN:?}/kvsim" --workload swarm --nodes 0 --quiet "$@"
}

# prints PATTERN OPTION...: the seeds pass, and their summary has a matching line.
prints() {
    local summary status=0
    summary=$(swarm "${@:2}" 2>&1) || status=$?
    echo "$summary"
    [ "$status" = 0 ] && grep -qE "$1" <<<"$summary"
}

accounts_for_all_requests() {
    "$KV_BIN/kvsim" --workload swarm --seed 3 --seeds 2 --faults none |
        awk '{ print } /^seed/ { n = /as intended/ ? $15 : 0; refused += n; missing += $11 - $9 - n } END { exit missing || !refused }'
}

shares_add_up() {
    swarm --seeds 4 --faults restore | grep '^outcomes' | grep -oE '[0-9.]+ %' |
        awk '{ print; sum += $1 } END { exit sum < 99.6 || sum > 100.4 }'
}

# The summary leaves out a tally that is 0.
repeats_with_batching() {
    swarm --seed 100 --seeds 4 --twice |
        awk '{ print } $2 ~ /^(request_batches|reply_batches|message_steps|storage_steps)$/ { n++ } END { exit n != 4 }'
}

[ -n "${KV_LONG:-}" ] && seeds=5000 || seeds=80
echo 1..10
case_of "$seeds seeds" prints '^[34][0-9]{2} of [0-9]+ pairs' --seeds "$seeds"
case_of "the summary names the pairs that never met" prints "^the feature '[a-z_]+' never met: " --seeds 2
case_of "the summary states the result" prints '^result: all invariants held$' --seeds 2 --ops 10 --faults none
case_of "the shares of the outcomes add up" shares_add_up
case_of "without faults, each request is ok or refused as intended" accounts_for_all_requests
case_of "a seed with data centres reports that it overrides --nodes" prints 'nodes 3 does not apply' --nodes 3 --ops 10
case_of "4 seeds give the same run twice, and have batches and shared steps" repeats_with_batching
case_of "clusters start from snapshots" prints ' [1-9][0-9]* snapshot_starts' --seed 200 --seeds 8 --faults snapshots,crash
case_of "machines stay dead" prints ' [1-9][0-9]* abandoned' --seed 300 --seeds 8 --faults death,join
case_of "4 seeds where a hub keeps the list" swarm --seed 400 --seeds 4 --topology directory
