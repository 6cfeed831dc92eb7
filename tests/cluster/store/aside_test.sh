#!/usr/bin/env bash
# A member that is away for long is set aside: strict requests work again for all keys, also when another one dies. Back, it
# is a member again by itself, and no key is missing, nor is one that was deleted meanwhile there again.
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

export KVD_ARGS='--copies-after 1 --replace-after 2 --purge-interval 1'
ring_is() { kvcli --tsv status | awk -F '\t' -v n="$1" -v r="$2" '$1 == n { found = $6 == r } END { exit !found }'; }
# While it is being set aside it is called removed, too.
given_up() { kvcli --json status | grep -qE "\"name\":\"$1\"[^}]*\"ring\":\"removed\".*\"phase\":\"stable\""; }

up aside
awk 'BEGIN { for (i = 0; i < 3000; i++) print "key" i "\tvalue " i }' </dev/null >"$TMP/keys.tsv"
must kvcli load "$TMP/keys.tsv"

must cluster kill 2
soon "the others set it aside" 60 ring_is n2 aside
soon_exits "health says so" 0 '^n2 is evicted; every key has 3 replicas: any 2 nodes may die, and nothing is lost.put works .* and get if one of them holds the key; .* survive the loss of 1 more nodenext: .*kvcli node remove n2$' kvcli health
must cluster kill 4
must cluster wait dead 4
exits "another dies, and strict gets find every key" 0 "^3000 equal, 0 different or failed, 0 missing" kvcli --strict check "$TMP/keys.tsv"
for ((i = 0; i < 50; i++)); do must kvcli --strict del "key$i"; done
sed -i '1,50d; s/$/ again/' "$TMP/keys.tsv"
must kvcli --strict load "$TMP/keys.tsv"
must cluster start 4

must cluster start 2
soon "back, it is a member by itself" 60 ring_is n2 normal
soon "and all is whole" 60 kvcli health
exits "every key is there" 0 "^2950 equal, 0 different or failed, 0 missing" kvcli --strict check "$TMP/keys.tsv"
equals "and no other" 2950 "$(kvcli scan | wc -l)"

KVD_ARGS="$KVD_ARGS --return-within 1"
EXPECTED_ERRORS='event=exit status=not_member reason="this node was down for longer than --return-within'
up late
must kvcli load "$TMP/keys.tsv"
must cluster kill 3
soon "n3 is set aside, and after a while it is too late for what it has" 60 given_up n3
must kvcli --strict del key100
sed -i '/^key100\t/d' "$TMP/keys.tsv"
cluster start 3 || true # it ends, and begins anew, while that looks
soon "it begins anew, and is a member by itself" 60 ring_is n3 normal
soon "all is whole" 60 kvcli health
exits "every key is there, and no other" 0 "^2949 equal, 0 different or failed, 0 missing" kvcli --strict check "$TMP/keys.tsv"
matches "its log says how many rows it had, and where they are" 'event=anew rows=[1-9][0-9]* kept=.*/late-[0-9a-f]{16}' "$(cat "$DIR/n3/log")"
done_testing
