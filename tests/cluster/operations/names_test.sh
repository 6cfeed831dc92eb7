#!/usr/bin/env bash
# Host names, IPv6 and forwarded ports, with and without TLS: gossip uses UDP in each case. A name outlasts a resolver that hangs,
# and a client tries every address of a name.
# shellcheck source-path=SCRIPTDIR source=../private_net.sh
. "$(dirname "$0")/../private_net.sh"

for i in 1 2 3; do
    must ip address add "198.51.100.$i/32" dev lo
    must ip address add "2001:db8::$i/128" dev lo nodad
done
NAMES=('198.51.100.1 kv1' '198.51.100.2 kv2' '198.51.100.3 kv3')
set_hosts "${NAMES[@]}"
make_certificates "$TMP/certs" 1 2 3

# found NAME tls|plain ADDRESS1 ADDRESS2 ADDRESS3 [OPTION...]: three founders. $LISTEN overrides where they listen.
found() {
    local security=$2 addresses=("${@:3:3}") i listen
    new_cluster "$1"
    shift 5
    export KV_NODES=${addresses[0]},${addresses[1]},${addresses[2]}
    unset KV_TLS_DIR
    [ "$security" = plain ] || export KV_TLS_DIR=$TMP/certs/admin
    for i in 1 2 3; do
        listen=(--listen "${addresses[i - 1]}")
        [ -z "${LISTEN:-}" ] || listen=(--listen "${LISTEN/I/$i}" --advertise "${addresses[i - 1]}")
        if [ "$security" = tls ]; then listen+=(--tls-dir "$TMP/certs/n$i"); else listen+=(--trust-network); fi
        launch "$i" "${listen[@]}" --initial "n1=${addresses[0]},n2=${addresses[1]},n3=${addresses[2]}" "$@"
    done
    await 30 kvcli put key value --write-quorum 3
}

# Probes over TCP would hide a failure of UDP, so this looks for a period in which n1 hears datagrams and sends no copy.
gossips_over_udp() {
    local copies packets
    copies=$(stat_of 1 probes_over_tcp) packets=$(stat_of 1 udp_packets_in)
    sleep 2.5
    has_grown 1 udp_packets_in $((packets + 3)) && [ "$(stat_of 1 probes_over_tcp)" = "$copies" ] && sees 1 alive 3
}

keeps_addresses() { [ "$(kvcli status --tsv | awk -F'\t' '$5 == "alive" { print $3 }' | paste -sd,)" = "$KV_NODES" ]; }

try() { # TEXT
    soon "$1: gossip uses UDP" 30 gossips_over_udp
    soon "$1: the members keep the addresses that they advertise" 30 keeps_addresses
}

found hub tls kv1:7600 kv2:7600 kv3:7600 --topology directory --hub n1
try "TLS and names with a hub"
end_nodes 1 2 3

found six tls '[2001:db8::1]:7600' '[2001:db8::2]:7600' '[2001:db8::3]:7600'
try "TLS and IPv6"
end_nodes 1 2 3

found mixed plain kv1:7600 '[2001:db8::2]:7600' 198.51.100.3:7600
try "a name, IPv6 and IPv4 in one cluster"
end_nodes 1 2 3

must nft 'add table ip forward; add chain ip forward out { type nat hook output priority -100; }'
for i in 1 2 3; do
    must nft "add rule ip forward out ip daddr 198.51.100.1 meta l4proto { tcp, udp } th dport 880$i dnat to 198.51.100.$i:7600"
done
LISTEN=198.51.100.I:7600 found forwarded tls kv1:8801 kv1:8802 kv1:8803
try "TLS and forwarded ports"
end_nodes 1 2 3
must nft 'delete table ip forward'

# ---- a resolver that hangs ----

found named tls kv1:7600 kv2:7600 kv3:7600
try "TLS and names"
start_job kvgate --http kv1:7900 --redis kv1:7700 --nodes kv1:7600 --tls-dir "$TMP/certs/n1" 2>"$TMP/gate.log"
soon "a gateway listens at a name" 30 grep -q 'event=listening redis=198.51.100.1:7700 http=198.51.100.1:7900' "$TMP/gate.log"
kill "$job"

# Only n3 keeps a table of hosts, so that it can start again.
cp "$TMP/hosts" "$TMP/hosts3"
firewall 'udp dport 53 drop'
set_hosts
end_nodes 3
# shellcheck disable=SC2016
printf '#!/bin/sh\nexec unshare --mount sh -c '\''mount --bind "$0" /etc/hosts && exec kvd "$@"'\'' "%s" "$@"\n' "$TMP/hosts3" >"$TMP/kvd3"
chmod +x "$TMP/kvd3"
KVD=$TMP/kvd3 launch 3 --listen kv3:7600 --tls-dir "$TMP/certs/n3"
KV_NODES=198.51.100.1:7600
soon "while the resolver hangs, a node finds a restarted peer, and kvcli exits" 30 \
    timeout 100 kvcli --via n1 put key again --write-quorum 3
end_nodes 1 2 3
ok "the nodes stop without waiting for the resolver"
firewall

# ---- several addresses ----

set_hosts '2001:db8::1 kv1' "${NAMES[@]}"
found two plain kv1:7600 kv2:7600 kv3:7600
for address in '[2001:db8::1]' 198.51.100.1; do
    check "a node listens on the address $address of its name" kvcli -n "$address:7600" --via "$address:7600" get key
done
for family in ipv6 ipv4; do
    firewall "meta nfproto $family tcp dport 7600 drop"
    check "a client tries the other address if $family is dropped" kvcli -n kv1:7600 --via kv1:7600 status
done
firewall
end_nodes 1 2 3

# ---- a machine's own name means loopback ----

set_hosts '127.0.1.1 kv1' "${NAMES[@]:1}"
new_cluster own
launch 1 --listen kv1:7600 --trust-network --initial n1=kv1:7600,n2=kv2:7600
soon "a node whose name means loopback also listens towards its peers" 30 grep -q 'name_is_loopback.*also listens on 198.51.100' "$(log_of 1)"
await 30 grep -q event=listening "$(log_of 1)"
equals "on two addresses" 2 "$(ss -Hltn 'sport = :7600' | wc -l)"
end_nodes 1
launch 2 --listen kv1:7600 --trust-network --initial n2=kv1:7600
soon "without peers it warns" 30 grep -q 'level=warn.*name_is_loopback.*--advertise kv1:7600' "$(log_of 2)"
await 30 grep -q event=listening "$(log_of 2)"
start_job kvgate --http kv1:7900 --nodes kv1:7600 2>"$TMP/gate.log"
soon "and so does a gateway" 30 grep -q 'kv1:7900 means the loopback address 127.0.1.1' "$TMP/gate.log"
soon_exits "which accepts the name at which it listens" 0 '^$' curl -sSf -X PUT -d value -o /dev/null http://kv1:7900/kv/key
start_job kvdns --listen kv2:5300 --metrics kv2:9300 --secondary kv3:53 --nodes kv1:7600 2>"$TMP/dns.log"
soon "kvdns takes names" 30 grep -q 'event=listening at=198.51.100.2:5300' "$TMP/dns.log"
end_nodes 2
launch 3 --listen kv3:7600 --trust-network --join kv9:7600
soon "a node logs a name that it cannot resolve" 30 grep -q 'event=name_unresolved host=kv9' "$(log_of 3)"
end_nodes 3
exits "an unknown name is refused" 2 "--redis 'kv9:7700': .*(no host of that name|cannot be looked up)" kvgate --redis kv9:7700
exits "and so is a mistyped IP address" 2 'expected PORT or HOST:PORT' kvgate --redis 10.0.1:7700
done_testing
