#!/usr/bin/env bash
# HTTP responses with many or large values, in a gateway with little memory.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

KVGATE_ARGS+=' --memory 32' up values --nodes 1
tap /usr/bin/python3 "$TOP/tests/gate/many_values.py" "$(http_port 1)" "$(redis_port 1)" "$(cat "$DIR/n1/gate.pid")" "${KV_MODE:-}"
done_testing
