# shellcheck shell=bash
# The part of cluster.sh that partitions and heals the network; sourced by it.
#
# Each node drops the messages from the other groups, so a partition needs no root. CUT is the partition that was ordered, and
# the nodes' fault rules are the one in force. A node loses its rules when it ends, and takes no orders while it is paused, so
# `start` and `resume` bring the rules up to date. The file nI/old-rules marks a node that may have rules of an earlier partition.

FAULTY_HEAL_S=10 # How long `heal` waits for the nodes while other injected faults remain.

# apart I J: CUT separates the nodes. A node that was added later belongs to no group, and reaches all of them.
apart() {
    local part all=,${CUT//\//,},
    [[ $all == *,$1,* && $all == *,$2,* ]] || return 1
    for part in ${CUT//\// }; do
        [[ ,$part, != *,$1,* || ,$part, != *,$2,* ]] || return 1
    done
}

# order_faults I: runs the kvcli commands on standard input for node I. If there is a hub, only the hub supplies the ring.
order_faults() {
    local at=127.0.0.1:$((BASE + $1))
    if [ "$TOPOLOGY" != ring ]; then kvcli -n "$at"; else kvcli -n "$at" --via "$at"; fi 2>/dev/null
}

takes_orders() { awake "$1" && { [ "$TOPOLOGY" = ring ] || awake "$HUB"; }; }

# compare_rules I: sets MISSING to the members that node I hears in spite of CUT, and SURPLUS to the members that it drops without
# such a reason. Cuts between data centres are in the link files, and need no rules, although the nodes list them as such.
# FORMER gets the dropped senders that have left the ring. Such a node may still run, and cannot learn that it has left.
# OTHER_FAULTS is set if the node has a rule that is not a cut link.
compare_rules() {
    local answer name dropped=' ' cut='"fault":"drop","from":"([^"]+)","percent":100,'
    MISSING=() SURPLUS=() FORMER=()
    answer=$(order_faults "$1" <<<"fault list --json --to n$1"$'\n'"ring --tsv") ||
        { view_of "$1" && ! witness_is_member; return; } # Rules apply only between members.
    while IFS=$'\t' read -r name _; do
        if [[ $name =~ $cut && ${BASH_REMATCH[1]} != any ]]; then
            dropped+="${BASH_REMATCH[1]} "
            [[ ${BASH_REMATCH[1]} != former-member:* ]] || FORMER+=("${BASH_REMATCH[1]}")
        elif [[ $name == *'"fault":'* ]]; then
            OTHER_FAULTS=yes
        fi
        [[ $name =~ ^n[0-9]+$ ]] || continue
        if apart "$1" "${name#n}"; then
            [[ -n $CUT_SITES || $dropped == *" $name "* ]] || MISSING+=("$name")
        else
            [[ $dropped != *" $name "* ]] || SURPLUS+=("$name")
        fi
    done <<<"$answer"
}

# rules_updated I: the rules that the user has set with kvcli stay, unless the node is marked.
# shellcheck disable=SC2034 # wait_until reads WHY.
rules_updated() {
    local name orders='' mark=$DIR/n$1/old-rules WITNESS
    takes_orders "$1" || return 0
    WHY="n$1 does not answer. Repeat the command, or run: $HEAL"
    compare_rules "$1" || return 1
    for name in "${MISSING[@]}"; do orders+="fault drop --percent 100 --from $name --to n$1"$'\n'; done
    [ ! -e "$mark" ] || for name in "${SURPLUS[@]}" "${FORMER[@]}"; do orders+="fault drop --percent 0 --from $name --to n$1"$'\n'; done
    [ -z "$orders" ] || order_faults "$1" <<<"$orders" || return 1
    [ -z "$orders" ] || RULES_CHANGED=yes
    [ ! -e "$mark" ] || rm -f "$mark"
}

# update_rules [I...]: updates the rules of all nodes, beginning with these.
# shellcheck disable=SC2120 # cluster.sh names nodes.
update_rules() {
    local i updated=' ' HEAL=''
    for i in "$@" $(running); do
        [[ $updated != *" $i "* ]] && [[ -e $DIR/n$i/old-rules || (-n $CUT && -z $CUT_SITES) ]] || continue
        HEAL=${HEAL:-$(line heal)}
        wait_until "all nodes to change their network rules" rules_updated "$i"
        updated+="$i "
    done
}

mark_old_rules() {
    local i
    for i in $(running); do : >"$DIR/n$i/old-rules"; done
}

# The links between data centres and the reach of the DNS servers are files, which also apply to paused processes.
write_network_files() {
    local part
    [ -n "$CUT" ] || rm -f "$DIR"/n*/reach
    for part in ${CUT//\// }; do cut_dns "$part"; done
    apply_links
}

note_late_nodes() {
    local i
    if [ "$TOPOLOGY" != ring ] && ! awake "$HUB"; then
        say "note: the nodes apply this change when the hub, n$HUB, is back"
    else
        for i in $(running); do ! paused "$i" || say "note: n$i is paused, and applies this change when you resume it"; done
    fi
}

# Reports the partition that is in force, and sets DROPS if nodes drop messages without one.
print_network() {
    local i leaky=() dropping=() bridges=()
    [ -z "$CUT" ] || say "the network is partitioned: $(cut_text)${WITNESS:+; states are shown as n$WITNESS sees them}"
    for i in $(running); do
        [[ -z $CUT || ,${CUT//\//,}, == *,$i,* ]] || bridges+=("$i")
        takes_orders "$i" && compare_rules "$i" || continue
        [ ${#MISSING[@]} = 0 ] || leaky+=("$i")
        [ ${#SURPLUS[@]} = 0 ] || dropping+=("$i")
    done
    [ ${#bridges[@]} = 0 ] || say "$(names "${bridges[@]}") joined later, and can reach every group"
    [ ${#leaky[@]} = 0 ] || say "the partition is incomplete: $(names "${leaky[@]}") can hear other groups until you order it again"
    [ ${#dropping[@]} = 0 ] || say "fault rules cut links to $(names "${dropping[@]}"); 'kvcli fault list' shows them"
    # shellcheck disable=SC2034 # print_next_steps reads DROPS.
    DROPS=${dropping[*]}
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
    [ -n "$(running)" ] || die "no node is running; start them with: $(line up)"
    sites=$(site_groups "${ARGS[0]}")
    [ -z "$CUT" ] || mark_old_rules
    CUT=$(IFS=/; echo "${groups[*]}") CUT_SITES=$sites
    conf_save # This comes first, so that `status` reports a partition that was interrupted.
    write_network_files
    update_rules
    say "the network is partitioned: $(cut_text)"
    [ -n "$CUT_SITES" ] || note_late_nodes
}

# Every member that reports on others sees all awake members alive, and has a connection to each of them. Nodes that are paused,
# down or outside the ring are not expected to answer.
# shellcheck disable=SC2034,SC2153 # wait_until reads WHY, and view_of sets SEEN.
healing_noticed() {
    local i j json
    for j in $(observers); do
        WHY="n$j does not answer"
        view_of "$j" || return 1
        witness_is_member || continue
        json=$(ask "$j" status --json) || return 1
        for i in "${!IN_RING[@]}"; do
            if [[ ${ROLE[i]} = @(waiting|removed|excluded) ]] || ! awake "$i"; then continue; fi
            WHY="n$j does not reach n$i"
            [ "${SEEN[i]}" = alive ] || return 1
            [[ $json != *'{"node":"n'$i'","problem":"'@(suspected|unreachable)'"}'* ]] || return 1
        done
    done
}

# Other faults may keep the nodes apart for good, so the wait is then short, and its outcome is only a note.
await_healing() {
    local limit=$((TIMEOUT < FAULTY_HEAL_S ? TIMEOUT : FAULTY_HEAL_S))
    if [ -z "$OTHER_FAULTS" ]; then
        wait_for_cluster "the nodes to notice that the network is healed" healing_noticed
    elif ! (TIMEOUT=$limit wait_until "" healing_noticed 2>/dev/null); then
        say "note: after $limit s, some running nodes still do not reach each other"
    fi
}

clear_faults() {
    local i
    for i in $(running); do
        takes_orders "$i" || die "n$i cannot end its faults while it or the hub is paused or down; resume or start that node first"
        order_faults "$i" <<<"fault clear --to n$i" >/dev/null || die "n$i does not answer; repeat the command"
    done
}

cmd_heal() {
    local ordered=$CUT between_sites=$CUT_SITES RULES_CHANGED='' OTHER_FAULTS=''
    mark_old_rules
    CUT='' CUT_SITES=''
    write_network_files
    update_rules
    conf_save
    [ -z "$ALL" ] || { clear_faults; OTHER_FAULTS=''; }
    await_healing
    if [ -n "$ordered$RULES_CHANGED" ]; then
        say "the network partition is healed"
        [ -n "$between_sites" ] || note_late_nodes
    else
        say "the network is not partitioned"
    fi
    [ -z "$ALL" ] || say "all injected faults have ended"
    [ -z "$OTHER_FAULTS" ] || say "note: other injected faults remain; end them with: kvcli fault clear"
}
