#!/usr/bin/env bash
# Absences of minutes to days under the limits that kvd has, on either side of each: ten minutes until a member is set aside,
# three days until it may not come back with its rows. Three seeds in a row are a crash, a cut and a pause.
# long
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=cases.sh
. tests/sim/cases.sh

away() { "${KV_BIN:?}/kvsim" --scenario away_for_days --seconds "$1" --seeds "$2" --quiet; }

echo "1..$((${KV_LONG:+2} + 3))"
case_of "five minutes" away 300 9
case_of "a quarter of an hour" away 900 9
case_of "three hours" away 10800 3
if [ -n "${KV_LONG:-}" ]; then
    case_of "three days" away 259200 6
    case_of "three days and an hour" away 262800 6
fi
