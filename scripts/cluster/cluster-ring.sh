# shellcheck shell=bash
# The part of cluster.sh that adds and removes nodes; sourced by it.

# ---- following a ring change ----

# follow_until SHOW CONDITION...: waits for the condition, and passes each new line of progress to the function SHOW. Fails after
# TIMEOUT seconds without progress. A change that falls back and repeats a step makes no progress.
follow_until() {
    local show=$1 progress deadline=$((SECONDS + TIMEOUT)) looked=$SECONDS
    local -A reached=()
    shift
    until "$@"; do
        if [ $SECONDS != "$looked" ]; then
            [ -n "$WITNESS" ] && awake "$WITNESS" || best_view || true
            progress=$([ -z "$WITNESS" ] || ring_progress "$WITNESS")
            if [ -n "$progress" ] && [ -z "${reached[$progress]:-}" ]; then
                reached[$progress]=yes deadline=$((SECONDS + TIMEOUT))
                "$show" "${progress##*$'\n'}"
            fi
            [ $SECONDS -le $deadline ] || { "$show" ''; return 1; }
            looked=$SECONDS
        fi
        sleep 0.3
    done
    "$show" ''
}

# On a terminal, one line is rewritten.
show_progress() { if [ -t 1 ]; then printf '\r%s\033[K' "${1:0:78}"; elif [ -n "$1" ]; then say "$1"; fi; }

has_ended() { ! kill -0 "$1" 2>/dev/null; }

# change_ring WHAT WORDS...: has kvcli request and show a change. kvcli itself would wait for as long as the change is blocked.
change_ring() {
    local what=$1 via=() follower
    shift
    [ -z "$CUT" ] || via=(--via "$(addr "$WITNESS")")
    KV_NODES=$(addr "$WITNESS") exec_kvcli "${via[@]}" "$@" &
    follower=$!
    # shellcheck disable=SC2064 # The variable is local.
    trap "kill $follower 2>/dev/null || true" EXIT
    if ! follow_until : has_ended "$follower"; then
        kill "$follower" 2>/dev/null || true
        trap - EXIT
        [ ! -t 2 ] || echo >&2
        stuck "$what made no progress for $TIMEOUT s; the cluster keeps trying, and may undo a change that stays blocked$UNTOUCHED"
    fi
    trap - EXIT
    wait "$follower" || stuck "$what did not finish$UNTOUCHED"
}

# ---- adding ----

# Node I is a member like any other, in the eyes of every member that it can reach.
joined() {
    local j WITNESS=''
    ! has_departed "$1" || stuck "the cluster has undone the join of n$1"
    find_pid "$1" || node_listens "$1"
    for j in $(observers); do
        ! apart "$1" "$j" || continue
        view_of "$j" || return 1
        witness_is_member || [ "$j" = "$1" ] || continue
        [ "${SEEN[$1]:-}/${ROLE[$1]:-}" = alive/normal ] || return 1
    done
    [ -n "$WITNESS" ]
}

cmd_add() {
    local i site='' count=$((10#${GIVEN[nodes]:-1})) first=$((NODES + 1)) is_new=''
    [ ${#ARGS[@]} -eq 0 ] || wrong "add takes no arguments, but got '${ARGS[0]}'; the new node gets the next free number"
    [ -n "$(running)" ] || die "no node is running; start them with: $(line up)"
    [ -n "$(observers)" ] || [ "$TOPOLOGY" = ring ] || die "the hub, n$HUB, is down; no node can join without it"
    [ -n "$(observers)" ] || stuck "no node was added, because every running node is paused"
    [ "$NODES" -lt 99 ] || die "all 99 node numbers of this cluster have been used"
    [ $((NODES + count)) -le 99 ] || die "cannot add $count nodes: only $((99 - NODES)) of the 99 node numbers are left"
    site=$(site_to_join) || exit
    [ -z "$site" ] || is_site "$site" || is_new=yes
    for ((i = 0; i < count; i++)); do add_node "$site"; done
    [ -z "$NO_WAIT" ] || return 0
    for ((i = first; i <= NODES; i++)); do
        follow_until show_progress joined "$i" ||
            stuck "the join of n$i made no progress for $TIMEOUT s; n$i keeps running, and keeps trying to join"
    done
    cmd_status
    [ -z "$is_new" ] || say "$site holds no replicas yet; fill it with: kvcli datacenter add $site=$((count < 3 ? count : 3))"
}

# add_node DATACENTER: starts the next node. DATACENTER is empty in a cluster without data centres.
add_node() {
    local i=$((NODES + 1)) problem
    if [ "$i" -eq $((CLUSTER_MODE_NODES_MAX + 1)) ] && has_cluster_mode; then
        say "restarting the gateways; from now on $NO_CLUSTER_MODE"
        close_cluster_ports
    fi
    problem=$(check_ports "$i") || die "$problem"
    keys_for "$i" || die "no node was added, because its certificate could not be created"
    [ -z "$1" ] || assign_site "$i" "$1"
    NODES=$i
    mkdir -p "$(node_dir "$i")"
    : >"$(node_dir "$i")/new" # See lost_data.
    conf_save
    apply_links
    launch "$i"
    say "n$i joins${1:+ $1} at $(addr "$i")"
    sleep 0.05
    [ -z "$CUT" ] || [ -n "$CUT_SITES" ] || say "note: the network is partitioned (${CUT//\// | }), but n$i can reach every node"
    wait_until "n$i to start" node_listens "$i"
    wait_until "n$i to start" gates_listen "$i"
}

# ---- removing ----

# few_nodes COUNT: whether so many hold fewer copies of each key than were asked for; what that means is in $FEW.
few_nodes() {
    [ "$1" -lt "$REPLICAS" ] || return 1
    FEW="$1 node$([ "$1" -eq 1 ] || echo s) can hold only $1 replica$([ "$1" -eq 1 ] || echo s) of each key, not $REPLICAS"
}

UNTOUCHED= # For an error message: the nodes whose removal has not been requested yet.
RETIRING=() # The data centres that this command has yet to retire.

set_untouched() { UNTOUCHED=${1:+"; the removal of $* was not begun"}; }

# check_process I: only a node that runs can hand over its data.
check_process() {
    if [ -n "$DEAD" ]; then
        ! awake "$1" || die "n$1 is running; omit --dead to remove it gracefully"
    elif paused "$1"; then
        die "n$1 is paused, so it cannot hand over its data; use --dead to kill and remove it, or first run: $(line resume "$1")"
    else
        find_pid "$1" || die "n$1 is not running; use --dead to remove it and re-replicate its data"
    fi
}

is_going() { is_queued leave "$1" || is_queued remove "$1"; }

# check_removable I...: --force does not help if the cluster needs a forced recovery from the death of these members.
check_removable() {
    local i
    for i; do wait_for_cluster "all nodes to see n$i as dead" seen_as "$i" dead; done
    ! best_view "$@" || { read_health; [ "${HEALTH[action]}" != recover ]; } ||
        stuck "nothing was removed, because too many members are down; bring some back, or see 'kvcli recover --plan'"
}

# check_remaining I...: enough members stay in each data centre, also after the changes that are queued.
check_remaining() {
    local site i going staying factor
    for site in $(sites); do
        going=() staying=0
        for i in $(nodes_in "$site"); do
            [ -n "${IN_RING[i]:-}" ] && ! is_going "$i" || continue
            if [[ " $* " == *" $i "* ]]; then going+=("$i"); else staying=$((staying + 1)); fi
        done
        [ ${#going[@]} -gt 0 ] || continue
        factor=$(factor_of "$site")
        [ -z "$SITES" ] || [ "$staying" -gt 0 ] || [ "$factor" = 0 ] ||
            die "without $(names "${going[@]}"), $site would have no node; retire the data centre with: $(line remove "$site" ${DEAD:+--dead})"
        { [ -z "$FORCE" ] && REPLICAS=$factor few_nodes "$staying"; } || continue
        [ -z "$DEAD" ] || check_removable "$@"
        die "without $(names "${going[@]}"), ${SITES:+in $site }$FEW; use --force to go ahead anyway"
    done
}

# A node exits by itself when it has left, but its gateway and DNS server do not.
left() {
    find_pid "$1" || signal_gates TERM "$1"
    gone "$1"
}

# note_removal I...: the ring change continues if this command is interrupted, so a later command may have to stop the servers.
note_removal() {
    local i
    for i; do [ ! -d "$DIR/n$i" ] || : >"$DIR/n$i/removing"; done
}

finish_removals() {
    local i
    for i in $DEPARTED; do
        [ -e "$DIR/n$i/removing" ] && ! gates_gone "$i" || continue
        signal_gates TERM "$i"
        wait_until "the gateway and DNS server of n$i to stop" gates_gone "$i"
    done
}

# dismiss I: ends the processes of a node that is not in the ring.
dismiss() {
    cmd_stop "$1" >/dev/null
    record_departure "$1"
}

# remove_outsider I: the witness's ring lacks the node.
remove_outsider() {
    if has_departed "$1" || was_removed "$1"; then
        say "n$1 has already left the ring"
    elif member_epoch "$1" >/dev/null; then
        stuck "n$1 was not removed, because no member that answers knows of its join yet"
    elif is_queued join "$1"; then
        stuck "n$1 was not removed, because its join is waiting for another ring change; repeat the command after that change"
    else
        cmd_stop "$1" >/dev/null
        best_view && [ -z "${IN_RING[$1]:-}" ] && ! is_queued join "$1" ||
            stuck "n$1 was stopped, but may have been admitted just before; remove it with: $(line remove "$1" --dead)"
        say "n$1 is not in the ring, so no data moves"
    fi
    dismiss "$1"
}

# give_up I...: makes sure that the nodes are dead, and that the members know it.
give_up() {
    local i
    for i; do ! paused "$i" || cmd_kill "$i"; done
    for i; do wait_for_cluster "all nodes to see n$i as dead" seen_as "$i" dead; done
    best_view "$@" || stuck "nothing was removed, because no other member answers"
}

# The removal of one dead member would wait for the others, so they go in one ring change.
remove_dead() {
    local i
    give_up "$@"
    set_untouched "${RETIRING[@]}"
    note_removal "$@"
    change_ring "the removal of $(names "$@")" node remove "${@/#/n}"
    for i; do dismiss "$i"; done
}

# cut_off I: the witness may be on the node's side, and not have noticed the partition yet, so the sides are counted too.
cut_off() {
    local j beyond=0
    for j in "${!IN_RING[@]}"; do ! { apart "$1" "$j" && awake "$j"; } || beyond=$((beyond + 1)); done
    apart "$1" "$WITNESS" || [[ $TOPOLOGY = ring && $((2 * beyond)) -ge ${#IN_RING[@]} ]]
}

remove_gracefully() {
    local i
    for i; do
        ! cut_off "$i" || stuck "nothing was removed, because n$i cannot hand over its data across the network partition"
    done
    for i; do
        set_untouched "${@/#/n}" "${RETIRING[@]}"
        shift
        # The members may not have noticed yet that the node is back.
        [ -n "$CUT" ] || is_going "$i" || wait_for_cluster "all nodes to see n$i as alive before it leaves" seen_as "$i" alive
        best_view "$i" || stuck "n$i was not removed, because no other member answers$UNTOUCHED"
        ! apart "$i" "$WITNESS" || stuck "n$i cannot hand over its data across the network partition$UNTOUCHED"
        set_untouched "${@/#/n}" "${RETIRING[@]}"
        note_removal "$i"
        was_removed "$i" || change_ring "the removal of n$i" node leave "n$i"
        wait_until "n$i to exit" left "$i"
        record_departure "$i"
    done
}

remove_nodes() {
    local i members=() outsiders=()
    # shellcheck disable=SC2034 # ask reads ASK_MS.
    local ASK_MS=$REQUEST_MS
    [ -n "$(GONE="$GONE $*" nodes)" ] || die "no node would be left; '$(line clean)' deletes the cluster"
    [[ $TOPOLOGY = ring || " $* " != *" $HUB "* ]] || die "n$HUB is the hub: no other node can take its place"
    best_view "$@" || stuck "nothing was removed, because no other member answers"
    for i; do
        if [ -n "${IN_RING[i]:-}" ] && ! has_departed "$i"; then members+=("$i"); else outsiders+=("$i"); fi
    done
    for i in "${members[@]}"; do check_process "$i"; done
    check_remaining "${members[@]}"
    set_untouched "${members[@]/#/n}" "${RETIRING[@]}"
    for i in "${outsiders[@]}"; do remove_outsider "$i"; done
    [ ${#members[@]} -gt 0 ] || return 0
    if [ -n "$DEAD" ]; then remove_dead "${members[@]}"; else remove_gracefully "${members[@]}"; fi
}

retire_site() {
    local i list members=() down=()
    mapfile -t list < <(nodes_in "$1")
    [ "$(sites)" != "$1" ] || die "$1 is the only data centre; '$(line clean)' deletes the cluster"
    ASK_MS=$REQUEST_MS best_view "${list[@]}" || stuck "$1 was not retired, because no node outside $1 answers"
    for i in "${list[@]}"; do
        [ -z "${IN_RING[i]:-}" ] || members+=("$i")
        awake "$i" || down+=("$i")
    done
    if [ ${#members[@]} = 0 ]; then
        say "$1 has already left the cluster"
    else
        [ -z "$DEAD" ] || [ ${#down[@]} = 0 ] || { give_up "${down[@]}" && best_view "${list[@]}"; } || stuck "$1 was not retired"
        note_removal "${list[@]}"
        change_ring "the retirement of $1" datacenter retire "$1" ${DEAD:+--dead}
    fi
    for i in "${list[@]}"; do dismiss "$i"; done
}

cmd_remove() {
    local word list named=()
    [ ${#ARGS[@]} -gt 0 ] || wrong "remove needs one node or more, such as 2 or n2"
    for word in "${ARGS[@]}"; do
        if [ -n "$SITES" ] && is_site "$word"; then RETIRING+=("$word"); else named+=("$word"); fi
    done
    list=$(distinct_nodes "${named[@]}") || exit 2
    set_untouched "${ARGS[@]}"
    # shellcheck disable=SC2086 # The list holds only numbers.
    [ -z "$list" ] || remove_nodes $list
    for word in "${RETIRING[@]}"; do
        RETIRING=("${RETIRING[@]:1}")
        set_untouched "${RETIRING[@]}"
        retire_site "$word"
    done
    UNTOUCHED=''
    cmd_status
}
