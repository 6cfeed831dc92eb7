#!/usr/bin/env bash
# kvcli reports the writes that no majority has ordered.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
up unordered --nodes 4

put_is_ordered() {
    local out
    out=$(kvcli --json put k v) && [[ $out != *unordered* ]]
}
soon "a default put has no mark" 30 put_is_ordered
printf 'a\t1\nb\t2\n' >"$TMP/rows.tsv"
exits "a default load has no unordered write" 0 '"loaded":2,.*"unordered":0' kvcli --json load "$TMP/rows.tsv"
must kvcli backup "$TMP/backup"

exits "a put with W=1 is marked" 0 '"unordered":true' kvcli --json -w 1 put k v
exits "a delete with W=1 is marked" 0 '"unordered":true' kvcli --json -w 1 del k
exits "without --json, the put prints nothing" 0 '^$' kvcli -w 1 put k v
exits "explain reports the mark" 0 'unordered: no majority' kvcli -w 1 explain put k v
exits "explain --json reports the mark" 0 '"unordered":true' kvcli --json -w 1 explain put k v
exits "load counts the marks" 0 '"unordered":2' kvcli --json -w 1 load "$TMP/rows.tsv"
exits "restore counts the marks" 0 '"unordered":3' kvcli --json -w 1 restore --replace "$TMP/backup"

on_terminal() { script -qec "$*" /dev/null </dev/null; }
lacks "a chosen quorum gets no note on a terminal" '' on_terminal kvcli -w 1 put k v
must cluster kill 3 4
must cluster wait dead 3 4
# Half of the keys have replicas on both dead nodes.
exits "a default put that is unordered gets one" 0 'note: the write is unordered' on_terminal 'seq 12 | xargs -I@ kvcli put k@ v'

done_testing
