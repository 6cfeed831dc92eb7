#!/usr/bin/env bash
# Four correct stores for the assignment dynamo score 100 under 50 seeds with KV_LONG=1, and otherwise under 2.
# modes: none
# long
# time-limit: 14400
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

BUILD=$(realpath --relative-to="$TOP" "$KV_BIN/..")
REFERENCES=("$TOP/src/course/dynamo/python/solution.py" "$TOP/tests/cluster/course/dynamo/second_solution.py")
for design in append_only forwarding; do
    grep -hv '^from solution import' "${REFERENCES[0]}" "$TOP/tests/cluster/course/dynamo/$design.py" >"$TMP/$design.py"
    REFERENCES+=("$TMP/$design.py")
done
[ -n "${KV_LONG:-}" ] && seeds=50 || seeds=2
for reference in "${REFERENCES[@]}"; do
    for ((first = 1; first <= seeds; first += 2)); do
        tap env PYTHONPATH="$TOP/scripts/lab" python3 -B "$TOP/tests/cluster/course/dynamo_seeds.py" "$BUILD" "$reference" "$first" $((first + 1))
    done
done
done_testing
