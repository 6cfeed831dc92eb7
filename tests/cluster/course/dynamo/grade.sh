# shellcheck shell=bash
# What the tests of dynamo's grader share. Grading keeps one processor busy for minutes, so those tests are separate scripts.
# shellcheck source=tests/cluster/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/../../lib.sh"

BUILD=$(realpath --relative-to="$TOP" "$KV_BIN/..")
LAB=$TOP/scripts/lab.sh
cd "$TMP" || exit

grade() { run "$LAB" grade dynamo --build "$BUILD" --time-factor "$PATIENCE" "$@"; }
start_before() { must "$LAB" start dynamo --stage "$1" --file "class/before$1/dynamo.py"; }
