#!/usr/bin/env bash
# The benchmark of the Python package runs every row against both libraries.
# modes: none
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

if python=$(python_with redis.asyncio); then
    exits "the benchmark runs" 0 'ratio of get, 100 B, 1 thread +[0-9.]+ .*ratio of get of 100 keys, 16 tasks +[0-9.]+ ' \
        "$TOP/scripts/bench.sh" python "$KV_BIN" --interpreter "$python" --rounds 1 --seconds 0.1 --dir "$TMP/bench"
else
    skip "the benchmark runs" "it needs python3-redis"
fi
done_testing
