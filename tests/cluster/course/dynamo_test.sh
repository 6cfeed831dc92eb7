#!/usr/bin/env bash
# The starting points of the assignment dynamo: each passes the earlier stages, and fails its own.
# assignments_test.sh covers mistakes.txt and lazy.txt.
# long
# shellcheck source-path=SCRIPTDIR source=dynamo/grade.sh
. "$(dirname "$0")/dynamo/grade.sh"

exits "it begins in Python" 0 'assignments/dynamo_api.py.*assignments/dynamo.py' "$LAB" start dynamo
exits "it has no version in C" 2 'only in Python' "$LAB" start dynamo --c
exits "it has six starting points" 2 'no starting point for stage 7' "$LAB" start dynamo --stage 7 --file seven.py
exits "and six stages" 2 'from 1 to 6' "$LAB" grade dynamo --build "$BUILD" --stage 7

points=(10 10 20 20 20 20) expected=(0 0 0 0 0 0)
for stage in 2 3 4 5 6; do
    start_before "$stage"
    expected[stage - 2]=${points[stage - 2]}
    grade --file "class/before$stage/dynamo.py" --json
    equals "the starting point of stage $stage earns the earlier stages, and nothing else" "${expected[*]}" \
        "$(jq -r '[.stages[].points] | join(" ")' <<<"$out")"
    equals "its score is the sum of its stages" "$(($(IFS=+ && echo "${expected[*]}")))" "$(jq .score <<<"$out")"
    cp <(jq .contrast <<<"$out") "contrast$stage.json"
done

matches "a starting point says what is solved, and keeps the explanations" 'before stage 6 are solved.*any that are down' \
    "$(cat class/before6/dynamo.py)"

# figure STAGE DESIGN ROW: from the starting point of that stage
figure() { jq ".$2.$3 // 0 | floor" "contrast$1.json"; }
equals "a design that is not written has no figures" '{}' "$(jq -c .hub contrast2.json)"
equals "the hub's death stops all puts" 0 "$(figure 3 hub first_down)"
matches "a ring loses a share" '^[6-9][0-9]$' "$(figure 4 peers first_down)"
equals "replicas lose none" 100 "$(figure 5 peers first_down)"
check "for more messages" test "$(figure 5 peers messages)" -gt "$(figure 5 hub messages)"
matches "a partition needs fallback nodes" '^[0-9]{2} 100$' "$(figure 5 peers partition) $(figure 6 peers partition)"
matches "whose price is stale gets" '^0 0 [1-9]' "$(figure 6 hub stale_gets) $(figure 5 peers stale_gets) $(figure 6 peers stale_gets)"
done_testing
