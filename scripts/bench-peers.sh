#!/usr/bin/env bash
# The released name of `scripts/bench.sh peers`.
exec "$(dirname "$0")/bench.sh" peers "$@"
