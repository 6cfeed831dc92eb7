#!/usr/bin/env bash
# A firewall drops UDP. Requests go on, health warns, and failures are still detected.
# shellcheck source-path=SCRIPTDIR source=../private_net.sh
. "$(dirname "$0")/../private_net.sh"

make_certificates "$TMP/certs" 1 2 3 4
export KV_TLS_DIR=$TMP/certs/admin KV_NODES=127.0.0.1:7601,127.0.0.1:7602,127.0.0.1:7603
new_cluster firewall
start_node() {
    launch "$1" --lab --listen "127.0.0.1:760$1" --tls-dir "$TMP/certs/n$1" \
        --initial n1=127.0.0.1:7601,n2=127.0.0.1:7602,n3=127.0.0.1:7603
}
for i in 1 2 3; do start_node "$i"; done
await 30 kvcli put key value --write-quorum 3

firewall 'udp dport 7603 drop'
soon_exits "health names the node whose UDP port is blocked, and succeeds" 0 'Warning: n3 does not receive UDP' kvcli health
check "that node's log names UDP" grep -q 'level=warn.*event=udp_blocked.*port=7603' "$(log_of 3)"
soon_exits "and so does the JSON" 0 '"udp_blocked"' kvcli --json health

firewall 'meta l4proto udp drop'
soon_exits "without any UDP, health warns of all nodes" 0 'Warning: n1, n2, n3 do not receive UDP' kvcli health
check "and requests go on" kvcli --strict put key 'over TCP'

kill -STOP "${PIDS[2]}"
soon "a paused node is declared dead, although its connections are open" 30 sees 1 dead 1
kill -CONT "${PIDS[2]}"
soon "it returns" 30 sees 1 alive 3
must kvcli fault drop --from n3
soon "a fault rule also drops the probes over TCP" 30 sees 1 dead 1
must kvcli fault clear
soon "the node returns when the rule is gone" 30 sees 1 alive 3

firewall
no_warning() { [[ $(kvcli health) = *replica* && $(kvcli health) != *UDP* ]]; }
soon "the warning ends with its cause" 30 no_warning

# A firewall that has forgotten a connection, like a host that has moved, drops its packets and sends no reset.
port_towards_n2() { ss -Htnp state established dport = :7602 | awk -v pid="pid=${PIDS[1]}," 'index($0, pid) { sub(/.*:/, "", $3); print $3 }'; }
has_redialled() { [[ $(port_towards_n2) != @(""|"$port") ]]; }
port=''
await 30 has_redialled
port=$(port_towards_n2)
firewall "tcp sport $port drop"
soon "a node replaces a connection that leads nowhere" 30 has_redialled
firewall

# ---- a join behind a closed port ----

firewall 'tcp dport 7604 drop'
launch 4 --listen 127.0.0.1:7604 --tls-dir "$TMP/certs/n4" --join 127.0.0.1:7601
soon "a node that the members cannot reach says so" 30 grep -q 'event=join_waits.*no member has connected' "$(log_of 4)"
run kvcli --via n1 status
matches "it stays a joining member" $'\nn4 [^\n]* joining' "$out"
lacks "and does not blame UDP" event=udp_blocked cat "$(log_of 4)"
firewall
soon_exits "it joins when the port opens" 0 $'\nn4 [^\n]* normal' kvcli --via n1 status
end_nodes 1 2 3 4

# ---- a system that keeps IPv4 away from IPv6 sockets ----

if echo 1 >/proc/sys/net/ipv6/bindv6only; then
    new_cluster both_families
    for i in 1 2; do
        launch "$i" --listen "[::]:760$i" --tls-dir "$TMP/certs/n$i" --replicas 2 --initial n1=127.0.0.1:7601,n2=127.0.0.1:7602
    done
    gets_datagrams() { [ "$(stat_of 1 udp_packets_in)" -gt 0 ]; }
    soon "a node on [::] receives IPv4 datagrams although bindv6only is set" 20 gets_datagrams
    end_nodes 1 2
else
    skip "a node on [::] receives IPv4 datagrams" "no IPv6 here"
fi
done_testing
