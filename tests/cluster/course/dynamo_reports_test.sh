#!/usr/bin/env bash
# The grader of the assignment dynamo explains failures and marks a class, and every report has the picture.
# long
# shellcheck source-path=SCRIPTDIR source=dynamo/grade.sh
. "$(dirname "$0")/dynamo/grade.sh"

for stage in 2 4 5; do start_before "$stage"; done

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

rm -r class/before5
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
