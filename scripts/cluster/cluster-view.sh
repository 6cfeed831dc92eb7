# shellcheck shell=bash
# The part of cluster.sh that asks the cluster about its members; sourced by it. kvcli can change the ring without this script,
# so cluster.conf only lists the nodes that were started here.

# ---- one node's view ----

WITNESS= # The node whose view the other variables hold; empty if no node has answered.
EPOCH=0
QUEUE= # The unfinished ring changes, each in double quotes.
# These are indexed by node number. IN_RING lacks the nodes that are still asking to be admitted.
SEEN=() ROLE=() PARTITIONS=() IN_RING=()

# view_of I: a member shares its name with its replacement, and the row of the one that runs counts.
view_of() {
    local table name id state role partitions i
    WITNESS='' SEEN=() ROLE=() PARTITIONS=() IN_RING=()
    table=$(exec_ask "$1" status --tsv) || return 1
    WITNESS=$1
    while IFS='|' read -r name id _ _ state role partitions _; do
        [[ $name =~ ^n[1-9][0-9]?$ && $role != left ]] || continue
        i=${name#n}
        [ "$id" = 0 ] || IN_RING[i]=yes
        if [ "$id" = 0 ]; then
            find_pid "$i" && [ "${SEEN[i]:-}" != alive ] || continue
            role=waiting
        fi
        [ "$role" != removed ] || [ "$partitions" = 0 ] || role=excluded
        SEEN[i]=$state ROLE[i]=$role PARTITIONS[i]=$partitions
    done <<<"${table//$'\t'/|}"
}

# A node that has not been admitted takes every member for dead.
witness_is_member() { [ -n "$WITNESS" ] && [ "${ROLE[WITNESS]:-waiting}" != waiting ]; }

read_epoch() {
    local json
    EPOCH=0 QUEUE=''
    json=$(exec_ask "$WITNESS" status --json) || return 0
    ! [[ $json =~ \"epoch\":([0-9]+) ]] || EPOCH=${BASH_REMATCH[1]}
    ! [[ $json =~ \"queue\":\[([^]]*) ]] || QUEUE=${BASH_REMATCH[1]}
}

# best_view [I...]: takes the view of the member with the newest ring, and among those, of the first that reaches the most nodes.
# The named nodes are not asked. Fails if no member answers.
# shellcheck disable=SC2120,SC2034 # The other parts name nodes, and read PARTITIONS.
best_view() {
    local i j all alive best='' best_rank=-1 rank
    mapfile -t all < <(nodes)
    for i in $(observers); do
        [[ " $* " != *" $i "* ]] && view_of "$i" && witness_is_member || continue
        read_epoch
        alive=0
        for j in "${all[@]}"; do [ "${SEEN[j]:-}" != alive ] || alive=$((alive + 1)); done
        [ "$alive" -lt ${#all[@]} ] || return 0
        rank=$((EPOCH * 100 + alive))
        [ "$rank" -le "$best_rank" ] || best=$i best_rank=$rank
    done
    [ -n "$best" ] || { WITNESS='' EPOCH=0 QUEUE='' SEEN=() ROLE=() PARTITIONS=() IN_RING=(); return 1; }
    [ "$best" = "$WITNESS" ] || { view_of "$best" && read_epoch; }
}

# is_queued KIND I
is_queued() { [[ $QUEUE == *\""$1 n$2"[\"\ ]* ]]; }

# ---- what all nodes see ----

# seen_as I alive|dead: every member that reports on others sees node I in that state. No node reports on the hub.
# shellcheck disable=SC2034 # wait_until reads WHY.
seen_as() {
    local i=$1 wanted=$2 j state
    if [ "$wanted" = alive ] && ! awake "$i"; then
        WHY="n$i is paused"
        ! paused "$i" || return 1
        WHY="n$i is not running"
        ask "$i" stats --tsv >/dev/null || return 1 # The user may have started the node by hand.
    fi
    WHY="the hub, n$HUB, is down"
    [ "$TOPOLOGY" = ring ] || [ "$i" = "$HUB" ] || awake "$HUB" || return 1
    WHY="n$i is running"
    [ "$wanted" = alive ] || [ "$(observers)" != "$i" ] || return 1
    for j in $(observers); do
        [ "$wanted" = alive ] || [ "$j" != "$i" ] || continue
        [ "$wanted" = alive ] || [ -z "$CUT" ] || ! awake "$i" || apart "$i" "$j" || continue
        WHY="n$j does not answer"
        view_of "$j" || return 1
        witness_is_member || continue
        state=${SEEN[i]:-unknown}
        [ "${ROLE[i]:-}/${IN_RING[i]:-}" != waiting/yes ] || state=dead
        WHY="n$j reports ${state/left/stopped}"
        [[ $wanted/$state =~ ^(alive/alive|dead/(dead|left|unknown))$ ]] || return 1
    done
}

# ---- nodes that have left ----

# has_departed I: the node has ended because its data directory is out of the ring.
has_departed() { ! find_pid "$1" && [ -e "$DIR/n$1/data/DEPARTED" ]; }

# member_epoch I: prints an epoch in which the node's data directory was a member, and fails if it never was. Earlier releases
# do not write ADMITTED, but a founder is a member from the start.
member_epoch() {
    grep -sxE '[0-9]+' "$DIR/n$1/data/ADMITTED" || { [[ $1 -le $FOUNDERS && ! -e $DIR/n$1/rejoins ]] && echo 0; }
}

# was_removed I: a ring that lacks the node proves nothing if it is older than the node's join.
was_removed() {
    local since
    [ -n "$WITNESS" ] && [ -z "${IN_RING[$1]:-}" ] && since=$(member_epoch "$1") && [ "$EPOCH" -gt "$since" ]
}

# A node that was removed while it was down has no record of that, so the ring decides if a member answers.
departed_nodes() {
    local i stopped=()
    for i in $(nodes); do find_pid "$i" || blank "$i" || stopped+=("$i"); done
    [ ${#stopped[@]} -gt 0 ] || return 0
    best_view || true
    for i in "${stopped[@]}"; do
        if has_departed "$i" || was_removed "$i"; then echo "$i"; fi
    done
}

# record_departure I: another terminal may have changed cluster.conf while this command waited.
record_departure() {
    conf_load
    [[ " $GONE " == *" $1 "* ]] || GONE="${GONE:+$GONE }$1"
    conf_save
}

forget_node() {
    signal_gates KILL "$1"
    record_departure "$1"
    say "n$1 has left the cluster, so it is not started again"
}

forget_departed() {
    local i
    for i in $(departed_nodes); do forget_node "$i"; done
}

# Takes the members and their data centres from the cluster. Only `up` and `remove` record a departure.
refresh_members() {
    local i
    refresh_sites
    for i in $(departed_nodes); do
        [[ $COMMAND = remove && " ${ARGS[*]} " == *" $(site_of "$i") "* ]] || DEPARTED+=" $i"
    done
    finish_removals
}
