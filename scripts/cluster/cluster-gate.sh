# shellcheck shell=bash
# The part of cluster.sh that runs a gate (kvgate) and a DNS server (kvdns) beside each node; sourced by it. Whatever
# happens to a machine happens to all that runs on it, so they are killed, stopped, started and paused with their node.
# One more, gate 0, is beside none of them: its page goes on whichever node is killed.

BESIDE=(gate dns) # kvNAME, its process in NAME.pid, its words in NAME.log

# A server of node I listens on the port BASE + its offset + I.
SENTINEL_OFFSET=50 REDIS_OFFSET=100 REDIS_CLUSTER_OFFSET=150 DNS_OFFSET=200 HTTP_OFFSET=300
redis_port() { echo $((BASE + REDIS_OFFSET + $1)); }
dns_port() { echo $((BASE + DNS_OFFSET + $1)); }
http_port() { echo $((BASE + HTTP_OFFSET + $1)); }

# find_gate I [NAME]: sets PID to that of node I's gate, or DNS server, if it runs.
find_gate() {
    local known=--http=$((BASE + HTTP_OFFSET + $1))
    [ "${2:-gate}" = gate ] || known=--listen=$((BASE + DNS_OFFSET + $1))
    find_process "$DIR/n$1/${2:-gate}.pid" "$known"
}

# kvdns has to follow keys, which a cluster with a central hub does not offer.
has_gates() { [ "$GATES" = yes ] && [ -x "$BIN/kv${1:-gate}" ] && [ "$TOPOLOGY ${1:-}" != "central dns" ]; }

# The Redis ports of the nodes after n50 are the Cluster ports of the first ones.
CLUSTER_MODE_NODES_MAX=50
# shellcheck disable=SC2034 # The other parts of cluster.sh print it.
NO_CLUSTER_MODE="the gateways open no Redis Cluster ports and no Sentinel ports, because n51 and later nodes need those ports; Sentinel still works on the Redis ports"

has_cluster_mode() { [ "$NODES" -le "$CLUSTER_MODE_NODES_MAX" ] && has_gates; }

# has_sentinel_port I: n51 and later nodes need these ports too, and the centralised cluster has those after n40's.
has_sentinel_port() { [ "$1" -le 40 ] && has_cluster_mode; }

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
        "${centre[@]}" ${KVGATE_ARGS-$UP_KVGATE_ARGS}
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

# launch_dns I OPTION...
launch_dns() {
    local i=$1 dir=$DIR/n$1 options=("${@:2}")
    has_gates dns && ! find_gate "$i" dns || return 0
    [[ -n $CUT || ! -e $dir/reach ]] || rm -f "$dir/reach"
    spawn "$dir/dns.pid" "$dir/dns.log" "$BIN/kvdns" --listen=$((BASE + DNS_OFFSET + i)) --lab-reach="$dir/reach" "${options[@]}"
}

# launch_gate I: launches the DNS server too.
launch_gate() {
    local i=$1 dir=$DIR/n$1 others options
    has_gates || has_gates dns || return 0
    others=$(other_addrs "$i")
    options=(--nodes "127.0.0.1:$((BASE + i))${others:+,$others}")
    [ -z "$SITES" ] || options+=(--datacenter="$(site_of "$i")" ${LOCAL_QUORUM:+--local-quorum})
    [ "$SECURE" != yes ] || options+=(--tls-dir="$DIR/keys/n$i")
    launch_dns "$i" "${options[@]}"

    has_gates && ! find_gate "$i" || return 0
    ! has_cluster_mode || options+=(--redis-cluster=$((BASE + REDIS_CLUSTER_OFFSET + i)))
    ! has_sentinel_port "$i" || options+=(--sentinel=$((BASE + SENTINEL_OFFSET + i)))
    [ "$SECURE" != yes ] || options+=(--users="$DIR/keys/users")
    # shellcheck disable=SC2086 # for experiments, as KVD_ARGS
    spawn "$dir/gate.pid" "$dir/gate.log" "$BIN/kvgate" --redis=$((BASE + REDIS_OFFSET + i)) --http=$((BASE + HTTP_OFFSET + i)) \
        --lab="$TOP/scripts/cluster.sh" --lab-dir="$DIR" "${options[@]}" ${KVGATE_ARGS-$UP_KVGATE_ARGS}
}

# find_ports I NAME: sets SERVER_PORTS to the ports of node I's gateway or DNS server, and OPTIONAL_PORTS to those among them that
# a running gateway may lack. Gateway 0 serves only the web page.
find_ports() {
    local first=$((BASE + $1))
    OPTIONAL_PORTS=()
    case $1/$2 in
    0/gate) SERVER_PORTS=($((first + HTTP_OFFSET))) ;;
    */gate)
        ! has_cluster_mode || OPTIONAL_PORTS+=($((first + REDIS_CLUSTER_OFFSET)))
        ! has_sentinel_port "$1" || OPTIONAL_PORTS+=($((first + SENTINEL_OFFSET)))
        SERVER_PORTS=($((first + REDIS_OFFSET)) $((first + HTTP_OFFSET)) "${OPTIONAL_PORTS[@]}")
        ;;
    */dns) SERVER_PORTS=($((first + DNS_OFFSET))) ;;
    esac
}

# has_server I NAME: that server should run beside node I.
has_server() { has_gates "$2" && [[ $1 != 0 || ($2 = gate && -z $SECURE) ]]; }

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

# Sets PORT_OF to the port of each listening socket of this machine, by its inode.
# ss is preferred, because each read of /proc/net/tcp walks the kernel's table of all connections.
declare -A PORT_OF=()
read_listeners() {
    local entry program='function report(port, inode, prefix) {
        sub(/.*:/, prefix, port)
        print inode ":" port
    }
    $1 == "LISTEN" && match($0, /ino:[0-9]+/) { report($4, substr($0, RSTART + 4, RLENGTH - 4), "") }
    $4 == "0A" { report($2, $10, "0x") }'
    PORT_OF=()
    for entry in $({ ss -Hlnte || cat /proc/net/tcp /proc/net/tcp6; } 2>/dev/null | awk "$program"); do
        PORT_OF[${entry%:*}]=$((${entry#*:}))
    done
}

# record_ports INODE...: records that process $PID listens on the ports of these sockets.
declare -A LISTENS=()
record_ports() {
    local inode
    for inode; do [ -z "${PORT_OF[$inode]:-}" ] || LISTENS[$PID:${PORT_OF[$inode]}]=yes; done
}

# listens PORT: process $PID listens there. A listener of another process does not count, since ours is then about to fail.
# No connection is made, because the server would log it. One listing of the machine's sockets usually serves all processes.
listens() {
    local links own
    [[ -r /proc/net/tcp && -z ${LISTENS[$PID:$1]:-} ]] || return 0
    if links=$(exec find "/proc/$PID/fd" -lname 'socket:*' -printf %l 2>/dev/null) || [ -r "/proc/$PID/fd" ]; then
        read -ra own <<<"${links//[^0-9]/ }"
        record_ports "${own[@]}"
        [ -n "${LISTENS[$PID:$1]:-}" ] || { read_listeners && record_ports "${own[@]}"; }
    else
        read_listeners && record_ports "${!PORT_OF[@]}"
    fi
    [ -n "${LISTENS[$PID:$1]:-}" ]
}

# gates_listen I...: every server beside these nodes listens on its ports. Exits if a server has ended.
# shellcheck disable=SC2034 # wait_until reads WHY
gates_listen() {
    local i name port words
    for i; do
        for name in "${BESIDE[@]}"; do
            has_server "$i" "$name" || continue
            find_ports "$i" "$name"
            { read -r PID <"$DIR/n$i/$name.pid" && find_state && [ "$STATE" != Z ]; } 2>/dev/null ||
                start_failed "$(server_title "$i" "$name")" "$DIR/n$i/$name.log" "${SERVER_PORTS[@]}"
            for port in "${SERVER_PORTS[@]}"; do
                if [[ " ${OPTIONAL_PORTS[*]} " == *" $port "* ]]; then
                    { mapfile -d '' words <"/proc/$PID/cmdline"; } 2>/dev/null && [[ ${words[*]} == *"=$port"* ]] || continue
                fi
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
        for name in "${BESIDE[@]}"; do ! has_server "$i" "$name" || find_gate "$i" "$name" || missing+=("$name"); done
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
    local i all=()
    for ((i = ${2:-0}; i <= NODES; i++)); do all+=("$i"); done
    signal_gates "$1" "${all[@]}"
    wait_until "the gateways to stop" gates_gone "${all[@]}"
}
