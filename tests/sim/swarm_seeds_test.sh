#!/usr/bin/env bash
# Many more seeds of the swarm workload, in two processes. KV_SEED=N begins with another seed.
# long
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=cases.sh
. tests/sim/cases.sh

first=${KV_SEED:-10000}
[ -n "${KV_LONG:-}" ] && each=5000 || each=150

both_halves() {
    printf '%s\n' "$first" $((first + each)) |
        xargs -P 2 -n 1 "${KV_BIN:?}/kvsim" --workload swarm --nodes 0 --quiet --seeds "$each" --seed
}

echo 1..1
case_of "$((2 * each)) seeds from $first" both_halves
