#!/usr/bin/env bash
# A new data centre with three replicas is filled with about one copy of the data across the link.
# modes: none
# shellcheck disable=SC2154 # lib.sh sets out
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

exits "the benchmark runs" 0 'ratio +[0-9.]+' "$TOP/scripts/bench.sh" fill-datacenter "$KV_BIN" --records 20000 --dir "$TMP"
read -r ratio <<<"${out#*ratio }"
between "bytes across the link, relative to the data" 1 "$ratio" 1.3
done_testing
