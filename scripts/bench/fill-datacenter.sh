#!/usr/bin/env bash
# The released name of `scripts/bench.sh fill-datacenter`.
exec "$(dirname "$0")/../bench.sh" fill-datacenter "$@"
