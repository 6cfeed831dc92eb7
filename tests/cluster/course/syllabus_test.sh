#!/usr/bin/env bash
# The hours of docs/course/syllabus.md add up, and it sets each exercise after the prerequisites in docs/course/answers.md.
# modes: none
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

syllabus=$TOP/docs/course/syllabus.md
weeks_of() { sed -n "/^## A course of $1 weeks/,/^## /p" "$syllabus" | grep '^| [0-9]'; }
weeks() { weeks_of fifteen; }

read -r class reading work < <(weeks | awk -F '|' '{ class += $6; reading += $7; work += $8 } END { print class, reading, work }')
equals "the totals are the sums of the weeks" "| total | | | | $class | $reading | $work |" "$(grep '^| total' "$syllabus")"
equals "the introduction has the same hours" "$((class + reading + work)) hours: $class in class and $((reading + work)) at home" \
    "$(grep -o '[0-9]* hours: .* at home' "$syllabus")"

order=$(weeks | cut -d '|' -f 4 | grep -oE '[0-9]+')
equals "each exercise is set once" "$(grep -Po '^## \K[0-9]+' "$TOP/docs/course/labs.md")" "$(sort -n <<<"$order")"
short_order=$(weeks_of six | grep -oP 'labs.md#\K[0-9]+')
equals "each of the six weeks has one exercise" 6 "$(wc -l <<<"$short_order")"
for order in "$order" "$short_order"; do
    for exercise in $order; do
        equals "exercise $exercise follows its prerequisites" '' \
            "$(grep "^| $exercise\. " "$TOP/docs/course/answers.md" | cut -d '|' -f 4 | grep -oE '[0-9]+' | grep -vxFf <(sed "/^$exercise$/q" <<<"$order"))"
    done
done
done_testing
