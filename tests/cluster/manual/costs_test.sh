#!/usr/bin/env bash
# No operation of libkv costs more than the manual says. With KV_LONG=1, valgrind counts the instructions too, and `make costs` must
# notice a rise.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

costs() { TMPDIR=$TMP "$TOP/scripts/costs/main.py" "$KV_BIN" "$@"; }

exits "no operation of libkv costs more than recorded" 0 'No cost has risen' costs "$(sized --quick --only=operations)"
if [[ $out = *'not compared'* ]]; then
    skip "the instructions" "they were not recorded for this compiler on $(uname -m)"
    done_testing
fi

[ -n "${KV_LONG:-}" ] || done_testing

# This page records one message less for a put, and ten elevenths of the instructions that a get has just taken.
get_instructions=$(awk -F' *[|] *' '$2 == "get" { gsub(",", ""); print int($6 / 1.1) }' <<<"$out")
awk -F' [|] ' -v OFS=' | ' -v get="$get_instructions |" '$1 == "| put" { $2-- } $1 == "| get" { $5 = get } 1' \
    "$TOP/docs/benchmarks.md" >"$TMP/cheaper.md"
exits "one more message fails" 1 'put: the messages rose from 5 to 6' costs --only operations --page "$TMP/cheaper.md"
matches "a tenth more instructions fail" 'get: the instructions rose' "$out"
equals "the other rows pass" 2 "$(grep -c ' rose from ' <<<"$out")"
done_testing
