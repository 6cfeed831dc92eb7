#!/usr/bin/env bash
# The Python package's methods, and its locks beside those of kvcli.
# make test
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=python.sh
. "$(dirname "$0")/python.sh"

up api
use_python
cases locks
cases api
done_testing
