#!/usr/bin/env bash
# The checker of the chaos test rejects wrong histories, and scripts/chaos.sh rejects wrong options.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

chaos() { "$TOP/scripts/chaos.sh" --build "$KV_BIN" --out "$TMP" "$@"; }

export PYTHONPATH=$TOP/scripts/chaos:$TOP/scripts/bench/careless
tap python3 -B "$TOP/tests/cluster/chaos_cases.py" "$KV_BIN/tests/cluster/chaos_check"
exits "a truncated history is refused" 2 malformed "$KV_BIN/tests/cluster/chaos_check" <<<'1 0 0'
exits "--help has examples" 0 'make chaos MINUTES=30' chaos --help
exits "an unknown fault is refused" 2 "'flood': expected some of kill," chaos --only flood
exits "a run without a duration is refused" 2 'minutes: expected a number' chaos --minutes 0
exits "a wrong --bin is named" 2 'kvd does not exist; --bin must name' chaos --bin "$TMP"
exits "a missing build is named" 2 "kvd does not exist; run 'make chaos'" chaos --build "$TMP"
exits "an existing directory is not overwritten" 2 'name a new directory' chaos
done_testing
