#!/usr/bin/env bash
# The released name of `scripts/bench.sh scripts`.
exec "$(dirname "$0")/../bench.sh" scripts "$@"
