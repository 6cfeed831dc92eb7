#!/usr/bin/env bash
# Client tracking keeps unchanged values cached, also when a node coordinates the read, and logs when it cannot.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

# With R = 1, only a node can prove that a key is absent, so every read of such a key goes through a node.
KVGATE_ARGS+=" --read-quorum 1"
up tracking --nodes 4
tap python3 -B "$TOP/tests/gate/tracking.py" "$TOP/scripts/cluster.sh" "$DIR" "$(redis_port 1)"
done_testing
