#!/usr/bin/env bash
# The released name of `scripts/bench.sh dns-large`.
exec "$(dirname "$0")/../bench.sh" dns-large "$@"
