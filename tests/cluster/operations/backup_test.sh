#!/usr/bin/env bash
# A backup that is taken while nodes die and others write, interrupted and gone on with, restored into a cluster of
# another size: every key that was there all the time is there, with its newest value.
#   KV_BACKUP_KEYS=N   so many of them (6000)
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
nodes_only
KEYS=${KV_BACKUP_KEYS:-6000}

up five --nodes 5 --sync none
seq -f 'still/%.0f	old' "$KEYS" >"$TMP/old.tsv"
awk -F'\t' '{ print $1 "\tnewest " NR }' "$TMP/old.tsv" >"$TMP/still.tsv"
must kvcli load "$TMP/old.tsv"
must kvcli load "$TMP/still.tsv"
must kvcli put session $'two\nlines' --ttl 5000
must kvcli put "\$'a\\x00b'" NUL

# Others write: the same few keys over and over, each time with a larger number.
generation() { seq -f "busy/%g	$1" 200; }
generation 100 | must kvcli load -
write_on() {
    local n
    for ((n = 101; ; n++)); do
        generation $n | kvcli load - >/dev/null 2>&1
        kvcli put "made/$n" x 2>/dev/null
        kvcli del "made/$((n - 2))" 2>/dev/null
        sleep 0.1
    done
}
start_job write_on
writer=$job

backup=$TMP/backup
must kvcli fault delay 300 # so that there is time to interrupt it
start_job env --default-signal=INT kvcli backup "$backup" >/dev/null 2>"$TMP/backup.err"
catches() { [ "$(cat "/proc/$job/comm")" = kvcli ] && (($(sed -n 's/^SigCgt:[[:space:]]*/16#/p' "/proc/$job/status") & 2)); }
within 30 catches || die "kvcli backup catches SIGINT"
kill -INT "$job"
wait "$job"
equals "Ctrl-C ends a backup" 130 "$?"
matches "which says how to go on" 'not finished: interrupted. [0-9]+ keys are saved; take a new backup' "$(cat "$TMP/backup.err")"
if [ -e "$backup/part-000001" ]; then
    exits "what is there is no whole backup" 2 'is not finished; kvcli backup resumes' kvcli restore "$backup"
    exits "and cannot become a consistent one" 2 'cannot become consistent' kvcli backup --require-consistent "$backup"
fi
must kvcli fault clear
if [ -e "$backup/part-000001" ]; then
    exits "a resumed backup is finished, but not consistent" 3 'resuming.*because it was resumed.*needs --partial' kvcli backup "$backup"
    exits "so it is restored only with --partial" 2 'is not consistent.*--partial' kvcli restore "$backup"
    exits "which accepts it" 0 ' 0 failed' kvcli restore --partial --prefix still/ "$backup"
    rm -r "$backup"
fi
must cluster kill 2 4 # two are the homes of some keys: it has to wait for those
start_job kvcli backup "$backup" >"$TMP/backup.out" 2>"$TMP/backup.err"
must cluster start 2
must cluster kill 3
must cluster start 4
must cluster start 3
wait "$job"
equals "a backup while nodes die" 0 "$?"
matches "tells what it has" '^[0-9]+ keys in .*/backup, ' "$(cat "$TMP/backup.out" "$TMP/backup.err")"
kill "$writer"
wait "$writer" 2>/dev/null
exits "a whole backup is not written over" 2 'already holds a finished backup from .*name another directory' kvcli backup "$backup"
exits "nor is another directory" 2 'contains other files' kvcli backup "$TMP"
must cluster down

up three --nodes 3 --sync none
must kvcli put still/1 mine
exits "restore into a cluster of three" 0 '^[0-9]+ restored, 1 already present, 0 expired, 0 failed' kvcli restore "$backup"
equals "a key that exists is kept" mine "$(kvcli get still/1)"
sed 1d "$TMP/still.tsv" >"$TMP/others.tsv"
exits "every other is there, with its newest value" 0 "^$((KEYS - 1)) equal, 0 different or failed, 0 missing" kvcli check "$TMP/others.tsv"
equals "those that were written meanwhile too" "200 none" \
    "$(kvcli scan --values busy/ | awk -F'\t' '$2 < 100 { old++ } END { print NR, old ? old : "none" }')"
equals "any bytes" NUL "$(kvcli get "\$'a\\x00b'")"
equals "and" $'two\nlines' "$(kvcli get session)"
between "with the time that it had left (ms)" 1000000 "$(number_of "$(kvcli --json get session)" ttl_ms)" 5000000
exits "again: all are kept" 0 '^0 restored, [0-9]+ already present' kvcli restore "$backup"
matches "a terminal is told how to overwrite them" 'note: .*--replace' "$(script -qec "kvcli restore '$backup'" /dev/null </dev/null)"
exits "unless told otherwise" 0 '^[0-9]+ restored, 0 already present' kvcli restore "$backup" --replace
equals "then the backup's value counts" 'newest 1' "$(kvcli get still/1)"

# Damage.
parts=$(find "$backup" -name 'part-*' | wc -l)
printf x | dd of="$backup/part-000001" bs=1 seek=300 conv=notrunc 2>/dev/null
exits "a flipped byte is found" 6 'part-000001 is damaged: its checksum is wrong; its keys are not restored' kvcli restore "$backup"
rm "$backup/part-000001"
if [ "$parts" -gt 1 ]; then
    exits "and a part that is missing" 6 'part-000001 is missing' kvcli restore "$backup"
fi
exits "no backup" 2 'holds no backup|cannot read' kvcli restore "$TMP/none"

done_testing
