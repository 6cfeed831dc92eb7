#!/usr/bin/env bash
# Simulated clusters that lose any of their nodes for good during a ring change, and an operator who follows their advice.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=cases.sh
. tests/sim/cases.sh

recovery() {
    local summary status=0
    summary=$("${KV_BIN:?}/kvsim" --workload recovery --nodes 0 --quiet "$@") || status=$?
    echo "$summary"
    [ "$status" = 0 ] && grep -qE ' [1-9][0-9]* forced_recoveries' <<<"$summary"
}

[ -n "${KV_LONG:-}" ] && seeds=5000 || seeds=30
echo 1..2
case_of "$seeds seeds" recovery --seeds "$seeds"
case_of "$((seeds / 5)) seeds with a hub" recovery --seeds $((seeds / 5)) --topology directory
