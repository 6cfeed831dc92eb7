#!/usr/bin/env bash
# The released name of `scripts/bench.sh dns-heartbeat`.
exec "$(dirname "$0")/../bench.sh" dns-heartbeat "$@"
