#!/usr/bin/env bash
# The slow-request log attributes an injected delay to the disk, the network or a queue, and stats --hot finds the busiest
# key. Both show a key only to those who may read it. A busy machine only adds time, so the cases check lower bounds.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
nodes_only

# slow NODE CONDITION: the node's log has an entry for which this Python expression is true.
slow() {
    kvcli --json slowlog "$1" --limit 128 | tee /dev/stderr |
        python3 -c "import json, sys; sys.exit(not any(eval(sys.argv[1], json.loads(line)) for line in sys.stdin))" "$2"
}

up activity --nodes 3 --secure
export KV_TLS_DIR=$DIR/keys/admin
ODD=$'odd\n\e[2J\xff'

must kvcli fault slow-disk 200 --to n2
must kvcli --via n1 -w 3 put app/disk value
soon "a coordinator reports the disk time of the replica that it waited for" 5 \
    slow n1 'key == "app/disk" and op == "put" and disk_us >= 150000 and us == queue_us + network_us + disk_us + other_us'
soon "that replica logs its write" 5 slow n2 'key == "app/disk" and op == "replica_write" and disk_us >= 150000'
check "the node's log has a line for it" grep -Eq 'event=slow_request id=[0-9]+ op=.* disk_us=[0-9]+' "$(log_of 2)"
equals "the node's log does not name the key" 0 "$(grep -c app/disk "$(log_of 2)")"
must kvcli --via n1 -w 3 put "$ODD" value

before=$(stat_of 2 slow_requests) lines=$(grep -c event=slow_request "$(log_of 2)") began=$(now_ms)
# A put ends without its slowest replica, so kvbench may exit before n2 has received all of them.
counted() {
    [ "$(stat_of 2 slow_requests)" -lt $((before + 200)) ] || return 0
    kvbench --workload put --distribution uniform --records 300 --ops 300 --clients 1 --pipeline 50
    return 1
}
soon "the writes of a client that coordinates itself are counted" 10 counted
between "the lines are limited to one per second" 0 $(($(grep -c event=slow_request "$(log_of 2)") - lines)) $((($(now_ms) - began) / 1000 + 2))
equals "a node keeps its latest 128 entries" 128 "$(kvcli --json slowlog n2 --limit 1000 | wc -l)"
must kvcli fault clear

must kvcli fault delay 200 --from n1 # Its timer counts from the event loop's last reading of the clock, so it can end early.
must kvcli --via n1 -r 3 get app/disk
check "a delayed message counts as network time" slow n1 'key == "app/disk" and op == "get" and network_us >= 150000 and waited_for'
must kvcli fault clear

must kvcli fault slow-disk 150 --to n3
must kvcli --via n3 -w 3 put "$ODD" value
must kvcli --via n3 -w 3 put app/mine value
must kvcli fault clear
exits "a key with odd bytes is printed as text" 0 "put .*\\\$'odd\\\\n" kvcli slowlog n3 --limit 128

LONG=app/$(printf 'x%.0s' {1..300})
{
    for _ in {1..40}; do echo "put app/hot value"; done
    for _ in {1..20}; do echo "get app/hot"; done
    for _ in {1..12}; do printf '%s\n' "put secret value" "put $LONG value" "put \$'odd\\n\\xff' value"; done
} >"$TMP/commands"
must kvcli <"$TMP/commands"
run kvcli --json stats --hot --limit 1
matches "the busiest key comes first" '^\{"reads_per_s":[0-9.]+,"writes_per_s":[0-9.]+,"key":"app/hot","key_size":7\}$' "$out"
run kvcli stats --hot
matches "a long key is truncated" 'xxx\.\.\. \(304 bytes\)' "$out"
matches "a key with odd bytes stays on its line" "  \\\$'odd\\\\n" "$out"
for r in 1 3; do must kvcli -w 3 put app/r$r value; done
for r in 1 3; do for _ in {1..30}; do echo "get -r $r app/r$r"; done; done | must kvcli
between "reads count the same with R = 1 and R = 3 (%)" 60 \
    "$(kvcli stats --hot --tsv | awk '{ rate[$3] = $1 } END { print int(100 * rate["app/r1"] / rate["app/r3"]) }')" 160
exits "--limit needs --hot" 2 'only with --hot' kvcli stats --limit 3
exits "an empty node name is refused" 2 'node name is empty' kvcli slowlog ''

must "$TOP/scripts/cluster.sh" certs client reader --role read --prefix app/ --dir "$DIR/keys"
run kvcli --tls-dir "$DIR/keys/reader" stats --hot
matches "a client with a key prefix sees its own keys, and a note" 'app/hot.*left out' "$out$err"
equals "it sees no other key" 0 "$(grep -cE 'secret|odd' <<<"$out")"
run kvcli --tls-dir "$DIR/keys/reader" slowlog n3 --limit 128
matches "its slow-request log withholds other keys" '\(not permitted\).*app/mine' "$out"
equals "not even in part" 0 "$(grep -c odd <<<"$out")"

must cluster kill 3
exits "a node that is down is named, and the others are still shown" 3 'on 2 nodes.*app/hot.*report of n3 is missing' kvcli stats --hot
exits "kvd refuses a negative threshold" 2 'log-slow' kvd --log-slow -1

done_testing
