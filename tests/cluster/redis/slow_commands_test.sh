#!/usr/bin/env bash
# Commands that take longer than the grace period of a lock succeed while another gateway keeps writing their keys.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "slow commands" "redis-tools are not installed"; done_testing; }

KVGATE_ARGS+=" --lab-page-bytes 2048 --lab-page-cache 2000" up slow_commands --nodes 3 --sync none
ports=("$(redis_port 1)" "$(redis_port 2)")
tap python3 -B "$TOP/tests/gate/slow_commands.py" fill "${ports[@]}"
must kvcli fault delay 5
tap python3 -B "$TOP/tests/gate/slow_commands.py" race "${ports[@]}"
must kvcli fault clear

done_testing
