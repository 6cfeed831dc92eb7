#!/usr/bin/env bash
# Small accidents on one node's disk stay small: a damaged table on a disk that has no room for its repair, a lost table of the
# index, a disk that fills while the node is stopped, a deleted write-ahead log, and a lost table without another replica.
if [ -z "${KV_UNSHARED:-}" ]; then
    why=$(unshare -rm mount -t tmpfs none /mnt 2>&1) || {
        echo "ok 1 - accidents on a small disk # SKIP no private mounts here: ${why//$'\n'/ }"
        echo "1..1"
        exit 0
    }
    KV_UNSHARED=1 exec unshare -rm "$0"
fi
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
nodes_only
EXPECTED_ERRORS='event=(disk_full|damage_needs_space|rows_gone|start_failed.*log is missing)'
export KVD_ARGS='--memory 1 --index on'

data=$TMP/accidents/n1/data
tear_down() { umount "$data"; }
resize() { must mount -o "remount,size=$1m" "$data"; }
free_mib() { df -m --output=avail "$data" | tail -n 1 | tr -d ' '; }
has_index() { [ "$(stat_of 1 index_state)" = 2 ]; }
largest_table() { grep -l "$1" "$data"/*.sst | xargs ls -S | head -n 1; }
flip_bit() { # FILE OFFSET
    printf '%b' "\\x$(printf %02x $(($(od -An -tu1 -j "$2" -N 1 "$1") ^ 8)))" | dd of="$1" bs=1 seek="$2" conv=notrunc status=none
}
restart_with() { # COMMAND...: runs while n1 is stopped, and all its rows are in tables.
    must cluster stop 1
    must cluster start 1
    must cluster stop 1
    "$@"
    check "the node starts" cluster start 1
}

mkdir -p "$data"
must mount -t tmpfs -o size=200m none "$data"
up accidents --nodes 3
head -c 15000000 /dev/urandom | base64 -w 50000 | awk '{ print "key" NR "\t" $0 }' >"$TMP/keys.tsv"
must kvcli -w 3 load "$TMP/keys.tsv"
await 60 has_index

# ---- no room for a copy of the rows ----

leave_free() { resize $((200 - $(free_mib) + $1)); }
flip_index_footer() {
    local table
    table=$(largest_table gureum.index.1)
    flip_bit "$table" $(($(stat -c %s "$table") - 12))
    leave_free 60
}
restart_with flip_index_footer
soon "a damaged footer in the index costs a new index" 30 grep -q event=index_discarded "$(log_of 1)"
soon_exits "and the cluster is healthy" 0 '' kvcli health
equals "without a copy of the rows" 0 "$(stat_of 1 store_rows_mended)"

read_from_all_replicas() {
    local key
    for key in key{1..400}; do echo "get $key"; done | kvcli --via n1 --strict -r 3 --timeout 2000 >/dev/null
}
damage_rows() {
    resize 200
    flip_bit "$(largest_table gureum.row.1)" 100000
    leave_free 58
}
restart_with damage_rows
exits "every key is read although a table is damaged" 0 '^400 equal' kvcli --via n1 check "$TMP/keys.tsv"
soon_exits "health names the damage, and says what to do" 5 \
    'n1 has a damaged table and too little disk space to repair it \(free space, or replace the node\)' kvcli health
exits "also in JSON" 5 '"problem":"damage_needs_space"' kvcli --json health
exits "and as the next step" 5 $'action\tother\nnodes\tn1\n' kvcli health --tsv
soon_exits "a read that needs the damaged block names the cause" 4 'the data on n1 is damaged' read_from_all_replicas
check "the log names the amount" grep -qE 'event=damage_needs_space.*free about [0-9]+ MiB' "$(log_of 1)"
between "the disk keeps its space" 45 "$(free_mib)" 75
exits "and the node takes writes" 0 '' kvcli --strict -w 3 put meanwhile value

resize $(($(df -m --output=size "$data" | tail -n 1) + $(stat_of 1 store_repair_lacks_bytes) / 1000000 + 2))
soon "with that amount more, the node repairs itself" 60 grep -q event=rows_back "$(log_of 1)"
soon_exits "and the cluster is healthy" 0 '' kvcli health

# ---- a disk that fills while the node is stopped ----

fill_disk() {
    check "the node has left its ballast" test -s "$data/BALLAST"
    cat /dev/zero >"$data/other" 2>/dev/null
}
restart_with fill_disk
exits "on a full disk, it serves reads" 0 '^value$' kvcli --via n1 get meanwhile
rm "$data/other"
resize 200
soon_exits "and takes writes when there is space" 0 '' kvcli --strict -w 3 put afterwards value

# ---- a deleted log ----

logs() { find "$data" -name '[0-9]*.log' | sort; }
await 60 has_index
for _ in {1..30}; do # The rows fill their write buffer long before the index does.
    [ "$(logs | wc -l)" = 1 ] || break
    must kvcli -w 3 load <(head -n 20 "$TMP/keys.tsv")
done
must kvcli --strict -w 3 put last value
must cluster kill 1
oldest=$(logs | head -n 1)
must mv "$oldest" "$TMP/oldest"
exits "without its oldest log, the node does not start" 1 "put back any file that was moved.*${oldest##*/} is missing" \
    cluster start 1
must mv "$TMP/oldest" "$oldest"
check "it starts when the log is back" cluster start 1
exits "and no key is lost" 0 '^400 equal' kvcli check "$TMP/keys.tsv"

# ---- the only replica loses a table ----

KVD_ARGS='--index off' # Only one table may contain the name of a key.
up single --nodes 1
for part in older lost newer; do
    seq 200 | sed "s|.*|$part/&\tvalue|" >"$TMP/$part.tsv"
    must kvcli load "$TMP/$part.tsv"
    must cluster stop 1
    must cluster start 1
done
must cluster stop 1
must rm "$(grep -l lost/100 "$DIR"/n1/data/*.sst)"
must cluster start 1
soon "a single node reports the loss of a table" 30 grep -q event=rows_back "$(log_of 1)"
exits "and keeps the rows of its other tables" 0 '^400 equal' kvcli check <(cat "$TMP"/{older,newer}.tsv)

done_testing
