#!/usr/bin/env bash
# Five machines with TLS and host names, set up only by host, invite and join. The cluster stays quiet, and then loses no write
# under the faults of real networks. KV_LONG=1 makes the quiet time a minute, and lets each fault last longer.
# modes: release
# alone
# shellcheck disable=SC2154 # lib.sh sets job, out and err
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../hosts.sh
. "$(dirname "$0")/../hosts.sh"

QUIET_S=$(sized 12 60) FAULT_S=$(sized 5 40)
: >"$TMP/written.tsv"

# Writes through each gateway in turn until it is stopped, and records the acknowledged writes. It needs no resolver.
write_on() {
    local n i login
    login=admin:$(cat "$DIR/n1/.cluster/password")
    for ((n = 0; n < 20000; n++)); do
        [ ! -e "$TMP/stop" ] || return 0
        i=$((n % 5 + 1))
        ! inside curl -fs -m 2 --cacert "$DIR/n1/.cluster/authority/authority.pem" -u "$login" --resolve "kv$i:8080:$(ip_of "$i")" \
            -X PUT -d "value $n" -o /dev/null "https://kv$i:8080/kv/kv$i/$n" || printf 'kv%d/%d\tvalue %d\n' "$i" "$n" "$n" >>"$TMP/written.tsv"
        sleep 0.1
    done
}

has_written() { # LINE I...: these gateways have acknowledged writes after that line.
    local i
    for i in "${@:2}"; do [ "$(tail -n "+$(($1 + 1))" "$TMP/written.tsv" | grep -c "^kv$i/")" -ge 2 ] || return 1; done
}
writes_go_on() { soon "$1: the gateways acknowledge writes" 20 has_written "$(lines_of "$TMP/written.tsv")" "${@:2}"; }

events() { cat "$DIR"/n[1-5]/log | grep -cE "event=($1) "; }

# lasts TEXT: the fault is in place. Time must pass here, because the claim is that nothing happens.
lasts() {
    local deaths
    deaths=$(events member_dead)
    sleep "$FAULT_S"
    writes_go_on "$1" 1 2 3 4 5
    equals "$1: no member is declared dead" "$deaths" "$(events member_dead)"
}

must gureum 1 host --name n1 --address kv1
must gureum 1 invite n2=kv2 n3=kv3 n4=kv4 n5=kv5
for i in 2 3 4 5; do give "n$i" "$i"; done
check "three machines join at once" at_once '2:join n2.invite' '3:join n3.invite' '4:join n4.invite' || exit
check "a fourth joins" gureum 5 join n5.invite || exit
soon "every node sees five members" 20 all_see 5 1 2 3 4 5
soon "the cluster is healthy" 30 cli 5 health

seq 500 | awk '{ print "before/" $1 "\t" $1 }' >"$TMP/before.tsv"
must cli 2 load "$TMP/before.tsv"
suspicions=$(events 'member_suspect|member_dead|denied')
sleep "$QUIET_S"
equals "$QUIET_S quiet seconds bring no suspicion" "$suspicions" "$(events 'member_suspect|member_dead|denied')"
exits "health reports full redundancy" 0 'every key has 3 replicas: any 2 nodes may die' cli 3 health
lacks "and has no warning" -iE 'warning|UDP' echo "$out$err"

start_job write_on
writes_go_on "without a fault" 1 2 3 4 5

crash 1
cable 1 down
soon_exits "the others see that the first host is dead" 0 'n1 dead' members 2
writes_go_on "without the first host" 2 3 4 5
must gureum 5 down
exits "a machine restarts without the first host" 0 'n5 is running at kv5:7600' gureum 5 up
cable 1 up
must gureum 1 up
soon "the first host returns as an ordinary member" 30 all_see 5 1 2 3 4 5

readdress 3 2
write_names
writes_go_on "with a new address of kv3" 1 2 3 4 5
soon "all nodes find kv3 there, without a restart" 30 all_see 5 1 2 3 4 5
soon "the cluster is healthy again" 30 cli 5 health

block_udp 4
lasts "with UDP blocked at kv4"
soon_exits "status names UDP" 0 UDP gureum 2 status
firewall 4

for i in 1 2 3 4 5; do lose_packets "$i" 2; done
lasts "with 2 % loss"
for i in 1 2 3 4 5; do firewall "$i"; done

hang_resolver
exits "the resolver hangs" 124 '' on 2 timeout 1 getent hosts kv3
lasts "with a resolver that hangs"
if [ -n "${KV_LONG:-}" ]; then
    must gureum 5 down
    began_s=$SECONDS
    exits "a machine starts although the resolver hangs" 0 'n5 is running' gureum 5 up
    between "its gateway does not wait 10 s for each of four seeds" 0 $((SECONDS - began_s)) 39
    writes_go_on "with a restarted node that cannot resolve names" 1 2 3 4
fi
restore_resolver

touch "$TMP/stop"
wait "$job"
soon "the cluster is healthy in the end" 60 cli 1 health
cat "$TMP/before.tsv" >>"$TMP/written.tsv"
exits "no acknowledged write is lost" 0 "^$(lines_of "$TMP/written.tsv") equal, 0 different or failed, 0 missing" cli 1 --strict check "$TMP/written.tsv"
stop_machines
done_testing
