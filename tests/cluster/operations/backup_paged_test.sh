#!/usr/bin/env bash
# kvcli with paged collections: a backup under writes, restore, dump, load, check, and lost pages.
# The collections have 10,000 elements, and a million with KV_LONG=1.
# modes: release
# shellcheck disable=SC2154 # lib.sh sets out, err and status
# shellcheck disable=SC2317 # The helpers of lib.sh call the functions.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
COUNT=10000 WIDTH=220
[ -z "${KV_LONG:-}" ] || COUNT=1000000 WIDTH=40
HELPER=$TOP/tests/gate/paged_backup.py
export KVD_ARGS='--value-max 2'

stored_step() { kvcli --json scan --values | python3 "$HELPER" verify $COUNT $WIDTH; }
empty() { kvcli scan | sed 's/^/del /' | must kvcli; }
paged_count() { number_of "$(kvcli --json collections check)" whole; }

up spare --nodes 1 --replicas 1 --sync none
up live --nodes 3 --sync none
python3 "$HELPER" fill $COUNT $WIDTH >"$TMP/first.json"
soon_exits "load stores collections that exceed a value" 0 '^3 loaded' kvcli load "$TMP/first.json"
must kvcli expire hash 86400

# ---- a backup under writes ----

start_job python3 "$HELPER" write $COUNT $WIDTH "$(redis_port 1)" >"$TMP/steps"
more 50 "$TMP/steps"
first=$(lines_of "$TMP/steps")
exits "a backup under writes is consistent" 0 '^3 keys' kvcli backup --require-consistent "$TMP/large"
more 2 "$TMP/steps"
kill "$job"
use spare
soon_exits "it is restored" 0 ' 0 failed' kvcli restore "$TMP/large"
soon_exits "the status table counts no page" 0 'n1 [^[:cntrl:]]* 3( |[[:cntrl:]])' cluster status
step=$(stored_step)
between "both collections are as one transaction left them" "$first" "$step" "$(lines_of "$TMP/steps")"
exits "a second restore finds them equal" 0 '"kept":3,.*"differing":0' kvcli --json restore "$TMP/large"
equals "get prints several large collections" "hash list step" "$(kvcli get hash list step | cut -f1 | sort | xargs)"
matches "the TTL is restored" '"ttl_ms":8[0-9]{7},' "$(kvcli --json get hash | cut -c1-200)"
kvcli dump >"$TMP/large.dump"
kvcli dump --types >"$TMP/large.json"

# ---- lost pages ----

exits "a check finds no damage" 0 '2 whole, 0 damaged' kvcli collections check
must "$KV_BIN/tests/cluster/lose_page" list
exits "it finds a lost page" 5 '"key":"list","lost_pages":1,.*"whole":1,"damaged":1' kvcli --json collections check
lost=$(number_of "$out" lost_elements)
exits "get prints no part of the list" 6 '^kvcli: list: .*lost' kvcli get list
exits "a backup names the list, and saves the rest" 3 'list: .*lost.*has the 2 keys' kvcli backup "$TMP/holes"
exits "salvage changes only a damaged collection" 0 'hash.unchanged.*list.salvaged' kvcli collections salvage hash list
equals "and keeps its other elements" $((COUNT - lost)) "$(kvcli get list | tr , '\n' | wc -l)"
must kvcli del hash
must kvcli counter add hash 1
exits "--replace overwrites a collection and a counter" 0 '^3 restored' kvcli restore --replace "$TMP/large"
exits "with the saved values" 0 '^3 equal' kvcli check "$TMP/large.dump"

# ---- dumps ----

for file in large.dump large.json; do
    empty
    exits "$file without one piece of each stores no collection" 2 '^[01] loaded.*pieces of a collection' \
        kvcli load - < <(grep -avE '(piece |"offset":)2097152' "$TMP/$file")
    exits "$file is loaded" 0 '^3 loaded, 0 failed[^:]*$' kvcli load "$TMP/$file"
    exits "and equals the cluster" 0 '^3 equal' kvcli check "$TMP/$file"
done
equals "the dump has the same state" "$step" "$(stored_step)"
exits "check notices one changed byte" 1 '^2 equal, 1 different' kvcli check - < <(LC_ALL=C sed '/^list.*piece 0/s/00000/00001/' "$TMP/large.dump")
use live
exits "and restore notices a collection of the same size" 0 '"differing":3' kvcli --json restore "$TMP/large"
use spare

# ---- collections that fit into a value ----

empty
python3 "$HELPER" fill 5000 220 | sed '/"list"/s/, "paged": true//' | must kvcli load -
must kvcli backup "$TMP/medium"
kvcli dump >"$TMP/medium.dump"
kvcli dump --json >"$TMP/medium.json"
for input in restore:medium load:medium.dump load:medium.json; do
    empty
    must kvcli "${input%:*}" "$TMP/${input#*:}"
    equals "${input#*:} pages only the collection that was paged" 1 "$(paged_count)"
done
done_testing
