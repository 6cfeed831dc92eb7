# shellcheck shell=bash
# The part of cluster.sh that runs a second cluster beside the first: with a hub, so that the page can show what a centre
# means. Sourced by it.
#
# It is in $DIR/centre, on ports of the first one's range, has no gates, keeps few rows in memory, and is deleted when the
# first is stopped or deleted. Who starts it holds centre.lock until all its processes have their pid files, and who ends
# the first one takes that lock: nothing is left behind, whichever comes first.

CENTRE_NODES=5
CENTRE_BASE=90           # behind the first one's: ports of nodes that only a cluster of more than 90 has
CENTRE_NEEDS_MIB=512     # of memory that is free; it takes a third of that
CENTRE_ARGS='--memory 8'

centre_addrs() {
    local list='' i
    for ((i = 1; i <= CENTRE_NODES; i++)); do list+="${list:+,}127.0.0.1:$((BASE + CENTRE_BASE + i))"; done
    echo "$list"
}

# What this machine, or the container, has left; $KV_MEMINFO is for tests.
free_mib() {
    local most used free
    free=$(awk '$1 == "MemAvailable:" { print int($2 / 1024) }' "${KV_MEMINFO:-/proc/meminfo}" 2>/dev/null)
    if read -r most </sys/fs/cgroup/memory.max && [ "$most" != max ] && read -r used </sys/fs/cgroup/memory.current; then
        most=$(((most - used) / 1048576))
        [ "$most" -ge "${free:-$most}" ] || free=$most
    fi 2>/dev/null
    echo "${free:-$CENTRE_NEEDS_MIB}"
}

cmd_centre() {
    local i free problem
    [ "$TOPOLOGY/$SECURE/$GATES" = ring//yes ] || die "centre needs a cluster with the ring topology and without TLS"
    exec 8>"$DIR/centre.lock"
    flock 8
    if [ ! -f "$DIR/cluster.conf" ] || [ -z "$(running)" ]; then
        rm -f "$DIR/centre.lock"
        die "this cluster is not running; start it with: $(line up)"
    fi
    free=$(free_mib)
    DIR=$DIR/centre BASE=$((BASE + CENTRE_BASE))
    if [ -f "$DIR/cluster.conf" ]; then
        conf_load
    else
        [ -n "$FORCE" ] || [ "$free" -ge "$CENTRE_NEEDS_MIB" ] ||
            die "little memory is free on this machine ($free MiB), and a second cluster needs about 150 MiB; use --force to start it anyway"
        # shellcheck disable=SC2034 # conf_save writes them
        NODES=$CENTRE_NODES FOUNDERS='' GONE='' REPLICAS=3 TOPOLOGY=central CUT='' SITES='' CUT_SITES='' GATES=no
        problem=$(check_ports) || die "$problem"
        conf_save
    fi
    export KVD_ARGS="${KVD_ARGS-$UP_KVD_ARGS} $CENTRE_ARGS"
    for i in $(nodes); do find_pid "$i" || launch "$i"; done
    flock --unlock 8
    [ -e "$DIR/founded" ] || found
    say "a second cluster is running, with n$HUB as its hub"
}

# The lock stays ours until this command ends, and the first cluster with it.
end_centre() {
    [ -e "$DIR/centre.lock" ] || return 0
    exec 8<"$DIR/centre.lock"
    flock 8
    [ ! -f "$DIR/centre/cluster.conf" ] || "$TOP/scripts/cluster.sh" clean --dir "$DIR/centre" >/dev/null
}
