#!/usr/bin/env bash
# Both references of the assignment dynamo pass every stage.
# long
# shellcheck source-path=SCRIPTDIR source=dynamo/grade.sh
. "$(dirname "$0")/dynamo/grade.sh"

REFERENCES=("$TOP/src/course/dynamo/python/solution.py" "$TOP/tests/cluster/course/dynamo/second_solution.py")
STAGE_CPU_SECONDS=20

failures() { jq -r '.compile_error // (.stages[].checks[] | select(.status == "failed") | .name, .message)' <<<"$out"; }

for reference in "${REFERENCES[@]}"; do
    name=${reference##*/}
    cp "$reference" "$name"
    for stage in 1 2 3 4 5 6; do
        grade --file "$name" --stage "$stage" --secret 'a secret' --json
        equals "$name passes stage $stage" 100 "$(jq .score <<<"$out")$(failures)"
        check "in $(jq .cpu_seconds <<<"$out") s of CPU time" jq -e ".cpu_seconds <= $STAGE_CPU_SECONDS * $PATIENCE" <<<"$out"
    done
    check "its peers need more kinds of message and more lines than its hub" \
        jq -e '.contrast | .peers.kinds > .hub.kinds and .hub.kinds > .server.kinds and .peers.lines > .hub.lines' <<<"$out"
    check "its disks fill again, at a price in messages" jq -e '.contrast | .peers.lost_disks == 100 and .peers.idle > .hub.idle' <<<"$out"
done
check "the picture is well-formed" python3 -c 'import xml.dom.minidom as x; x.parse("solution-contrast.svg")'
done_testing
