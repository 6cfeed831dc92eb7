#!/usr/bin/env bash
# Many clients of large values all succeed, and keep the throughput, the traffic and a node's memory within their bounds.
# modes: none
# alone
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

large_values() { "$TOP/scripts/bench.sh" large-values "$KV_BIN" --dir "$TMP/bench" "$@"; }

exits "an unknown row is refused" 2 'no row matches' large_values --only nothing
for size in 1 8; do
    exits "50 clients with values of $size MiB stay within the bounds" 0 \
        "put, $size MiB, 50 clients over 4 +[0-9.]+ .*get, $size MiB, a node's peak memory +[0-9]+ " large_values --only ", $size MiB"
done
done_testing
