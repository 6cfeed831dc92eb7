#!/usr/bin/env bash
# The Python package's methods, and its locks beside those of kvcli.
# make test
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=python.sh
. "$(dirname "$0")/python.sh"

export KVD_ARGS='--copies-after 0' # A temporary replica could serve a key whose replicas are all dead.
up api
use_python
cases wire
cases web
cases locks
cases api
done_testing
