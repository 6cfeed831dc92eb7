# shellcheck shell=bash
# Machines for `gureum host` and `gureum join`. Sourced after lib.sh. Machine I has the network of nets.sh, the host name kvI,
# the home directory $DIR/nI, and an /etc/hosts of its own, which maps its own name to 127.0.1.1 as Debian does. Machine 0 is
# the clients' network. The name server is an address of machine 0 on which nothing listens.
# shellcheck source-path=SCRIPTDIR source=nets.sh
. "$TOP/tests/cluster/nets.sh"

command -v nft >/dev/null || { skip "machines with firewalls" "there is no 'nft' (package nftables)"; done_testing; }
export NET NETWORKS DIR KV_BIN
GUREUM=$TOP/scripts/cluster.sh
export GUREUM

# on I COMMAND...
on() {
    local net=$NET-$1
    # The inner shell is bash, because dash would not pass the exported functions on.
    # shellcheck disable=SC2016
    ip netns exec "${net%-0}" unshare --uts bash -c 'cd "$1" && echo "$2" >/proc/sys/kernel/hostname || exit
        for file in hosts resolv.conf nsswitch.conf; do mount --bind "etc/$file" "/etc/$file" || exit; done
        exec "${@:3}"' - "$DIR/n$1" "kv$1" "${@:2}"
}

# gureum I WORDS...
gureum() { on "$1" "$GUREUM" "${@:2}"; }

# in_shell I COMMAND...: runs the command in a shell that has evaluated `gureum env`.
# shellcheck disable=SC2016
in_shell() { on "$1" bash -c 'eval "$("$GUREUM" env)" && exec "$@"' - "${@:2}"; }
cli() { in_shell "$1" kvcli --timeout "$DEADLINE_MS" "${@:2}"; }

ip_of() { cat "$DIR/n$1/ip"; }

# Running programs see the bound files, so these are overwritten in place, and are never empty meanwhile.
write_names() { # [none]
    local i all=''
    for i in $(seq "$NETWORKS"); do [ -n "${1:-}" ] || all+="$(ip_of "$i") kv$i"$'\n'; done
    for i in $(seq 0 "$NETWORKS"); do
        printf '%-4000s\n' "127.0.0.1 localhost"$'\n'"127.0.1.1 kv$i"$'\n'"$(grep -v " kv$i\$" <<<"$all")"$'\n' |
            dd of="$DIR/n$i/etc/hosts" conv=notrunc bs=4096 iflag=fullblock status=none
    done
}

# readdress I PLACE: as after a new lease, the old address is gone.
readdress() {
    ip -n "$NET-$1" addr flush dev eth0
    ip -n "$NET-$1" addr add "10.213.$2.$1/16" dev eth0
    echo "10.213.$2.$1" >"$DIR/n$1/ip"
}

cable() { ip -n "$NET" link set "port$1" "$2"; } # I up|down

# crash I: a power failure ends all processes of the machine.
crash() { ip netns pids "$NET-$1" | xargs -r kill -KILL; }

# firewall I [RULE]: replaces the rule for the packets that arrive at the machine from the network.
firewall() {
    on "$1" nft "flush ruleset; add table inet test; add chain inet test in { type filter hook input priority 0; };
        add rule inet test in iif lo accept${2:+; add rule inet test in $2}"
}

block_udp() { firewall "$1" 'meta l4proto udp drop'; }
lose_packets() { firewall "$1" "numgen random mod 100 < $2 drop"; } # I PERCENT

# The names of the other machines are then known only to a name server that never answers.
hang_resolver() { firewall 0 'th dport 53 drop' && write_names none; }
restore_resolver() { write_names && firewall 0; }
export -f on gureum ip_of write_names readdress cable crash firewall block_udp lose_packets hang_resolver restore_resolver

# give NAME I: copies an invitation from the first machine, as scp does.
give() { cp -p "$DIR/n1/$1.invite" "$DIR/n$2/"; }

# members I: prints "NAME STATE ROLE" for each member, as the node of machine I sees it.
members() { cli "$1" --via 127.0.0.1:7600 status --tsv | cut -f 1,5,6 | tr '\t' ' ' | sort -V; }
sees() { [ "$(members "$1" | grep -c ' alive normal$')" = "$2" ]; } # I COUNT
all_see() { # COUNT I...
    local i
    for i in "${@:2}"; do sees "$i" "$1" || return 1; done
}

for i in $(seq 0 "$NETWORKS"); do
    mkdir -p "$DIR/n$i/etc"
    echo 'nameserver 10.213.0.254' >"$DIR/n$i/etc/resolv.conf"
    sed 's/^hosts:.*/hosts: files dns/' /etc/nsswitch.conf >"$DIR/n$i/etc/nsswitch.conf"
    ln -s .cluster/node.log "$DIR/n$i/log" # lib.sh looks for errors under these names.
    ln -s .cluster/gateway.log "$DIR/n$i/gate.log"
    [ "$i" = 0 ] || readdress "$i" 1
done
write_names

# at_once I:WORDS...: runs the gureum commands side by side, and fails unless all succeed.
at_once() {
    local order pids=() pid failed=0
    for order; do
        # Linux shares the processors by session, and each node has one. In a common session, the commands would starve.
        # shellcheck disable=SC2086 # The words contain no spaces.
        on "${order%%:*}" setsid --wait "$GUREUM" ${order#*:} >"$TMP/at_once.${order%%:*}" 2>&1 &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do
        wait "$pid" || { failed=1 && tail -n 5 "$TMP/at_once.${1%%:*}"; }
        shift
    done
    return $failed
}

# stop_machines: for the end of a test, so that the logs also show how the processes end.
stop_machines() {
    local i orders=()
    for i in $(seq "$NETWORKS"); do [ ! -e "$DIR/n$i/.cluster/machine.conf" ] || orders+=("$i:down"); done
    check "all machines stop" at_once "${orders[@]}"
}
