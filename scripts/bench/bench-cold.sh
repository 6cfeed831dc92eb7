# shellcheck shell=bash
# The part of bench.sh that measures gets of ten times the keys that fit in memory, in turns with the disk alone. Sourced.

COLD_DEPTH=50 # requests in flight, of both

# Whatever the nodes' share, the kernel would keep their tables.
drop_tables() {
    sync
    find "$DIR" -name '*.sst' -exec dd if={} iflag=nocache count=0 status=none \; 2>/dev/null || true # compactions delete some
}

# Prints what `measure` looks for in the output of kvbench.
disk_reads() {
    fio --name=reads --readonly --filename="$DIR/random" --rw=randread --bs=4k --direct=1 --ioengine=libaio \
        --iodepth=$COLD_DEPTH --runtime="$SECONDS_EACH" --time_based --output-format=terse --terse-version=3 |
        awk -F';' '{ printf "{\"ops\":1,\"ops_per_s\":%d,\"failures\":{\"read\":%d}}\n", $8, $5 }'
}

# Until they have read what has room in their memory.
until_loaded() {
    local before=-1 now
    while now=$(stat_sum memory_rows_whole) && [ "$now" != "$before" ]; do
        before=$now
        sleep 2
    done
}

cold_load() { bench --load --in-order --value-size "$VALUE_SIZE" --workload put --ops 1 --clients 1 --pipeline 400 >/dev/null; }

# The nodes get as much memory as a tenth of the keys take; they add 8 MiB to what they are told.
cold_nodes() {
    local mib
    RECORDS=$((RECORDS / 10)) cold_load
    mib=$(($(stat_sum memory_rows_bytes) / NODE_COUNT / 1048576 - 8))
    cold_load
    KVD_ARGS="${KVD_ARGS:-} --memory $((mib > 0 ? mib : 1))" nodes_restart "$BIN" "$DIR"
    until_whole
    until_loaded
    fact "a node has on its disk, and rows in memory" MiB "$(du -sm "$DIR/n1" | cut -f1)" $(($(stat_sum memory_rows_bytes) / NODE_COUNT / 1048576))
}

# shellcheck disable=SC2034,SC2046 # bench.sh reports MEASUREMENTS
measure_cold() {
    local round r reads
    command -v fio >/dev/null || echo "fio is not installed: the disk alone is not measured" >&2
    cold_nodes
    cat "$DIR"/n1/data/*.sst >"$DIR/random"
    MEASUREMENTS=("get R=1|" "get R=2|")
    for ((round = 1; round <= ROUNDS; round++)); do
        [ ! -t 2 ] || echo "round $round of $ROUNDS" >&2
        for r in 1 2; do
            drop_tables
            reads=$(stat_sum store_cold_reads)
            measure "get R=$r" "$NODE_PIDS" bench --workload get -r $r --value-size "$VALUE_SIZE" --distribution uniform \
                --clients 1 --pipeline $COLD_DEPTH --duration "$SECONDS_EACH" --seed $((2 * round + r)) # other keys than were kept
            echo $((($(stat_sum store_cold_reads) - reads) / SECONDS_EACH)) 0 0 0 0 0 >>"$RESULTS/reads R=$r"
        done
        ! command -v fio >/dev/null || measure disk "$NODE_PIDS" disk_reads
    done
    rm "$DIR/random"
    [ ! -e "$RESULTS/disk" ] || fact "the disk's random reads" "a second, median, least, most" $(spread 1 "$RESULTS/disk")
    for r in 1 2; do
        fact "R=$r: reads of the store a get" "median, least, most" $(ratio 1 "reads R=$r" "get R=$r")
        if ratio 1 "reads R=$r" "get R=$r" | awk '{ exit $1 >= 0.5 }'; then
            echo "R=$r: most gets came from memory, so the disk was not measured; increase --records" >&2
        elif [ -e "$RESULTS/disk" ]; then
            fact "R=$r: gets over the disk's reads" "median, least, most" $(ratio 1 "get R=$r" disk)
        fi
    done
}
