#!/usr/bin/env bash
# Ten thousand keys are deleted while one of their homes is away; it comes back: nothing returns. Then the tombstones
# themselves go, from all stores. KV_LONG=1 keeps the default intervals.
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

[ -n "${KV_LONG:-}" ] || export KVD_ARGS='--purge-interval 1 --repair-interval 20 --lab-grace 10'

KEYS=10000 COLLECTED_S=120
[ -z "${KV_LONG:-}" ] || COLLECTED_S=1260
rows() { for i in 1 2 3 4 5; do stat_of "$i" rows; done | add_up; }
rows_are() { [ "$(rows)" = "$1" ]; }
purged() { for i in 1 2 3 4 5; do stat_of "$i" purge_rows_purged; done | add_up; }

up purge --nodes 5
for ((i = 0; i < KEYS; i++)); do printf 'gone/%d\tvalue %d\n' "$i" "$i"; done >"$TMP/gone.tsv"
for ((i = 0; i < 1000; i++)); do printf 'kept/%d\tvalue %d\n' "$i" "$i"; done >"$TMP/kept.tsv"
must kvcli load "$TMP/gone.tsv"
must kvcli load "$TMP/kept.tsv"
soon "every key is on three disks" 60 rows_are $((3 * (KEYS + 1000)))
must cluster kill 2
cut -f1 "$TMP/gone.tsv" | sed 's/^/del /' >"$TMP/delete"
run kvcli <"$TMP/delete"
equals "all are deleted while one is away" 0 "$status"
must cluster start 2
must cluster wait alive 2
soon "their homes have all met" 30 no_hints
run kvcli check "$TMP/gone.tsv"
matches "nothing returns" " 0 equal, 0 different or failed, $KEYS missing" " $out$err"
# Two rounds of anti-entropy, and the grace period.
soon "then the tombstones are gone from all stores, and nothing else is" "$COLLECTED_S" rows_are 3000
between "by purging (rows)" $((3 * KEYS)) "$(purged)" $((3 * KEYS + 300))
run kvcli check "$TMP/gone.tsv"
matches "and still nothing returns" " 0 equal, 0 different or failed, $KEYS missing" " $out$err"
exits "what was not deleted is there" 0 '1000 equal, 0 different or failed, 0 missing' kvcli check "$TMP/kept.tsv"
done_testing
