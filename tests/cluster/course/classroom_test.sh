#!/usr/bin/env bash
# A computer lab without TLS: the students' line, names that are taken, what blocks a join, and leaving. KV_LONG=1 adds the
# answers to exercise 15, a new address and a firewall.
# modes: release
# shellcheck disable=SC2154 # lib.sh sets out
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
NETWORKS=6
# shellcheck source-path=SCRIPTDIR source=../hosts.sh
. "$(dirname "$0")/../hosts.sh"

exits "host says what it exposes" 0 'no TLS and no passwords.*read, change and delete all data' gureum 1 host --trust-network
line=$(sed -n 's|^  scripts/cluster.sh ||p' <<<"$out")
equals "and prints the students' line" 'join --trust-network 10.213.1.1' "$line"
check "the new cluster's DNS zones will keep no history" cli 1 get dns//.upgraded
equals "and Redis clients find it empty" 0 "$(on 1 redis-cli dbsize)"
read -ra join <<<"$line"
check "three students type it at once" at_once "2:$line" "3:$line" "4:$line" || exit
equals "their nodes have the machines' names" 'kv1 kv2 kv3 kv4' "$(members 1 | cut -d ' ' -f 1 | xargs)"
exits "typing it again changes nothing" 0 'already kv2 of that cluster' gureum 2 "${join[@]}"

# ---- what blocks a join ----

exits "a name that is taken is refused" 1 'the name kv2 is taken by the member at 10.213.1.2:7600.*--name' gureum 5 "${join[@]}" --name kv2
exits "an invalid name is refused" 2 "invalid name 'anna lee'" gureum 5 "${join[@]}" --name 'anna lee'
exits "a wrong address is named" 1 '10.213.1.6:7600: the connection was refused' gureum 5 join --trust-network 10.213.1.6
exits "an unknown name is named" 1 'the name kv9 is unknown' gureum 5 join --trust-network kv9
exits "a forgotten option is named" 1 'add --trust-network' gureum 5 join 10.213.1.1
exits "a port in use is named" 1 'port 7600 is held by kvd.*--ports' gureum 2 "${join[@]}" --name second --dir second

# Two students choose one name at the same moment, so both find it free.
at_once "5:$line --name anna" "6:$line --name anna" >/dev/null
equals "of two simultaneous joins with one name, one is refused" '1 1' \
    "$(cat "$TMP"/at_once.[56] | grep -c 'anna is running') $(cat "$TMP"/at_once.[56] | grep -c 'the name anna is taken')"
anna=5 late=6
[ -e "$DIR/n5/.cluster" ] || anna=6 late=5
EXPECTED_ERRORS='anna is a member'

if [ -z "${KV_LONG:-}" ]; then
    must gureum 4 down
    exits "a name is not free while its member is down" 1 'the name kv4 is taken' gureum "$late" "${join[@]}" --name kv4
    exits "the member starts again" 0 'kv4 is running at 10.213.1.4:7600' gureum 4 up
    await 30 all_see 5 1 "$anna"
    exits "a student leaves" 0 'anna has left the cluster' gureum "$anna" leave
    stop_machines
    done_testing
fi

# ---- exercise 15 ----

machine_of() { if [ "$1" = anna ]; then echo "$anna"; else echo "${1#kv}"; fi; }
soon "the five are healthy" 30 cli 1 health
for n in $(seq 50); do
    key=seat/$n
    read -r _ first second _ < <(cli 1 where "$key" | grep '^homes')
    [[ $first = kv1 || $second = kv1 ]] || break
done
must cli 1 put "$key" 'row 2'
a=$(machine_of "$first") b=$(machine_of "$second")

cable "$a" down
soon_exits "an unplugged node is dead to the others" 0 "$first dead" members 1
soon_exits "step 1: a strict read works" 0 '^row 2$' cli 1 --strict get "$key"
exits "a name is not free while its member sleeps" 1 "the name $first is taken by .* which is dead" gureum "$late" "${join[@]}" --name "$first"
cable "$b" down
soon_exits "so is a second one" 0 "$second dead" members 1
soon_exits "step 2: a plain read works" 0 '^row 2$' cli 1 get "$key"
exits "a strict read fails" 3 unavailable cli 1 --strict get "$key"
soon_exits "a put works" 0 '' cli 1 put "$key" 'row 3'
soon_exits "the unplugged machine sees the others as dead" 0 'kv1 dead' members "$a"
soon_exits "it cannot read" 3 unavailable cli "$a" get "$key"
exits "or write" 3 unavailable cli "$a" put other value
cable "$a" up
cable "$b" up
soon "step 3: all are back" 30 all_see 5 1 "$a" "$b"
soon_exits "a strict read returns the last put" 0 '^row 3$' cli "$a" --strict get "$key"

cable 1 down
soon_exits "step 4: the teacher is dead to the others" 0 'kv1 dead' members 2
soon_exits "a strict read works" 0 '^row 3$' cli 2 --strict get "$key"
exits "a student's own page works" 0 '"name": ?"anna"' on 2 curl -sS http://localhost:8080/view
cable 1 up
soon "the teacher is back" 30 all_see 5 1 2

# ---- a new lease, and a firewall ----

readdress 3 2
exits "status notices a new address" 0 "address has changed" gureum 3 status
exits "up announces it" 0 'restarting' gureum 3 up
soon_exits "the others follow" 0 'kv3 +10.213.2.3:7600 +- +alive' cli 1 status
await 30 all_see 5 1 2 3 4

firewall "$late" 'tcp dport 7600 drop'
exits "a join fails if the members cannot connect" 1 'no progress for [0-9]+ s: the members cannot reach this node.*The join was withdrawn' \
    gureum "$late" "${join[@]}" --timeout "$((3 * PATIENCE))"
soon "the cluster is as it was" 30 exits_so 0 '^5$' eval 'members 1 | wc -l'
firewall "$late"
exits "the same line works when the firewall is open" 0 'the cluster has 6 members' gureum "$late" "${join[@]}"

must gureum 4 down
exits "leave reports a change that cannot proceed" 1 'these members are down.*kv4.*stays queued' gureum 2 leave --timeout 3
must gureum 4 up
exits "and ends later" 0 'kv2 has left the cluster' gureum 2 leave

check "everyone deletes their node" at_once {1..6}':clean --force'
leftovers() { find "$DIR" -name .cluster && for i in {1..6}; do ip netns pids "$NET-$i" || return; done; }
lacks "no file and no process is left" '' leftovers
done_testing
