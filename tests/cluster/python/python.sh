# shellcheck shell=bash
# What the tests of the Python package share; sourced after lib.sh. KV_PYTHON names another interpreter.

PYTHON=${KV_PYTHON:-python3}
HERE=$TOP/tests/cluster/python
export PYTHONDONTWRITEBYTECODE=1
unset KV_USER KV_PASSWORD

# use_python: the current cluster is the one that the package finds.
use_python() {
    eval "$(cluster env | grep -v '^export PATH=')"
    export CLUSTER_DIR=$DIR
}

# cases NAME: runs that file, against the asyncio client if CLIENT_FORM is `asyncio`.
cases() { tap "$PYTHON" "$HERE/$1.py"; }
