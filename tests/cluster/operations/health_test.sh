#!/usr/bin/env bash
# kvcli health, health --ok-to-stop and /readyz while nodes hang, fail and return, and while the network is partitioned.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

export KVD_ARGS="--copies-after 1"
up health
readyz() { curl -s -m 10 -w '%{http_code}' "http://127.0.0.1:$(http_port "$1")/readyz"; }
has_locally() { [ "$(kvcli --via "$1" get --local "$2")" = "$3" ]; }

soon_exits "a new cluster is healthy" 0 '^every key has 3 replicas: any 2 nodes may die, and nothing is lost.put works .* and get if one of them holds the key; .* survive the loss of 1 more node$' kvcli health
soon_exits "one node can be stopped" 0 '^n1 can be stopped' kvcli health --ok-to-stop n1
exits "two nodes cannot" 5 '^n1, n2 cannot be stopped: [0-9]+ of 4096 partitions would have no quorum' \
    kvcli health --ok-to-stop n1 n2
exits "a misspelt name is refused" 2 "no node named 'm1'" kvcli health --ok-to-stop m1
exits "so is an empty name" 2 "no node named ''" kvcli health --ok-to-stop ''
soon_exits "the gateway is ready" 0 '^ready.200$' readyz 1

must cluster partition 1,2/3,4,5
soon_exits "health reports a network partition" 5 '^the network is partitioned: n3 cannot reach n1, n2, which are runningnext: Repair the network[^:]*$' \
    kvcli --via n3 health
soon_exits "on the other side too" 5 '"whole": ?false.*"cut_off": ?\["n3", ?"n4", ?"n5"\]' kvcli --via n1 --json health
rereplicated() { [[ $(kvcli --via n3 --json status) =~ \"copies\":\ ?\[0,\ ?0,\ ?0, ]]; }
soon "the majority re-replicates" 60 rereplicated
must kvcli --via n1 put minority value
soon_exits "which does not make the cluster healthy" 5 '^the network is partitioned' kvcli --via n3 health
exits "or a backup complete" 3 'the network is partitioned.*incomplete' \
    kvcli --via n3 --timeout "$DEADLINE_MS" backup --no-wait "$TMP/partitioned"
soon_exits "the web page reports the partition" 0 '"health": ?"the network is partitioned' \
    curl -s "http://127.0.0.1:$(http_port 3)/view"
must cluster heal
soon "the cluster is healthy after the partition" 60 kvcli health
# The nodes learn of the healing one by one, and a node that is still catching up is not probed.
all_caught_up() { local i; for i in 5 4 3 2 1; do kvcli --via "n$i" health --ok-to-stop n1 || return 1; done; }
soon "every node sees that all have caught up" 60 all_caught_up

must cluster pause 5
exits "a node that has just hung is noticed at once" 5 'n5 is (not responding|suspected|down)' \
    kvcli --via n1 --timeout 3000 health --ok-to-stop n1
must cluster kill 5

for i in $(seq 100); do
    key=count/$i
    [[ $(kvcli where "$key" | grep '^homes') == *n5* ]] && break
done
stand_in=$(kvcli where "$key" | awk '$1 == "fallbacks" { print $2 }')
soon_exits "re-replication restores health" 0 '^n5 is down; re-replication is complete' kvcli health
exits "but no second node can be stopped" 5 '"ok_to_stop": ?false.*n5 is down' kvcli --json health --ok-to-stop n1
soon_exits "the dead node itself can" 0 '^n5 can be stopped' kvcli health --ok-to-stop n5
must kvcli add "$key" 100
has_hint() { [ "$(stat_of "${stand_in#n}" hints_waiting)" -gt 0 ]; }
soon "a conditional write leaves a hint on the temporary replica" 30 has_hint
check "which has the value" has_locally "$stand_in" "$key" 100

must cluster start 5
soon "the cluster is healthy after the node has returned" 60 kvcli health
check "and the node has the value" has_locally n5 "$key" 100

must kvcli fault skew 5000 --to n3
soon_exits "a wrong clock is a warning" 0 'nothing is lost\. Warning: n3 has a clock that differs' kvcli --via n1 health
soon_exits "status shows it" 0 'n3 has a clock that differs' kvcli --via n1 status
soon_exits "so does JSON" 0 '"node": ?"n3", ?"problem": ?"clock_skew"' kvcli --via n1 --json health
soon_exits "so does the dashboard" 0 'n3.has.a.clock' kvcli top --once
soon_exits "so do the metrics" 0 'gureum_node_members_clock_skew\{node="n1"\} 1' \
    curl -s "http://127.0.0.1:$(http_port 1)/metrics"

must cluster kill 2 3 4 5
soon_exits "one node of five is not ready" 0 '^not ready: reads need 2 nodes, and n1 reaches only 1.503$' readyz 1
answers=
all_dead() {
    answers+=$(readyz 1 | tail -c 3)$'\n'
    [ "$(kvcli --via n1 status --tsv | cut -f5 | grep -c dead)" = 4 ]
}
within 60 all_dead || die "n1 declares the others dead"
equals "not even while the others are only suspected" 503 "$(printf %s "$answers" | sort -u)"
exits "health reports that requests fail" 5 'Requests with the default quorums fail: reads need 2 nodes' kvcli --via n1 health
exits "a dead node needs no stopping" 5 '^n2 is already down, and 4096 of 4096 partitions have no quorum' \
    kvcli --via n1 health --ok-to-stop n2
soon_exits "although it is alive" 0 '^ok$' curl -s "http://127.0.0.1:$(http_port 1)/healthz"
must cluster start 2
soon_exits "two nodes are" 0 '^ready.200$' readyz 1
done_testing
