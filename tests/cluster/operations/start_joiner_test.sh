#!/usr/bin/env bash
# `cluster.sh start` waits for a node in the middle of its join, as it does for any other member.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

is_joining() { kvcli --via n4 status --tsv | awk -F'\t' '$1 == "n4" && $6 == "joining" { found = 1 } END { exit !found }'; }
takes_requests() { kvcli --via n4 get --local absent || [ $? = 1 ]; }

up joiner --nodes 3
must cluster stop 1 # The join cannot end while a member is away.
must cluster add --no-wait
soon "the new node takes requests" 30 takes_requests

# A node that reaches fewer than half of its peers refuses requests for a while, because it waits for their clocks.
must cluster stop 4 2
must cluster start 4
exits "it takes requests again when start returns" 1 '' kvcli --via n4 get --local absent
check "it is still joining" is_joining
done_testing
