#!/usr/bin/env bash
# The benchmark of causal puts and counter additions runs, and none of its operations fails.
# modes: none
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

exits "the benchmark prints both ratios" 0 'causal over put +[0-9.]+ .*counter over put +[0-9.]+ ' \
    "$TOP/scripts/bench.sh" mergeable --nodes 3 --records 500 --clients 2 --pipeline 4 --seconds 0.3 --rounds 1 \
    --dir "$TMP/bench" "$KV_BIN"
exits "a history of counter additions is refused" 2 'records only puts and gets' kvbench --workload counter --history "$TMP/history"
done_testing
