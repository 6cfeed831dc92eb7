#!/usr/bin/env bash
# The asyncio client can be cancelled at any await, and passes the tests of the blocking client's methods.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=python.sh
. "$(dirname "$0")/python.sh"

export KVD_ARGS='--copies-after 0' # A temporary replica could serve a key whose replicas are all dead.
export CLIENT_FORM=asyncio
up asyncio
use_python
cases cancellation
cases web
cases api
done_testing
