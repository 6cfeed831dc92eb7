#!/usr/bin/env bash
# Two of five nodes miss many puts and return, a third stands still meanwhile and goes on: no get ever says that a key
# is missing.
# shellcheck source-path=SCRIPTDIR source=lib.sh
. "$(dirname "$0")/lib.sh"
need_words

# comparing: reads all keys over and over, until the file `over` is there; what each round says is in `rounds`.
comparing() {
    until [ -e "$TMP/over" ]; do kvcli check "$TMP/keys.tsv" 2>&1 | tail -n 1 >>"$TMP/rounds"; done
}

# compare WHAT: some rounds more, and they end.
compare() {
    more 3 "$TMP/rounds"
    touch "$TMP/over"
    wait "$job"
    equals "$1: all keys are there in each of $(lines_of "$TMP/rounds") rounds" '' "$(grep -v "^$KEYS equal, 0 different or failed, 0 missing" "$TMP/rounds")"
    rm "$TMP/over" "$TMP/rounds"
}

up return
words_tsv | head -n 40000 >"$TMP/keys.tsv"
[ -z "${KV_LONG:-}" ] || seq 110000 | sed 's|.*|key/&\t&|' >>"$TMP/keys.tsv"
KEYS=$(lines_of "$TMP/keys.tsv")

must cluster kill 2 4
must cluster wait dead 2 4
run kvcli health # which may have new copies by now
matches "health says who is away, and what may still happen" \
    '^n2, n4 are away(: [0-9]+ of 4096 partitions have 2 copies(, [0-9]+ have 1)?(, [0-9]+ % are made anew(, about [0-9]+ s)?)?\. (None|One more) may die( now)?|; others have made copies, .* any 2 nodes may die, .*)$' "$out$err"
must kvcli load "$TMP/keys.tsv"
start_job comparing
more 1 "$TMP/rounds"
must cluster start 2 4
compare "two that were killed return"
soon "health says that all is whole again" 30 kvcli health

must cluster pause 1 3
must cluster wait dead 1 3
sed 's/$/ again/' "$TMP/keys.tsv" >"$TMP/again.tsv" && mv "$TMP/again.tsv" "$TMP/keys.tsv"
must kvcli load "$TMP/keys.tsv"
start_job comparing
more 1 "$TMP/rounds"
must cluster resume 1 3
compare "two that stood still go on"

soon "all nodes have what they missed" 60 no_hints
done_testing
