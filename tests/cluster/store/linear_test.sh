#!/usr/bin/env bash
# What Redis clients at five gates are told of counters, locks, hashes and scripts has an order for each key, while nodes are
# killed, cut off and paused.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up linear
ports=()
for i in {1..5}; do ports+=("$(redis_port "$i")"); done
start_job python3 "$TOP/tests/gate/linear.py" "${ports[@]}" >"$TMP/steps"
clients=$job

# fails_for TIME: of what fails then, the clients see something, however slow the machine is.
fails_for() { sleep "$1" && more 5 "$TMP/steps"; }

more 10 "$TMP/steps" # while all is well
must cluster kill 2
must cluster wait dead 2
must cluster partition 1,3/4,5
fails_for 2
must cluster heal
must cluster start 2
must cluster pause 4
fails_for 2
must cluster resume 4
must cluster kill 5
must cluster start 5
kill -TERM "$clients"
wait "$clients" || true # it says so
tap grep -v " steps\$" "$TMP/steps"
done_testing
