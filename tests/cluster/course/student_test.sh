#!/usr/bin/env bash
# Random commands of cluster.sh end in time and tell the truth, and their advice leads back to a healthy cluster (student.py).
# The commands use no gateways, data centres, hub or TLS.
# KV_SEEDS='7 8' chooses the sequences, and KV_KEEP=1 keeps their transcripts.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

# A node that stays paused or cut off during a ring change is excluded from it, and then restarts itself.
EXPECTED_ERRORS='event=takeover_loss|is out of the ring|event=exit status=not_member .* excluded from the current ring change'
seeds=(1)
[ -z "${KV_LONG:-}" ] || seeds=({1..30})
[ -z "${KV_SEEDS:-}" ] || read -ra seeds <<<"$KV_SEEDS"
CLUSTERS+=("${seeds[@]/#/$TMP/}")

# Without gateways and DNS servers, a cluster costs much less.
mkdir "$TMP/bin"
ln -s "$KV_BIN"/{kvd,kvcli} "$TMP/bin"

# The sequences reach this state only with a rare timing.
up behind --bin "$TMP/bin" --nodes 3
must cluster partition 3
must cluster wait dead 3
exits "a node behind a partition cannot leave" 1 'across the network partition.*next: .* heal' cluster remove 3 --force
await 30 kvcli --via n1 node remove n3
soon_exits "status knows a node that was removed behind a partition" 0 'n3 +[0-9]+ +[0-9.:]+ +removed' cluster status
must cluster pause 3
soon_exits "and does not advise resuming it" 0 'next: To repair the network.*next: Then, to stop the nodes .* remove 3' cluster status
exits "wait says what it waits for" 1 'note: n3 is paused; waiting' cluster wait alive 3 --timeout 1
must cluster resume 3
must cluster heal
soon "after heal, the node learns that it has left" 30 test -e "$DIR/n3/data/DEPARTED"
must cluster down

up deleted --nodes 3
processes() { pgrep -fc -- "(--data |--lab-reach=|--lab-dir=)$DIR"; }
exits "load warns of a dump that was cut short" 0 '^1 loaded.*line 1 is incomplete' kvcli load <(printf 'key\tval')
pid=$(pid_of 3)
must cluster pause 3
rm -r "${DIR:?}/n3"
exits "status finds a node whose directory was deleted" 0 "n3 +$pid .*data of n3 was deleted.* kill 3 .* start 3" cluster status
exits "and so does kill" 0 '^killed n2 n3$' cluster kill 2 3
rm -r "${DIR:?}/n2"
soon_exits "remove does not advise --force in vain" 1 'too many members are down.*next: .*recover --plan' cluster remove 2 3 --dead
lacks "nor a start that cannot help" 'To start' echo "$err"
exits "start warns of the loss" 0 'data of n2 is gone.*data of n3 is gone' cluster start 2 3
soon_exits "status does not count on the lost disks" 0 'next: The data of n2 n3 is gone[^:]*: kvcli recover --plan' cluster status
soon_exits "nor does health" 5 'n2, n3 have asked to rejoin without their data.*recover --plan' kvcli --via "$(addr_of 1)" health
soon_exits "a node that is not admitted reports no partition" 5 '^n2 .* not a member yet.*next: ' kvcli --via "$(addr_of 2)" health
await 10 rm -r "$DIR"
exits "status notices the processes of a deleted cluster" 1 'still running; stop them with: .* clean' cluster status
exits "clean stops them" 0 'have now been stopped' cluster clean
equals "and none is left" 0 "$(processes)"

tap env -u KV_BIN python3 "$TOP/tests/cluster/student.py" "$TOP/scripts/cluster.sh" "$TMP/bin" "$TMP" "$(sized 8 25)" "${seeds[@]}"
done_testing
