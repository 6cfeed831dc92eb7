#!/usr/bin/env bash
# The assignments in a real browser: the page, and the equality of its marks with those of the command line.
# KV_ASSIGNMENTS chooses the assignments to compare. KV_PICTURES=DIR saves screenshots.
# modes: none
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

build=${KV_BIN%/*}
browser=$(command -v chromium || command -v chromium-browser)
if [ -z "$browser" ] || [ ! -e "$build/node/node_modules/playwright-core" ] || [ ! -d "$TOP/build/sources/protobuf-c" ] ||
    ! hash mkdocs npm llvm-ar-22 2>/dev/null; then
    skip "the editor" "scripts/deps.sh installs what it needs, with --web, with --playground and with --site"
    done_testing
fi
must flock "$build/playground.lock" env -u MAKEFLAGS -u MAKELEVEL make -s -j2 -C "$TOP" BUILD="${build#"$TOP"/}" playground-files editor-files lesson-files
must "$TOP/scripts/lab.sh" export "$TMP/starter"
must "$TMP/starter/scripts/manual/publish.py" "$build/playground" "$TMP/site"
equals "the lock file names no registry" 0 "$(grep -c '"resolved"' "$TOP/src/course/editor/package-lock.json")"

must python3 -B "$TMP/starter/scripts/lab/browser_files.py" "$TMP/course.json"
check "the page's Python files all come from the students' repository" cmp "$TMP/course.json" "$TMP/site/editor/course.json"
must mkdir "$TMP/starter/build"
must ln -s "$TOP/build/sources" "$TMP/starter/build/"
links() { env -u MAKEFLAGS -u MAKELEVEL make --dry-run --always-make -C "$1" editor-files | grep -E 'libgureum\.a'; }
equals "so do the objects of its WebAssembly modules" "$(links "$TOP" || echo none)" "$(links "$TMP/starter")"
lacks "no file names a solution or a list of mistakes" '' grep -rlE '/solution\.(c|py)|(mistakes|lazy)\.txt|mistake: [a-z]+_' "$TMP/site/editor"

cp "$TOP"/tests/gate/{browser,editor,lesson}.mjs "$TOP/src/course/quorum/python/solution.py" "$TMP/"
cp "$TOP/src/course/raft/python/solution.py" "$TMP/raft-solution.py"
cp "$TOP/src/course/dynamo/python/solution.py" "$TMP/dynamo-solution.py"
ln -s "$build/node/node_modules" "$TMP/node_modules"
in_browser() { KV_LONG=1 tap node "$TMP/editor.mjs" "$browser" "$TMP/site" "$@"; }
in_browser layout "${KV_PICTURES:-}"
for case in page versions storage; do in_browser "$case" "${KV_PICTURES:-}"; done
KV_PHONE=1 in_browser phone "${KV_PICTURES:-}"
in_browser faults
in_browser raft "${KV_PICTURES:-}"
in_browser dynamo "${KV_PICTURES:-}"
for name in ${KV_ASSIGNMENTS-$(basename -s .wasm "$TMP"/site/editor/*.wasm)}; do
    must env PYTHONPATH="$TOP/scripts/lab" python3 -B "$TOP/tests/cluster/course/editor_cases.py" "${build#"$TOP"/}" "$TMP" "$name"
    KV_ASSIGNMENT=$name in_browser marks
done
done_testing
