#!/usr/bin/env bash
# Mergeable keys become available with the last upgraded member, and their first use keeps 0.3.0 out.
# modes: none
# shellcheck disable=SC2154 # lib.sh sets out, err and status
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../release.sh
. "$(dirname "$0")/../release.sh"

RELEASE=28698f5
use_release "the feature gate" "$RELEASE" kvd kvcli

add_one() { kvbench --workload counter --records 1 --key-prefix '' --clients 1 --ops 1 "$@"; }
support_is() { [ "$(stat_of "$1" causal_support)" = "$2" ]; }

up gate --nodes 3
soon "a new cluster supports the keys" 30 support_is 1 2

restart_with "$OLD" 3
soon "a member can still be rolled back, which withdraws the support" 30 support_is 1 1
soon_exits "a new node refuses the write" 6 'need 0.4.0 or later on every member' add_one --via n1
soon_exits "libkv sends no such write to the old node" 6 'n3 runs an older release' add_one --via n3

restart_with "$KV_BIN" 3
for i in 1 2; do soon "n$i learns that the last member is upgraded" 30 support_is "$i" 2; done
must cluster stop 3
restart_with "$KV_BIN" 1
restart_with "$KV_BIN" 2
must cluster wait alive 2
soon_exits "the keys stay available after restarts while a member is down" 0 '' add_one --via n1
soon "the other node knows that they are in use" 30 support_is 2 3
exits "the old kvcli reads the counter" 0 '^[1-9][0-9]*$' "$OLD/kvcli" --timeout "$DEADLINE_MS" get counter-0

EXPECTED_ERRORS='event=old_release'
restart_with "$OLD" 3
soon "an old node that returns is told why it is refused" 30 grep -q 'event=refused_by.*needs Gureum 0.4.0' "$(log_of 3)"
soon "the members name it" 30 grep -q 'event=refused name=n3 .*needs Gureum 0.4.0' "$(log_of 1)"

must cluster stop 2
exits "the old kvd refuses a store that holds a counter" 1 'needs-release-0.4.0' \
    "$OLD/kvd" --name n2 --data "$DIR/n2/data" --listen "$(addr_of 2)"
must cluster start 2
soon_exits "that store is undamaged" 0 '^[1-9][0-9]*$' kvcli --via n2 get --local counter-0
done_testing
