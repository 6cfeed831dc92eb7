# shellcheck shell=bash
# The part of cluster.sh that finds clusters and starts nodes; sourced by it.

# ---- clusters on this machine ----

# cluster_of PID: the directory of the cluster that a running kvd belongs to, if it is this user's.
cluster_of() {
    local word dir=
    while IFS= read -r -d '' word; do
        [[ $word != */n*/data ]] || dir=${word%/n*/data}
        [[ $word != */data || ! -O ${word%/data}/machine.conf ]] || { echo "${word%/data}"; return; }
    done <"/proc/$1/cmdline"
    [ ! -e "$dir/../centre.lock" ] || dir=${dir%/*} # it is the second one of that
    [ -n "$dir" ] && [ -O "$dir/cluster.conf" ] && echo "$dir"
} 2>/dev/null

running_clusters() {
    local comm name
    for comm in /proc/[0-9]*/comm; do
        { read -r name <"$comm"; } 2>/dev/null || continue
        [ "$name" != kvd ] || cluster_of "$(cut -d/ -f3 <<<"$comm")" || true
    done | sort -u
}

# Where no cluster is, the one that is meant usually runs in another folder.
no_cluster() {
    local found=
    if [[ $COMMAND = clean || $COMMAND = down ]] && end_orphans; then exit 0; fi
    [ -z "$(scan_processes)" ] || die "the cluster in $DIR was deleted, but its processes are still running; stop them with: $(line clean)"
    # A line that deletes or gives up another cluster must not be offered for pasting.
    [[ $COMMAND != @(clean|leave|revoke) ]] || die "no cluster in $DIR, so nothing was changed; --dir names another directory$(service_hint)"
    [ -n "${GIVEN[dir]:-}" ] || found=$(running_clusters | head -n 3)
    [ -n "$found" ] || die "no cluster in $DIR; ${ADVISED:-start one with: $(line up)${INSTALLED:+$'\n'That is a local cluster. For a cluster on several machines, see: $ME host --help}}"
    die "no cluster in $DIR, but one is running in another directory. To use it, run:"$'\n'"$(
        while read -r DIR; do echo "  $(line "$TYPED")"; done <<<"$found"
    )"$'\n'"Otherwise, ${ADVISED:-start a new one here with: $(line up --base-port auto)}"
}

# ---- starting ----

# build_on_first_use PROGRAM...: each is replaced by first-use.sh, unless it is up to date.
build_on_first_use() {
    local program
    for program; do
        ! make -s -C "$TOP" -q "build/release/$program" || continue
        install "$TOP/scripts/cluster/first-use.sh" "$BIN/$program"
        touch -d 2000-01-01 "$BIN/$program"
    done
}

build() {
    KEEP_BIN=${BIN:+yes}
    BIN=${BIN:-$INSTALLED}
    if [ -n "$BIN" ]; then
        { [ -x "$BIN/kvd" ] && [ -x "$BIN/kvcli" ]; } || die "no kvd and kvcli in $BIN; name their directory with --bin, or use --bin '' for the default"
        BIN=$(readlink -f "$BIN")
        return
    fi
    "$TOP/scripts/deps.sh"
    local log
    log=$(mktemp)
    if [[ $(make -C "$TOP" -n cluster-programs 2>/dev/null) == *"' CC "* ]]; then
        say "building (one or two minutes the first time) ..."
    fi
    make -C "$TOP" -j"$(nproc)" cluster-programs >"$log" 2>&1 || { tail -n 40 "$log" >&2; rm -f "$log"; die "the build failed"; }
    rm -f "$log"
    BIN=$TOP/build/release
    build_on_first_use kvsim kvbench
}

# ports_of I...: gate 0 may have outlived the nodes.
ports_of() {
    local i name
    for i; do
        if [ "$i" = 0 ]; then ! find_gate 0 || continue; else echo $((BASE + i)); fi
        for name in "${BESIDE[@]}"; do ! has_server "$i" "$name" || { find_ports "$i" "$name" && echo "${SERVER_PORTS[@]}"; }; done
    done
}

# check_ports [I...]: these nodes' and their gates', else all.
# shellcheck disable=SC2120 # cluster-ring.sh names one
check_ports() {
    local port who taken
    taken=$(ss -Hlntu 2>/dev/null) || taken=unknown # One listing spares a process for each port.
    # shellcheck disable=SC2086 # The list holds only numbers.
    for port in $(ports_of ${1:-0 $(nodes)}); do
        if [[ $taken == unknown || $taken == *":$port "* ]] && who=$(holder "$port"); then
            printf 'port %s is held by %s' "$port" "$who"
            return 1
        fi
    done
}

choose_base() {
    local problem other
    if [ "$BASE" = auto ]; then
        # A user's own ports come first, so that other terminals find the next cluster as well.
        [ -z "${KV_BASE_PORT:-}" ] || KV_BASE_FROM=${KV_BASE_FROM:-$(own_base)}
        free_range 64000 check_ports || die "no free range of ports found"
        return
    fi
    problem=$(check_ports) && return
    rmdir "$DIR" 2>/dev/null || true
    [ ! -f "$DIR/cluster.conf" ] || die "$problem; run '$(line up) --base-port auto' to use other ports with the same data"
    other=$(cluster_of "$(sed -n 's/.*(pid \([0-9]*\)).*/\1/p' <<<"$problem")") ||
        die "$problem; use --base-port auto to find free ports"
    die "$problem; use --base-port auto to start a second cluster. The first one is running in another directory:"$'\n'"  $(DIR=$other && line status)"
}

check_disk() {
    local kind
    kind=$(stat -f -c %T "$DIR" 2>/dev/null || echo unknown)
    case $kind in
    nfs* | cifs | smb* | fuse* | v9fs | 9p | ceph | afs | ntfs* | msdos | exfat)
        say "warning: $DIR is on a $kind file system, where fsync may be slow or not durable" ;;
    tmpfs | ramfs) say "note: $DIR is in memory ($kind); its data will not survive a reboot" ;;
    esac
    local begin end
    begin=$(date +%s%N)
    dd if=/dev/zero of="$DIR/.sync" bs=4096 count=20 oflag=dsync status=none 2>/dev/null || die "cannot write to $DIR"
    end=$(date +%s%N)
    rm -f "$DIR/.sync"
    say "disk: $kind, $(((end - begin) / 20000)) us for a synced write"
}

blank() {
    local file
    for file in "$DIR/n$1"/data/{*,.[!.]*}; do [ ! -e "$file" ] || return 1; done
}

# lost_data I: the file `new` marks an added node until its first start.
lost_data() { blank "$1" && [ ! -e "$DIR/n$1/new" ]; }

# A user of the gates, with a random password.
make_user() {
    (umask 077 && head -c 12 /dev/urandom | base64 | tr '+/' '-_' >"$DIR/keys/password") &&
        PATH=$BIN:$PATH "$TOP/scripts/keys.sh" user admin --role admin --dir "$DIR/keys" <"$DIR/keys/password"
}

# keys_for I...: in a cluster that has keys, makes those that are missing. Called before anything starts or stops: a node
# without its key must not run.
keys_for() {
    local i keys=$DIR/keys make=("$TOP/scripts/keys.sh" --dir "$DIR/keys")
    [ -n "$SECURE" ] || return 0
    [ -e "$keys/authority.key" ] || "${make[@]}" init >/dev/null || return 1
    [ -e "$keys/admin/key.pem" ] || "${make[@]}" client admin --role admin >/dev/null || return 1
    [ -e "$keys/users" ] || [ ! -x "$BIN/kvgate" ] || make_user >/dev/null || return 1
    for i; do [ -e "$keys/n$i/key.pem" ] || "${make[@]}" node "n$i" >/dev/null || return 1; done
}

# Founders found. A node whose data is gone although the cluster was founded joins, and so does one that came later.
launch() {
    local i=$1 dir=$DIR/n$1 extra how
    [ -d "$dir/data" ] || mkdir -p "$dir/data"
    claim_place
    how=(--initial "$(initial)")
    if [ -e "$DIR/founded" ] && lost_data "$i"; then
        [ -n "$(other_addrs "$i")" ] || die "the data of n$i is gone, and no other node has it; '$(line clean)' deletes the cluster"
        say "warning: the data of n$i is gone, so it rejoins empty; writes that no other node has are lost" >&2
        : >"$dir/replaces"
    fi
    # The node may be stopped before it is admitted, and its directory is then no longer empty.
    [ ! -e "$DIR/founded" ] || ! blank "$i" || : >"$dir/rejoins"
    if [ "$i" -gt "$FOUNDERS" ] || [ -e "$dir/rejoins" ]; then
        how=(--join "$(other_addrs "$i")")
    fi
    [ ! -e "$dir/replaces" ] || how+=(--replace)
    [ "$CLUSTER" = gureum ] || how+=(--cluster "$CLUSTER")
    [ "$TOPOLOGY" = ring ] || how+=(--topology "$TOPOLOGY" --hub "n$HUB")
    [ -z "$SECURE" ] || how+=(--tls-dir "$DIR/keys/n$i")
    [ "$SECURE" != open ] || how+=(--accept-open)
    [ -z "$SLOW" ] || how+=(--slow-motion "$SLOW_MOTION")
    [ -z "$SITES" ] || [ "$(site_of "$i")" = default ] || how+=(--datacenter "$(site_of "$i")")
    # Every node gets the option, since any cluster may gain a data centre.
    how+=(--lab-links "$dir/links")
    write_links "$i"
    extra=KVD_ARGS_n$i # for experiments: KVD_ARGS goes to all nodes, KVD_ARGS_n2 to one
    # shellcheck disable=SC2086
    spawn "$dir/pid" "$dir/log" "$BIN/kvd" --name "n$i" --data "$dir/data" --listen "127.0.0.1:$((BASE + i))" "${how[@]}" \
        --replicas "$REPLICAS" --sync "$SYNC" --lab ${KVD_ARGS-$UP_KVD_ARGS} ${!extra:-}
    [ ! -e "$dir/new" ] || rm "$dir/new"
    launch_gate "$i"
}

# Waits until CONDITION (a function with arguments) holds. It may leave the reason why it does not in $WHY.
wait_until() {
    local what=$1 deadline WHY='' tenths=1
    shift
    deadline=$((SECONDS + TIMEOUT))
    until "$@"; do
        [ $SECONDS -lt $deadline ] || "${ON_TIMEOUT:-die}" "timed out after $TIMEOUT s waiting for $what${WHY:+: $WHY}"
        sleep "0.$((tenths < 3 ? tenths++ : tenths))"
    done
}

# The same for a condition that depends on other nodes.
wait_for_cluster() { ON_TIMEOUT=stuck wait_until "$@"; }

all_see_all() {
    local i seen count
    count=$(node_count)
    WHY="not all nodes are running"
    [ "$(running | wc -l)" = "$count" ] || return 1
    for i in $(observers); do
        seen=$(exec_ask "$i" status --tsv | awk -F'\t' '$5 == "alive" && $6 == "normal" { n++ } END { print n + 0 }') || true
        WHY="n$i sees $seen of $count nodes alive"
        [ "$seen" = "$count" ] || return 1
    done
}

# node_listens I: exits if the node's process has ended.
node_listens() {
    find_pid "$1" || start_failed "n$1" "$(node_dir "$1")/log" $((BASE + $1))
    WHY="n$1 does not listen on port $((BASE + $1))"
    listens $((BASE + $1))
}

all_up_or_die() {
    local i
    for i in $(nodes); do
        if find_pid "$i"; then
            WHY="n$i does not listen on port $((BASE + i))"
            listens $((BASE + i)) && gates_listen "$i" || return 1
        elif has_departed "$i"; then
            forget_node "$i"
        else
            node_listens "$i" || return 1
        fi
    done
    all_see_all
}

# They take requests, or are on their way into the ring; and a hub, which is of no use before, has heard of all
# that run.
serving() {
    local i
    for i in "$@"; do
        if ! find_pid "$i"; then
            ! has_departed "$i" || continue
            node_listens "$i"
        fi
        WHY="n$i does not listen on port $((BASE + i))"
        listens $((BASE + i)) && gates_listen "$i" || return 1
        WHY="n$i does not serve requests yet"
        ask "$i" stats --tsv >/dev/null || return 1
        takes_requests "$i" || awaits_admission "$i" || return 1
        [ "$TOPOLOGY" = ring ] || [ "$i" != "$HUB" ] || hub_sees_all || joining "$i" || return 1
    done
}

# A node that begins refuses them until it knows the time. Reads of its own copies ask no other node.
takes_requests() {
    local status=0
    ask "$1" get --local . >/dev/null || status=$?
    [ "$status" -ne 3 ]
}

joining() { ask "$1" status --tsv | awk -F'\t' -v n="n$1" '$1 == n && $6 == "joining" { found = 1 } END { exit !found }'; }

# A joining node has no id until it is admitted. From then on it takes requests, although its join is not complete.
awaits_admission() { ask "$1" status --tsv | awk -F'\t' -v n="n$1" '$1 == n && $2 == 0 && $6 == "joining" { found = 1 } END { exit !found }'; }

# A node that it cannot hear is left out: a paused one, and beyond a cut all.
hub_sees_all() {
    local i alive
    [ -z "$CUT" ] || return 0
    alive=$(ask "$HUB" status --tsv | awk -F'\t' '$5 == "alive" { print $1 }')
    for i in $(running); do paused "$i" || grep -qx "n$i" <<<"$alive" || return 1; done
}

# ---- up ----

# What the line asks for is what the cluster in $DIR is; `conf_load` has been called.
must_fit() {
    local asked=${GIVEN[topology]:-$TOPOLOGY} nodes=${GIVEN[nodes]:-} copies=${GIVEN[replicas]:-}
    [ "$asked" = "$TOPOLOGY" ] || die "$DIR holds a cluster of topology $TOPOLOGY, not $asked; '$(line clean)' deletes it"
    sites_must_fit
    [[ $copies == *=* ]] || copies=${copies:+$((10#$copies))}
    [ -z "$SITES" ] || [ -z "$copies" ] || copies=$(founding_factors "$copies") || exit 2
    # kvcli may have changed the factor since the cluster was founded.
    local REPLICAS=$REPLICAS
    [ -n "$SITES" ] || [ "${copies:-$REPLICAS}" = "$REPLICAS" ] || ! best_view || REPLICAS=$(factor_of default)
    nodes=${nodes:-$(node_count)}
    [ "$((10#$nodes))/${copies:-$REPLICAS}" = "$(node_count)/$REPLICAS" ] ||
        die "$DIR holds a cluster of $(node_count) nodes, $REPLICAS replicas; '$(line clean)' deletes it"
}

# The nodes of a stopped cluster may live elsewhere when they start again: they find each other.
choose_other_base() {
    local asked=${GIVEN[base-port]:-$BASE}
    [ "$asked" != auto ] || ! check_ports >/dev/null || return 0
    [ "$asked" = "$BASE" ] || { end_centre; end_gates TERM; } # what still runs is at the old ports
    BASE=$asked
}

# A node that has lost its data rejoins by a ring change, which needs a majority of the members. If that majority is in doubt,
# the other nodes start first, because only their ring tells who is still a member.
check_lost_data() {
    local i count empty=() intact=() lost=()
    [ -e "$DIR/founded" ] || return 0
    for i in $(nodes); do
        if blank "$i"; then empty+=("$i"); elif ! find_pid "$i"; then intact+=("$i"); fi
    done
    count=$(node_count)
    [ $((2 * ${#empty[@]})) -ge "$count" ] || return 0
    [ ${#empty[@]} -lt "$count" ] || die "the data of every node is missing; '$(line clean)' deletes the cluster"
    start_nodes "${intact[@]}"
    ASK_MS=$REQUEST_MS best_view || return 0
    for i in "${empty[@]}"; do [ -z "${IN_RING[i]:-}" ] || lost+=("$i"); done
    [ "$TOPOLOGY" != ring ] || [ $((2 * ${#lost[@]})) -lt ${#IN_RING[@]} ] ||
        die "the data of $(names "${lost[@]}") is missing, and rejoining needs a majority of the members.
The other nodes are running. A forced recovery keeps their keys, and '$(line up)' then adds the empty nodes.
next: To see what would be lost, run: eval \"\$($(line env))\" && kvcli recover --plan"
}

# up_running COUNT: some nodes run, for `up` was interrupted or others were killed. It starts those that do not.
up_running() {
    local i missing=() present=() RESTARTED='' of variable kept
    of=$(node_count)
    [ "${GIVEN[base-port]:-auto}" = auto ] || [ "${GIVEN[base-port]}" = "$BASE" ] ||
        die "the cluster is running with base port $BASE; run '$(line down)' before you change the port"
    [ "${GIVEN[sync]:-$SYNC}/${GIVEN[slow]-$SLOW}" = "$SYNC/$SLOW" ] ||
        die "the cluster is running with other options; run '$(line down)' before you change --sync or --slow"
    [ "${GIVEN[local-quorum]:-$LOCAL_QUORUM}" = "$LOCAL_QUORUM" ] ||
        die "the gateways are running without local quorums; run '$(line down)' before you add --local-quorum"
    [ -z "${GIVEN[bin]:-}" ] || [ "${GIVEN[bin]}" -ef "$BIN" ] ||
        say "warning: --bin is ignored, because the cluster is running the programs in $BIN; run '$(line down)' first" >&2
    for variable in KVD_ARGS KVGATE_ARGS; do
        kept=UP_$variable
        [ "${!variable-${!kept}}" = "${!kept}" ] ||
            say "warning: $variable does not change the processes that are running; run '$(line down)' first" >&2
    done
    [ -z "${GIVEN[latency]:-}" ] || [ $((10#${GIVEN[latency]})) = "$LATENCY" ] || change_latency "${GIVEN[latency]}"
    check_lost_data
    for i in $(nodes); do if find_pid "$i"; then present+=("$i"); else missing+=("$i"); fi; done
    if [ ${#missing[@]} -gt 0 ]; then
        say "a cluster is running in ${DIR#"$PWD"/} already ($1 of $of nodes); starting the others"
        start_nodes "${missing[@]}"
        forget_departed
    fi
    restart_servers "${present[@]}" 0
    [ -e "$DIR/founded" ] || found
    [ ${#missing[@]} -gt 0 ] || [ -n "$RESTARTED" ] ||
        say "a cluster is running in ${DIR#"$PWD"/} already ($1 of $of nodes); nothing was changed"
    cmd_status
}

found() {
    wait_for_cluster "the cluster to form" all_up_or_die
    : >"$DIR/founded"
}

# Nodes that have just started vouch for their replicas only after they have compared them. If that takes long, the status shows it.
await_replicas() {
    local deadline=$((SECONDS + TIMEOUT / 3))
    while [ $SECONDS -lt $deadline ] && best_view && read_health; do
        [[ ${HEALTH[status]}/${HEALTH[action]}/${HEALTH[data]:-} = 5/@(none|wait)/'at risk'* ]] || return 0
        sleep 0.2
    done
}

cmd_up() {
    local had
    local asked_secure=$SECURE
    if [ -f "$DIR/cluster.conf" ]; then # the old one again, on its data
        local kept_bin=$BIN
        conf_load
        DIR=$(readlink -f "$DIR")
        forget_departed
        must_fit
        had=$(running | wc -l)
        if [ "$had" -gt 0 ]; then
            [ -z "$asked_secure" ] || [ "$SECURE" = yes ] || die "this cluster is running without TLS; '$(line secure)' enables TLS without downtime"
            up_running "$had"
            return
        fi
        [[ -n $KEEP_BIN && -z $kept_bin${GIVEN[bin]+given} ]] || BIN=$kept_bin
        SYNC=${GIVEN[sync]:-$SYNC} SLOW=${GIVEN[slow]-$SLOW} SECURE=${asked_secure:-$SECURE}
        LATENCY=$((10#${GIVEN[latency]:-$LATENCY})) LOCAL_QUORUM=${GIVEN[local-quorum]:-$LOCAL_QUORUM}
        # Servers that outlived their nodes hold our ports, and may have been started without TLS.
        if [ -n "$SECURE" ]; then end_gates KILL; else end_gates KILL 1; fi
        choose_other_base
    else
        plan_sites
        end_orphans || true
        # people who share a machine: their ports may pass from one to another
        [ -z "${KV_BASE_PORT:-}" ] || CLUSTER=gureum-$(id -un | tr -c 'A-Za-z0-9\n' _)
    fi
    local why
    why=$(mkdir -p "$DIR" 2>&1) || die "${why#mkdir: }"
    build
    DIR=$(readlink -f "$DIR")
    choose_base
    # shellcheck disable=SC2046 # numbers
    keys_for $(nodes) || { rmdir "$DIR" 2>/dev/null || true; die "no node was started, because the certificates could not be created"; }
    # shellcheck disable=SC2034 # conf_save writes them.
    CUT='' CUT_SITES='' UP_KVD_ARGS=${KVD_ARGS:-} UP_KVGATE_ARGS=${KVGATE_ARGS:-}
    conf_save
    check_disk
    local i
    check_lost_data
    for i in $(nodes); do find_pid "$i" || launch "$i"; done
    launch_page
    sleep 0.05
    found
    wait_until "the web page" gates_listen 0
    await_replicas
    cmd_status
    for i in kvgate kvdns; do [ -x "$BIN/$i" ] || say "note: $i was not started, because it is not in $BIN"; done
    [ -n "$SITES" ] || ! REPLICAS=$(factor_of default) few_nodes "$(node_count)" || say "note: $FEW"
    ! has_gates || [ "$NODES" -le "$CLUSTER_MODE_NODES_MAX" ] || say "note: $NO_CLUSTER_MODE"
    cat <<EOT

Try:
  eval "\$($(line env))"          # puts kvcli on your PATH
  kvcli put greeting 'hello, cloud' && kvcli get greeting
  kvcli where greeting
EOT
    local all
    mapfile -t all < <(nodes)
    [ ! -x "$BIN/kvgate" ] || say "  redis-cli -p $(redis_port "${all[0]}")$(redis_secrets) get greeting"
    local victim=${all[0]}
    [ "$TOPOLOGY" = ring ] || victim=${all[1]:-} # n1 is the hub, which a new client needs
    if [ -n "$SITES" ]; then
        suggest_partition
    elif [ ${#all[@]} -ge 3 ] && [ "$REPLICAS" -ge 2 ]; then
        say "  $(line kill "$victim") && kvcli get greeting"
    fi
    [ ! -x "$BIN/kvgate" ] || [ "$SECURE" = yes ] || say "In a browser: http://localhost:$(http_port 0)/"
    [ ! -x "$BIN/kvgate" ] || [ "$SECURE" != yes ] ||
        say "In a browser: https://localhost:$(http_port "${all[0]}")/ (user admin; the password is in $DIR/keys/password)"
}

redis_secrets() {
    [ "$SECURE" != yes ] || printf ' --tls --cacert %q --user admin --pass "$(cat %q)"' "$DIR/keys/authority.pem" "$DIR/keys/password"
}

cmd_env() {
    local site=${ARGS[0]:-}
    [ ${#ARGS[@]} -le 1 ] || wrong "env takes at most one data centre, but got '${ARGS[1]}' too"
    [ ${#ARGS[@]} -eq 0 ] || need_site "$site"
    # Installed programs that are found keep their place on the PATH: /usr/bin in front of it would hide others.
    # shellcheck disable=SC2016
    { [ -n "$INSTALLED" ] && [ "$(type -P kvcli)" -ef "$BIN/kvcli" ]; } || printf 'export PATH=%q:"$PATH"\n' "$BIN"
    printf 'export KV_NODES=%q\nexport KV_CLUSTER=%q\nexport KV_DNS=%q\n' "$(all_addrs)" "$CLUSTER" "$(dns_port 0)"
    if [ -n "$site" ]; then echo "export KV_DATACENTER=$site"; elif [ -n "$SITES${OUTER_DATACENTER}" ]; then echo 'unset KV_DATACENTER'; fi
    echo "unset KV_CLIENT_FILE$([ -n "$SECURE" ] || echo ' KV_TLS_DIR KV_KEYS')"
    # KV_TLS_DIR takes precedence. If it were exported, `KV_KEYS=reader kvcli ...` would run as admin.
    [ "$SECURE" != yes ] || printf 'unset KV_TLS_DIR; KV_TLS_DIR=%q\nexport KV_KEYS=%q\n' "$DIR/keys/admin" "$DIR/keys/admin"
    local i gateways=()
    for i in $(nodes); do [[ -n $site && $(site_of "$i") != "$site" ]] || gateways+=("127.0.0.1:$(http_port "$i")"); done
    print_python_env "$DIR/keys/authority.pem" "$DIR/keys/password" "${gateways[@]}"
}

# print_python_env CA PASSWORD_FILE GATEWAY...: prints the variables of the Python package. CA is empty if a client file
# has the credentials. Only the first of several machines has the password.
# shellcheck disable=SC2016 # The user's shell expands PYTHONPATH.
print_python_env() {
    local scheme=http list='' gateway
    [ "$SECURE" != yes ] || scheme=https
    for gateway in "${@:3}"; do list+=${list:+,}$scheme://$gateway; done
    printf 'export PYTHONPATH=%q"${PYTHONPATH:+:$PYTHONPATH}"\nexport KV_GATEWAYS=%q\n' "$TOP/src/python" "$list"
    echo 'unset KV_TLS_CA KV_PASSWORD_FILE'
    [[ $scheme = https && -n $1 ]] || return 0
    printf 'export KV_TLS_CA=%q\n' "$1"
    [ ! -e "$2" ] || printf 'export KV_PASSWORD_FILE=%q\n' "$2"
}
