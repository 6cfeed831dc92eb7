#!/usr/bin/env bash
# No sentence of the first web page contradicts its clusters or its figures. The test needs neither a cluster nor a browser.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

if ! hash node 2>/dev/null; then
    skip "the lesson's sentences" "no Node.js; scripts/deps.sh --web installs it"
    done_testing
fi
exits "the lesson's sentences are true in every state" 0 'fail 0' node --test "$TOP/tests/gate/story.mjs"
done_testing
