#!/usr/bin/env bash
# The released name of `scripts/bench.sh batches`.
exec "$(dirname "$0")/../bench.sh" batches "$@"
