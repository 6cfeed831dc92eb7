#!/usr/bin/env bash
# The kvcli of the previous release shares locks with today's, although it knows neither the published TTL nor the queue.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../release.sh
. "$(dirname "$0")/../release.sh"

use_release "two releases share locks" previous kvd kvcli
cluster_programs kvd
up shared --nodes 3
cd "$TMP" || die "there is a folder"

exits "the old kvcli respects a new holder" 121 'held by .* pid [0-9]+ ttl_ms=600000' \
    kvcli lock --ttl 600 one -- "$OLD/kvcli" lock -v --wait 0 one -- true
exits "and the new one an old holder" 121 'held by .* pid [0-9]+$' \
    "$OLD/kvcli" lock --ttl 600 one -- kvcli lock -v --wait 0 one -- true

take_turns() {
    for _ in {1..10}; do
        "$1" lock --ttl 600 turns -- sh -c 'echo "$KV_LOCK_TOKEN in" >>log; sleep 0.01; echo "$KV_LOCK_TOKEN out" >>log' || return
    done
}
pids=()
for program in kvcli "$OLD/kvcli" kvcli "$OLD/kvcli" kvcli; do
    start_job take_turns "$program"
    pids+=("$job")
done
for pid in "${pids[@]}"; do wait "$pid" || die "a contender has had its turns"; done
equals "50 turns never overlap, and their tokens grow" "100 $(sort --unique log)" "$(lines_of log) $(cat log)"
done_testing
