#!/usr/bin/env bash
# README.md and the recipes, followed as typed: every command works and prints what the page says. KV_LONG=1 adds the other
# pages under docs/, and arguments such as docs/locks.md select only those pages. Other tests follow the reference
# (gate_page_test.sh), the exercises (labs_test.sh) and the deployment (deploy_test.sh, invite_test.sh).
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../pages.sh
. "$(dirname "$0")/../pages.sh"

open_home
if [ $# -gt 0 ]; then
    follow_each "${@/#/$TOP/}"
    done_testing
fi
pages=("$TOP/docs/recipes.md")
[ -z "${KV_LONG:-}" ] || mapfile -t pages < <(find "$TOP/docs" -name '*.md' ! -path "$TOP/docs/reference/*" \
    ! -name labs.md ! -name answers.md ! -name systemd.md | sort)
follow_each "$TOP/README.md" "${pages[@]}"
exceptions_are_needed
written_in_full "$TOP"/README.md "$TOP"/docs/{operating,course}/*.md
done_testing
