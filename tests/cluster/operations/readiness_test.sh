#!/usr/bin/env bash
# The readiness probe of scripts/deploy/kubernetes.yaml, on which the disruption budget relies.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up readiness --nodes 3 --sync none
PROBE=$(sed -n '/DEPARTED ]; then exit 0/,/touch/p' "$TOP/scripts/deploy/kubernetes.yaml" |
    sed "s|store/||; s|/data/|$TMP/|g; s|127.0.0.1:7600|$(addr_of 3)|")
probe() { sh -c "$PROBE"; }

soon "a new node is ready" 30 probe
must cluster kill 3
exits "a dead node is not" 1 '' probe
rm -f "$TMP/caught-up"
must kvcli put missed value
must kvcli fault slow-disk 5000 --to n1
must kvcli fault slow-disk 5000 --to n2
must cluster start 3
# The slow disks delay the catching up by many seconds. On a stalled machine it may still end, or a member may seem down.
waits_to_catch_up() { ! probe || [ "$(stat_of 3 members_catching_up)" = 0 ] || grep event=member_dead "$(log_of 3)"; }
check "nor is a node that answers but is still catching up" waits_to_catch_up
must kvcli fault clear
soon "it becomes ready" 60 probe
must cluster kill 3
touch "$TMP/DEPARTED"
check "a departed node blocks no drain" probe
done_testing
