#!/usr/bin/env bash
# The benchmark of a store that is larger than its cache runs all its jobs, beside Kvrocks if that is installed.
# modes: none
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

export KVD_ARGS='--purge-interval 1 --lab-grace 5'
exits "the benchmark prints every job" 0 'ours: load +[1-9].*ours: restart .*ours: list ten .*ours: keys expire .*ours: gets .*ours: tables +[1-9]' \
    "$TOP/scripts/bench.sh" storage "$KV_BIN" --records 20000 --memory 1 --expiring 100 --requests 1000 --dir "$TMP"
exits "the benchmark of loads compares two builds" 0 'ratio of load, s of CPU +[0-9].*ratio of restart after a kill' \
    "$TOP/scripts/bench.sh" loading "$KV_BIN" --baseline "$KV_BIN" --records 200 --value-size 50000 --rounds 1 --only restart --dir "$TMP"
exits "the benchmark of puts compares a node with the index and one without" 0 'new keys: with index over without +[0-9]' \
    "$TOP/scripts/bench.sh" index "$KV_BIN" --records 20000 --memory 1 --rounds 1 --seconds 1 --dir "$TMP"
done_testing
