#!/usr/bin/env bash
# No script in this folder runs a single seed. Any change of the protocol changes what a seed does, so such a case would go on
# passing without its fix. A seed may be pinned only in planted_bugs.txt, whose test proves that the run fails with the bug.
# make test
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=cases.sh
. tests/sim/cases.sh

# pins_no_seed FILE...: fails on each command that has --seed, but neither several --seeds nor a --scenario.
pins_no_seed() {
    awk '/^[ \t]*#/ { next }
        { command = command $0 }
        sub(/\\$/, "", command) { next }
        { $0 = command " "; command = ""; gsub(/--seeds[ =]+1[ ;)]/, "") }
        /--seed[ =]/ && !/--seeds[ =]/ && !/--scenario[ =]/ {
            print FILENAME ":" FNR ": this case pins one seed; write a scenario, and plant a bug that undoes the fix" \
                " (docs/internals/testing.md#planted-bugs)"
            found = 1
        }
        END { exit found }' "$@"
}

accepts() { printf '%s\n' "$@" | pins_no_seed -; }
refuses() { [[ $(accepts "$@") == *'pins one seed'* ]] && ! accepts "$@"; }

scripts=()
for script in tests/sim/*.sh; do
    [[ $script = */@(pinned_seeds|planted_bugs)_test.sh ]] || scripts+=("$script")
done

echo 1..6
case_of "no script pins a seed" pins_no_seed "${scripts[@]}"
case_of "the check refuses a single seed" refuses 'bank --seed 1262 --nodes 0'
case_of "the check refuses a range of one seed" refuses 'bank --seed=1262 --seeds 1'
case_of "the check refuses a seed on a continued line" refuses $'swarm \\' '--seed 7'
case_of "the check accepts a range of seeds" accepts $'swarm --seed 7 \\' '--seeds 10'
case_of "the check accepts the seed of a scenario" accepts 'kvsim --scenario paused_twice --seed 2'
