#!/usr/bin/env bash
# The manual's generated lists match the programs. With KV_LONG=1, its web site builds without a dead link, and the
# site works in a browser. KV_PICTURES=DIR saves screenshots.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

generate() { "$TOP/scripts/manual/generate.py" "$KV_BIN" "$@"; }
run generate --check
equals "the lists of options, commands and metrics are current" 0 "$status$out$err"

mkdir "$TMP/tree"
must cp -r "$TOP"/{README.md,docs} "$TMP/tree"
must ln -s "$TOP"/{src,include,proto,scripts,tests} "$TMP/tree"
pages=$TMP/tree/docs/reference
sed -i '/--evict-after/d; /`GETDEL`/d; /^| `hints_waiting` |/d' "$pages"/{options,commands,metrics}.md
exits "an outdated list fails the check" 1 'evict-after.*GETDEL.*hints_waiting.*run make manual' generate --check --pages "$pages"
must generate --pages "$pages"
check "the generator restores the lists" diff -r "$pages" "$TOP/docs/reference"
check "a command's row has its differences from Redis" grep -q '^| `DBSIZE` |.*INFO keyspace.*script cannot call' "$pages/commands.md"
mkdir -p "$TMP/misspelt/scripts"
must cp -r "$TOP/scripts/manual" "$TMP/misspelt/scripts"
printf '\nGETT\nIt differs.\n' >>"$TMP/misspelt/scripts/manual/redis-differences.txt"
exits "a difference of an unknown command is refused" 2 'names GETT' "$TMP/misspelt/scripts/manual/generate.py" "$KV_BIN"

[ -n "${KV_LONG:-}" ] || done_testing
check "the first page's figures of growth are current" "$TOP/scripts/manual/growth.py" --check "$KV_BIN"
build=${KV_BIN%/*}
if ! hash mkdocs npm llvm-ar-22 2>/dev/null || [ ! -d "$TOP/build/sources/protobuf-c" ]; then
    skip "the web site" "scripts/deps.sh --site and scripts/deps.sh --playground install what it needs"
    done_testing
fi
# playground_test.sh builds the same files.
must flock "$build/playground.lock" env -u MAKEFLAGS -u MAKELEVEL make -s -j2 -C "$TOP" BUILD="${build#"$TOP"/}" playground-files editor-files lesson-files
publish() { "$TOP/scripts/manual/publish.py" "$build/playground" "$@"; }
run publish "$TMP/site"
equals "the site has no dead link" 0 "$status$err"
lacks "no block of code or table has become a paragraph" '' grep -rE '<code>(text|c|python)$|```|\|---\|' "$TMP/site/docs" --include='*.html'
check "its search knows the pages" grep -q 'Can an acknowledged write be lost' "$TMP/site/search/search_index.json"
check "the syllabus links to the site's own playground" grep -q '\./playground/index.html#example=' "$TMP/site/docs/course/fifteen-weeks.html"
check "and to its own lesson" grep -q '<a href="../../index.html">lesson</a>' "$TMP/site/docs/course/syllabus.html"
check "which has the simulator" test -s "$TMP/site/playground/kvsim.wasm"
lacks "it has no answers or solutions" '' find "$TMP/site" -name 'answers*' -o -name 'solution*' -o -name 'mistakes*'
lacks "nor does its search name them" '' grep -rl 'course/answers\.html' "$TMP/site"
must "$TOP/scripts/lab.sh" export "$TMP/starter"
check "the students' repository builds its site" "$TMP/starter/scripts/manual/publish.py" "$build/playground" "$TMP/starter/site"
exits "an existing directory is not overwritten" 2 'already exists' publish "$TMP/site"

printf '\n[A](guarantees.md#no-such-section) [B](no-such-page.md)\n' >>"$TMP/tree/docs/limits.md"
echo '# New' >"$TMP/tree/docs/new.md"
exits "dead links and unlisted pages are reported" 1 'docs/new.md is missing.*#no-such-section is dead.*no-such-page.md is dead' \
    publish "$TMP/broken" --tree "$TMP/tree"

browser=$(command -v chromium || command -v chromium-browser)
if [ -z "$browser" ] || [ ! -e "$build/node/node_modules/axe-core" ]; then
    skip "the site in a browser" "no chromium, or no axe-core; scripts/deps.sh --web installs them"
    done_testing
fi
cp "$TOP"/tests/gate/{browser,lesson,site}.mjs "$TMP/"
ln -s "$build/node/node_modules" "$TMP/node_modules"
for case in lesson pace search wrongAddress accessibility; do tap node "$TMP/site.mjs" "$browser" "$TMP/site" "$case" "${KV_PICTURES:-}"; done
done_testing
