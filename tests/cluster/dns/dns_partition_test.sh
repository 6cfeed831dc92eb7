#!/usr/bin/env bash
# kvcli dns changes every zone on both sides of a network partition, and does not take an unreachable record for an absent one.
# modes: release
# shellcheck disable=SC2317 # functions are called by name
# shellcheck disable=SC2154 # lib.sh sets out, err and status
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

# A tenth of all keys have no replica on n1 or n2, so some of these zones and records are invisible there.
ZONES=(zone{1..80}.lab)
up sides --nodes 5 --sync none

# shellcheck disable=SC2059 # The caller supplies the format.
each_zone() { printf "$1\n" "${ZONES[@]}"; }
change() { each_zone "dns $2" | kvcli --via "n$1" --timeout "$DEADLINE_MS"; } # NODE FORMAT
# answers NODE FORMAT EXPECTED: the server beside the node gives each answer so often, as uniq -c counts them.
answers() {
    [ "$(each_zone "$2" | dig @127.0.0.1 -p $((KV_DNS + $1)) +tries=1 +time=$((2 * PATIENCE)) +short -f - |
        LC_ALL=C sort | uniq -c | xargs)" = "$3" ]
}

must kvcli dns zone add lab
must change 1 'zone add %s ns.example.net'
for name in www old1 old3; do must change 1 "add $name.%s A 10.0.0.7"; done
for node in 1 2 3 4 5; do soon "server $node has all zones" 30 answers $node old3.%s '80 10.0.0.7'; done
must cluster partition 1,2/3,4,5
must cluster wait dead 1 2 3 4 5

hidden=()
for zone in "${ZONES[@]}"; do [[ $(kvcli --via n1 dns export "$zone" 2>/dev/null) == *SOA* ]] || hidden+=("$zone"); done
[ ${#hidden[@]} -gt 0 ] || die "some zone has no replica on the smaller side"

for node in 1 3; do
    check "n$node adds a record to every zone" change $node "add new.%s A 10.0.0.$node"
    check "sets one" change $node "set www.%s A 10.0.1.$node"
    check "sets it again" change $node "set www.%s A 10.0.2.$node"
    check "and deletes one" change $node "del old$node.%s"
    soon "its server has the additions" 30 answers $node new.%s "80 10.0.0.$node"
    soon "only the last of the records that were set" 30 answers $node www.%s "80 10.0.2.$node"
    soon "and none of the deleted records" 30 answers $node "old$node.%s" ''
done

# The message differs if the zone lab is itself invisible.
for words in 'del none.lab' 'show none.lab' 'export none.test' 'zone del none.test'; do
    # shellcheck disable=SC2086 # words
    exits "dns $words does not report an absence" 3 "may exist on nodes that are unreachable|zone's replicas may be down" kvcli --via n1 dns $words
done
ZONE_FILE=$'@ 60 SOA ns.example.net. root 1 1 1 1 1\n@ 60 NS ns.example.net.'
patient() { kvcli --via n1 --timeout "$DEADLINE_MS" dns "$@"; }
exits "a zone that only the servers know is not created again" 5 'already exists' patient zone add "${hidden[0]}"
exits "nor is it imported over" 3 'cannot be replaced' patient import - "${hidden[0]}" <<<"$ZONE_FILE"

signal_servers() { kill "-$1" "$(<"$DIR/n1/dns.pid")" "$(<"$DIR/n2/dns.pid")"; }
signal_servers STOP
exits "nor while the servers are silent" 3 'zone may exist' kvcli --via n1 dns import - "${hidden[0]}" <<<"$ZONE_FILE"
exits "nor is it created then" 3 'zone may exist' kvcli --via n1 dns zone add "${hidden[0]}"
signal_servers CONT

check "but it can be deleted" patient zone del "${hidden[0]}"
check "and a new zone can be added" patient zone add new.test

must cluster heal
for node in 1 5; do
    soon "after the partition, server $node has both sides' records" 60 answers $node www.%s '79 10.0.2.1 79 10.0.2.3'
done
soon_exits "an absent record is reported again" 1 'no such record' kvcli dns del none.lab
done_testing
