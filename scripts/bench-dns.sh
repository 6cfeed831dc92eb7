#!/usr/bin/env bash
# The released name of `scripts/bench.sh dns`.
exec "$(dirname "$0")/bench.sh" dns "$@"
