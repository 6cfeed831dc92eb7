#!/usr/bin/env bash
# Ranges, levels, consistent listings and the states of a prefix, over HTTP and in Python, and the recipe that uses them.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=python.sh
. "$(dirname "$0")/python.sh"
# shellcheck source-path=SCRIPTDIR source=../pages.sh
. "$(dirname "$0")/../pages.sh"

up prefixes --nodes 3
use_python
tap "$PYTHON" "$HERE/typed.py" "$TOP/docs/recipes.md"
check "the recipe has at most 22 lines" test "$(block_with "$TOP/docs/recipes.md" 'import gureum' | wc -l)" -le 22
cases ranges
cases planner
cases states
done_testing
