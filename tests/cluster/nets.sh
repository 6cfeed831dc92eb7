# shellcheck shell=bash
# Five nodes, each in a network of its own, behind a switch in the network of the clients. Sourced after lib.sh; without
# the right to make networks the test is skipped. A test that needs more networks sets NETWORKS first.

NET=gureum$$
DIR=$TMP/net
CLUSTERS+=("$DIR")
PIDS=()
NETWORKS=${NETWORKS:-5}

make_networks() {
    local i
    ip netns add "$NET" && ip -n "$NET" link add switch type bridge && ip -n "$NET" link set switch up &&
        ip -n "$NET" addr add 10.213.0.254/16 dev switch && ip -n "$NET" link set lo up || return 1
    for i in $(seq "$NETWORKS"); do
        ip netns add "$NET-$i" && ip link add "port$i" netns "$NET" type veth peer name eth0 netns "$NET-$i" &&
            ip -n "$NET" link set "port$i" master switch up && ip -n "$NET-$i" link set lo up &&
            ip -n "$NET-$i" link set eth0 up || return 1
    done
}

tear_down() {
    local i
    for i in "${PIDS[@]}"; do ! is_own_process "$i" || kill -KILL "$i" 2>/dev/null; done
    for i in "$NET" $(seq -f "$NET-%g" "$NETWORKS"); do
        ip netns pids "$i" 2>/dev/null | xargs -r kill -KILL 2>/dev/null # Only this test starts processes in its networks.
        ip netns del "$i" 2>/dev/null
    done
}

if ! command -v ip >/dev/null; then
    why="there is no 'ip' (package iproute2)"
elif ! make_networks 2>"$TMP/why"; then
    why="this machine does not let us make networks: $(head -n 1 "$TMP/why")"
fi
if [ -n "${why:-}" ]; then
    skip "five nodes in networks of their own" "$why"
    done_testing
fi

declare -A PLACE # of each node: the third number of its address

at() { echo "10.213.${PLACE[$1]}.$1:7600"; }
inside() { ip netns exec "$NET" "$@"; } # where clients are

# move I PLACE: its old address is gone.
move() {
    PLACE[$1]=$2
    ip -n "$NET-$1" addr flush dev eth0
    ip -n "$NET-$1" addr add "10.213.$2.$1/16" dev eth0
}

# launch I [OPTION...]
launch() {
    local i=$1
    shift
    mkdir -p "$DIR/n$i"
    ip netns exec "$NET-$i" kvd --name "n$i" --data "$DIR/n$i/data" --listen "$(at "$i")" --trust-network "$@" \
        >>"$DIR/n$i/log" 2>&1 &
    PIDS[i]=$!
}

end() { # SIGNAL I...
    local i signal=$1
    shift
    for i; do kill "-$signal" "${PIDS[i]}"; done
    for i; do wait "${PIDS[i]}" 2>/dev/null; done
}

sees_alive() { # I COUNT
    [ "$(inside kvcli --timeout 1000 -n "$(at "$1")" --via "$(at "$1")" status --tsv | awk -F'\t' '$5 == "alive"' | wc -l)" = "$2" ]
}

# all_meet [COUNT]: every node sees five alive; or the first COUNT see so many.
all_meet() {
    local i count=${1:-5}
    for ((i = 1; i <= count; i++)); do sees_alive "$i" "$count" || return 1; done
}

found_all() {
    local i initial
    for i in 1 2 3 4 5; do move "$i" 1; done
    initial=$(for i in 1 2 3 4 5; do printf 'n%s=%s,' "$i" "$(at "$i")"; done)
    for i in 1 2 3 4 5; do launch "$i" --initial "${initial%,}"; done
    soon "five nodes in five networks meet" 20 all_meet
}
