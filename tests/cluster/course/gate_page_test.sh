#!/usr/bin/env bash
# The pages of docs/reference/, followed as typed. site_test.sh compares their lists of options and commands with the programs.
# modes: none
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../pages.sh
. "$(dirname "$0")/../pages.sh"

NOT_TYPED=()
python=$(for p in python3 /usr/bin/python3; do "$p" -c 'import redis' 2>/dev/null && echo "$p" && break; done)
[ -n "$python" ] || NOT_TYPED+=('python3 *|python3-redis is not installed')
python3() { "$python" "$@"; }

open_home
follow_each "$TOP"/docs/reference/*.md
exceptions_are_needed

done_testing
