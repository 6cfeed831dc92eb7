#!/usr/bin/env bash
# A collection can be shrunk although it exceeds the gateway's limits, or the error names a way that works.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "shrinking collections" "redis-tools are not installed"; done_testing; }

KVGATE_ARGS+=" --lab-page-bytes 2048" up redis_shrink --nodes 1 --replicas 1 --sync none
tight=$(($(http_port 1) + 50))
start_job "$KV_BIN/kvgate" --timeout "$DEADLINE_MS" --redis "$tight" --memory 8 --collection-max 1 --inline-collections \
    --lab-page-cache 2000 2>"$TMP/tight.log"
within 30 redis-cli -p "$tight" ping || die "a gateway starts" "$(<"$TMP/tight.log")"

tap python3 -B "$TOP/tests/gate/shrink.py" "$(redis_port 1)" "$tight"

done_testing
