# shellcheck shell=bash
# The part of cluster.sh that runs a gate (kvgate) and a DNS server (kvdns) beside each node; sourced by it. Whatever
# happens to a machine happens to all that runs on it, so they are killed, stopped, started and paused with their node.
# One more, gate 0, is beside none of them: its page goes on whichever node is killed.

BESIDE=(gate dns) # kvNAME, its process in NAME.pid, its words in NAME.log

sentinel_port() { echo $((BASE + 50 + $1)); }
redis_port() { echo $((BASE + 100 + $1)); }
redis_cluster_port() { echo $((BASE + 150 + $1)); }
dns_port() { echo $((BASE + 200 + $1)); }
http_port() { echo $((BASE + 300 + $1)); }

# find_gate I [NAME]: sets PID to that of node I's gate, or DNS server, if it runs.
find_gate() {
    local known=--http=$((BASE + 300 + $1))
    [ "${2:-gate}" = gate ] || known=--listen=$((BASE + 200 + $1))
    find_process "$DIR/n$1/${2:-gate}.pid" "$known"
}

# has_option PROGRAM NAME: the programs may be those of an earlier release.
declare -A HAS_OPTION=()
has_option() {
    [ -n "${HAS_OPTION["$1 $2"]:-}" ] || { LC_ALL=C grep -qF "$2" "$BIN/$1" && HAS_OPTION["$1 $2"]=yes; }
}

# Earlier releases have no kvdns; and it has to follow keys, which a cluster with a central hub does not offer.
has_gates() { [ "$GATES" = yes ] && [ -x "$BIN/kv${1:-gate}" ] && [ "$TOPOLOGY ${1:-}" != "central dns" ]; }

# The Redis ports of the nodes after n50 are the Cluster ports of the first ones.
CLUSTER_MODE_NODES_MAX=50
# shellcheck disable=SC2034 # The other parts of cluster.sh print it.
NO_CLUSTER_MODE="the gateways open no Redis Cluster ports and no Sentinel ports, because n51 and later nodes need those ports; Sentinel still works on the Redis ports"

# The gateways of releases before 0.4.0 have no Cluster mode.
has_cluster_mode() {
    [ "$NODES" -le "$CLUSTER_MODE_NODES_MAX" ] && has_gates && has_option kvgate announce-cluster-port
}

# has_sentinel_port I: n51 and later nodes need these ports too, and the centralised cluster has those after n40's. Releases
# before 0.5.0 have no Sentinel port.
has_sentinel_port() { [ "$1" -le 40 ] && has_cluster_mode && has_option kvgate announce-sentinel-port; }

# close_cluster_ports: restarts the gateways that have a Cluster port, one at a time and without their optional ports.
close_cluster_ports() {
    local i
    for i in $(running); do
        { find_gate "$i" && grep -qF -e --redis-cluster= "/proc/$PID/cmdline"; } || continue
        send_signal TERM
        wait_until "$(server_title "$i" gate) to stop" gate_gone "$i"
        CLUSTER_MODE_NODES_MAX=0 launch_gate "$i"
        wait_until "$(server_title "$i" gate)" gates_listen "$i"
    done
}

gate_gone() { ! find_gate "$1"; }

# Users of a cluster with keys have a password for the nodes' gates.
launch_page() {
    has_gates && [ -z "$SECURE" ] && ! find_gate 0 || return 0
    local centre=()
    # With data centres the page opens on their view, not on the comparison with a hub.
    [ "$TOPOLOGY" != ring ] || [ -n "$SITES" ] || centre=(--lab-centre="$(centre_addrs)")
    mkdir -p "$DIR/n0"
    # shellcheck disable=SC2086
    spawn "$DIR/n0/gate.pid" "$DIR/n0/gate.log" "$BIN/kvgate" --http="$(http_port 0)" --nodes "$(all_addrs)" --lab="$TOP/scripts/cluster.sh" --lab-dir="$DIR" \
        "${centre[@]}" ${KVGATE_ARGS:-}
}

# cut_dns GROUP: the DNS servers beside these nodes reach no others.
cut_dns() {
    local i all=''
    for i in ${1//,/ }; do all+=${all:+,}$(addr "$i"); done
    for i in ${1//,/ }; do
        mkdir -p "$DIR/n$i"
        echo "$all" >"$DIR/n$i/reach.new" && mv "$DIR/n$i/reach.new" "$DIR/n$i/reach"
    done
}

# The options that keep the servers beside node I in its data centre, one per line.
site_options() { [ -z "$SITES" ] || printf '%s\n' --datacenter="$(site_of "$1")" ${LOCAL_QUORUM:+--local-quorum}; }

launch_dns() {
    local i=$1 dir=$DIR/n$1 others secrets=() upgrade=() site
    has_gates dns && ! find_gate "$i" dns || return 0
    [ "$SECURE" != yes ] || secrets=(--keys="$DIR/keys/n$i")
    others=$(other_addrs "$i")
    [ -n "$CUT" ] || rm -f "$dir/reach"
    mapfile -t site < <(site_options "$i")
    # A cluster that an older release has founded may still have programs of 0.3.0.
    if has_option kvdns upgrade-zones; then
        [ -e "$DIR/founded" ] || touch "$DIR/upgrade-zones"
        [ ! -e "$DIR/upgrade-zones" ] || upgrade=(--upgrade-zones)
    fi
    spawn "$dir/dns.pid" "$dir/dns.log" "$BIN/kvdns" --listen="$(dns_port "$i")" --nodes "$(addr "$i")${others:+,$others}" --lab-reach="$dir/reach" "${site[@]}" "${secrets[@]}" \
        "${upgrade[@]}"
}

launch_gate() {
    launch_dns "$1"
    local i=$1 dir=$DIR/n$1 others secrets=() optional_ports=() paging=() site
    has_gates && ! find_gate "$i" || return 0
    ! has_cluster_mode || optional_ports=(--redis-cluster="$(redis_cluster_port "$i")")
    ! has_sentinel_port "$i" || optional_ports+=(--sentinel="$(sentinel_port "$i")")
    [ "$SECURE" != yes ] || secrets=(--keys="$DIR/keys/n$i" --users="$DIR/keys/users")
    mapfile -t site < <(site_options "$i")
    others=$(other_addrs "$i")
    # A cluster that an older release has founded may still have programs that cannot read pages.
    if has_option kvgate page-collections; then
        [ -e "$DIR/founded" ] || touch "$DIR/page-collections"
        [ ! -e "$DIR/page-collections" ] || paging=(--page-collections)
    fi
    # shellcheck disable=SC2086 # for experiments, as KVD_ARGS
    spawn "$dir/gate.pid" "$dir/gate.log" "$BIN/kvgate" --redis="$(redis_port "$i")" --http="$(http_port "$i")" "${optional_ports[@]}" "${site[@]}" \
        --nodes "$(addr "$i")${others:+,$others}" --lab="$TOP/scripts/cluster.sh" --lab-dir="$DIR" "${secrets[@]}" "${paging[@]}" ${KVGATE_ARGS:-}
}

# server_ports I NAME: the ports of node I's gateway or DNS server. Gateway 0 serves only the web page.
server_ports() {
    case $1/$2 in
    0/gate) http_port 0 ;;
    */gate)
        redis_port "$1" && http_port "$1"
        ! has_cluster_mode || redis_cluster_port "$1"
        ! has_sentinel_port "$1" || sentinel_port "$1"
        ;;
    */dns) dns_port "$1" ;;
    esac
}

# servers_of I: the names of the servers that should run beside node I.
servers_of() {
    local name
    if [ "$1" = 0 ]; then
        ! has_gates || [ -n "$SECURE" ] || echo gate
    else
        for name in "${BESIDE[@]}"; do ! has_gates "$name" || echo "$name"; done
    fi
}

server_title() {
    case $1/$2 in
    0/gate) echo "the web page's gateway" ;;
    */gate) echo "the gateway of n$1" ;;
    */dns) echo "the DNS server of n$1" ;;
    esac
}

# start_failed TITLE LOG PORT...: exits, and names the port if the log says that one was in use.
start_failed() {
    local port who last cause=''
    last=$(tail -n 5 "$2")
    sed 's/^/    /' <<<"$last" >&2
    if [[ ${last##*$'\n'} == *[Aa]"ddress already in use"* ]]; then
        for port in "${@:3}"; do
            who=$(holder "$port") || { who="another socket" && [[ ${last##*$'\n'} == *[:\ ]"$port:"* ]]; } || continue
            cause=": port $port is held by $who. Free the port, or run '$(line down)' and '$(line up) --base-port auto'"
            break
        done
    fi
    die "$1 did not start$cause; see $2"
}

# listening_ports SOCKETS: prints the ports on which these sockets listen. SOCKETS has each inode in brackets, or is "all".
# ss is preferred, because each read of /proc/net/tcp walks the kernel's table of all connections.
listening_ports() {
    local program='function report(port, inode, prefix) {
        sub(/.*:/, prefix, port)
        if (own == "all" || index(own, "[" inode "]")) print port
    }
    $1 == "LISTEN" && match($0, /ino:[0-9]+/) { report($4, substr($0, RSTART + 4, RLENGTH - 4), "") }
    $4 == "0A" { report($2, $10, "0x") }'
    { ss -Hlnte || cat /proc/net/tcp /proc/net/tcp6; } 2>/dev/null | awk -v own="$1" "$program"
}

# listens PORT: process $PID listens there. A listener of another process does not count, since ours is then about to fail.
# No connection is made, because the server would log it. One look records all ports of the process.
declare -A LISTENS=()
listens() {
    local own port
    [[ -r /proc/net/tcp && -z ${LISTENS[$PID:$1]:-} ]] || return 0
    own=$(find "/proc/$PID/fd" -lname 'socket:*' -printf %l 2>/dev/null) || [ -r "/proc/$PID/fd" ] || own=all
    for port in $(listening_ports "$own"); do LISTENS[$PID:$((port))]=yes; done
    [ -n "${LISTENS[$PID:$1]:-}" ]
}

# gates_listen I...: every server beside these nodes listens on its ports. Exits if a server has ended.
# shellcheck disable=SC2034 # wait_until reads WHY
gates_listen() {
    local i name port ports
    for i; do
        for name in $(servers_of "$i"); do
            mapfile -t ports < <(server_ports "$i" "$name")
            { read -r PID <"$DIR/n$i/$name.pid" && find_state && [ "$STATE" != Z ]; } 2>/dev/null ||
                start_failed "$(server_title "$i" "$name")" "$DIR/n$i/$name.log" "${ports[@]}"
            for port in "${ports[@]}"; do
                [ -z "${LISTENS[$PID:$port]:-}" ] || continue
                # A gateway that an earlier release started lacks the optional ports.
                [[ $port != "$(redis_cluster_port "$i")" && $port != "$(sentinel_port "$i")" ]] ||
                    grep -qsF "=$port" "/proc/$PID/cmdline" || continue
                listens "$port" || { WHY="$(server_title "$i" "$name") does not listen on port $port"; return 1; }
            done
        done
    done
}

# restart_servers I...: launches the missing servers of these running nodes, and waits for all their servers. Sets
# RESTARTED if a server was missing.
# shellcheck disable=SC2034 # up_running reads RESTARTED
restart_servers() {
    local i name missing
    for i; do
        missing=()
        for name in $(servers_of "$i"); do find_gate "$i" "$name" || missing+=("$name"); done
        [ ${#missing[@]} -gt 0 ] || continue
        for name in "${missing[@]}"; do say "starting $(server_title "$i" "$name")"; done
        if [ "$i" = 0 ]; then launch_page; else launch_gate "$i"; fi
        RESTARTED=yes
    done
    wait_until "the gateways and DNS servers" gates_listen "$@"
}

# signal_gates NAME I...
signal_gates() {
    local sig=$1 i name
    shift
    for i; do
        for name in "${BESIDE[@]}"; do ! find_gate "$i" "$name" || send_signal "$sig" || true; done
    done
}

gates_gone() {
    local i name
    for i; do
        for name in "${BESIDE[@]}"; do ! find_gate "$i" "$name" || return 1; done
    done
}

# end_gates SIGNAL [FIRST]: gates whose nodes have ended by themselves are left.
end_gates() {
    local all
    mapfile -t all < <(seq "${2:-0}" "$NODES")
    signal_gates "$1" "${all[@]}"
    wait_until "the gateways to stop" gates_gone "${all[@]}"
}
