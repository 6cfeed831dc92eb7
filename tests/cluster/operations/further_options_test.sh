#!/usr/bin/env bash
# The options that `cluster.sh up` takes from KVD_ARGS and KVGATE_ARGS hold until `down`, also for processes that start later.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

arguments_of() { # NODE...
    local node file
    for node; do
        for file in "$DIR/n$node"/{pid,gate.pid}; do tr '\0' '\n' <"/proc/$(cut -d' ' -f1 "$file")/cmdline" || return; done
    done
}

# further_options NODE: prints those options of this test that the node and its gateway run with.
further_options() { arguments_of "$1" | grep -xE -e '--(evict-after=600|strict)' | paste -sd' '; }

unset KVGATE_ARGS
KVD_ARGS=--evict-after=600 KVGATE_ARGS=--strict up options --nodes 3 --sync none

must cluster kill 1
must cluster start 1
equals "a restarted node and its gateway keep their options" '--evict-after=600 --strict' "$(further_options 1)"
must cluster add
equals "an added node gets them too" '--evict-after=600 --strict' "$(further_options 4)"

must cluster kill 2
KVGATE_ARGS='' must cluster start 2
equals "a variable that is set replaces them for one start" --evict-after=600 "$(further_options 2)"
must cluster kill 2
must cluster up
equals "up restores them for a node that is missing" '--evict-after=600 --strict' "$(further_options 2)"
KVGATE_ARGS='--atomicity off' exits "up warns that running gateways ignore new options" 0 \
    'warning: KVGATE_ARGS does not change the processes that are running; run .* down' cluster up

must cluster down
must cluster up
must cluster kill 3
must cluster start 3
lacks "down ends them" -xE '--(evict-after=600|strict)' arguments_of 1 3
done_testing
