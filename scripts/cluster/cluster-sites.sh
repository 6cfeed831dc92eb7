# shellcheck shell=bash
# The part of cluster.sh that places nodes in data centres and emulates the links between them; sourced by it. Each node
# reads its links from a file (kvd --lab-links), so a delay or a cut outlives restarts and needs no root.

DATACENTERS_MAX=7
REPLICAS_MAX=7

# ---- names ----

site_of() {
    local all
    read -ra all <<<"$SITES"
    echo "${all[$1 - 1]:-default}"
}

# The data centres that have nodes, in the order of their first nodes.
sites() {
    local i all seen=' '
    read -ra all <<<"$SITES"
    for i in $(nodes); do
        [[ $seen == *" ${all[i - 1]:-default} "* ]] || seen+="${all[i - 1]:-default} "
    done
    seen=${seen# }
    echo "${seen% }"
}

is_site() { [[ -n $1 && $1 != *' '* && " $(sites) " == *" $1 "* ]]; }

need_site() {
    [ -n "$SITES" ] || wrong "'$1' is not a data centre: this cluster was started without --datacenters"
    is_site "$1" || wrong "'$1' is not a data centre of this cluster ($(sites | sed 's/ /, /g'))"
}

nodes_in() {
    local i all
    read -ra all <<<"$SITES"
    for i in $(nodes); do [ "${all[i - 1]:-default}" != "$1" ] || echo "$i"; done
}

# named_nodes WORD...: the numbers of the nodes that are named, or that are in a named data centre.
named_nodes() {
    local word
    for word; do
        if [ -z "$SITES" ] || [[ $word =~ ^n?[0-9]+$ ]]; then
            index "$word"
        else
            is_site "$word" || wrong "'$word' is neither a node (1 to $NODES) nor a data centre ($(sites | sed 's/ /, /g')) of this cluster"
            nodes_in "$word"
        fi
    done
}

# distinct_nodes WORD...: the same, with each node once. A word may be a list such as 2,4.
distinct_nodes() {
    local i list words seen=' '
    IFS=', ' read -ra words <<<"$*"
    [ $# = 0 ] || [ ${#words[@]} -gt 0 ] || words=('')
    list=$(named_nodes "${words[@]}") || exit 2
    for i in $list; do
        [[ $seen == *" $i "* ]] || echo "$i"
        seen+="$i "
    done
}

# check_site_name OPTION NAME
check_site_name() {
    [[ $2 =~ ^[A-Za-z][A-Za-z0-9_-]{0,30}$ ]] ||
        wrong "$1: '$2' is not a valid name; expected a letter and up to 30 more letters, digits, - or _"
    ! [[ $2 =~ ^n[0-9]+$ ]] || wrong "$1: '$2' looks like the name of a node; choose another name"
}

# renamed TEXT OLD NEW: replaces a name in a text such as eu,us/ap.
renamed() {
    if [[ $1 =~ ^(.*[,/])?"$2"([,/].*)?$ ]]; then echo "${BASH_REMATCH[1]}$3${BASH_REMATCH[2]}"; else echo "$1"; fi
}

# accept_former_names I: replaces the former names of data centres on the command line, as node I knows them.
accept_former_names() {
    local name former k before
    [[ ${ARGS[*]}${GIVEN[datacenter]:-} == *[A-Za-z]* ]] || return 0
    while read -r name former; do
        before="${ARGS[*]} ${GIVEN[datacenter]:-}"
        for k in "${!ARGS[@]}"; do ARGS[k]=$(renamed "${ARGS[k]}" "$former" "$name"); done
        [ "${GIVEN[datacenter]:-}" != "$former" ] || GIVEN[datacenter]=$name
        [ "$before" = "${ARGS[*]} ${GIVEN[datacenter]:-}" ] || say "note: the data centre $former is now called $name" >&2
    done < <(ask "$1" datacenter list | sed -n 's/ .*(formerly \(.*\))$/ \1/p')
}

# kvcli can rename a data centre, so the names are taken from the ring if a node answers.
refresh_sites() {
    local i table all=() name
    [ -n "$SITES${GIVEN[datacenter]:-}" ] && best_view || return 0
    accept_former_names "$WITNESS"
    table=$(ask "$WITNESS" ring --tsv | awk -F'\t' '$NF ~ /^[A-Za-z]/ { print $1, $NF }') || return 0
    for ((i = 1; i <= NODES; i++)); do all+=("$(site_of "$i")"); done
    while read -r i name; do
        [[ $i =~ ^n[0-9]+$ ]] && [ "${i#n}" -le "$NODES" ] && [ "${all[${i#n} - 1]}" != "$name" ] || continue
        CUT_SITES=$(renamed "$CUT_SITES" "${all[${i#n} - 1]}" "$name")
        all[${i#n} - 1]=$name
    done <<<"$table"
    [ -n "$table" ] && [ "${all[*]}" != "$SITES" ] || return 0
    SITES=${all[*]}
    conf_save
    # A node beyond a cut knows only the former names, which the other nodes still accept.
    [ -n "$CUT_SITES" ] || apply_links
}

# factor_of DATACENTER: the replication factor, which kvcli may have changed since the cluster was founded.
factor_of() {
    local factor
    factor=$(ask "${WITNESS:-1}" datacenter list | awk -v name="$1" -v only="${SITES:-yes}" \
        'NR > 1 && ($1 == name || only == "yes") { print $4; exit }') || true
    [ -n "$factor" ] || [[ $REPLICAS == *=* ]] || factor=$REPLICAS
    echo "${factor:-0}"
}

# ---- founding ----

# The data centre of each founder, from --datacenters.
founding_sites() {
    local entry entries name count i list='' given=${GIVEN[datacenters]}
    [[ $given =~ ^[^:,]+:[0-9]{1,9}(,[^:,]+:[0-9]{1,9})*$ ]] ||
        wrong "--datacenters '$given': expected names and numbers of nodes, such as eu:3,us:3"
    IFS=, read -ra entries <<<"$given"
    [ ${#entries[@]} -le $DATACENTERS_MAX ] || wrong "--datacenters '$given': expected at most $DATACENTERS_MAX data centres"
    for entry in "${entries[@]}"; do
        name=${entry%:*} count=$((10#${entry#*:}))
        check_site_name --datacenters "$name"
        [[ "$list " != *" $name "* ]] || wrong "--datacenters '$given': $name is named twice"
        [ "$count" -ge 1 ] || wrong "--datacenters '$given': $name needs at least one node"
        [ $(($(wc -w <<<"$list") + count)) -le 99 ] || wrong "--datacenters '$given': expected at most 99 nodes in all"
        for ((i = 0; i < count; i++)); do list+=" $name"; done
    done
    echo "${list# }"
}

# founding_factors REPLICAS: turns the value of --replicas into "eu=3,us=3". If it is empty, each data centre gets 3
# replicas, or as many as its nodes and the limit on the total allow.
founding_factors() {
    local name entry total=0 list='' largest names size
    local -A factor=()
    # shellcheck disable=SC2034 # nodes reads GONE.
    local NODES=${FOUNDERS:-$NODES} GONE=
    read -ra names < <(sites)
    if [[ $1 == *=* ]]; then
        [[ $1 =~ ^[^=,\ ]+=[0-9](,[^=,\ ]+=[0-9])*$ ]] || wrong "--replicas '$1': expected a number, or a list such as eu=2,us=2,ap=1"
        for entry in ${1//,/ }; do
            is_site "${entry%=*}" || wrong "--replicas '$1': --datacenters does not name ${entry%=*}"
            [ -z "${factor[${entry%=*}]:-}" ] || wrong "--replicas '$1': ${entry%=*} is named twice"
            factor[${entry%=*}]=${entry#*=}
        done
    fi
    for name in "${names[@]}"; do
        size=$(nodes_in "$name" | wc -l)
        [[ $1 == *=* ]] || factor[$name]=${1:-$((size < 3 ? size : 3))}
        [ -n "${factor[$name]:-}" ] || wrong "--replicas '$1': the factor of $name is missing"
        [ "${factor[$name]}" -le "$size" ] || wrong "--replicas '$1': $name has too few nodes ($size) for ${factor[$name]} replicas"
        total=$((total + ${factor[$name]}))
    done
    for (( ; total > REPLICAS_MAX && ${#1} == 0; total--)); do
        largest=${names[0]}
        for name in "${names[@]}"; do [ "${factor[$name]}" -lt "${factor[$largest]}" ] || largest=$name; done
        factor[$largest]=$((${factor[$largest]} - 1))
    done
    { [ "$total" -ge 1 ] && [ "$total" -le $REPLICAS_MAX ]; } ||
        wrong "--replicas '$1' makes $total replicas in all; expected 1 to $REPLICAS_MAX, for example eu=2,us=2,ap=1"
    for name in "${names[@]}"; do list+="${list:+,}$name=${factor[$name]}"; done
    echo "$list"
}

without_sites() {
    local option
    for option in latency local-quorum; do [ -z "${GIVEN[$option]:-}" ] || wrong "--$option needs $1"; done
    [[ ${GIVEN[replicas]:-} != *=* ]] || wrong "--replicas '${GIVEN[replicas]}' needs $1"
}

# Sets SITES, NODES and REPLICAS for a new cluster.
plan_sites() {
    local replicas=${GIVEN[replicas]:-}
    [ -n "${GIVEN[datacenters]+given}" ] || { without_sites "--datacenters, such as --datacenters eu:3,us:3"; return; }
    [ -z "${GIVEN[nodes]:-}" ] || wrong "--nodes and --datacenters exclude each other, because --datacenters gives the numbers of nodes"
    SITES=$(founding_sites) || exit 2
    NODES=$(wc -w <<<"$SITES")
    [[ $replicas == *=* ]] || replicas=${replicas:+$REPLICAS}
    REPLICAS=$(founding_factors "$replicas") || exit 2
}

# The options of `up` must describe the cluster that exists already.
sites_must_fit() {
    local asked name have=
    if [ -z "${GIVEN[datacenters]+given}" ]; then
        [ -n "$SITES" ] || without_sites "data centres, and the cluster in $DIR has none"
        return 0
    fi
    asked=$(founding_sites) || exit 2
    [ -n "$SITES" ] || die "$DIR holds a cluster without data centres; '$(line clean)' deletes it"
    for name in $(sites); do have+="${have:+,}$name:$(nodes_in "$name" | wc -l)"; done
    [ "$have" = "${GIVEN[datacenters]}" ] || [ "$asked" = "$SITES" ] ||
        die "$DIR holds a cluster with the data centres $have; '$(line clean)' deletes it"
}

suggest_partition() {
    local names
    read -ra names < <(sites)
    [ ${#names[@]} -ge 2 ] || return 0
    say "  $(line partition "${names[0]}/${names[1]}") && kvcli --datacenter ${names[1]} --local-quorum get greeting"
}

# ---- adding nodes ----

# Prints the data centre that `add` is to use; nothing in a cluster without data centres.
site_to_join() {
    local site=${GIVEN[datacenter]:-} names
    read -ra names < <(sites)
    if [ -z "${GIVEN[datacenter]+given}" ]; then
        [ ${#names[@]} -eq 1 ] || wrong "add needs --datacenter NAME: one of $(sites | sed 's/ /, /g'), or a new name"
        [ -z "$SITES" ] || echo "${names[0]}"
        return 0
    fi
    check_site_name --datacenter "$site"
    if ! is_site "$site"; then
        [ ${#names[@]} -lt $DATACENTERS_MAX ] || die "the cluster already has $DATACENTERS_MAX data centres, which is the limit"
        [ -z "$CUT_SITES" ] || die "a data centre cannot be added while links are cut; run '$(line heal)' first"
    fi
    echo "$site"
}

# assign_site I NAME: I is the next node number.
assign_site() {
    local i all=() first
    for ((i = 1; i < $1; i++)); do all+=("$(site_of "$i")"); done
    if [ -n "$CUT_SITES" ]; then
        first=$(nodes_in "$2" | sed -n 1p)
        CUT=$(sed -E "s#(^|[,/])$first([,/]|\$)#\\1$first,$1\\2#" <<<"$CUT")
    fi
    SITES="${all[*]} $2"
    [ -z "$CUT_SITES" ] || write_network_files
}

# ---- links ----

# set_latency LABEL MS
set_latency() {
    { is_number "$2" && [ $((10#$2)) -le "$LATENCY_MAX" ]; } || wrong "$1 '$2': expected milliseconds from 0 to $LATENCY_MAX"
    LATENCY=$((10#$2))
}

# site_groups GROUPS: "eu/us,ap", with a last group for the rest, if GROUPS names only data centres; otherwise nothing.
site_groups() {
    local word rest='' groups='' part
    [ -n "$SITES" ] || return 0
    for word in ${1//[,\/]/ }; do is_site "$word" || return 0; done
    for word in $(sites); do [[ ,${1//\//,}, == *,$word,* ]] || rest+="${rest:+,}$word"; done
    for part in ${1//\// } $rest; do groups+="${groups:+/}$part"; done
    echo "$groups"
}

cut_text() {
    local groups=${CUT_SITES:-$CUT}
    echo "${groups//\// | }"
}

write_links() {
    local own part file=$DIR/n$1/links name
    [ -n "$SITES" ] || return 0
    own=$(site_of "$1")
    {
        echo "$own 0"
        for part in ${CUT_SITES//\// }; do
            [[ ,$part, == *,$own,* ]] || for name in ${part//,/ }; do echo "$name cut"; done
        done
        echo "* $LATENCY"
    } >"$file.new"
    mv "$file.new" "$file"
}

# The pause is longer than WAN_RELOAD_US of src/server/shell/wan.h, so every later message meets the new links.
apply_links() {
    local i
    [ -n "$SITES" ] || return 0
    for i in $(nodes); do [ ! -d "$DIR/n$i" ] || write_links "$i"; done
    sleep 0.02
}

change_latency() {
    set_latency latency "$1"
    conf_save
    apply_links
    say "the delay between data centres is now $LATENCY ms each way"
}

cmd_latency() {
    [ ${#ARGS[@]} -eq 1 ] || wrong "latency needs one number of milliseconds, such as 60"
    [ -n "$SITES" ] || die "this cluster has no data centres; 'kvcli fault delay MS' delays the messages between all nodes"
    change_latency "${ARGS[0]}"
}
