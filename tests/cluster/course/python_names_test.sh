#!/usr/bin/env bash
# No handout, hint or message shows a Python student a name that only C has.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

tap env PYTHONPATH="$TOP/scripts/lab" python3 -B "$TOP/tests/cluster/course/python_names.py"
done_testing
