#!/usr/bin/env bash
# The grader finds the right student and the right file in the downloads of learning platforms. Nothing is compiled.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

cd "$TMP" || die "there is a working directory"
PYTHONPATH=$TOP/scripts/lab tap python3 -B "$TOP/tests/cluster/course/download_cases.py"

lab() { "$TOP/scripts/lab.sh" "$@"; }
printf 'Name;Student ID\r\nStudent One;007\r\n' >roster.csv
exits "a roster gives the tickets of its ids" 0 "007,Student One,$(lab tickets --secret s 007)" lab tickets --secret s --roster roster.csv
exits "a file that is no archive is refused" 2 'cannot read roster.csv as a zip' lab class roster.csv --out results
done_testing
