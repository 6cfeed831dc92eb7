#!/usr/bin/env bash
# The procedures of docs/operating/recovery.md: a volume that is not mounted, one restored disk, snapshots of all disks.
# Also settings that an existing cluster ignores, and SIGHUP without certificates.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
nodes_only
EXPECTED_ERRORS='event=stale_store|event=exit status=(stale_store|not_member)'

up recovery --nodes 4
seq 500 | awk '{ print "early/" $1 "\tvalue" }' >"$TMP/early.tsv"
must kvcli load "$TMP/early.tsv"

data_of() { echo "$DIR/n$1/data"; }
founders() { for i in 1 2 3 4; do echo "n$i=$(addr_of "$i")"; done | paste -sd,; }
ring() { kvcli --via n1 ring | head -n 1; }
logged() { grep -c "$2" "$(log_of "$1")"; }

# kvd_as NODE DATA [OPTION...]: runs in the foreground, and is expected to exit by itself.
kvd_as() { timeout $((30 * PATIENCE)) kvd --name "n$1" --data "$2" --listen "$(addr_of "$1")" --lab "${@:3}"; }

restore() { rm -r "$(data_of "$1")" && cp -a --sparse=always "$TMP/snapshot$1" "$(data_of "$1")"; }

# ---- a volume that is not mounted

before=$(ring)
must cluster stop 3
exits "an empty directory with a founder's settings is refused" 1 "Is the volume mounted.*--join.*kvcli node remove n3" \
    kvd_as 3 "$TMP/mountpoint" --initial "$(founders)"
exits "also at its next start" 1 'Is the volume mounted' kvd_as 3 "$TMP/mountpoint" --initial "$(founders)"
KVD_ARGS='--replicas 2 --weight 3 --zone rack1' must cluster start 3
soon "the real disk is still the member" 30 kvcli --via n3 get early/1
equals "and the ring has not changed" "$before" "$(ring)"

# ---- ignored settings, SIGHUP

for setting in 'replicas 2' 'weight 3' 'zone rack1'; do
    equals "--$setting is reported as ignored" 1 "$(logged 3 "level=warn.*event=setting_ignored.*--$setting is ignored")"
done
equals "settings that match the ring are not reported" 0 "$(logged 1 event=setting_ignored)"
kill -HUP "$(pid_of 3)"
soon "SIGHUP without certificates is logged" 10 grep -q event=hangup "$(log_of 3)"
check "and the node goes on" kvcli --via n3 get early/1

# ---- snapshots of all disks, with writes between them

for i in 1 2 3 4; do
    pid=$(pid_of "$i")
    kill -STOP "$pid"
    await 10 grep -q '^State:.T' "/proc/$pid/status"
    cp -a --sparse=always "$(data_of "$i")" "$TMP/snapshot$i"
    kill -CONT "$pid"
    must kvcli add counter 1
    must kvcli put "between/$i" value
done
must kvcli put after value
# Peers remember a node's generation for good, whereas its acknowledgements are recorded with a delay.
for _ in 1 2; do
    must cluster stop 1
    must cluster start 1
    must cluster wait alive 1
done

# ---- one restored disk

must cluster stop 1
restore 1
exits "one restored disk is refused, with both remedies" 1 'status=stale_store.*--join.*--from-snapshots LABEL' kvd_as 1 "$(data_of 1)"
exits "restarts do not make it acceptable" 1 'status=stale_store.*an earlier start' kvd_as 1 "$(data_of 1)"
start_job kvd --name n1 --data "$(data_of 1)" --listen "$(addr_of 1)" --lab --from-snapshots mistake 2>"$TMP/alone.log"
soon "nor does --from-snapshots on that node alone" 30 grep -q 'event=refused_by.*status=stale_store' "$TMP/alone.log"
exits "it serves no request" 3 '' kvcli --via "$(addr_of 1)" --timeout 300 get --local early/1
kill "$job"
wait "$job"

# ---- all disks restored

must cluster kill 2 3 4
for i in 1 2 3 4; do restore "$i"; done
export KVD_ARGS='--from-snapshots first'
start_job cluster start 1 2 3 >/dev/null 2>&1 # This returns only when the nodes serve requests.
soon_exits "health names the member that the cluster waits for" 5 \
    '^the cluster is starting from snapshots, and serves no requests until n4 has started.*Start n4 with --from-snapshots' \
    kvcli --via "$(addr_of 1)" health
must cluster start 4
wait "$job" || die "n1, n2 and n3 start"
compared() { for i in 1 2 3 4; do grep -q event=rows_back "$(log_of "$i")" || return; done; }
soon "all nodes start from their snapshots, and compare their data" 90 compared
exits "every write before the first snapshot is there" 0 '^500 equal' kvcli check "$TMP/early.tsv"
exits "a write after the last snapshot is not" 1 '' kvcli get after
counter=$(kvcli add counter 10)
between "conditional writes continue from the newest value of any snapshot" 12 "$counter" 13
soon "the cluster is healthy" 60 kvcli health

must cluster stop 2
must cluster start 2
equals "the option has no effect when it is left in the settings" 1 "$(logged 2 event=from_snapshots)"
soon_exits "and the node serves as after any restart" 0 "^$counter\$" kvcli --via n2 get counter --strict

done_testing
