#!/usr/bin/env bash
# backup, restore, dump, load and scan in adverse conditions: on a machine with a wrong clock, with two of five
# nodes dead after re-replication, and with too many nodes dead to read every key. The last cases move
# mergeable keys from a sole survivor to a new cluster.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
export KVD_ARGS='--copies-after 1'

${CC:-cc} -shared -fPIC -O1 -o "$TMP/date.so" "$TOP/tests/cluster/preload/date.c" || die "the preloaded library builds"
shifted() { DATE_SHIFT_S=$1 LD_PRELOAD=$TMP/date.so "${@:2}"; } # SECONDS COMMAND...
cli() { kvcli --timeout "$DEADLINE_MS" "$@"; }

up single --nodes 1 --replicas 1 --sync none

# ---- a wrong clock ----

between "the library shifts the date" 80000 $(($(shifted 86400 date +%s) - $(date +%s))) 90000
keeps_ttl() { between "$1" 3000000 "$(number_of "$(cli --json get session)" ttl_ms)" 3600000; }
for shift in 86400 -86400; do
    must cli put session x --ttl 3600
    must shifted "$shift" cli backup "$TMP/clock$shift"
    shifted "$shift" cli dump >"$TMP/dump"
    for reader in 0 "$shift"; do
        must cli del session
        must shifted $((-reader)) cli restore "$TMP/clock$shift"
        keeps_ttl "backup with the clock off by $shift s, restore by $((-reader)) s: the TTL is kept"
        must cli del session
        must shifted $((-reader)) cli load "$TMP/dump"
        keeps_ttl "so it is by dump and load"
    done
done
printf '#gureum-escapes\nsession\told\t%s000\n' $(($(date +%s) - 3600)) >"$TMP/dump"
exits "a clock that is behind revives no expired key" 0 '^0 loaded.*1 expired key' shifted -86400 cli load "$TMP/dump"
must redis-cli -p "$(redis_port 1)" <<<$'del session\nhset session a 1\nhexpire session 3600 fields 1 a'
must shifted 86400 cli expire session 7200
keeps_ttl "a clock that is ahead does not expire the fields of a hash"
must cli del session
seq -f 'foreign/%.0f	value' 200 >"$TMP/foreign.tsv"
must cli load "$TMP/foreign.tsv"
must cli backup "$TMP/foreign"
must cluster down

# ---- two nodes are dead, and their data is re-replicated ----

up outage --nodes 5 --sync none
seq -f 'item/%.0f	value' 1500 >"$TMP/items.tsv"
must cli load -w 3 "$TMP/items.tsv"
must cli dns zone add example.lab
must cluster kill 2 4
must cluster wait dead 2 4
exits "backup waits for re-replication, and keeps all keys" 3 'warning: n2, n4 are down.* has its 1501 keys' cli backup "$TMP/two"
matches "but fails, because it is not consistent" 'not consistent, because too many nodes' "$(cat "$TMP/err")"
exits "dump succeeds too, and says what may be missing" 0 'warning: n2, n4 are down; the dump lacks' cli dump item/
check "and has every key" cmp <(sed '1d;$d' "$TMP/out" | sort) <(sort "$TMP/items.tsv")
seq -f 'del item/%.0f' 200 | must cli
exits "restore stores deleted keys" 0 '^200 restored, 1301 already present.*taken while nodes were down' cli restore --partial "$TMP/two"
exits "and keys whose absence cannot be proven" 0 '^200 restored.*warning: n2, n4 are down' cli restore "$TMP/foreign"
exits "with their values" 0 '^1700 equal' cli check <(cat "$TMP/items.tsv" "$TMP/foreign.tsv")

# ---- a third node dies ----

must cluster kill 5
must cluster wait dead 5
for option in -v --values; do
    exits "scan $option exits with 3" 3 'item/.*kvcli: incomplete' cli scan $option item/
done
for command in scan dump; do
    exits "$command --json marks the listing" 3 $'\n\\{"status":"unavailable","complete":false,' cli --json $command item/
done
exits "a listing of DNS zones is incomplete too" 3 'incomplete' cli dns show
exits "backup saves what it can read" 3 '"keys":1701,.*"complete":false.*needs --partial' cli --json backup --no-wait "$TMP/three"
exits "such a backup is not restored by accident" 2 'is incomplete.*--partial' cli restore "$TMP/three"
seq -f 'del item/%.0f' 200 | must cli
exits "restore skips the keys that may exist" 3 '1501 already present.*keys were skipped' cli restore --partial --no-wait "$TMP/three"
must cluster start 2 4 5
soon "the cluster recovers" 60 kvcli health
exits "then the same restore finishes" 0 ' 0 failed' cli restore --partial "$TMP/three"
exits "and every key is back" 0 '^1500 equal' cli check "$TMP/items.tsv"

# ---- a sole survivor ----

mergeable_keys() { { cli get m/counter; cli get m/set; cli get m/causal; } 2>/dev/null | sort | xargs; }
must cluster down
up survivor --nodes 3 --sync none
soon "mergeable keys are available" 30 cli counter add m/counter 5 -w 3
must cli set add m/set member -w 3
for sibling in x y; do must cli put --causal m/causal $sibling -w 3; done
must cli put m/plain p -w 3
must cluster kill 2 3
exits "the survivor's backup has every type of key" 3 '"keys":4,.*"consistent":false' cli --json backup --no-wait "$TMP/survivor.backup"
exits "and so has its dump" 3 '"type":"counter".*"complete":false' cli dump --json
grep '"key"' "$TMP/out" >"$TMP/typed"
must cluster down
up heir --nodes 1 --replicas 1 --sync none
soon_exits "a new cluster restores the backup" 0 ' 0 failed' cli restore --partial "$TMP/survivor.backup"
equals "with all values" "5 member x y" "$(mergeable_keys)"

# ---- dumps of mergeable keys ----

must cli counter add m/counter 100
must cli del m/set
must cli put m/causal plain
exits "a typed dump is loaded, even twice in one file" 0 '^8 loaded, 0 failed' cli load <(cat "$TMP/typed" "$TMP/typed")
equals "and replaces the values" "5 member x y" "$(mergeable_keys)"
exits "check reads it too" 0 '^4 equal' cli check "$TMP/typed"
exits "the counter still counts" 0 '^6$' cli counter add m/counter 1
exits "mergeable keys take no TTL" 6 '^1 loaded, 3 failed.*cannot have a TTL' cli load --ttl 100 "$TMP/typed"
exits "damaged states are refused" 2 '^0 loaded.*state is damaged' cli load - <<<'{"key":"1","value":"","mergeable_state":"x"}'

done_testing
