#!/usr/bin/env bash
# Concurrent operations on mergeable keys reach every replica through hinted handoff, and through anti-entropy when the hints
# are lost. They survive a crash, and a watcher ends with the merged value. All reads are local, so that read repair cannot
# help. With KV_LONG=1 the test also waits until the deleted keys are collected.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
nodes_only

rows=$KV_BIN/tests/cluster/rows
[ -x "$rows" ] || die "there is a tool for a store's rows" "no $rows; make tests"

local_value() { kvcli get --local --via "n$1" "$2" | paste -sd ' '; }
everywhere() { # KEY VALUE
    local i
    for i in 1 2 3; do
        [ "$(local_value "$i" "$1")" = "$2" ] || return 1
    done
}
merged() { everywhere hits "$1" && everywhere tags "$2"; }
watcher_has() { grep '"key":"hits"' "$TMP/watch" | tail -n 1 | grep -q "\"value\":\"$1\""; }
write_at() { # NODE AMOUNT MEMBER
    must kvcli counter add --via "n$1" -w 1 hits "$2"
    must kvcli set add --via "n$1" -w 1 tags "$3"
}
no_rows() { [ "$(stat_of 1 rows) $(stat_of 2 rows) $(stat_of 3 rows)" = "0 0 0" ]; }

export KVD_ARGS="--copies-after 0 --purge-interval 1"
up mergeable --nodes 3
soon "the cluster accepts mergeable keys" 30 kvcli counter add -w 3 hits 0
start_job kvcli follow hits --json >"$TMP/watch" 2>/dev/null
soon "a watcher lists the counter" 30 watcher_has 0

must cluster partition 1/2,3
write_at 1 1 a
write_at 2 10 b
must cluster heal
soon "both sides of a network partition are merged on every replica" 30 merged 11 "a b"
soon "the hints are deleted" 30 no_hints
soon "the watcher has the merged total" 30 watcher_has 11

must cluster partition 1/2,3
write_at 2 100 c
write_at 1 1000 d
must cluster stop 1 2 3
for i in 1 2 3; do must "$rows" unhint "$DIR/n$i/data"; done
must cluster start 1 2 3
must cluster heal
soon "without hints, anti-entropy merges both sides" 60 merged 1111 "a b c d"
soon "the watcher has that total too" 30 watcher_has 1111

must cluster kill 1 2 3
must cluster start 1 2 3
soon "the merged rows survive a crash" 30 merged 1111 "a b c d"

if [ -n "${KV_LONG:-}" ]; then
    must kvcli counter del hits
    must cluster partition 1/2,3
    must kvcli set remove --via n1 -r 1 -w 1 tags a b
    must kvcli set remove --via n2 -r 1 -w 1 tags c d
    must cluster heal
    soon "a deleted counter, and a set that only the merge has emptied, are collected" 300 no_rows
fi
done_testing
