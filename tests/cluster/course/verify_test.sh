#!/usr/bin/env bash
# `lab.sh verify` on one assignment, so that CI notices a break in the marking. assignments_test.sh verifies all of them.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

run "$TOP/scripts/lab.sh" verify gossip --c --quick --time-factor "$PATIENCE" \
    --build "$(realpath --relative-to="$TOP" "$KV_BIN/..")"
equals "every claim about gossip holds" 0 "$status$(grep -v '^ok' <<<"$out")$err"
equals "each of the six functions was removed" 6 "$(grep -c 'the solution without .* does not pass' <<<"$out")"
matches "the random seeds fail a detector that never declares a death" \
    'unreliable_network fails the mistake never_declares_a_death' "$out"
done_testing
