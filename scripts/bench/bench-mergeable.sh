#!/usr/bin/env bash
# The released name of `scripts/bench.sh mergeable`.
exec "$(dirname "$0")/../bench.sh" mergeable "$@"
