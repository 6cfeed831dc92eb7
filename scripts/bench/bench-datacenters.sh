#!/usr/bin/env bash
# The released name of `scripts/bench.sh datacenters`.
exec "$(dirname "$0")/../bench.sh" datacenters "$@"
