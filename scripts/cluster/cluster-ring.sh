# shellcheck shell=bash
# The part of cluster.sh that cuts its network and changes its ring; sourced by it.

# ---- the network ----

# cut_network GROUPS PERCENT: each node drops so much of what comes from other groups. Faults are in the nodes, so
# that it needs no root; the orders come from outside and are not cut.
cut_network() {
    local a b group=() orders='' part n=0 senders
    for part in ${1//\// }; do
        n=$((n + 1))
        for a in ${part//,/ }; do group[a]=$n; done
        cut_dns "$part" "$2"
    done
    # The nodes read cuts between data centres from their link files.
    [ -z "$CUT_SITES" ] || return 0
    # The running nodes also hold rules against nodes that have stopped since the partition began.
    if [ "$2" = 0 ]; then senders=$(nodes); else senders=$(running); fi
    for a in $senders; do
        for b in $(running); do
            [ "${group[a]:-0}" = "${group[b]:-0}" ] || orders+="fault drop --percent $2 --from n$a --to n$b"$'\n'
        done
    done
    kvcli -n "$(all_addrs)" <<<"$orders" || die "some nodes did not apply the network faults; all nodes must be running, with --lab"
}

cmd_partition() {
    local part i seen=' ' groups=() group list sites
    [ ${#ARGS[@]} -eq 1 ] || wrong "partition needs groups of nodes, such as 1,2/3,4,5"
    for part in ${ARGS[0]//\// }; do
        group=
        # shellcheck disable=SC2086 # The commas become separators.
        list=$(named_nodes ${part//,/ }) || exit 2
        for i in $list; do
            [[ $seen != *" $i "* ]] || wrong "partition: n$i is named twice"
            seen+="$i "
            group+="${group:+,}$i"
        done
        [ -z "$group" ] || groups+=("$group")
    done
    group=
    for i in $(nodes); do [[ $seen == *" $i "* ]] || group+="${group:+,}$i"; done
    [ -z "$group" ] || groups+=("$group")
    [ ${#groups[@]} -ge 2 ] || wrong "partition '${ARGS[0]}': expected at least two groups, such as 1,2/3,4,5"
    [ -z "$CUT" ] || cut_network "$CUT" 0
    sites=$(site_groups "${ARGS[0]}")
    CUT=$(IFS=/; echo "${groups[*]}") CUT_SITES=$sites
    apply_links
    cut_network "$CUT" 100
    conf_save
    say "the network is partitioned: $(cut_text)"
}

cmd_heal() {
    [ -n "$CUT" ] || { say "the network is not partitioned"; return; }
    cut_network "$CUT" 0
    CUT='' CUT_SITES=''
    apply_links
    conf_save
    say "the network partition is healed"
}

# ---- the ring ----

# Shows how far the ring's change is, in one line that is rewritten on a terminal, until a condition holds. Without
# any progress it gives up after the time-out.
follow_until() {
    local what=$1 line last='' deadline=$((SECONDS + TIMEOUT))
    shift
    until "$@"; do
        line=$(kvcli --timeout 1000 -n "$(all_addrs)" status 2>/dev/null |
            grep -E '^(the ring changes|n[0-9]+ has taken over)' | tail -n 1 | cut -c1-78 || true)
        if [ "$line" != "$last" ]; then
            deadline=$((SECONDS + TIMEOUT))
            if [ -t 1 ]; then printf '\r%s\033[K' "$line"; elif [ -n "$line" ]; then say "$line"; fi
        fi
        last=$line
        [ $SECONDS -lt $deadline ] || die "$what made no progress for $TIMEOUT s; see '$(line status)'"
        sleep 0.3
    done
    [ ! -t 1 ] || printf '\r\033[K'
}

# Node I is a member like any other, in every running node's eyes.
joined() {
    node_listens "$1" || return 1
    local j
    [ -n "$(observers)" ] || return 1
    for j in $(observers); do
        ask "$j" status --tsv |
            awk -F'\t' -v n="n$1" '$1==n && $5=="alive" && $6=="normal" { found = 1 } END { exit !found }' || return 1
    done
}

cmd_add() {
    local i site='' count=$((10#${GIVEN[nodes]:-1})) first=$((NODES + 1)) is_new=''
    [ ${#ARGS[@]} -eq 0 ] || wrong "add takes no arguments, but got '${ARGS[0]}'; the new node gets the next free number"
    [ -n "$(running)" ] || die "no node is running; start them with: $(line up)"
    [ -n "$(observers)" ] || [ "$TOPOLOGY" = ring ] || die "the hub, n$HUB, is down; no node can join without it"
    [ "$NODES" -lt 99 ] || die "all 99 node numbers of this cluster have been used"
    [ $((NODES + count)) -le 99 ] || die "cannot add $count nodes: only $((99 - NODES)) of the 99 node numbers are left"
    site=$(site_to_join) || exit
    [ -z "$site" ] || is_site "$site" || is_new=yes
    for ((i = 0; i < count; i++)); do add_node "$site"; done
    [ -z "$NO_WAIT" ] || return 0
    for ((i = first; i <= NODES; i++)); do follow_until "the join of n$i" joined "$i"; done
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
    conf_save
    apply_links
    launch "$i"
    say "n$i joins${1:+ $1} at $(addr "$i")"
    sleep 0.05
    [ -z "$CUT" ] || [ -n "$CUT_SITES" ] || say "note: the network is partitioned (${CUT//\// | }), but n$i can reach every node"
    wait_until "n$i to start" node_listens "$i"
    wait_until "n$i to start" gates_listen "$i"
}

# few_nodes COUNT: whether so many hold fewer copies of each key than were asked for; what that means is in $FEW.
few_nodes() {
    [ "$1" -lt "$REPLICAS" ] || return 1
    FEW="$1 node$([ "$1" -eq 1 ] || echo s) can hold only $1 replica$([ "$1" -eq 1 ] || echo s) of each key, not $REPLICAS"
}

# It leaves by itself while it runs, and is given up when it is dead.
leave_ring() {
    local i=$1 word=leave site
    if [ -n "$DEAD" ]; then
        word=remove
        ! find_pid "$i" || die "n$i is running; omit --dead to remove it gracefully"
        wait_until "all nodes to see n$i as dead" seen_as "$i" 'dead|left'
    else
        find_pid "$i" || die "n$i is not running; use --dead to remove it and re-replicate its data"
    fi
    site=$(site_of "$i")
    [ -z "$SITES" ] || [ "$(nodes_in "$site")" != "$i" ] || [ "$(factor_of "$site")" = 0 ] ||
        die "n$i is the last node of $site; retire the data centre with: $(line remove "$site")"
    [ -n "$FORCE" ] || ! REPLICAS=$(factor_of "$site") few_nodes $(($(nodes_in "$site" | wc -l) - 1)) ||
        die "without n$i, ${SITES:+in $site }$FEW; use --force to remove it anyway"
    kvcli -n "$(other_addrs "$i")" node "$word" "n$i" || die "n$i is still a member"
}

# It ends by itself when it has left, and its gate with it.
left() {
    find_pid "$1" || signal_gates TERM "$1"
    gone "$1"
}

cmd_remove() {
    local i ring
    [ ${#ARGS[@]} -eq 1 ] || wrong "remove needs one node, such as 2 or n2"
    if [ -n "$SITES" ] && is_site "${ARGS[0]}"; then
        retire_site "${ARGS[0]}"
        return
    fi
    i=$(named_nodes "${ARGS[0]}") || exit 2
    ring=$(kvcli -n "$(other_addrs "$i")" ring --tsv) || die "no other node answers"
    if cut -f1 <<<"$ring" | grep -qx "n$i"; then
        leave_ring "$i"
    else
        say "n$i has already left the ring"
    fi
    wait_until "n$i to exit" left "$i"
    GONE="${GONE:+$GONE }$i"
    conf_save
    cmd_status
}
