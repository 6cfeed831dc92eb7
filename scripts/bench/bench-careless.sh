# shellcheck shell=bash
# The part of bench.sh that measures how careless clients affect a well-behaved client of the same gateway. Sourced.

# run_careless OPTION...: of careless/run.py. The gateways take the ports of a ninth node, which this cluster lacks.
run_careless() {
    local name wait_ms peak_mib problem
    python3 scripts/bench/careless/run.py "$BIN/kvgate" $((NODE_BASE + 108)) --only "$ONLY" "$@" >"$RESULTS/.careless" ||
        die "the careless clients could not be run"
    while IFS=$'\t' read -r name wait_ms peak_mib _ problem; do
        [ "$problem" = ok ] || die "$name: $problem"
        fact "$name" "ms longest GET, MiB peak memory" "$wait_ms" "$peak_mib"
    done <"$RESULTS/.careless"
}

measure_careless() {
    nodes_up "$BIN" "$DIR" --nodes 3 --sync "$SYNC"
    run_careless
    scripts/cluster.sh clean --dir "$DIR" >/dev/null
    nodes_up "$BIN" "$DIR" --nodes 3 --sync "$SYNC" --secure
    scripts/keys.sh client limited --role write --prefix app/ --dir "$DIR/keys" >/dev/null
    run_careless --certificate "$DIR/keys/limited"
}
