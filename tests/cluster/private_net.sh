# shellcheck shell=bash
# Runs the test in a network and a table of mounts of its own, where it may change /etc/hosts and the firewall. Source this file
# instead of lib.sh. The test is skipped without nftables, or without the right to make such a network.

if [ -z "${KV_PRIVATE_NET:-}" ] && unshare --mount --net nft list ruleset >/dev/null 2>&1; then
    KV_PRIVATE_NET=1 exec unshare --mount --net "$0" "$@"
fi
# shellcheck source=tests/cluster/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
if [ -z "${KV_PRIVATE_NET:-}" ]; then
    skip "a private network" "it needs root and nftables"
    done_testing
fi

# set_hosts LINE...: the lines of /etc/hosts besides localhost. Every other name is unknown.
set_hosts() { printf '%s\n' '127.0.0.1 localhost' "$@" >"$TMP/hosts"; }

set_hosts ''
echo 'multi on' >"$TMP/host.conf"
echo 'hosts: files dns' >"$TMP/nsswitch.conf"
printf '%s\n' 'nameserver 127.0.0.53' 'options timeout:30 attempts:5' >"$TMP/resolv.conf"
must ip link set lo up
for file in hosts host.conf nsswitch.conf resolv.conf; do must mount --bind "$TMP/$file" "/etc/$file"; done

# firewall RULE...: replaces the rules for incoming packets.
firewall() {
    must nft "add table inet test; flush table inet test;
        add chain inet test in { type filter hook input priority 0; }; $([ $# = 0 ] || printf 'add rule inet test in %s;' "$@")"
}

PIDS=()

# new_cluster NAME: later nodes keep their data and logs in a directory of that name.
new_cluster() {
    DIR=$TMP/$1
    CLUSTERS+=("$DIR")
}

# launch I OPTION...: starts node nI. $KVD chooses another program.
launch() {
    local i=$1
    shift
    mkdir -p "$DIR/n$i"
    start_job "${KVD:-kvd}" --name "n$i" --data "$DIR/n$i/data" "$@" >>"$DIR/n$i/log" 2>&1
    PIDS[i]=$job
}

# end_nodes I...
end_nodes() {
    local i
    for i; do kill -TERM "${PIDS[i]}"; done
    for i; do
        await 30 has_ended "${PIDS[i]}"
        wait "${PIDS[i]}"
    done
}

has_ended() { ! is_own_process "$1" || grep -q '^State:[[:space:]]*Z' "/proc/$1/status"; }

# make_certificates DIR I...: for these nodes, and for the client `admin`.
make_certificates() {
    local dir=$1 i
    shift
    must "$TOP/scripts/keys.sh" init --dir "$dir"
    must "$TOP/scripts/keys.sh" client admin --role admin --dir "$dir"
    for i; do must "$TOP/scripts/keys.sh" node "n$i" --dir "$dir"; done
}

# sees I STATE COUNT: node I takes so many members for alive, or for dead.
sees() { [ "$(kvcli --via "n$1" status --tsv | awk -F'\t' -v state="$2" '$5 == state' | wc -l)" = "$3" ]; }

# has_grown I COUNTER LEAST
has_grown() { [ "$(stat_of "$1" "$2")" -ge "$3" ]; }
