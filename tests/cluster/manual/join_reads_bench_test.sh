#!/usr/bin/env bash
# The benchmark of reads after a join runs until the rewrites have ended.
# modes: none
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

exits "the benchmark prints three measurements and the rewrites" 0 '(join +[1-9][0-9.]* [1-9].*){3}background rewrites +[1-9]' \
    "$TOP/scripts/bench.sh" join-reads "$KV_BIN" --records 10000 --dir "$TMP"
done_testing
