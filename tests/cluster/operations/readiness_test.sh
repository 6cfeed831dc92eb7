#!/usr/bin/env bash
# The readiness probe of scripts/deploy/kubernetes.yaml, on which the disruption budget relies.
# modes: release
# shellcheck disable=SC2154 # lib.sh sets job
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up readiness --nodes 3 --sync none
PROBE=$(sed -n '/DEPARTED ]; then exit 0/,/touch/p' "$TOP/scripts/deploy/kubernetes.yaml" |
    sed "s|/dev/shm/|$TMP/|; s|/data/store/|$TMP/|; s|127.0.0.1:7600|\$KV_NODES|")
ELSEWHERE=127.0.0.1:$(($(http_port 1) + 50))
probe() { env -u KV_CLUSTER POD=n3 KV_NODES="${AT:-$(addr_of 3)}" sh -c "$PROBE"; }
probe_as_new() { rm -f "$TMP/was-ready" && probe; }

soon "a new node is ready" 30 probe
must cluster partition 1/2,3
must cluster wait dead 1
check "it stays ready when it loses contact with another member" probe
exits "but it would not become ready" 1 'n1 and n3 do not reach each other' probe_as_new
must cluster kill 1
must cluster heal
soon "unless that member is really down" 30 probe_as_new
must cluster start 1

must cluster kill 3
exits "a dead node is not ready" 1 '' probe
# As with a cached DNS record, the node reaches the others, but they look for it at its old address.
start_job kvd --name n3 --data "$DIR/n3/data" --listen "$ELSEWHERE" --advertise "$(addr_of 3)" --lab 2>/dev/null
AT=$ELSEWHERE soon_exits "nor is a node that the others cannot reach" 1 'n1 and n3 do not reach each other' probe_as_new
kill "$job" && wait "$job"
rm -f "$TMP/was-ready"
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
start_job kvd --name n3 --data "$TMP/founder" --listen "$(addr_of 3)" --cluster new --initial "n3=$(addr_of 3),n4=$ELSEWHERE" 2>/dev/null
soon_exits "a founder is not ready before the cluster exists" 1 'n3 is not a member yet' probe_as_new
kill "$job"
touch "$TMP/DEPARTED"
check "a departed node blocks no drain" probe
done_testing
