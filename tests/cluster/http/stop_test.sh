#!/usr/bin/env bash
# A gateway that gets SIGTERM finishes its HTTP requests, with and without TLS, and a rolling restart fails no write.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
export PYTHONDONTWRITEBYTECODE=1
cluster_programs kvd kvgate

up plain --nodes "$(sized 3 5)" --sync none
eval "$(cluster env | grep -v '^export PATH=')"
tap python3 "$TOP/tests/gate/stop.py" "$(http_port 1)" "$DIR"
PYTHONPATH=$PYTHONPATH:$TOP/tests/cluster/python tap python3 "$TOP/tests/gate/rolling.py" "$TOP/scripts/cluster.sh" "$DIR" "$(sized 1 5)"
must cluster down

up secure --nodes 1 --secure --sync none
eval "$(cluster env | grep -v '^export PATH=')"
tap python3 "$TOP/tests/gate/stop.py" "$(http_port 1)" "$DIR"
done_testing
