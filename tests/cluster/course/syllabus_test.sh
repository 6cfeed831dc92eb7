#!/usr/bin/env bash
# The hours of the fifteen weeks add up, each of the six weeks is complete, and both courses set each exercise after the
# prerequisites in docs/course/answers.md.
# modes: none
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

syllabus=$TOP/docs/course/fifteen-weeks.md six=$TOP/docs/course/syllabus.md
weeks() { grep '^| [0-9]' "$syllabus"; }

read -r class reading work < <(weeks | awk -F '|' '{ class += 3; reading += $6; work += $7 } END { print class, reading, work }')
equals "the totals are the sums of the weeks" "| total | | | | $reading | $work |" "$(grep '^| total' "$syllabus")"
equals "the introduction has the same hours" "$((class + reading + work)) hours: $class in class and $((reading + work)) at home" \
    "$(grep -o '[0-9]* hours: .* at home' "$syllabus")"

order=$(weeks | cut -d '|' -f 4 | grep -oE '[0-9]+')
equals "each exercise is set once" "$(grep -Po '^## \K[0-9]+' "$TOP/docs/course/labs.md")" "$(sort -n <<<"$order")"
short_order=$(grep -oP 'labs.md#\K[0-9]+' "$six")
equals "each of the six weeks has its goals, a reading, an exercise and a stage" \
    "$(printf 'Week %s Goals Reading Exercise Stage ' {1..6})" "$(grep -oP '^(## \KWeek \d|- \*\*\K\w+)' "$six" | tr '\n' ' ')"
equals "each of the assignment's questions has a model answer" \
    "$(sed -n '/^## Questions/,$p' "$TOP/docs/course/assignments/dynamo.md" | grep -oE '^[0-9]+\.')" \
    "$(sed -n '/^## The questions of/,/^#/p' "$TOP/docs/course/answers.md" | grep -oE '^[0-9]+\.')"
with_prerequisites() { grep "^| $1\. " "$TOP/docs/course/answers.md" | cut -d '|' -f 4 | cat <(echo "$1") - | grep -oE '[0-9]+'; }
for order in "$order" "$short_order"; do
    for exercise in $order; do
        lacks "exercise $exercise follows its prerequisites" -vxF "$(sed "/^$exercise$/q" <<<"$order")" with_prerequisites "$exercise"
    done
done
done_testing
