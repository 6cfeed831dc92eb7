#!/usr/bin/env bash
# Exercise 9 of docs/course/labs.md: see labs_test.sh.
# modes: none
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../pages.sh
. "$(dirname "$0")/../pages.sh"

NOT_TYPED=('xdg-open *|it opens a browser')
open_home
follow "$TOP/docs/course/answers.md" 9 9
done_testing
