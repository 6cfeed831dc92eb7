#!/usr/bin/env bash
# The benchmark of reads after a join runs until the rewrites have ended.
# modes: none
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

exits "the benchmark prints three measurements and the rewrites" 0 '(MGET +[1-9].*){3}[1-9][0-9]* background rewrites' \
    "$TOP/scripts/bench/bench-join-reads.sh" "$KV_BIN" 10000
done_testing
