#!/usr/bin/env bash
# The assignment dynamo: its references pass, the solution of each stage fails the next, and every report has the picture.
# assignments_test.sh covers mistakes.txt and lazy.txt.
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

BUILD=$(realpath --relative-to="$TOP" "$KV_BIN/..")
REFERENCES=("$TOP/src/course/dynamo/python/solution.py" "$TOP/tests/cluster/course/dynamo/second_solution.py")
LAB=$TOP/scripts/lab.sh
STAGE_CPU_SECONDS=20
cd "$TMP" || exit

grade() { run "$LAB" grade dynamo --build "$BUILD" --time-factor "$PATIENCE" "$@"; }
failures() { jq -r '.compile_error // (.stages[].checks[] | select(.status == "failed") | .name, .message)' <<<"$out"; }

exits "it begins in Python" 0 'assignments/dynamo_api.py.*assignments/dynamo.py' "$LAB" start dynamo
exits "it has no version in C" 2 'only in Python' "$LAB" start dynamo --c
exits "it has six starting points" 2 'no starting point for stage 7' "$LAB" start dynamo --stage 7 --file seven.py
exits "and six stages" 2 'from 1 to 6' "$LAB" grade dynamo --build "$BUILD" --stage 7

points=(10 10 20 20 20 20) expected=(0 0 0 0 0 0)
for stage in 2 3 4 5 6; do
    must "$LAB" start dynamo --stage "$stage" --file "class/before$stage/dynamo.py"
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

sed 's/self.env.reply(request_id, round.row\[1\])/self.env.reply(request_id, 0)/' class/before5/dynamo.py >zero.py
grade --file zero.py --only any_node_dies
matches "a failure is shrunk to one key" '2\. Send a put of (k[0-9]+) to n.\..{1,12}3\. Send a get of k[0-9]+ to n.\.[^.]*A get has missed' "$out"
grade --file class/before5/dynamo.py --only most_nodes_die
matches "the diagram shows a request's lost messages" '<svg.*the node is down' "$(cat class/before5/dynamo-failure.html)"

sed 's/round.answered.add(sender)/round.answered.append(sender)/' class/before5/dynamo.py >raises.py
grade --file raises.py --only any_node_dies
matches "an exception has its steps and its line" '2\. Send a .*n. raised an exception.*AttributeError.*in on_answer at raises.py:' "$out"
matches "and a diagram with the message that caused it" '<svg.*answer.*raises AttributeError' "$(cat raises-failure.html)"

sed '/^class Hub/,$d' class/before2/dynamo.py >week1.py
grade --file week1.py --stage 1
matches "a stage needs only its own classes, and keeps its points" 'one server: 10 of 10 points.*Score of stage 1: 10 of 10$' "$out"
grade --file week1.py
matches "the stages ahead take one line each" 'does not define Hub.*a ring: 0 of 20 points \(for its failures, add --stage 3\).*Score: 10 of 100$' "$out"

rm -r class/before[356]
rm class/*/*.{svg,html}
exits "class marks it" 0 'Gradebook' "$LAB" class class --no-sandbox --secret 'a secret' --build "$BUILD" --out results
matches "with the points of the finished stages" '"before2",10,10.0,"[^,]*"before4",40,' "$(cat results/gradebook.csv)"
matches "and a picture in each report" '<svg.*Your hub.*Busiest node' "$(cat results/reports/before4/report.html)"
exits "class marks chosen stages" 0 'Gradebook' "$LAB" class class --stage 1-2 --no-sandbox --build "$BUILD" --out week2
matches "each in its column" '"dynamo stage 1","dynamo stage 2".*"before2",10,0,50.0,.*"before4",10,10,100.0,"skipped' "$(cat week2/gradebook.csv)"
matches "a report has those stages" 'dynamo: 20 of 20.*Your hub.*Stage 2, a hub' "$(cat week2/reports/before4/report.html)"
equals "and nothing that is not yet due" 0 "$(grep -cE 'Your peers<|[Ss]tage [3-6]' week2/reports/before4/report.html)"
exits "other assignments have no weekly stages" 2 'ring is marked as a whole' "$LAB" class class ring --stage 1 --out other
exits "a stage must exist" 2 'from 1 to 6' "$LAB" class class --stage 5-7 --out other
done_testing
