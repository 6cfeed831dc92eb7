#!/usr/bin/env bash
# The released name of `scripts/bench.sh ordering`.
exec "$(dirname "$0")/../bench.sh" ordering "$@"
