#!/usr/bin/env bash
# Damaged and foreign data: a flipped bit in the middle of the log is refused, half a record at its end is cut; a directory in use
# is refused; a founder that lost its disk founds no second ring, and joins
# the one that is there.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
nodes_only
EXPECTED_ERRORS='event=(start_failed|hints_unreadable)'

up damage
awk 'BEGIN { for (i = 0; i < 20000; i++) printf "key%d\tthe value of key %d, long enough to fill a log\n", i, i }' </dev/null >"$TMP/keys.tsv"
must kvcli load "$TMP/keys.tsv"
ring=$(kvcli --json ring | sed -n 's/.*"ring_hash":"\([0-9a-f]*\)".*/\1/p')

# kvd_again NODE [OPTION...]: the node's own command line, in the foreground: it is to end by itself.
kvd_again() {
    local i=$1 line
    shift
    mapfile -d '' -t line <"$TMP/cmdline$i"
    timeout $((60 * PATIENCE)) "${line[@]}" "$@" 2>&1
}
for i in 1 2 3 4 5; do cp "/proc/$(pid_of "$i")/cmdline" "$TMP/cmdline$i"; done

# ---- in use ----

exits "a data directory in use is refused" 1 'event=start_failed status=busy' kvd_again 2 --listen 127.0.0.1:1
equals "the node in it goes on" value "$(kvcli put in-use value && kvcli --via n2 get in-use)"

# ---- a flipped bit, half a record ----

longest_log() { find "$DIR/n$1/data" -name '*.log' -size +0 -printf '%s %p\n' | sort -n | tail -n 1; }
# Only a later write proves that a record was synced, and hints or repair may end the log with a batch of any size. So the bit
# is in a value that n2 has acknowledged before another. The end of a block can split only one of the value's two words.
for i in {1..100}; do [[ $(kvcli --json where "synced$i") =~ \"homes\":\[[^]]*\"n2\" ]] && break; done
for value in 'VICTIM VICTIM' later; do await 30 kvcli --strict -w 3 put "synced$i" "$value"; done
must cluster kill 2 3 4
IFS=: read -r file at _ < <(LC_ALL=C grep -Habo VICTIM "$DIR"/n2/data/*.log)
check "the log holds the acknowledged value" test -n "$at" || exit
byte=$(od -An -tu1 -j "$at" -N 1 "$file" | tr -d ' ')
cp "$file" "$TMP/undamaged"
printf '%b' "\\x$(printf %02x $((byte ^ 4)))" | dd of="$file" bs=1 seek="$at" conv=notrunc status=none
exits "a bit flipped in a synced record of the log: refused, with the reason" 1 \
    'event=start_failed status=corrupt reason=.*(damage|corrupt|checksum)' kvd_again 2
note "$(grep -o 'reason=.*' <<<"$out$err")"
exits "cluster.sh says so too" 1 'n2 did not start' cluster start 2
cp "$TMP/undamaged" "$file"
exits "with the bit as it was, it starts" 0 '' cluster start 2

read -r _ file < <(longest_log 3)
head -c 20 "$file" >>"$file.torn" && cat "$file.torn" >>"$file" && rm "$file.torn"
exits "half a record that was never acknowledged behind the others: it starts" 0 '' cluster start 3
printf 'half a record' >>"$(longest_log 4 | cut -d' ' -f2)"
exits "garbage behind the tail: it starts" 0 '' cluster start 4
must cluster wait alive 2 3 4
run kvcli check "$TMP/keys.tsv"
matches "nothing is lost" '^20000 equal' "$out$err"

# ---- a garbled end: what was acknowledged last is gone, and nothing behind it tells ----

quiet() { [ "$(stat_of 2 entropy_repair_left)" = 0 ]; }
for _ in {1..5}; do # a write that the kill has cut off was never acknowledged: without it nothing is missing
    await 30 quiet
    must cluster kill 2
    read -r _ file < <(longest_log 2)
    size=$(LC_ALL=C sed '$ s/\x00*$//' "$file" | wc -c)
    head -c 4096 /dev/urandom | dd of="$file" bs=4096 seek=$(((size - 1) / 4096)) conv=notrunc status=none
    must cluster start 2
    ! grep -q 'event=rows_lost' "$(log_of 2)" || break
done
is_whole() { grep -q 'event=rows_back' "$(log_of 2)" && [ "$(stat_of 2 partitions_damaged)" = 0 ]; }
check "the last page of the log is garbled: the node starts, and says that it may lack rows" grep 'event=rows_lost' "$(log_of 2)"
soon "until it has them from the others" 40 is_whole
await 30 no_hints
run kvcli repair n2
matches "it misses nothing then" 'rows received 0,' "$out$err"

# ---- a wiped founder ----

must cluster stop 5
rm -rf "$DIR/n5/data"
mkdir "$DIR/n5/data"
cluster start 5 --timeout 3 >/dev/null 2>&1
soon "a founder that lost its disk sees that it is a newcomer" 10 grep -q 'event=newcomer' "$(log_of 5)"
exits "the others go on without it" 0 '' kvcli put still works
stable() { kvcli --json status | grep -q '"phase":"stable","queue":\[\]'; }
is_back() { [ "$(kvcli ring --tsv | grep -c '^n5')" = 1 ] && kvcli --via n5 get still >/dev/null 2>&1 && stable; }
soon "and becomes a member again, as a new one" 90 is_back
ring_of() { kvcli --json --via "n$1" ring | sed -n 's/.*"ring_hash":"\([0-9a-f]*\)".*/\1/p'; }
same_ring() { [ "$(ring_of 5)" = "$(ring_of "$1")" ]; }
for i in 1 2 3 4; do soon "n$i and n5 are in the same ring" 10 same_ring $i; done
matches "which is another than before" "^[0-9a-f]{16}$" "$(ring_of 5 | grep -v "$ring")"
run kvcli check "$TMP/keys.tsv"
matches "everything is there" '^20000 equal' "$out$err"

done_testing
