#!/usr/bin/env bash
# The simulator finds every planted bug, in the kind of run that planted_bugs.txt names for it. The recorded seed comes first. Any
# change of the protocol changes what a seed does, so a search follows if that seed misses.
#
# With --record, the script stores the seeds that it has found. `make mutants` runs it in that way.
set -euo pipefail
cd "$(dirname "$0")/../.."
BUILD=$(realpath -m --relative-to=. "${KV_BIN:?}/..")
KVSIM=$BUILD/mutants/kvsim
TABLE=tests/sim/planted_bugs.txt
SEARCHED_SEEDS=200
ABORTED=134
ACTION=${1:-}
# shellcheck source-path=SCRIPTDIR source=cases.sh
. tests/sim/cases.sh

ulimit -c 0
env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL make -s -j2 MODE=mutants BUILD="$BUILD" "$KVSIM" >/dev/null

# exposes BUG OPTION...: the run violates an invariant or an assertion with the bug, and passes without it.
exposes() {
    local status=0
    "$KVSIM" --quiet --bug "$@" >/dev/null || status=$?
    [[ $status = 1 || $status = "$ABORTED" ]] && "$KVSIM" --quiet "${@:2}"
}

is_found() {
    local bug=$1 row seed
    if ! read -ra row < <(grep "^$bug " $TABLE); then
        "$KVSIM" mutants "$bug" && return 0
        escaped=$((escaped + 1))
        return 1
    fi
    for seed in "${row[1]}" $(seq $SEARCHED_SEEDS); do
        exposes "$bug" --seed "$seed" "${row[@]:2}" || continue
        [ "$ACTION" != --record ] || sed -i "s/^$bug .*/$(printf '%-32s %3d' "$bug" "$seed")  ${row[*]:2}/" $TABLE
        return 0
    done
    echo "none of $SEARCHED_SEEDS seeds exposes the bug: $KVSIM --bug $bug ${row[*]:2}"
    escaped=$((escaped + 1))
    return 1
}

escaped=0
mapfile -t bugs < <(sed -n 's/^    X(\([a-z_0-9]*\),.*/\1/p' src/base/mutant_table.h)
echo "1..${#bugs[@]}"
for bug in "${bugs[@]}"; do
    case_of "$bug" is_found "$bug"
done
[[ ${#bugs[@]} -gt 0 && $escaped = 0 ]]
