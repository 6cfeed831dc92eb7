#!/usr/bin/env bash
# The manual still uses this name for `scripts/bench.sh join-reads`.
exec "$(dirname "$0")/../bench.sh" join-reads "$@"
