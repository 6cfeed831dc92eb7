#!/usr/bin/env bash
# Both references of the assignment dynamo score 100 under 200 seeds with KV_LONG=1, and otherwise under 2.
# modes: none
# long
# time-limit: 14400
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

BUILD=$(realpath --relative-to="$TOP" "$KV_BIN/..")
REFERENCES=("$TOP/src/course/dynamo/python/solution.py" "$TOP/tests/cluster/course/dynamo/second_solution.py")
[ -n "${KV_LONG:-}" ] && seeds=200 || seeds=2
for reference in "${REFERENCES[@]}"; do
    for ((first = 1; first <= seeds; first += 2)); do
        tap env PYTHONPATH="$TOP/scripts/lab" python3 -B "$TOP/tests/cluster/course/dynamo_seeds.py" "$BUILD" "$reference" "$first" $((first + 1))
    done
done
done_testing
