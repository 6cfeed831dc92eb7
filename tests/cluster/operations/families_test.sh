#!/usr/bin/env bash
# host, invite and join on machines with both IPv4 and IPv6: the members mix a host name and addresses of both families.
# modes: none
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
NETWORKS=3
# shellcheck source-path=SCRIPTDIR source=../hosts.sh
. "$(dirname "$0")/../hosts.sh"

add_ipv6() { ip -n "$NET-$1" addr add "fd00:213::$2/64" dev eth0 nodad; }
for i in 1 2 3; do add_ipv6 "$i" "$i" || { skip "both address families" "no IPv6 here"; done_testing; }; done

must gureum 1 host --name n1 --address kv1
must gureum 1 invite n2=10.213.1.2 n3=fd00:213::3
give n2 2
give n3 3
exits "a machine joins with its IPv4 address" 0 'n2 is running at 10.213.1.2:7600' gureum 2 join n2.invite
exits "another joins with its IPv6 address" 0 'n3 is running at \[fd00:213::3\]:7600' gureum 3 join n3.invite
soon "the cluster is healthy" 30 cli 2 health
soon "the gateways find each other" 30 grep -q 'event=peer host=10.213.1.2 port=6379 state=live' "$DIR/n3/gate.log"

ip -n "$NET-3" addr del fd00:213::3/64 dev eth0
add_ipv6 3 33
exits "up notices that the announced address is gone" 1 'fd00:213::3 is no longer an address.*up --address' gureum 3 up
exits "and takes a new one" 0 'still names the old address.*n3 is running' gureum 3 up --address fd00:213::33
soon_exits "the others follow" 0 'n3 +\[fd00:213::33\]:7600 +- +alive' cli 1 status
exits "a renewal names the new address" 0 'wrote n3.invite for fd00:213::33' gureum 1 invite n3
stop_machines
done_testing
