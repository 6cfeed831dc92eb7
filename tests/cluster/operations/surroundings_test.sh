#!/usr/bin/env bash
# One node with a replication factor of 1, so that no other replica can hide a loss: a low limit of open files, no free file
# descriptor at all, a flipped bit in a journal table after kill -9, and foreign files in the data directory.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

EXPECTED_ERRORS='event=disk_full' # a store without descriptors refuses writes as on a full disk

up surroundings --nodes 1 --replicas 1
data=$DIR/n1/data
addr=$(addr_of 1)
mapfile -d '' -t command_line <"/proc/$(pid_of 1)/cmdline"
logged() { grep -q "$1" "$(log_of 1)"; }
limited() { (ulimit -n "$1" && "${@:2}"); }

# ---- a damaged journal ----

# keys VERSION: 20,000 rows that are small enough for the journal. Two versions fill its write buffer twice.
keys() { awk -v v="$1" 'BEGIN { srand(v); for (i = 0; i < 20000; i++) {
    printf "key%d\t%d-", i, v; for (k = 0; k < 50; k++) printf "%08x", rand() * 2^31; print "" } }' </dev/null; }
oldest_journal_table() { grep -las journal "$data"/*.sst | head -n 1 | grep .; }

if [ "$(df -m --output=size "$data" | tail -n 1)" -lt 2048 ]; then
    skip "a damaged journal" "a store on a disk of less than 2 GiB has no journal"
else
    for version in 1 2; do
        keys $version >"$TMP/keys.tsv"
        must kvcli load "$TMP/keys.tsv"
    done
    within 30 oldest_journal_table || die "the journal has a table" "$(ls -l "$data")"
    must cluster kill 1
    table=$(oldest_journal_table)
    byte=$(od -An -tu1 -j 100 -N 1 "$table")
    printf '%b' "\\x$(printf %02x $((byte ^ 1)))" | dd of="$table" bs=1 seek=100 conv=notrunc status=none
    exits "the node starts with a flipped bit among the journal's deleted entries" 0 '' cluster start 1
    check "it reports the damage" logged event=journal_damaged
    exits "every key has its newest value" 0 '^20000 equal' kvcli check "$TMP/keys.tsv"
    lacks "it reports no loss" event=rows_ cat "$(log_of 1)"
fi

# ---- more connections than file descriptors ----

must cluster stop 1
exits "a limit of open files that is too low is refused" 1 'limit of open files is 100, but a node needs at least 128' \
    limited 100 timeout $((60 * PATIENCE)) "${command_line[@]}"
mkdir -m 0 "$data/lost+found"
exits "the node starts with a limit of 128 open files, and with lost+found in its data directory" 0 '' \
    limited 128 cluster start 1
rmdir "$data/lost+found"
pid=$(pid_of 1)
idle=()
for _ in {1..200}; do exec {fd}<>"/dev/tcp/${addr%:*}/${addr##*:}" && idle+=("$fd"); done
soon "it closes the connections for which it has no descriptor" 10 logged event=too_many_connections

# 40 MB, so that RocksDB needs new files.
head -c 30000000 /dev/urandom | base64 -w 100000 | awk '{ print "large" NR "\t" $0 }' >"$TMP/large.tsv"
exits "a client writes beside 200 idle connections" 0 '' kvcli load "$TMP/large.tsv"
lacks "the store never lacked a descriptor" event=out_of_files cat "$(log_of 1)"
for fd in "${idle[@]}"; do exec {fd}>&-; done

# ---- no descriptor at all ----

rows_written=$(stat_of 1 rows_written)
has_written() { [ "$(stat_of 1 rows_written)" -gt "$rows_written" ]; }
start_job kvbench --workload put --key-prefix load- --clients 2 --value-size 100000 --duration 600 >/dev/null 2>&1
within 30 has_written || die "the load writes"
must prlimit --pid "$pid" --nofile=3:
soon "with no free descriptor, the node reports that" 60 logged event=out_of_files
kill -TERM "$job"
wait "$job"
must prlimit --pid "$pid" --nofile=128:
soon_exits "it accepts writes again when descriptors are free" 0 '' kvcli put after 'the shortage'
check "it is still the same process" kill -0 "$pid"
exits "nothing is lost" 0 '^400 equal' kvcli check "$TMP/large.tsv"

done_testing
