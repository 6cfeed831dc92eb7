#!/usr/bin/env bash
# The benchmark of job queues runs against a baseline, each job runs once, and concurrent jobs share their commits.
# modes: none
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

[ -e "${KV_BIN%/*}/node/node_modules/bullmq" ] || { skip "job queues" "scripts/deps.sh --web installs them"; done_testing; }

exits "the benchmark prints its ratios" 0 'ratio of bull, .*ratio of bullmq, .*ratio of bee-queue, ' \
    "$TOP/scripts/bench.sh" queues --baseline "$KV_BIN" --jobs 200 --at-a-time 50 --rounds 1 --dir "$TMP/bench" "$KV_BIN"
note "$out"
equals "each queue needs less than one commit per job" 3 \
    "$(awk '/^[^ ]/ { side = $1 } side == "ours:" && $1 == "commits_per_job" && $2 < 1' <<<"$out" | wc -l)"
exits "the cost of large transactions is measured" 0 'MULTI +[1-9].*script +[1-9]' \
    "$TOP/scripts/bench.sh" transactions --rounds 1 --dir "$TMP/bench" "$KV_BIN"
done_testing
