#!/usr/bin/env bash
# The manual still uses this name for `scripts/bench.sh collections`.
exec "$(dirname "$0")/../bench.sh" collections "$@"
