#!/usr/bin/env bash
# The page of `lab.sh run dynamo` in a real browser, with a finished and a half-finished file.
# KV_PICTURES=DIR saves screenshots.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../../../scripts/cluster/ports.sh
. "$TOP/scripts/cluster/ports.sh"

browser=$(command -v chromium || command -v chromium-browser)
node=${KV_BIN%/*}/node
if [ -z "$browser" ] || [ ! -e "$node/node_modules/playwright-core" ]; then
    skip "the page, in a browser" "no chromium, or no playwright-core; scripts/deps.sh --web installs them"
    done_testing
fi
free_range 65000 all_free {0..41} || die "there are free ports"
cd "$TMP" || die "there is a working directory"
cp "$TOP"/tests/gate/{browser,dynamo}.mjs .
ln -s "$node/node_modules" node_modules
must python3 -B "$TOP/src/course/dynamo/runtime/pack.py" dynamo-run.pyz
in_browser() { tap node dynamo.mjs "$browser" "http://127.0.0.1:$BASE/" "$1" "${KV_PICTURES:-}"; }

must "$TOP/scripts/lab.sh" start dynamo --stage 5 --file dynamo.py
must python3 dynamo-run.pyz up --base-port "$BASE"
in_browser contrast
must python3 dynamo-run.pyz clean

# This server returns a wrong value, and crashes when it restarts.
must "$TOP/scripts/lab.sh" start dynamo --stage 2 --file first.py
sed -i 's/return self.values.get(key, 0)/return 0/; s|= load(env)|= int("<b>old</b>") if env.disk_size() else {}|' first.py
must "$TOP/scripts/lab.sh" run dynamo --file first.py --base-port "$BASE"
in_browser halfFinished
must "$TOP/scripts/lab.sh" run dynamo clean
done_testing
