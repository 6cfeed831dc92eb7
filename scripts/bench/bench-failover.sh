#!/usr/bin/env bash
# The released name of `scripts/bench.sh failover`.
exec "$(dirname "$0")/../bench.sh" failover "$@"
