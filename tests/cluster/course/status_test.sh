#!/usr/bin/env bash
# What a beginner reads: the lines below the status table, the names of injected faults, and the answers to mistyped commands.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

exits "cluster.sh corrects a typo" 2 "did you mean 'status'" "$TOP/scripts/cluster.sh" stauts
exits "and explains a restart" 2 'stop 2 && .* start 2' "$TOP/scripts/cluster.sh" restart 2
for pair in GET/get delete/del stauts/status scann/scan SET/put; do
    exits "kvcli corrects ${pair%/*}" 2 "did you mean '${pair#*/}'" kvcli "${pair%/*}" key
done

EXPECTED_ERRORS='event=takeover_loss' # Two dead nodes are removed at once.
export KVD_ARGS='--copies-after 1'
up status --nodes 4
summary() { cluster status | grep -vE '^(node |n[0-9]+  |~)'; }
view() { curl -s "http://127.0.0.1:$(http_port 0)/view"; }
must cluster add
soon_exits "a healthy cluster takes two lines" 0 '^data: safe on 3 replicas; [^:]*requests: all kinds work$' summary
exits "--via takes a number" 0 'seen by n2' kvcli --via 2 status
exits "scan explains that it takes no pattern" 0 "not a pattern. 'kvcli scan' lists all keys" kvcli scan '*'
must kvcli -w 3 put '*key' value
exits "but a key may begin with a star" 0 '^\*key$' kvcli scan '*'

must kvcli fault delay 1 --to n3
soon_exits "status names a fault on any node" 0 'fault: injected message delay.*next: [^:]*: kvcli fault clear$' summary
soon_exits "so does health" 0 'fault: injected message delay' kvcli --via 1 health
soon_exits "so does the page" 0 '"fault: injected message delay' view
exits "heal says that it leaves the fault" 0 'faults remain.*kvcli fault clear' cluster heal
exits "heal --all ends it" 0 'all injected faults have ended$' cluster heal --all
lacks "on every node" '' kvcli fault list --json

must cluster kill 2 5
DATA='data: safe on 3 replicas, except any write that reached only n2, n5'
REQUESTS='requests: put and get work; strict and conditional requests may fail'
soon "the survivors re-replicate" 60 eval 'cluster wait dead 2 5 && kvcli health'
soon_exits "an outage takes three lines" 0 "^$DATA.$REQUESTS.next: To start n2 n5, run: [^:]*$" summary
soon_exits "the page has the same lines" 0 "\"summary\": ?\[\"$DATA\", ?\"$REQUESTS\", ?\"next: Bring back n2, n5\"\]" view
soon_exits "the advice is data" 0 $'action\tremove\nnodes\tn2 n5\n' kvcli health --tsv
must kvcli node remove n2 n5
truncate -s 0 "$DIR"/n[25]/log
lacks "status knows without logs that a founder and a later node were removed" -w 'n[25]' cluster status
must cluster down

# After a write with W = 1, restarted nodes vouch for only one replica until they have compared their data.
up restarted --slow
must kvcli -w 1 put key value
must cluster down
exits "up after a clean down reports no risk" 0 'data: safe on' cluster up
must cluster down

# In slow motion, the others take many seconds to notice a pause.
up unnoticed --nodes 3 --slow
await 30 kvcli health
must cluster pause 2 3
lacks "status promises nothing while a pause is unnoticed" 'safe|all kinds' summary
must cluster kill 2 3
rm -r "$DIR"/n[23]/data
exits "status names lost disks at once" 0 'data of n2 n3 is gone' summary
must cluster down

up options --nodes 1 --replicas 1 --sync none --slow
soon_exits "status warns of unsynced writes" 0 "warning: .*power failure" summary
options_after() { cluster down >/dev/null && cluster up "$@" >/dev/null && xargs -0 <"/proc/$(pid_of 1)/cmdline"; }
exits "up after down keeps the options" 0 'slow-motion 4 .*--sync none' options_after
exits "unless others are given" 0 'sync always' options_after --sync always --no-slow
lacks "which includes --no-slow" slow-motion echo "$out"
done_testing
