#!/usr/bin/env bash
# Tables of one node of five are damaged under load, and one of another is gone when it starts. Nothing wrong is ever
# answered, and both have their rows again without an operator. Small tables, so that there are as many as in a
# large store. Gets are answered from memory and compaction may never come to a table, so it takes a scrub to be sure
# that the damage is met.
# modes: release
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck disable=SC2034
EXPECTED_ERRORS='event=hints_unreadable'
KEYS=60000

export KVD_ARGS='--table-size 16 --block-cache 1 --repair-interval 10 --scrub-interval 10'
up disk
check "a node with so small a cache does without huge pages" grep -q 'THP_enabled:.0' "/proc/$(pid_of 1)/status"
awk -v n=$KEYS 'BEGIN { for (i = 0; i < n; i++) printf "key%d\tthe value of key %d, which is as long as a row of any table may well be\n", i, i }' \
    </dev/null >"$TMP/keys.tsv"
must kvcli load "$TMP/keys.tsv"

# tables_of NODE: its full tables of rows. Others hold hashes or hints; a table's properties have its family's name.
tables_of() { find "$DIR/n$1/data" -name '*.sst' -size +12k -exec grep -l namedata {} + 2>/dev/null; }
has_tables() { [ "$(tables_of 3 | wc -l)" -ge 60 ]; }
soon "a node has its rows in dozens of tables" 20 has_tables

flip() { # FILE OFFSET: one bit
    local byte
    byte=$(od -An -tu1 -j "$2" -N 1 "$1" 2>/dev/null | tr -d ' ')
    [ -z "$byte" ] || printf '%b' "\\x$(printf %02x $((byte ^ 1)))" | dd of="$1" bs=1 seek="$2" conv=notrunc,nocreat status=none
}

start_job kvbench --workload a --records 5000 --key-prefix bench --load --clients 8 --rate 500 --duration 600 --timeout "$DEADLINE_MS" --json \
    --history "$TMP/a.jsonl" >"$TMP/a.json"
load=$job
more 1000 "$TMP/a.jsonl"

# A table that compaction has already read is deleted with its damage: then three others are damaged.
damaged=()
has_noticed() {
    local table tables
    grep -q 'event=rows_lost' "$(log_of 3)" && return
    for table in "${damaged[@]}"; do [ ! -e "$table" ] || return 1; done
    mapfile -t tables < <(tables_of 3)
    damaged=("${tables[${#tables[@]} / 20]}" "${tables[${#tables[@]} / 2]}" "${tables[${#tables[@]} * 4 / 5]}")
    for table in "${damaged[@]}"; do flip "$table" 5000; done
    return 1
}
soon "three of its tables are damaged: the node notices" 40 has_noticed

# whole NODE: it has lost rows, and got them back.
whole() { grep -q 'event=rows_back' "$(log_of "$1")" && [ "$(stat_of "$1" partitions_damaged)" = 0 ]; }
soon "and is whole again" 40 whole 3
note "$(grep -hoE 'event=rows_.*' "$(log_of 3)")"
# By default it would have read a few of its some 2,400 partitions by now.
has_scrubbed() { [ "$(stat_of 5 entropy_partitions_scrubbed)" -ge 1000 ]; }
soon "nodes scrub as often as they are told" 40 has_scrubbed
kill -TERM "$load"
wait "$load"
note "$(cat "$TMP/a.json")"
equals "no operation failed" 0 "$(failures_of "$(cat "$TMP/a.json")")"
run kvbench check --skew-ms "$SKEW_MS" "$TMP/a.jsonl"
equals "and nothing wrong was answered" 0 "$status"
note "$out"

# ---- a table that is gone ----

must cluster stop 4
rm "$(tables_of 4 | sort | sed -n 30p)"
exits "a node with a missing table starts" 0 '' cluster start 4
soon "and is whole again" 60 whole 4

# ---- the two have all of theirs ----

run kvcli check "$TMP/keys.tsv"
matches "every key is there" "^$KEYS equal" "$out$err"
soon "no hint is left that may yet come" 30 no_hints
for i in 3 4; do
    run kvcli repair "n$i"
    matches "n$i misses nothing that the others have" 'rows received 0,' "$out$err"
done

done_testing
