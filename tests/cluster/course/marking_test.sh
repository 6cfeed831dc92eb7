#!/usr/bin/env bash
# The rules that turn verdicts into marks, and the warning about newer Python syntax. Nothing is compiled.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

PYTHONPATH=$TOP/scripts/lab:$TOP/src/course/bridge/python:$TOP/src/course/quorum/python \
    tap python3 -B "$TOP/tests/cluster/course/marking_cases.py"
done_testing
