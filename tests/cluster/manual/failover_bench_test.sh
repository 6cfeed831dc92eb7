#!/usr/bin/env bash
# The failover benchmark runs and prints its tables. KV_LONG=1 adds the parts that kill servers.
# modes: none
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "the failover benchmark" "redis-tools are not installed"; done_testing; }

bench() { "$TOP/scripts/bench.sh" failover --nodes 3 --dir "$TMP/bench" "$@" "$KV_BIN"; }

exits "an unknown part is refused" 2 "--parts: .* 'hot'" bench --parts hot
exits "the hot key is measured on both ports" 0 'plain ports +[0-9]+.*cluster ports +[0-9]+' bench --parts hot-key --seconds 1
if [ -n "${KV_LONG:-}" ]; then
    exits "the pauses are measured on Gureum and on Redis" 0 'Gureum, redis-py, sentinel +[0-9.]+ [0-9.]+ 0 .*redis-py, sentinel +[0-9.]+ [0-9.]+' \
        bench --parts 'gureum redis' --libraries redis-py --redis-timeout 2000
fi
done_testing
