#!/usr/bin/env bash
# Exercises 5 to 8, and 10 to 14 of docs/course/labs.md: see labs_test.sh.
# modes: none
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../pages.sh
. "$(dirname "$0")/../pages.sh"

NOT_TYPED=(
    'scripts/cluster.sh contrast|it takes minutes: contrast_test.sh'
    'xdg-open *|it opens a browser'
    'scripts/dns-primary.sh *|it needs Knot DNS'
    'printf *KV_DNS + 51*|so does this'
    'dig *KV_DNS + 52*|and this'
)
open_home
follow "$TOP/docs/course/answers.md" 5 8
follow "$TOP/docs/course/answers.md" 10 12
[ -z "${KV_LONG:-}" ] || follow "$TOP/docs/course/answers.md" 13 14
done_testing
