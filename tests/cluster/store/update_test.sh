#!/usr/bin/env bash
# Updates on real nodes: counters that are added to while nodes are killed, stopped, cut off and joined; create once;
# a lock whose owner dies.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
nodes_only

COUNTERS=10

up update

# ---- what users type ----

absent() { ! kvcli get "$1"; }

exits "nothing and 5 are 5" 0 '^5$' kvcli add visitors 5
exits "and -7 are -2" 0 '^-2$' kvcli add visitors -7
exits "a word is no number" 2 'not a 64-bit integer' kvcli add visitors many
must kvcli put word hello
exits "nor can be added to" 6 'not an integer' kvcli add word 1
exits "what is there is not created" 5 'condition' kvcli put word other --if-absent
equals "and stays" hello "$(kvcli get word)"
replaced() { # a home that is very slow may cost the value another stamp in between
    run kvcli --json get word
    seen=${out#*'"stamp":"'} seen=${seen%%'"'*}
    kvcli put word again --if-stamp "$seen"
}
soon "what was seen is replaced" 10 replaced
exits "once" 5 'condition' kvcli put word lost --if-stamp "$seen"
exits "and not deleted for what it was" 5 'condition' kvcli del word --if-stamp "$seen"
exits "no such key lives longer" 1 'not found' kvcli expire nothing 5
exits "a new time to live" 0 '' kvcli expire word 1
soon "passes" 5 absent word

# ---- a lock whose owner dies ----

lock() { kvcli --timeout "$DEADLINE_MS" put lock "$1" --if-absent --ttl 1000; }
taken=0
for i in $(seq 12); do
    lock "owner $i" 2>"$TMP/lock-$i" &
    owners[i]=$!
done
for i in $(seq 12); do wait "${owners[i]}" && taken=$((taken + 1)); done
equals "of twelve at once one gets the lock" 1 "$taken"
must kvcli expire lock 1
soon "it never gives it back: when its time is over the next one has it" 10 lock next

# ---- counters ----

sum() {
    local i value total=0
    for i in $(seq 0 $((COUNTERS - 1))); do
        value=$(kvcli --strict --timeout "$DEADLINE_MS" get "sum-key$i") || return
        total=$((total + value))
    done
    echo "$total"
}
# Every node proposes for the same key, so their rounds preempt each other.
rivals=()
for i in 1 2 3 4 5; do
    start_job kvbench --timeout "$DEADLINE_MS" --via "n$i" --workload add --records 1 --key-prefix duel --clients 1 --ops 200 --json >"$TMP/duel$i.json"
    rivals+=("$job")
done
wait "${rivals[@]}"
for i in 1 2 3 4 5; do
    equals "no addition through n$i ends with an unknown outcome" 0 "$(failures_of "$(cat "$TMP/duel$i.json")")"
done
exits "every addition of the five rivals counts once" 0 '^1000$' kvcli --strict get sum-duel0

run kvbench --timeout "$DEADLINE_MS" --workload cas --records 1 --key-prefix swap --clients 4 --ops 20 --json
equals "kvbench repeats a compare-and-set after a conflict" 0 "$(failures_of "$out")"
exits "the last compare-and-set has stored its value" 0 '^c[0-9]+-' kvcli --strict get swap0

start_job kvbench --workload add --records $COUNTERS --distribution uniform --key-prefix key --clients 20 --rate "$(sized 500 100000)" --duration 600 --json >"$TMP/add.json" 2>"$TMP/add.err"
added() { [ "$(sum || echo 0)" -ge "$1" ]; }
sum_now() { now=$(sum); }
grown() { await 60 sum_now; soon "$1: additions go on" 60 added $((now + 500)); }
soon "they are added to" 60 added 500
while_nodes_fail grown
must cluster add
grown "a sixth joins"
kill -TERM "$job"
wait "$job"
result=$(cat "$TMP/add.json")
note "$result"
await 60 sum_now
ops=${result#*'"phase":"run","ops":'} ops=${ops%%,*}
failed=$(failures_of "$result")
between "the counters have all that was acknowledged, and of the others none twice" $((ops - failed)) "$now" "$ops"

done_testing
