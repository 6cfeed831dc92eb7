#!/usr/bin/env bash
# A member is its store, not its address. Five nodes, each in a network of its own, get new addresses all at once, under a
# client that is told one of them; then one by one; then all are killed. They find each other every time, and so does the
# client. Names: all that one stands for is tried, and it is looked up anew.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

# shellcheck source-path=SCRIPTDIR source=../nets.sh
. "$(dirname "$0")/../nets.sh"

has_all() { inside kvcli -n "$(at 3)" --strict get kept | grep -qx value; }

found_all
must inside kvcli -n "$(at 1)" --timeout 10000 put kept value

# ---- all at once ----

old=$(at 1),$(at 2),$(at 3)
founders=$(for i in 1 2 3 4 5; do printf 'n%s=%s,' "$i" "$(at "$i")"; done) # as their settings go on to say
end TERM 1 2 3 4 5
for i in 1 2 3 4 5; do move "$i" 2; done
start_job ip netns exec "$NET" kvbench -n "$old,$(at 1)" --workload put --records 100 --clients 4 --rate 100 --timeout 1000 \
    --duration 1500 --history "$TMP/history" --json >"$TMP/bench" 2>&1
load=$job
launch 1 --initial "${founders%,}"
soon "one that finds no other says so" 10 grep -q 'event=alone .*with --join' "$DIR/n1/log"
for i in 2 3 4 5; do launch "$i" --initial "${founders%,}" --join "$(at 1)"; done
soon "all come back at other addresses, and meet where one of them is" 20 all_meet
soon "what they had is there" 10 has_all

# goes_on: the running client has had ten more answers.
ok_ops() { grep -c '"status":"ok"' "$TMP/history" 2>/dev/null || true; }
more_than() { [ "$(ok_ops)" -gt "$1" ]; }
goes_on() { within 5 more_than $(($(ok_ops) + 10)); }
soon "a running client that was told one of them goes on" 20 goes_on

# ---- one by one, then all ----

# A client cannot follow if all nodes move before it has asked one of them, so each move waits for the client.
client_reaches() { inside ss -Htnp state established dst "$(at "$1")" | grep -q kvbench; }
soon "the client learns the address of a second node" 20 client_reaches 2
for i in 1 2 3 4 5; do
    end TERM "$i"
    move "$i" 3
    launch "$i"
    within 20 all_meet || not_ok "n$i is found at its new address"
    within 20 client_reaches "$i" || not_ok "the client finds n$i at its new address"
done
ok "each moves, one after the other, and nobody is told"
soon "the client follows them all" 20 goes_on

ip -n "$NET-2" link set eth0 down
end KILL 2
move 2 4
ip -n "$NET-2" link set eth0 up
launch 2
soon "one whose machine was gone without a word is no twin of itself" 20 all_meet

# told I: where n1 says that node I lives.
told() { inside kvcli -n "$(at 1)" --via n1 status --tsv | awk -F'\t' -v name="n$1" '$1 == name { print $3 }'; }
told_is() { [ "$(told "$1")" = "$2" ]; }
end TERM 4 5
for i in 4 5; do move "$i" 4; done
launch 4 --listen 0.0.0.0:7600
ip -n "$NET-5" addr add 10.213.9.5/16 dev eth0
launch 5 --listen 0.0.0.0:7600 --advertise 10.213.9.5:7600
soon "nodes that listen on all addresses are found" 20 all_meet
soon "by the one that leads to the others" 20 told_is 4 "$(at 4)"
soon "or by what they say" 20 told_is 5 10.213.9.5:7600
# This name does not resolve, so the other nodes soon declare n5 dead.
end TERM 5
launch 5 --listen 0.0.0.0:7600 --advertise five.example:7600
soon "which may be a name" 20 told_is 5 five.example:7600
end TERM 5
launch 5

end KILL 1 2 3 4 5
for i in 1 2 3 4 5; do launch "$i"; done
soon "all killed and started again, they still know" 20 all_meet
soon "what they had is there" 10 has_all
soon "the client is back, too" 20 goes_on
kill "$load"
end TERM 1 2 3 4 5

# ---- names: on the loopback of a network, with a table of hosts of our own ----

NAMES=(localhost "$(printf 'n%.0s' {1..60}).$(printf 'o%.0s' {1..60}).example" three.example)
hosts() { # THIRD: all but localhost live at 127.0.THIRD.1
    printf '::1 localhost\n127.0.0.1 localhost\n127.0.%s.1 %s %s\n' "$1" "${NAMES[1]}" "${NAMES[2]}" >"$TMP/hosts"
}
named() { # I ADDRESS [OPTION...]
    local i=$1 address=$2
    shift 2
    # shellcheck disable=SC2016
    ip netns exec "$NET" unshare --mount sh -c 'mount --bind "$0" /etc/hosts && exec "$@"' "$TMP/hosts" \
        kvd --name "m$i" --data "$DIR/m$i" --listen "$address:771$i" --trust-network "$@" >>"$DIR/n$i/log" 2>&1 &
    PIDS[i]=$!
}
three_meet() { # ADDRESS: of the second and third
    local i
    for i in 127.0.0.1:7711 "$1:7712" "$1:7713"; do
        [ "$(inside kvcli --timeout 1000 -n "$i" --via "$i" status --tsv | awk -F'\t' '$5 == "alive"' | wc -l)" = 3 ] || return 1
    done
}

hosts 1
initial=$(for i in 1 2 3; do printf 'm%s=%s:771%s,' "$i" "${NAMES[i - 1]}" "$i"; done)
named 1 127.0.0.1 --initial "${initial%,}"
for i in 2 3; do named "$i" 127.0.1.1 --initial "${initial%,}"; done
soon "founders that are named so meet, though localhost means ::1 first and one name is long" 20 three_meet 127.0.1.1
# shellcheck disable=SC2016
check "and so does a client" ip netns exec "$NET" unshare --mount sh -c 'mount --bind "$0" /etc/hosts && exec "$@"' \
    "$TMP/hosts" kvcli -n localhost:7711 --via localhost:7711 put named yes
end TERM 1 2 3
named 1 127.0.0.1
for i in 2 3; do named "$i" 127.0.2.1; done
sleep 1
hosts 2
soon "names that mean other addresses now are looked up again" 20 three_meet 127.0.2.1
end TERM 1 2 3

# ---- cluster.sh: a port is taken when a cluster comes back ----

up ports --nodes 3
must kvcli put kept value
taken=$(addr_of 2)
must cluster down
kvd --name other --data "$TMP/other" --listen "$taken" --initial "other=$taken" 2>"$TMP/other.log" &
JOBS+=($!)
soon "another process takes the port of n2" 10 grep -q event=listening "$TMP/other.log"
exits "up says so, and how to take other ports" 1 "port ${taken#*:} is held by kvd .*--base-port auto' to use other ports" \
    cluster up --bin "$KV_BIN"
check "which works" cluster up --bin "$KV_BIN" --base-port auto
use ports
equals "with the same data" value "$(kvcli --strict get kept)"
done_testing
