#!/usr/bin/env bash
# After the loss of members for good, the command that `kvcli health` names brings the cluster back.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

EXPECTED_ERRORS='five/.*(event=takeover_loss|is out of the ring)'
seq 500 | awk '{ print "item/" $1 "\t" $1 }' >"$TMP/items.tsv"

fill() { # REPLICAS
    within 30 kvcli counter add -w "$1" hits 0 || die "the cluster accepts mergeable keys"
    must kvcli load -w "$1" "$TMP/items.tsv"
    must kvcli counter add -w "$1" hits 7
}
lose() { must cluster kill "$@" && must cluster wait dead "$@"; }
advice_is() { [[ $(kvcli health 2>&1) == *"next: "*"$1" ]]; }
health_says() { [[ $(kvcli health 2>&1) == *"$1"* ]]; }
is_back() {
    soon "$1: health is good" 60 kvcli health
    exits "$1: every key is there" 0 '^500 equal' kvcli check "$TMP/items.tsv"
    equals "$1: so is the counter" 7 "$(kvcli get hits)"
    check "$1: conditional writes work" kvcli add visits 1
}

up five
fill 3
lose 4 5
soon "health advises one removal of both dead nodes" 30 advice_is 'kvcli node remove n4 n5'
soon "and says what only their disks hold" 10 health_says 'next: Writes that only n4, n5 acknowledged exist only on their disks'
exits "a list with a live node is refused" 6 "'n3' is not a dead member" kvcli node remove n4 n3
LOSS='warning: writes that only .*n4, n5 acknowledged'
exits "the removal of one warns of the loss" 0 "$LOSS" kvcli node remove n4 --no-wait
soon_exits "cluster.sh stops waiting for it, and names the obstacle" 1 'made no progress.*next: .* remove .*5 --dead' \
    cluster remove 4 --dead --timeout 2
soon_exits "a removal that waits can be cancelled" 0 '^remove n4: cancelled' kvcli node cancel n4
exits "both are removed, with the same warning" 0 "^remove n4 n5: done.*$LOSS" kvcli node remove n4,n5
is_back "three of five"

exits "there is nothing to recover from" 6 'every member answers' kvcli recover --plan
lose 2 3
soon "health advises a recovery" 30 advice_is 'kvcli recover --plan'
exits "the plan shows the stale partitions and the command" 0 '4096 of 4096 partitions may lack.*kvcli recover --dead n2,n3' kvcli recover --plan
exits "the command has the user's options" 0 "kvcli --nodes $(addr_of 1) recover --dead n2,n3" kvcli -n "$(addr_of 1)" recover --plan
exits "a removal points to the recovery" 6 'recover --plan' kvcli node remove n2 n3
exits "a recovery must be confirmed" 2 'confirm with --dead' kvcli recover n2 n3
exits "it needs every survivor" 3 'n3 is not running' kvcli recover --dead n2
exits "one node continues" 0 'recover: done' kvcli recover --dead n2 n3
is_back "one of three"
soon_exits "health says how to add a node" 0 "only 1 member for a replication factor of 3.*kvd .*--join $(addr_of 1)" kvcli health
run cluster start 2
soon "a lost member is refused" 30 grep -q 'event=exit status=not_member' "$(log_of 2)"
must cluster down

up sites --datacenters eu:2,us:2
fill 4
must cluster partition eu/us
exits "a site that is only cut off is not given up" 6 'n3 still answers' kvcli --via n1 recover --dead us
lose us
must cluster heal
soon_exits "a client of the lost site is pointed to the others" 7 'next: .*--datacenter us --allow-remote health' kvcli --datacenter us health
exits "one of two sites continues" 0 'recover: done' kvcli recover --dead us
is_back "one site"
soon_exits "health does not claim that nothing is lost" 0 'may die, and the data that is stored now survives' kvcli health
must cluster down

up hub --nodes 3 --topology directory
fill 3
must cluster kill 1
soon "health says how to replace the hub" 30 advice_is "kvcli --nodes $(addr_of 1) recover --plan"
soon_exits "with the hub's settings" 3 "kvd --name n1 --data DIR --listen $(addr_of 1).* --topology directory --hub n1 --join 127" kvcli health
hub=$(addr_of 3)
hub=${hub%:*}:$((${hub##*:} + 1))
start_job kvd --name n1 --data "$TMP/hub-data" --listen "$hub" --topology directory --hub n1 --join "$(addr_of 2)" 2>"$TMP/hub.log"
soon_exits "the plan names the new hub" 0 "becomes the hub.*--nodes $hub" kvcli --nodes "$hub" recover --plan
exits "the hub is replaced at another address" 0 'recover: done' kvcli --nodes "$hub" recover --dead n1
is_back "a new hub"
done_testing
