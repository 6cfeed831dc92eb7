#!/usr/bin/env bash
# The replication factor is raised and lowered, and a data centre is added and retired, under load and with a node killed in
# each change. With KV_LONG=1 each change has two steps, there is more data, Redis clients run too, and tombstones are collected.
# modes: release
# long
# shellcheck disable=SC2154 # lib.sh sets out, err, status and job
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

KEYS=300 FILL_KEYS=500 RATE=40 COUNTERS=4 STEPS=1
[ -z "${KV_LONG:-}" ] || KEYS=10000 FILL_KEYS=50000 RATE=400 STEPS=2
LEVELS=('-r 1' '' --strict '--local-quorum --datacenter eu')

sum_of() { # METRIC NODE...
    local node
    for node in "${@:2}"; do stat_of "$node" "$1"; done | add_up
}
rows_are() { [ "$(sum_of rows "${@:2}")" = "$1" ]; }
has_exited() { ! grep -qsF "$DIR/n$1/data" "/proc/$(pid_of "$1")/cmdline"; }

# Reads all old keys at each consistency level in turn, until the file `stop` exists.
read_old_keys() {
    local level
    until [ -e "$TMP/stop" ]; do
        for level in "${LEVELS[@]}"; do
            # shellcheck disable=SC2086 # a level is several words
            echo "${level:-default}: $(kvcli $level check "$TMP/old.tsv" 2>&1 | tail -n 1)"
            sleep 0.1
        done
    done >"$TMP/reads"
}

# interrupted NODE COMMAND...: the node is frozen, so the change cannot end before the node is killed. The same command is
# then run again.
interrupted() {
    local node=$1
    shift
    must cluster pause "$node"
    must kvcli --via n1 "$@" --no-wait
    must cluster kill "$node"
    exits "$*: the change waits for n$node" 0 'changing to' kvcli --via n1 replication
    more "${#LEVELS[@]}" "$TMP/reads"
    must cluster start "$node"
    run kvcli "$@" # A retirement can end before this command, and then takes the data centre's name with it.
    matches "$*: the command follows it to the end" ': done; the replication factor is|no data centre is called' "$out$err"
}

export KVD_ARGS='--purge-interval 1'
up sites --nodes 5 --sync none

# ---- requests that are refused ----

exits "the factor is shown" 0 '^replication factor 3$' kvcli replication
exits "a factor above the limit" 2 'from 1 to 7' kvcli replication set 8
exits "an empty factor" 2 "'' is neither" kvcli replication set ''
exits "a factor above the number of members" 6 '6 replicas need 6 members' kvcli replication set 6
exits "an unknown data centre" 6 'no member is in data centre mars' kvcli datacenter add mars
exits "retiring the only data centre" 6 'only data centre' kvcli datacenter retire default
exits "a name that reads as a node's number" 6 "'3' could be mistaken for a node" kvcli datacenter rename default 3
exits "or as its name" 6 "'n9' could be mistaken for a node" kvcli datacenter rename default n9
exits "a node refuses such a name too" 1 "'n1' could be mistaken for a node" \
    kvd --name n9 --data "$TMP/n9" --listen "127.0.0.1:$(($(redis_port 1) - 60))" --join "$(addr_of 1)" --datacenter n1
exits "a plan for a single replica" 0 'would take 2 steps' kvcli replication set 1 --plan
matches "warns of data loss" 'warning: every key will have only one replica' "$err"
exits "a plan for an even factor" 0 'would take 1 step' kvcli replication set 4 --plan
matches "says what it tolerates" "strict requests fail while 2 of a key's 4 replicas are down" "$err"
exits "a plan" 0 'would take 2 steps and create 8192 partition replicas' kvcli replication set 5 --plan
matches "warns about explicit quorums" 'R \+ W > 5' "$err"
exits "and changes nothing" 0 '"replicas":3,"target":3' kvcli --json replication

# ---- a second site ----

exits "the first site gets a name" 0 'the replication factor is eu=3' kvcli datacenter rename default eu
exits "which can be repeated" 0 'done' kvcli datacenter rename default eu
must cluster add --datacenter us --nodes 2
use sites
exits "kvcli accepts the former name" 0 '^replication eu=2 would' kvcli replication set default=2 --plan
exits "and so does cluster.sh" 0 'KV_DATACENTER=eu.*default is now called eu' cluster env default
exits "new nodes hold nothing" 0 'us +2 +0 +0 +empty' kvcli datacenter list
exits "status shows their data centre" 0 'n6 [^
]* us' kvcli status
exits "a client of a node without a vote finds another" 0 'done' kvcli --nodes "$(addr_of 6)" node zone n7 west
must cluster stop 7
exits "a node cannot change its data centre" 1 'this node is in data centre us, not in eu' \
    kvd --name n7 --data "$DIR/n7/data" --listen 127.0.0.1:1 --datacenter eu
must cluster start 7

must kvbench --load --workload put --records "$FILL_KEYS" --key-prefix fill --ops 1 -w 3
exits "the default factor is that of the other site" 6 '3 replicas need 3 members, but us has 2' kvcli datacenter add us
exits "the site is filled" 0 '"status":"ok".*"replication":"eu=3,us=2"' kvcli --json --datacenter us datacenter add us=2
soon "with every key" 30 rows_are $((2 * FILL_KEYS)) 6 7
exits "where names the data centres" 0 'homes +(n. \(eu\) ){3}n. \(us\) n. \(us\)' kvcli where key
exits "a bare factor is ambiguous now" 6 'name them' kvcli replication set 4
exits "a site is not retired from within" 2 'uses only the nodes of us' kvcli --datacenter us datacenter retire us
exits "add does not change a factor" 6 'has a factor of 2 already' kvcli datacenter add us=1

# ---- lower, delete, crash, raise ----

seq 100 | awk '{ print "gone/" $1 "\t" $1 }' >"$TMP/gone.tsv"
must kvcli load "$TMP/gone.tsv" -w 5
must kvcli replication set us=0
cut -f1 "$TMP/gone.tsv" | sed 's/^/del /' | must kvcli
soon "dropped replicas are deleted" 60 rows_are 0 6 7
[ -z "${KV_LONG:-}" ] || soon "the tombstones are collected" 300 rows_are $((3 * FILL_KEYS)) 1 2 3 4 5
must cluster kill 6
must cluster start 6

# ---- under load ----

seq "$KEYS" | awk '{ print "old/" $1 "\t" $1 }' >"$TMP/old.tsv"
must kvcli load "$TMP/old.tsv" -w 3
start_job read_old_keys
reader=$job
start_job kvbench --workload a --records 20 --clients 4 --rate "$RATE" --duration 3600 --strict --key-prefix strict \
    --history "$TMP/strict.jsonl" --json >/dev/null
strict=$job
start_job kvbench --workload add --records "$COUNTERS" --clients 4 --rate "$RATE" --duration 3600 --key-prefix sum \
    --json >"$TMP/add.json"
adder=$job
if [ -n "${KV_LONG:-}" ]; then
    start_job python3 "$TOP/tests/gate/linear.py" "$(redis_port 1)" "$(redis_port 2)" "$(redis_port 3)" >"$TMP/steps"
    redis_clients=$job
fi

interrupted 4 replication set eu=$((3 + STEPS))
interrupted 5 replication set eu=3
interrupted 6 datacenter add "us=$STEPS"
interrupted 4 datacenter retire us
for node in 6 7; do
    soon "n$node exits" 30 has_exited "$node"
    check "because it has left" grep -q 'event=left' "$(log_of "$node")"
done

touch "$TMP/stop"
kill -TERM "$strict" "$adder"
wait "$reader" "$strict" "$adder"
lacks "no read at any level missed an old key" -v ' 0 missing' cat "$TMP/reads"
for level in "${LEVELS[@]}"; do
    check "reads succeeded at level ${level:-default}" grep -qe "^${level:-default}: $KEYS equal" "$TMP/reads"
done
check "strict requests were linearizable" kvbench check --skew-ms "$SKEW_MS" "$TMP/strict.jsonl"
result=$(tail -n 1 "$TMP/add.json")
ops=${result#*'"phase":"run","ops":'} ops=${ops%%,*}
between "each conditional write counted once" $((ops - $(failures_of "$result"))) \
    "$(kvcli dump sum --strict | awk -F'\t' '{ n += $2 } END { print n }')" "$ops"
if [ -n "${KV_LONG:-}" ]; then
    kill -TERM "$redis_clients"
    wait "$redis_clients" || true # its output has the verdicts
    tap grep -v ' steps$' "$TMP/steps"
fi
exits "no deleted key came back" 1 '0 equal, 0 different or failed, 100 missing' kvcli check "$TMP/gone.tsv"
soon_exits "the cluster is healthy, without a manual repair" 0 'has 3 replicas' kvcli health
lacks "cluster.sh does not list the retired nodes" '^n[67] ' cluster status
check "nor wait for them" cluster wait dead 6 7
exits "nor know their data centre" 2 "'us' is neither a node" cluster wait dead us
exits "cluster.sh does not start the retired nodes" 0 'n6 has left the cluster.*n7 has left the cluster' cluster up

# ---- a node that does not return ----

if [ -n "${KV_LONG:-}" ]; then
    must cluster down
    KVD_ARGS='--evict-after 5' up lost --nodes 5 --sync none
    must kvcli load "$TMP/old.tsv"
    must cluster kill 5
    must cluster wait dead 5
    must kvcli replication set 4 --no-wait
    soon_exits "an eviction overtakes the change that waits for it" 0 '^replication factor 4$' kvcli replication
    must cluster add --datacenter us
    must kvcli datacenter add us=1
    must cluster kill us
    must cluster wait dead us
    exits "a site that is down is not retired by accident" 3 'add --dead' kvcli datacenter retire us
    start_job kvcli replication set us=0 2>"$TMP/stalled"
    soon "a change that waits for the site says how to go on" 10 grep -q "retire us --dead" "$TMP/stalled"
    exits "but with --dead" 0 'done; the replication factor is 4.*warning: writes that only .*n6 acknowledged' kvcli datacenter retire us --dead
    check "and no key is lost" kvcli check "$TMP/old.tsv" --strict
    must cluster down
    EXPECTED_ERRORS='lost/n6/log:.*this data directory is out of the ring'
    exits "a node that was down learns at its start that it has left" 0 'n6 has left the cluster' cluster up --bin "$KV_BIN" --base-port auto
fi
done_testing
