#!/usr/bin/env bash
# README.md and the pages under docs/, followed as typed: every command works and prints what the page says. Other tests follow
# the reference (gate_page_test.sh), the exercises (labs_test.sh) and the deployment (deploy_test.sh).
# modes: release
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../pages.sh
. "$(dirname "$0")/../pages.sh"

open_home
# Ring changes across a slow link take two minutes, and the benchmarks five. scripts_test.sh runs those in a short form.
slow=(! -path '*/operating/datacenters.md' ! -name benchmarks.md)
[ -z "${KV_LONG:-}" ] || slow=()
mapfile -t pages < <(find "$TOP/docs" -name '*.md' ! -path "$TOP/docs/reference/*" ! -name labs.md ! -name answers.md ! -name deploy.md \
    "${slow[@]}" | sort)
follow_each "$TOP/README.md" "${pages[@]}"
exceptions_are_needed
written_in_full "$TOP"/README.md "$TOP"/docs/{operating,course}/*.md
done_testing
