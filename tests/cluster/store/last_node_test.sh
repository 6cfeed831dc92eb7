#!/usr/bin/env bash
# Four of five nodes are killed, each as soon as `kvcli health` says that one more may die, while puts go on: the last
# node has every key. Started again, the others get what they missed without a command.
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
nodes_only
need_words

up last
words_tsv | head -n 20000 >"$TMP/keys.tsv"
[ -z "${KV_LONG:-}" ] || seq 980000 | sed 's|.*|key/&\t&|' >>"$TMP/keys.tsv"
must kvcli load "$TMP/keys.tsv"

may_die() { [ "$(number_of "$(kvcli --json health)" may_die)" -ge "$1" ]; }

# Written once each, with the quorum that the nodes left allow; what was acknowledged is in `put`.
putting() {
    local i
    for ((i = 0; ; i++)); do
        kvcli --timeout "$DEADLINE_MS" -w "$(cat "$TMP/w")" put "meanwhile/$i" "$i" && printf 'meanwhile/%d\t%d\n' "$i" "$i" >>"$TMP/put"
        [ ! -e "$TMP/over" ] || return 0
        sleep 0.05
    done
}

echo 2 >"$TMP/w"
start_job putting
for node in 2 4 1 3; do
    soon "one more may die" 300 may_die 1
    [ "$node" != 3 ] || { touch "$TMP/over" && wait "$job"; }
    must cluster kill "$node"
    must cluster wait dead "$node"
done
note "$(kvcli health)"
cat "$TMP/put" >>"$TMP/keys.tsv"
exits "the last node has every key, with $(lines_of "$TMP/put") that were put meanwhile" 0 "^$(lines_of "$TMP/keys.tsv") equal, 0 different or failed, 0 missing" \
    kvcli -r 1 check "$TMP/keys.tsv"

must cluster start 1 2 3 4
soon "all is whole again by itself" 300 kvcli health
exits "and every key is there" 0 "^$(lines_of "$TMP/keys.tsv") equal, 0 different or failed, 0 missing" kvcli check "$TMP/keys.tsv"
done_testing
