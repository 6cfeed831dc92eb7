#!/usr/bin/env bash
# A node notices that its disk is not the one that it left: an old copy, a log without its synced end, or a directory that has gone.
# Sound disks still start, and the advice of every refusal works.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
nodes_only
EXPECTED_ERRORS='stale_store|event=rows_gone|event=start_failed.*lost synced writes|event=storage_failed what=directory'

data_of() { echo "$DIR/n$1/data"; }
save() { must cp -a --sparse=always "$(data_of "$1")" "$TMP/$2"; }
put_back() { rm -rf "$(data_of "$1")" && must mv "$TMP/$2" "$(data_of "$1")"; }
has_exited() { ! grep -qs '^State:.[^Z]' "/proc/$1/status"; }
newest_log() { find "$(data_of "$1")" -name '[0-9]*.log' | sort | tail -n 1; }

# by_hand NODE [OPTION...]: runs the node in the foreground, where it is expected to exit by itself.
by_hand() { timeout $((30 * PATIENCE)) kvd --name "n$1" --data "$(data_of "$1")" --listen "$(addr_of "$1")" --lab "${@:2}"; }

# cut_log NODE TEXT: the log of a killed node loses its end, from the value TEXT on.
cut_log() {
    local at
    at=$(LC_ALL=C grep -abo -m1 "$2" "$(newest_log "$1")" | head -n 1)
    must truncate -s "${at%%:*}" "$(newest_log "$1")"
}

# replace NODE: what the refusals advise if the other nodes are intact.
replace() {
    rm -rf "$(data_of "$1")"
    must cluster start "$1"
    await 90 kvcli health
}

up three --nodes 3
must kvcli put kept value
must kvcli put deleted value

# ---- sound disks ----

must cluster stop 1
save 1 moved
put_back 1 moved
check "a copy starts if the original has not run since" cluster start 1
check "and the peers accept it" cluster wait alive 1

must cluster kill 1
for delay in 0.01 0.03 0.06 0.1 0.2; do
    timeout --foreground -s KILL "$delay" kvd --name n1 --data "$(data_of 1)" --listen "$(addr_of 1)" --lab 2>>"$(log_of 1)"
done
check "a node starts after kills during its start" cluster start 1

must "${CC:-cc}" -shared -fPIC -O1 -o "$TMP/date.so" "$TOP/tests/cluster/preload/date.c"
# start_shifted NODE SECONDS: the node runs with a wrong date until a peer has accepted it.
start_shifted() {
    local before
    is_accepted() { [ "$(grep -c "event=member_alive.* name=n$1 " "$(log_of 2)")" -gt "$before" ]; }
    before=$(grep -c "event=member_alive.* name=n$1 " "$(log_of 2)")
    DATE_SHIFT_S=$2 LD_PRELOAD=$TMP/date.so ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 \
        start_job kvd --name "n$1" --data "$(data_of "$1")" --listen "$(addr_of "$1")" --lab 2>>"$(log_of "$1")"
    soon "a node whose clock is off by $2 s is accepted" 30 is_accepted "$1"
    kill "$job"
    wait "$job"
}
must cluster stop 1
start_shifted 1 $((10 * 365 * 86400))
start_shifted 1 $((-10 * 365 * 86400))
lacks "no sound disk was refused" stale_store cat "$DIR"/n*/log

# ---- a cold copy, of a node whose clock was far ahead once ----

save 1 cold
must cluster start 1
must cluster wait alive 1
must kvcli del deleted
must cluster stop 1
mv "$(data_of 1)" "$TMP/original"
put_back 1 cold
exits "a copy is refused once the original has run" 1 'status=stale_store.*current directory back.*--join.*--from-snapshots' by_hand 1
exits "and at its next start" 1 'status=stale_store' by_hand 1

start_job kvd --name n1 --data "$(data_of 1)" --listen "$(addr_of 1)" --lab --from-snapshots mistake 2>"$TMP/mistake.log"
soon "--from-snapshots on the copy alone is told what to do" 30 grep -q 'event=snapshot_refused.*current directory back' "$TMP/mistake.log"
health_reports() { for _ in {1..12}; do kvcli health 2>&1 || true; done; }
lacks "health does not advise that option for the intact nodes" --from-snapshots health_reports
kill "$job"
wait "$job"
put_back 1 original
must cluster start 1
check "the original is still accepted" cluster wait alive 1

# ---- the end of one log ----

await 30 kvcli --strict -w 3 put last FIRST-LOSS
must cluster kill 1
cut_log 1 FIRST-LOSS
exits "a log without its synced end is refused" 1 'status=corrupt.*lost synced writes.*--join.*--from-snapshots' by_hand 1
replace 1
equals "--join brings the write back" FIRST-LOSS "$(kvcli --via n1 get --local last)"
exits "and no deleted key" 1 '' kvcli get --strict deleted

# ---- the end of all logs ----

await 30 kvcli --strict -w 3 put lost SECOND-LOSS
must cluster kill 1 2 3
for i in 1 2 3; do
    cut_log "$i" SECOND-LOSS
    exits "all logs are short: n$i is refused" 1 'lost synced writes' by_hand "$i"
done
KVD_ARGS='--from-snapshots short' must cluster start 1 2 3
soon_exits "--from-snapshots starts them with the earlier writes" 0 '^FIRST-LOSS$' kvcli get --strict last
soon "and the cluster becomes healthy" 90 kvcli health

# ---- directories that go away ----

pid=$(pid_of 3)
mv "$(data_of 3)" "$TMP/away"
soon "a node whose directory was moved exits" 30 has_exited "$pid"
check "and says what to do" grep -q 'what=directory.*put them back.*--join.*backup' "$(log_of 3)"
soon_exits "health names it" 5 n3 kvcli health
put_back 3 away
must cluster start 3
soon "it is a member again when the directory is back" 90 kvcli health

must kvcli backup "$TMP/backup"
pids=("$(pid_of 1)" "$(pid_of 2)" "$(pid_of 3)")
rm -r "$DIR"/n[123]/data
sleep 0.02 # Writes rely on a check of the directory for 10 ms.
run kvcli --timeout 1000 put nowhere value
matches "no put is acknowledged without a directory" '^[347]$' "$status" # The nodes exit before or during the put.
for pid in "${pids[@]}"; do await 30 has_exited "$pid"; done
exits "health claims no safety" 7 no_node kvcli --timeout 1000 health

# ---- a replication factor of 1 ----

up single --nodes 2 --replicas 1
must kvcli restore "$TMP/backup"
equals "a backup restores the keys of the deleted directories" value "$(kvcli get kept)"
seq 20 | awk '{ print "key/" $1 "\tvalue" }' >"$TMP/keys.tsv"
must kvcli load "$TMP/keys.tsv"
must cluster stop 1
save 1 cold
must cluster start 1
must cluster wait alive 1
must cluster stop 1
put_back 1 cold
exits "the only replica is not told to empty its disk" 1 'status=stale_store.*no other replica[^-]*--from-snapshots' by_hand 1
must cluster stop 2
KVD_ARGS='--from-snapshots monday' must cluster start 1 2
soon_exits "--from-snapshots keeps the copy's keys" 0 '^20 equal' kvcli check "$TMP/keys.tsv"

for i in {1..20}; do must kvcli put "late/$i" THIRD-LOSS; done
must cluster kill 1 2
cut_log 1 THIRD-LOSS
exits "a label that was used before excuses no short log" 1 'lost synced writes' by_hand 1 --from-snapshots monday
KVD_ARGS='--from-snapshots tuesday' must cluster start 1 2
soon_exits "a new label does" 0 '^20 equal' kvcli check "$TMP/keys.tsv"
must cluster kill 1
check "and the next start needs none" cluster start 1

# ---- a single node ----

up lone --nodes 1
must kvcli put kept value
# The node also writes by itself, and a later batch would make this damage in the middle of the log. A batch takes 48 bytes or more.
ends_with_put() {
    local value=FOURTH-LOSS end
    cluster start 1 && kvcli put last $value && cluster kill 1 || return
    at=$(LC_ALL=C grep -abo -m1 $value "$(newest_log 1)" | head -n 1)
    end=$(LC_ALL=C sed '$ s/\x00*$//' "$(newest_log 1)" | wc -c)
    [ -n "$at" ] && ((end - ${at%%:*} - ${#value} < 48))
}
await 30 ends_with_put
printf X | must dd of="$(newest_log 1)" bs=1 seek="${at%%:*}" conv=notrunc status=none
exits "a garbled end is refused if no other replica can repair it" 1 'lost synced writes' by_hand 1
KVD_ARGS='--from-snapshots garbled' must cluster start 1
soon_exits "--from-snapshots keeps the earlier writes" 0 '^value$' kvcli get kept
must cluster kill 1
rm -r "$(data_of 1)"
exits "without its directory, the only node is not told to join" 1 'no other node.*clean' cluster start 1

done_testing
