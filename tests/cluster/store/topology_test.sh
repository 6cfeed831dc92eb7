#!/usr/bin/env bash
# The three topologies with the hub killed (n1; in a ring it is a node like any other): central does nothing until it is
# back; directory serves those who have its list, notices no failure and takes nobody new; a ring goes on. All find
# their way back by themselves.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

# Operations of a history that began and ended in [FROM, UNTIL) of the monotonic clock: how many, and how many ended well.
count() {
    awk -v from="$2" -v until="$3" -F'"(start|end)_ns":' '
        { if ($2 + 0 < from || $3 + 0 >= until) next; n++ }
        /"status":"(ok|not_found)"/ { good++ }
        END { print n + 0, good + 0 }' "$1"
}

# One history of each topology, from before the kill until after the restart. $killed, $back: when.
hub_dies() {
    must kvbench --timeout "$DEADLINE_MS" --load --records 500 --clients 8 --workload put --ops 1 --json
    start_job kvbench --timeout "$DEADLINE_MS" --workload a --records 500 --clients 8 --rate 300 --duration 600 --json --history "$TMP/$1.jsonl" >"$TMP/$1.json"
    load=$job
    more 200 "$TMP/$1.jsonl"
    must cluster kill 1
    killed=$(mono_ns)
    more 300 "$TMP/$1.jsonl"
    "during_$1"
    back=$(mono_ns)
    must cluster start 1
    more 100 "$TMP/$1.jsonl"
    kill -TERM "$load"
    wait "$load"
    read -r n good < <(count "$TMP/$1.jsonl" "$((killed + 100000000))" "$((back - 100000000))")
    check "$1: n1 is seen alive again" cluster wait alive 1 2 3
    run kvbench check --skew-ms "$SKEW_MS" "$TMP/$1.jsonl"
    matches "$1: no acknowledged put is lost" ' acknowledged: 0 lost' "$out$err"
}

works() { kvcli --timeout "$DEADLINE_MS" put "after-$1" yes && [ "$(kvcli get "after-$1")" = yes ]; }

nobody_joins() {
    exits "$1: without the hub nobody joins, and add says so" 1 'the hub, n1, is down; no node can join without it' cluster add --timeout 2
    check "$1: and leaves nothing behind" test ! -e "$DIR/n4"
}

# ---- central ----

during_central() {
    exits "central: without the hub nothing is tried" 3 'unavailable: the hub n1 .*nothing was tried' kvcli get key
    exits "central: nor tells anybody who lives" 3 'the hub n1' kvcli status
    exits "central: another node coordinates nothing, and says who does" 6 'not_coordinator: .*n1 at ' \
        kvcli -n "$(addr_of 2)" --via "$(addr_of 2)" get key
    nobody_joins central
}

up central --nodes 3 --sync none --topology central
matches "status names topology and hub" 'topology central, its hub is n1' "$(kvcli status)"
matches "... also as JSON" '"topology":"central","hub":"n1"' "$(kvcli --json status)"
check "a client finds the hub from any node" kvcli -n "$(addr_of 3)" put from-n3 yes
exits "and asks it" 0 '"coordinator":"n1"' kvcli -n "$(addr_of 2)" --json put from-n2 yes
equals "others coordinate nothing" 0 "$(stat_of 2 ops_put_ok)"
hub_dies central
equals "central: of $n operations without the hub none succeeds" 0 "$good"
between "central: enough of them to say so" 50 "$n" 100000
check "central: it works again" works central
must cluster down

# ---- directory ----

during_directory() {
    exits "directory: without the hub a new client is shut out" 3 'the hub n1' kvcli get key
    exits "directory: a node refuses who has no list" 6 'not_coordinator: .*n1 at ' kvcli -n "$(addr_of 2)" --via "$(addr_of 2)" get key
    nobody_joins directory
}

up directory --nodes 3 --sync none --topology directory
hub_dies directory
between "directory: of $n operations with a list but no hub most succeed" $((n * 95 / 100)) "$good" "$n"
check "directory: it works again" works directory
must cluster kill 3
check "directory: the hub notices that n3 is dead" cluster wait dead 3
soon "the others hear it from the hub" 10 grep -q 'event=member_dead.*name=n3' "$(log_of 2)"
must cluster start 3
check "directory: and that it is back" cluster wait alive 3
check "directory: the network can be partitioned" cluster partition 1,2/3
check "directory: the hub then loses n3" cluster wait dead 3
check "directory: the partition can be healed" cluster heal
must cluster wait alive 3
check "directory: a node joins by the hub" cluster add
exits "the hub itself cannot leave" 6 'n1 is the hub' kvcli node leave n1

# kinds_add_up NODE: whether the node's counters by kind add up to its total, in one answer.
kinds_add_up() {
    kvcli stats "n$1" --tsv | awk '$1 == "control_messages_out" { total = $2; next } $1 ~ /^control_.*_out$/ && $1 !~ /bytes/ { sum += $2 }
                                   END { exit !(total > 0 && sum == total) }'
}
check "the hub counts each control message under one kind" kinds_add_up 1
for name in control_messages_out control_bytes_out; do
    between "the hub's $name" 1 "$(stat_of 1 "$name")" 100000000
    between "another's $name" 1 "$(stat_of 2 "$name")" 100000000
done

# ---- nodes of another opinion ----

exits "there are three topologies" 2 "'star': expected ring, central or directory" kvd --name n1 --data "$TMP/x" --listen 127.0.0.1:1 --topology star
exits "a ring has no hub" 2 'hub needs --topology central or directory' kvd --name n1 --data "$TMP/x" --listen 127.0.0.1:1 --topology ring --hub n1

must cluster stop 2
exits "a store of one topology is not started as another" 1 "topology of this cluster is directory with hub n1" \
    kvd --name n2 --data "$DIR/n2/data" --listen "$(addr_of 2)" --topology ring
exits "nor with another hub" 1 "topology of this cluster is directory with hub n1" \
    kvd --name n2 --data "$DIR/n2/data" --listen "$(addr_of 2)" --topology directory --hub n2

# Who else loses its disk joins as new; the hub waits for the operator.
must cluster stop 1
rm -r "${DIR:?}/n1/data"
must cluster start 1
soon_exits "a hub that lost its disk says how it can be replaced" 5 'The hub has no data.*recover --plan' kvcli health
EXPECTED_ERRORS='event=start_failed|event=exit status=not_member'
must cluster down

# ---- ring ----

during_ring() { check "ring: without n1 it goes on" works during-ring; }

up ring --nodes 3 --sync none
hub_dies ring
between "ring: of $n operations without n1 nearly all succeed" $((n * 99 / 100)) "$good" "$n"
for name in control_messages_out control_bytes_out control_messages_in control_bytes_in; do
    between "a ring's $name is counted by the same name" 1 "$(stat_of 2 "$name")" 100000000
done
check "so does a ring's node, by kind" kinds_add_up 2

done_testing
