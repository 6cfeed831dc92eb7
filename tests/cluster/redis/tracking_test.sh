#!/usr/bin/env bash
# Client tracking keeps unchanged values cached, also when a node coordinates the read, and logs when it cannot.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

# With R = 1, only a node can prove that a key is absent, so every read of such a key goes through a node.
KVGATE_ARGS+=" --read-quorum 1"
up tracking --nodes 4
small=$(($(http_port 1) + 50))
start_job "$KV_BIN/kvgate" --timeout "$DEADLINE_MS" --redis "$small" --memory 2 2>"$TMP/small.log"
must within 30 grep -q 'event=listening' "$TMP/small.log"
tap python3 -B "$TOP/tests/gate/tracking.py" "$TOP/scripts/cluster.sh" "$DIR" "$(redis_port 1)" "$small"
check "a gateway logs that it lacks room for the expiry times" grep -q event=tracking_incomplete "$TMP/small.log"
done_testing
