#!/usr/bin/env bash
# The first page of the site and of the gateway, the playground and the editor work in Firefox. KV_PICTURES=DIR saves screenshots.
# modes: none
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

build=${KV_BIN%/*}
browser=$(command -v firefox-esr || command -v firefox)
if [ -z "$browser" ] || [ ! -e "$build/node/node_modules/puppeteer-core" ] || [ ! -d "$TOP/build/sources/protobuf-c" ] ||
    ! hash mkdocs npm llvm-ar-22 2>/dev/null; then
    skip "the pages in Firefox" "scripts/deps.sh installs what it needs, with --firefox, with --web, with --playground and with --site"
    done_testing
fi
must flock "$build/playground.lock" env -u MAKEFLAGS -u MAKELEVEL make -s -j2 -C "$TOP" BUILD="${build#"$TOP"/}" playground-files editor-files lesson-files
must "$TOP/scripts/manual/publish.py" "$build/playground" "$TMP/site"
cp "$TOP"/tests/gate/{browser,firefox,lesson}.mjs "$TOP/src/course/quorum/python/solution.py" "$TMP/"
ln -s "$build/node/node_modules" "$TMP/node_modules"
in_firefox() { tap node "$TMP/firefox.mjs" "$browser" "$@" "${KV_PICTURES:-}"; }

for case in lesson playground editor; do in_firefox "$TMP/site" "$case"; done
up firefox
in_firefox "$(sed -n 's/^In a browser: //p' "$TMP/firefox.up")" lesson
done_testing
