# shellcheck shell=bash
# The part of bench.sh that measures how soon each key has all its copies again when a node stays away. Sourced.

kill_one() {
    scripts/cluster.sh kill 2 --dir "$DIR" >/dev/null && scripts/cluster.sh wait dead 2 --dir "$DIR" >/dev/null ||
        die "the other nodes did not detect the failure of n2"
    [ -z "$HEAVY" ] || rm -r "$DIR/n2/data"
}

until_whole() {
    until "$BIN/kvcli" health >"$RESULTS/.health"; do
        [ ! -t 2 ] || printf '\r\033[K%s' "$(<"$RESULTS/.health")" >&2
        sleep 0.2
    done
    [ ! -t 2 ] || echo >&2
}

measure_copies() {
    [ -z "$HEAVY" ] || "$BIN/kvcli" node weight n2 16 >/dev/null 2>&1 || die "could not increase the weight of n2"
    bench --load ${HEAVY:+--in-order} --value-size "$VALUE_SIZE" --clients 16 --pipeline 16 --ops 1 >/dev/null
    until_whole
    fact "n2 has on its disk" MiB "$(du -sm "$DIR/n2" | cut -f1)"
    beside_load "n2 is dead, until every key has 3 replicas again" kill_one until_whole
}
