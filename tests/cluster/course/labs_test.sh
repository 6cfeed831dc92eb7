#!/usr/bin/env bash
# Exercises 1 to 4 of docs/course/labs.md, done as typed: what comes is what the page with the answers shows, which has them all.
# modes: none
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../pages.sh
. "$(dirname "$0")/../pages.sh"

# Each command with the number of its exercise.
commands_of() {
    lines_of "$1" | sed -E 's/ +# .*//' |
        awk '$1 == "H" { exercise = $3 ~ "^[0-9]" ? $3 : exercise == "" || exercise == "begin" ? "begin" : "none" }
            /^[PC] / && exercise != "none" { print exercise, substr($0, 3) }' | sort -u
}
lacks "no exercise has a command that the answers have not" -vxF "$(commands_of "$TOP/docs/course/answers.md")" \
    commands_of "$TOP/docs/course/labs.md"

open_home
follow "$TOP/docs/course/answers.md" 1 4
done_testing
