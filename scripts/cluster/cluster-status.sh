# shellcheck shell=bash
# The part of cluster.sh that reports the state of the cluster and the next step; sourced by it.

# Keys that a node holds; "~" in front: it has written some since it counted them, or deletes what has moved away.
keys_of() {
    exec_ask "$1" stats --tsv | awk -F'\t' '
        $1 == "rows" { rows = $2 } $1 == "page_rows" { pages = $2 } $1 ~ /^rows_(uncounted|dropping)$/ { new += $2 }
        END { if (rows != "") print (new ? "~" : "") (rows - pages) }'
}

# state_of I: what the witness believes, unless the process shows otherwise.
state_of() {
    local state=${SEEN[$1]:-} role=${ROLE[$1]:-normal}
    if paused "$1"; then
        state=paused
    elif ! find_pid "$1"; then
        [ "${state:-alive}" != alive ] || state=down
    elif [ -z "$state" ]; then
        if was_removed "$1"; then state=removed; else state=unknown; fi
    elif [ "$role" = excluded ] || [[ $state = alive && $role != normal ]]; then
        state=${role/waiting/joining}
    fi
    echo "${state/left/stopped}"
}

print_table() {
    local i pid keys
    printf '%-6s %-8s %-18s %-10s %10s %10s%s\n' node pid address state partitions keys "${SITES:+  data centre}"
    for i in $(nodes); do
        pid=- keys=''
        ! find_pid "$i" || pid=$PID
        ! awake "$i" || keys=$(keys_of "$i") || keys=''
        [[ $keys != "~"* ]] || ESTIMATED=yes
        printf '%-6s %-8s %-18s %-10s %10s %10s%s\n' "n$i" "$pid" "$(addr "$i")" "$(state_of "$i")" \
            "${PARTITIONS[i]:--}" "${keys:--}" "${SITES:+  $(site_of "$i")}"
    done
}

# ring_progress I: the unfinished ring changes, as node I sees them.
ring_progress() { ask "$1" status | grep -E '^(the ring changes|waits: |n[0-9]+ has taken over)' || true; }

# say_wrapped TEXT: fits a line into 80 columns.
say_wrapped() {
    local rest=$1 head
    while head=${rest:0:81} && [[ ${#rest} -gt 80 && ${head:3} == *' '* ]]; do
        head=${head% *}
        say "$head"
        rest=" ${rest:${#head}}"
    done
    say "$rest"
}

# The nodes that run and ask to be admitted.
newcomers() {
    local i
    for i in $(running); do [ -n "${IN_RING[i]:-}" ] || was_removed "$i" || echo "$i"; done
}

declare -A HEALTH=() # The records of `kvcli health --tsv`, and its exit status.

# Asks the witness, if there is one.
read_health() {
    local at report record
    HEALTH=([action]=none [nodes]='' [advice]='' [command]='' [status]=1)
    [ -n "$WITNESS" ] || return 0
    at=$(addr "$WITNESS")
    HEALTH[status]=0
    report=$(exec_kvcli -n "$at" --via "$at" health --tsv 2>/dev/null) || HEALTH[status]=$?
    while IFS= read -r record; do
        [ -z "$record" ] || HEALTH[${record%%$'\t'*}]=${record#*$'\t'}
    done <<<"$report"
}

print_summary() {
    local i topic unnoticed=()
    # With --bin, kvcli may be of a release that refuses --tsv.
    [ "${HEALTH[status]}" != 2 ] || kvcli -n "$(addr "$WITNESS")" health 2>&1 || true
    # A paused node keeps its connections open, so it counts as a replica until a probe fails.
    for i in $(running); do [ "${SEEN[i]:-}" != alive ] || ! paused "$i" || unnoticed+=("$i"); done
    if [ ${#unnoticed[@]} -gt 0 ]; then
        HEALTH[data]="unknown until the other nodes notice the pause of $(names "${unnoticed[@]}")"
        HEALTH[requests]='any kind may be slow or fail until then'
    fi
    [[ $SYNC = always || -z $WITNESS ]] ||
        HEALTH[warning]+="${HEALTH[warning]:+; }with --sync $SYNC, a power failure can lose recent writes"
    if [ "$TOPOLOGY" != ring ] && ! awake "$HUB" && [ -n "$(running)" ]; then
        HEALTH[data]="unknown, because the hub, n$HUB, does not answer" HEALTH[requests]='all fail'
        [ "$TOPOLOGY" = central ] || HEALTH[requests]='those of new clients fail'
    fi
    for topic in data requests warning fault; do
        [ -z "${HEALTH[$topic]:-}" ] || say_wrapped "$topic: ${HEALTH[$topic]}"
    done
}

# Whether the advice is to give up members that cannot be started.
advises_giving_up() { [[ ${HEALTH[action]} = @(remove|retire|recover) && -n ${HEALTH[nodes]} ]]; }

# The advised command, or this script's own where it has one.
advised_command() {
    if [[ ${HEALTH[action]} = remove && " ${HEALTH[nodes]}" =~ ^(\ n[0-9]+)+$ ]]; then
        line remove "${HEALTH[nodes]//n/}" --dead
    elif [ "${HEALTH[action]}" = add ]; then
        line "add${HEALTH[datacenter]:+ --datacenter ${HEALTH[datacenter]}}"
    else
        echo "${HEALTH[command]}"
    fi
}

# is_plain_outage I...: starting these nodes ends the outage, and the cluster can wait for that.
is_plain_outage() {
    local name
    [[ $# -gt 0 && -z $QUEUE && ${HEALTH[action]} = @(wait|remove|retire) ]] || return 1
    for name in ${HEALTH[nodes]}; do [[ " $* " == *" ${name#n} "* ]] || return 1; done
}

# print_advice [I...]: the previous line has advised starting these nodes. The members assume that a node that is down still
# has its disk.
print_advice() {
    local i empty=() coming=() lead=To purpose='give up the members that count as down' verb=is
    [ $# = 0 ] || lead='Alternatively, to'
    [ "${HEALTH[action]}" != recover ] || purpose='see what a forced recovery would keep'
    [ "${HEALTH[action]}" != add ] || mapfile -t coming < <(newcomers)
    [[ ${HEALTH[nodes]} != *' '* ]] || verb=are
    for i in "${!IN_RING[@]}"; do
        if [ "${ROLE[i]}" = waiting ] || { [ "$i" -le "$NODES" ] && ! find_pid "$i" && blank "$i"; }; then empty+=("$i"); fi
    done
    if [ ${#coming[@]} -gt 0 ]; then
        say "next: Wait for the cluster to admit $(names "${coming[@]}")"
    elif [ ${#empty[@]} -gt 0 ] && advises_giving_up; then
        say "next: The data of $(names "${empty[@]}") is gone. $lead $purpose, run: $(advised_command)"
    elif [[ ${#empty[@]} -gt 0 && (${HEALTH[action]} = wait || -z ${HEALTH[advice]}) ]]; then
        say "next: The data of $(names "${empty[@]}") is gone. Check the status again in a few seconds"
    elif [ -z "${HEALTH[advice]}" ] || is_plain_outage "$@"; then
        return
    elif [ $# -gt 0 ] && advises_giving_up; then
        say "next: ${HEALTH[caution]}Alternatively, if ${HEALTH[nodes]// /, } $verb lost for good, run: $(advised_command)"
    else
        say "next: ${HEALTH[advice]}$(advised_command)"
    fi
}

# Such a node serves from its open files, so the cluster notices nothing. The nodes are refilled one at a time, because together
# they may hold every replica of a key.
print_deleted_data() {
    local i deleted=()
    for i in $(running); do
        if [[ ! -d $DIR/n$i/data || ${SEEN[i]:-}/${ROLE[i]:-} = alive/normal ]] && blank "$i"; then deleted+=("$i"); fi
    done
    [ ${#deleted[@]} -gt 0 ] || return 0
    say_wrapped "warning: the data of $(names "${deleted[@]}") was deleted from the disk; those replicas last only while the processes run"
    i=${deleted[0]}
    say "next: To restart n$i empty and refill it from the other nodes, run: $(line kill "$i") && $(line start "$i")"
}

# print_command PURPOSE COMMAND: STEP_LEAD shows that a later step is no alternative to the first.
print_command() {
    say "next: $STEP_LEAD $1, run: $2"
    STEP_LEAD='Then, to'
}

# print_step PURPOSE WORDS...: the same for a command of this script.
print_step() { print_command "$1" "$(line "${@:2}")"; }

# print_refusals I...: names the error with which each of these stopped nodes has ended. Sets REFUSED to those whose data is the
# cause, and ROLLED_BACK to those among them that --from-snapshots would accept.
print_refusals() {
    local i CODE REASON
    REFUSED=() ROLLED_BACK=()
    for i; do
        ! blank "$i" && read_error < <(tail -n 8 "$DIR/n$i/log" 2>/dev/null) && [ "${CODE:-none}" != none ] || continue
        if is_refusal; then
            say_wrapped "n$i was refused ($CODE): $REASON"
            REFUSED+=("$i")
            ! is_rollback || ROLLED_BACK+=("$i")
        else
            say_wrapped "n$i has ended with an error ($CODE): $REASON"
        fi
    done
}

# Empty nodes rejoin only through a majority of the members, and only other replicas can refill them.
print_remedy() {
    local i moves='' lost=${#REFUSED[@]} factor=$REPLICAS all stamp
    mapfile -t all < <(nodes)
    printf -v stamp '%(%Y%m%d-%H%M%S)T' -1
    for i in "${all[@]}"; do ! blank "$i" || lost=$((lost + 1)); done
    for i in "${REFUSED[@]}"; do moves+="mv $(printf %q "$(shown "$DIR/n$i/data")"){,.$stamp} && "; done
    [[ -z $WITNESS || -n $SITES ]] || factor=$(factor_of default)
    if [[ $factor != 1 && $((2 * lost)) -lt ${#all[@]} ]]; then
        print_command "refill $(names "${REFUSED[@]}") from the other replicas" "$moves$(line start "${REFUSED[@]}")"
    elif [ "${ROLLED_BACK[*]}" = "${REFUSED[*]}" ]; then
        print_command "accept the old data, which can lose writes and bring back deleted keys" \
            "$(line down) && KVD_ARGS=$(printf %q "--from-snapshots=$stamp${UP_KVD_ARGS:+ $UP_KVD_ARGS}") $(line up)"
    else
        say "next: The other nodes cannot refill $(names "${REFUSED[@]}"). Correct the files as described above, or else restore a backup into a new cluster"
    fi
    say "If you have corrected the files instead, run: $(line start "${REFUSED[@]}")"
}

# The nodes cannot tell a paused, cut-off or delayed member from a lost one, so their advice waits until those faults have ended.
print_next_steps() {
    local i frozen=() stopped=() removed=() needed=() orphaned=() startable=() STEP_LEAD=To REFUSED ROLLED_BACK
    for i in $(nodes); do
        if find_pid "$i"; then
            if was_removed "$i"; then removed+=("$i"); elif paused "$i"; then frozen+=("$i"); fi
        elif [[ -n ${IN_RING[i]:-} && ${HEALTH[action]} = recover ]] && blank "$i"; then
            continue # The cluster could not admit the empty node.
        elif is_going "$i"; then
            ! advises_giving_up || [[ " ${HEALTH[nodes]} " != *" n$i "* ]] || needed+=("$i")
        elif ! has_departed "$i"; then
            stopped+=("$i")
        fi
    done
    for ((i = 1; i <= NODES; i++)); do [[ " $DEPARTED " != *" $i "* ]] || gates_gone "$i" || orphaned+=("$i"); done
    # Any other step may complete the removal of a node, which then cannot start.
    [ -n "$CUT$DROPS${frozen[*]}${stopped[*]}" ] || stopped=("${needed[@]}")
    print_refusals "${stopped[@]}"
    [ -n "$(running)${REFUSED[*]}" ] || { say "no node is running; start them with: $(line up)"; return; }
    for i in "${stopped[@]}"; do [[ " ${REFUSED[*]} " = *" $i "* ]] || startable+=("$i"); done
    [ ${#frozen[@]} = 0 ] || print_step "unfreeze $(names "${frozen[@]}")" resume "${frozen[@]}"
    [ -z "$CUT$DROPS" ] || print_step "repair the network" heal
    [ -z "${HEALTH[fault]:-}" ] || print_command "end the injected faults" "kvcli fault clear"
    [ ${#startable[@]} = 0 ] || print_step "start $(names "${startable[@]}")" start "${startable[@]}"
    [ ${#REFUSED[@]} = 0 ] || print_remedy
    [ ${#removed[@]} = 0 ] || print_step "stop the nodes that have left the ring" remove "${removed[@]}"
    [ ${#orphaned[@]} = 0 ] ||
        print_step "stop the gateways and DNS servers of the nodes that have left the ring" remove "${orphaned[@]}"
    [ -z "${HEALTH[advice]}${stopped[*]}" ] || [ -n "$CUT$DROPS${frozen[*]}${HEALTH[fault]:-}" ] || print_advice "${stopped[@]}"
    [[ ${HEALTH[status]}/${HEALTH[action]}/$STEP_LEAD != 5/none/To || -n $QUEUE${HEALTH[warning]:-} ]] ||
        say "next: Wait while the nodes catch up; 'kvcli health' has the details"
    [ -n "$WITNESS$CUT${frozen[*]}${stopped[*]}" ] ||
        say "next: No member answers; '$(line logs "$(nodes | tail -n 1)")' may show why. If all data is lost, '$(line clean)' deletes the cluster"
}

# The cluster reports such a node as down, although its process runs.
print_empty_nodes() {
    local i
    for i in "${!IN_RING[@]}"; do
        [ "${ROLE[i]}" != waiting ] || say "n$i runs without its data, and counts as down until the cluster admits it again"
    done
}

# The lines below the table. The caller has chosen the witness.
print_condition() {
    local DROPS='' answered
    # A hub that has lost its data is no member, but knows how to recover.
    [ "$TOPOLOGY" = ring ] || ! awake "$HUB" || WITNESS=$HUB
    read_health
    print_summary
    print_empty_nodes
    [ -z "$WITNESS" ] || [ -z "$QUEUE" ] || ring_progress "$WITNESS"
    [ -z "$SECURE" ] || ! accepts_plain_text ||
        say "TLS is optional: connections without a certificate are accepted until '$(line secure)' completes"
    [ "$TOPOLOGY" = ring ] || say "topology $TOPOLOGY; the hub is n$HUB$(awake "$HUB" || echo ", which is down, so failures are not detected")"
    [[ $(sites) != *' '* ]] || say "the delay between data centres is $LATENCY ms each way"
    answered=$WITNESS
    [[ -z $CUT${HEALTH[links]:-} && ${HEALTH[status]} = 0 ]] || print_network
    WITNESS=${WITNESS:-$answered} # print_network asks every node, and the last one may not answer.
    print_deleted_data
    print_next_steps
}

cmd_status() {
    # shellcheck disable=SC2034 # ask reads ASK_MS.
    local ASK_MS=$REQUEST_MS ESTIMATED=''
    # A queued removal may have ended while another command waited.
    [ "$COMMAND" = status ] || DEPARTED+=" $(departed_nodes | xargs)"
    finish_removals
    best_view || true
    print_table
    [ -z "$ESTIMATED" ] || say "~ marks a key count that is a few seconds old"
    ! [[ ${ROLE[*]} =~ joining|leaving ]] || say "the table shows the partitions that each node will hold after the ring change"
    print_condition
}

# stuck MESSAGE: fails, and shows what is in the way.
stuck() {
    exec >&2
    say "$NAME: $*"
    DEPARTED+=" $(departed_nodes | xargs)"
    best_view || true
    print_condition
    exit 1
}
