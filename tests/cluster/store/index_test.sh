#!/usr/bin/env bash
# A store that exceeds its cache is indexed and killed, and then drops its index. Small jobs read little
# with the index, and no step changes the data.
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

SMALL='--memory 1 --purge-interval 1 --lab-grace 5'
KEYS=$(sized 12000 200000) # Their length makes even these few exceed the cache.
EXPIRING=20

has_stat() { [ "$(stat_of "$1" "$2")" = "$3" ]; }
logged() { grep -q "event=$2" "$(log_of "$1")"; }
read_mb() { awk '/^rchar/ { print int($2 / 1e6) }' "/proc/$(pid_of 1)/io"; }
all_keys() { kvcli scan '' | cksum; }
has_all_keys() { [ "$(all_keys)" = "$expected" ]; }
# Compactions read too, so a cheap job may need several attempts to show its cost.
reads_little() {
    local before
    before=$(read_mb)
    "$@" && [ $(($(read_mb) - before)) -le 8 ]
}
scan_registry() { [ "$(kvcli scan service/ | wc -l)" = 10 ]; }
watch_registry() {
    start_job kvcli follow service/ >"$TMP/events"
    await 30 watched_all
    kill "$job"
}
watched_all() { [ "$(grep -c put "$TMP/events")" = 10 ]; }
# The cache keeps the result of a get, so each attempt asks for other keys.
misses_read_nothing() {
    local before i
    before=$(stat_of 1 store_row_cache_hits)
    for i in $(seq 20); do kvcli get "absent/$RANDOM/$RANDOM" >/dev/null 2>&1 || true; done
    [ "$(stat_of 1 store_row_cache_hits)" -ge $((before + 20)) ]
}
finds_stored_keys() {
    local i
    for i in $(seq 20); do kvcli get "$(printf '%d/%0800d' $((i * 500)) 0)" >/dev/null || return; done
}

KVD_ARGS="$SMALL --index off" up large --nodes 2 --replicas 2
head -c $((KEYS * 1500)) /dev/urandom | base64 -w 2000 | awk '{ printf "%d/%0800d\t%s\n", NR, 0, $0 }' >"$TMP/rows"
must kvcli load "$TMP/rows"
seq 10 | sed 's|.*|service/&\thost&|' >"$TMP/services"
must kvcli load "$TMP/services"
expected=$(all_keys)
[ "$(kvcli scan '' | wc -l)" = $((KEYS + 10)) ] || die "every key is stored"

export KVD_ARGS=$SMALL
must cluster stop 1 2
must cluster start 1 2
soon "both nodes build an index" 300 eval 'logged 1 index_ready && logged 2 index_ready'
between "the keys exceed the cache (% in memory)" 0 "$(stat_of 1 memory_rows_whole)" 99
soon "a scan has the same keys in the same order" 60 has_all_keys
soon "a scan of ten keys reads little" 60 reads_little scan_registry
soon "and so does a watch" 60 reads_little watch_registry

seq $EXPIRING | sed 's|.*|session/&\tx|' >"$TMP/sessions"
must kvcli load --ttl "$(sized 3 90)" "$TMP/sessions"
must cluster kill 1 2
must cluster start 1 2
check "the index survives a kill" has_stat 1 index_state 2
soon "the keys that expire are found and collected" 240 has_stat 1 purge_rows_purged $EXPIRING
soon "the rows are counted" 240 has_stat 1 rows $((KEYS + 10))
soon "the count has filled the filter that proves keys absent" 120 misses_read_nothing
check "and the filter hides no stored key" finds_stored_keys

must cluster stop 1 2
KVD_ARGS="$SMALL --index off" must cluster start 1 2
check "--index off drops the index" logged 1 index_dropped
must cluster stop 2
exits "a build is interrupted" 0 '^[0-9]{1,2} %' "$KV_BIN/tests/cluster/rows" begin-index "$DIR/n2/data"
KVD_ARGS="$SMALL --index off" must cluster start 2
equals "--index off drops half an index too" 2 "$(grep -c event=index_dropped "$(log_of 2)")"
for i in 1 2; do
    soon "n$i has all its rows without the index" 120 has_stat $i rows $((KEYS + 10))
done
soon "and a scan has the same keys" 60 has_all_keys
done_testing
