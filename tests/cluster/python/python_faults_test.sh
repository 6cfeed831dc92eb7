#!/usr/bin/env bash
# The Python package's guarantees, while gateways and nodes are killed and paused.
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=python.sh
. "$(dirname "$0")/python.sh"

# With the usual timeout, requests time out at a paused node, and their outcomes must be settled.
KVGATE_ARGS='' up faults
use_python
KVGATE_ARGS='' cases faults
done_testing
