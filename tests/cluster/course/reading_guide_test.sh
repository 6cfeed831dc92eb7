#!/usr/bin/env bash
# Each section of docs/internals/dynamo.md begins with a header, and each file in its lists defines the functions named beside it.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

guide=$TOP/docs/internals/dynamo.md
lacks "each section begins with a link to a header" '' awk -v RS= '
    heading && !/^\[`[a-z_\/]+\.h`\]/ { print heading }
    { heading = /^## / ? $0 : "" }' "$guide"

undefined_functions() {
    local item file name
    while read -r item; do
        file=$(grep -oP '\(\.\./\.\./\Ksrc/[^)]+' <<<"$item")
        while read -r name; do
            grep -qE "^[a-z].*[ *]$name\(" "$TOP/$file" || echo "$file: $name"
        done < <(grep -oP '`\K\w+(?=\(\)`)' <<<"$item")
    done < <(sed -z 's/\n  / /g' "$guide" | grep '^- \[')
}
lacks "each listed file defines its functions" '' undefined_functions
check "the section on hinted handoff links the file that delivers a hint" grep -qF \
    "$(cd "$TOP" && grep -l 'flags = WRITE_HANDOFF' src/server/repair/*.c)" <(sed -n '/^## 4\.6/,/^## 4\.7/p' "$guide")
done_testing
