#!/usr/bin/env bash
# What kvcli reports when several nodes die, and its commands that take several nodes.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
nodes_only

export KVD_ARGS="--copies-after 1"
lose() { must cluster kill "$@" && must cluster wait dead "$@"; }
up five
seq 300 | sed 's|.*|item/&\t&|' >"$TMP/items.tsv"
must kvcli load "$TMP/items.tsv"

exits "stats takes several nodes" 0 '^counters of n1.*counters of n3' kvcli stats n1 n3
exits "so does repair" 0 '^n2: .*n4: ' kvcli repair n2 n4
exits "a plan covers all of its members" 0 '^leave n3 n4 n5 would move [0-9]+ of 8192 .*each key has 2 replicas' kvcli node leave n3 n4 n5 --plan
exits "a list with a stranger is refused" 6 'is named n9' kvcli node leave n1 n9
exits "so is a list that would leave no member" 6 'no member would be left' kvcli node leave n1 n2 n3 n4 n5
exits "neither has queued a change" 0 '"epoch":1,.*"queue":\[\]' kvcli --json status
exits "two weights change in one command" 0 '^weight n1 n2 2: done' kvcli node weight n1 n2 2

lose 3 4 5
soon_exits "re-replication ends although some partitions have no source" 5 \
    '^n3, n4, n5 are down: [0-9]+ of 4096 partitions have 2 replicas, [0-9]+ have 0\. Some keys' kvcli --via n1 health
exits "a recovery would lose those partitions" 0 '"partitions_lost":[1-9]' kvcli --json recover --plan

must cluster start 3
soon_exits "one more node restores all replicas, but no majorities" 0 're-replication is complete.*may fail for some keys now' kvcli --via n1 health
start_job kvcli node weight n1 n3 2 2>"$TMP/blocked"
soon "a blocked change names the dead members" 30 grep -q 'waiting with n4, n5 down' "$TMP/blocked"
lacks "and estimates no time" 'left.*waiting' cat "$TMP/blocked"
exits "a list of cancellations reports each member" 6 '^weight n3 2: cancelled.*no change of n1' kvcli node cancel n1 n3
wait "$job"
matches "the command separates what is done from what is not" 'weight n1 2 is done, but weight n3 2 was cancelled' "$(cat "$TMP/blocked")"

all_whole() { kvcli --via n1 health && kvcli --via n2 health; }
soon "the replicas are complete again" 60 all_whole
lose 3
exits "after deaths in turn, a recovery would lose no partition" 0 '"partitions_lost":0' kvcli --json recover --plan
must kvcli recover --dead n3 n4 n5
soon_exits "and it loses no key" 0 '^300 equal' kvcli check "$TMP/items.tsv"

must kvcli datacenter rename default eu
soon_exits "a data centre's former name is accepted" 0 '^replication eu=2 would take 1 step' kvcli replication set default=2 --plan
exits "but not beside its present name" 2 'eu is named twice' kvcli replication set default=2,eu=1
done_testing
