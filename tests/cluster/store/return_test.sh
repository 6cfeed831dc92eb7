#!/usr/bin/env bash
# Two of five nodes miss many puts and return, two others stand still and go on, all five are restarted in turn: no get
# ever says that a key is missing.
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
nodes_only
# shellcheck source-path=SCRIPTDIR source=../compare.sh
. "$(dirname "$0")/../compare.sh"

up return
many_keys 15000

must cluster kill 2 4
must cluster wait dead 2 4
advises_removal() { run kvcli health; [[ $err == *'node remove'* ]]; } # A suspicion defers the advice.
await 30 advises_removal # The keys may have new copies by now.
matches "health says who is away, and what may still happen" \
    '^n2, n4 are down(.*\. (No more nodes|One more node) may die without .*|; re-replication is complete, .* any 2 nodes may die, .*)next: .*kvcli node remove n2 n4$' "$out$err"
must kvcli load "$TMP/keys.tsv"
start_job comparing kvcli
more 1 "$TMP/rounds"
must cluster start 2 4
compare "two that were killed return"
soon "health says that all is whole again" 30 kvcli health

must cluster pause 1 3
must cluster wait dead 1 3
sed 's/$/ again/' "$TMP/keys.tsv" >"$TMP/again.tsv" && mv "$TMP/again.tsv" "$TMP/keys.tsv"
must kvcli load "$TMP/keys.tsv"
start_job comparing kvcli
more 1 "$TMP/rounds"
must cluster resume 1 3
compare "two that stood still go on"
soon "health says that all is whole once more" 60 kvcli health

# Each misses a fifth of the keys, and the next is killed without a wait for health.
sed -i 's|^|new/|' "$TMP/keys.tsv"
for i in 1 2 3 4 5; do
    must cluster kill "$i"
    awk -v i="$i" 'NR % 5 == i - 1' "$TMP/keys.tsv" >"$TMP/fifth.tsv"
    must kvcli load "$TMP/fifth.tsv"
    must cluster start "$i"
    exits "n$i is back, and none of the keys that it missed is missing" 0 ' 0 different or failed, 0 missing' kvcli check "$TMP/fifth.tsv"
done
start_job comparing kvcli
compare "all five were restarted in turn"

soon "all nodes have what they missed" 60 no_hints
done_testing
