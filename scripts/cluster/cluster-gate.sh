# shellcheck shell=bash
# The part of cluster.sh that runs a gate (kvgate) and a DNS server (kvdns) beside each node; sourced by it. Whatever
# happens to a machine happens to all that runs on it, so they are killed, stopped, started and paused with their node.
# One more, gate 0, is beside none of them: its page goes on whichever node is killed.

BESIDE=(gate dns) # kvNAME, its process in NAME.pid, its words in NAME.log

redis_port() { echo $((BASE + 100 + $1)); }
dns_port() { echo $((BASE + 200 + $1)); }
http_port() { echo $((BASE + 300 + $1)); }

# find_gate I [NAME]: sets PID to that of node I's gate, or DNS server, if it runs.
find_gate() {
    local word known
    PID=
    if [ "${2:-gate}" = gate ]; then known=--http=$(http_port "$1"); else known=--listen=$(dns_port "$1"); fi
    {
        read -r PID <"$DIR/n$1/${2:-gate}.pid" || return 1
        while IFS= read -r -d '' word; do
            [ "$word" != "$known" ] || return 0
        done <"/proc/$PID/cmdline"
    } 2>/dev/null
    return 1
}

# Earlier releases have no kvdns; and it has to follow keys, which a cluster with a central hub does not offer.
has_gates() { [ "$GATES" = yes ] && [ -x "$BIN/kv${1:-gate}" ] && [ "$TOPOLOGY ${1:-}" != "central dns" ]; }

# Users of a cluster with keys have a password for the nodes' gates.
launch_page() {
    has_gates && [ -z "$SECURE" ] && ! find_gate 0 || return 0
    local centre=()
    [ "$TOPOLOGY" != ring ] || centre=(--lab-centre="$(centre_addrs)")
    mkdir -p "$DIR/n0"
    # shellcheck disable=SC2086
    setsid nohup "$BIN/kvgate" --http="$(http_port 0)" --nodes "$(all_addrs)" --lab="$TOP/scripts/cluster.sh" --lab-dir="$DIR" \
        "${centre[@]}" ${KVGATE_ARGS:-} >>"$DIR/n0/gate.log" 2>&1 </dev/null 9>&- &
    echo $! >"$DIR/n0/gate.pid"
}

# cut_dns GROUP PERCENT: the DNS servers beside these nodes reach no others, or all again.
cut_dns() {
    local i all=''
    for i in ${1//,/ }; do all+=${all:+,}$(addr "$i"); done
    for i in ${1//,/ }; do
        if [ "$2" = 0 ]; then rm -f "$DIR/n$i/reach"; else echo "$all" >"$DIR/n$i/reach.new" && mv "$DIR/n$i/reach.new" "$DIR/n$i/reach"; fi
    done
}

launch_dns() {
    local i=$1 dir=$DIR/n$1 others secrets=()
    has_gates dns && ! find_gate "$i" dns || return 0
    [ "$SECURE" != yes ] || secrets=(--keys="$DIR/keys/n$i")
    others=$(other_addrs "$i")
    [ -n "$CUT" ] || rm -f "$dir/reach"
    setsid nohup "$BIN/kvdns" --listen="$(dns_port "$i")" --nodes "$(addr "$i")${others:+,$others}" --lab-reach="$dir/reach" "${secrets[@]}" \
        >>"$dir/dns.log" 2>&1 </dev/null 8>&- 9>&- &
    echo $! >"$dir/dns.pid"
}

launch_gate() {
    launch_dns "$1"
    local i=$1 dir=$DIR/n$1 others secrets=()
    has_gates && ! find_gate "$i" || return 0
    [ "$SECURE" != yes ] || secrets=(--keys="$DIR/keys/n$i" --users="$DIR/keys/users")
    others=$(other_addrs "$i")
    # shellcheck disable=SC2086 # for experiments, as KVD_ARGS
    setsid nohup "$BIN/kvgate" --redis="$(redis_port "$i")" --http="$(http_port "$i")" \
        --nodes "$(addr "$i")${others:+,$others}" --lab="$TOP/scripts/cluster.sh" --lab-dir="$DIR" "${secrets[@]}" ${KVGATE_ARGS:-} >>"$dir/gate.log" 2>&1 </dev/null 9>&- &
    echo $! >"$dir/gate.pid"
}

# Dies when one that was launched has ended already.
gate_or_die() {
    local name
    for name in "${BESIDE[@]}"; do
        ! has_gates "$name" || { read -r PID <"$DIR/n$1/$name.pid" && find_state && [ "$STATE" != Z ]; } 2>/dev/null && continue
        sed 's/^/    /' <(tail -n 2 "$DIR/n$1/$name.log") >&2
        die "kv$name of n$1 did not start; its log: $DIR/n$1/$name.log"
    done
}

# listens PORT: some process does. No connection is made, which that would have to report.
listens() {
    local port
    printf -v port %04X "$1"
    [ ! -r /proc/net/tcp ] || grep -qs ":$port 0*:0000 0A " /proc/net/tcp /proc/net/tcp6
}

# A node counts as started when its gate can be called, too.
gates_listen() {
    local i
    for i; do
        ! has_gates || { listens "$(redis_port "$i")" && listens "$(http_port "$i")"; } || return 1
        ! has_gates dns || listens "$(dns_port "$i")" || return 1
    done
}

# signal_gates NAME I...
signal_gates() {
    local sig=$1 i name
    shift
    for i; do
        for name in "${BESIDE[@]}"; do ! find_gate "$i" "$name" || kill "-$sig" "$PID" 2>/dev/null || true; done
    done
}

gates_gone() {
    local i name
    for i; do
        for name in "${BESIDE[@]}"; do ! find_gate "$i" "$name" || return 1; done
    done
}

# Gates whose nodes have ended by themselves are left.
end_gates() {
    local all
    mapfile -t all < <(seq 0 "$NODES")
    signal_gates "$1" "${all[@]}"
    wait_until "the end of the gates" gates_gone "${all[@]}"
}
