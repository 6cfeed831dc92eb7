#!/usr/bin/env bash
# The Python package's guarantees, while gateways and nodes are killed and paused.
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=python.sh
. "$(dirname "$0")/python.sh"

# With the usual timeout, requests time out at a paused node, and their outcomes must be settled.
for form in blocking asyncio; do
    KVGATE_ARGS='' up "$form"
    use_python
    KVGATE_ARGS='' CLIENT_FORM=$form cases faults
    must cluster down
done
done_testing
