#!/usr/bin/env bash
# Checks the Murphi models of this folder with Rumur, and prints the results as TAP.
set -euo pipefail
cd "$(dirname "$0")"
CCACHE_SH=$PWD/../../scripts/check/ccache.sh
# shellcheck source=scripts/check/output-cache.sh
. ../../scripts/check/output-cache.sh

usage() {
    cat <<'TEXT'
usage: tests/spec/check.sh [quick | long | MODEL [CONSTANT=VALUE...]]

Checks the models of consensus and commit exhaustively. docs/internals/specification.md describes them.

  quick   run the small bounds of tests/spec/checks.txt, with and without single rules (default)
  long    run the larger bounds, and the remaining rules
  MODEL   run ring_floor, ordered_writes, versions, commit, fence or leases once, and print the steps of a violation

The top of tests/spec/MODEL.m lists the constants, and the rules with their bugs.
A run with a BUG passes if it finds a history that is not linearizable, or that violates another property of its model.

examples:
  make spec
  make spec ARGS='ring_floor BUG=floor_lapses'
  make spec ARGS='ordered_writes ROUNDS=2'
TEXT
}

refuse() {
    echo "check.sh: $1" >&2
    exit 2
}

bugs_of() { sed -n '/^  Bug: enum/,/}/s/^    \([a-z]*_[a-z_]*\).*/\1/p' "$@"; }

check_setting() { # MODEL CONSTANT=VALUE
    local name=${2%%=*} value=${2#*=} constants
    constants=$(sed -nE 's/^  ([A-Z]+): [a-z0-9]+;.*/\1/p' "$1.m" | xargs)
    [[ " $constants " = *" $name "* ]] || refuse "$1 has no constant '$name'; its constants are: $constants"
    if [ "$name" = BUG ]; then
        [[ " none $(bugs_of "$1.m" | xargs) " = *" $value "* ]] || refuse "$1 has no bug '$value'; its bugs are: $(bugs_of "$1.m" | xargs)"
    else
        [[ $value =~ ^([0-9]|true|false)$ ]] || refuse "$name needs a digit, true or false, not '$value'"
    fi
}

# Generates the C source of the checker in the current directory. Only this source is cached, so the checker runs every time.
translate() {
    local key command=(rumur --quiet --threads 1 --deadlock-detection off --value-type int16_t --pack-state off --colour off
        --scalarset-schedules "$SCHEDULES" --output model.c model.m)
    key=$(cat - model.m <<<"$RUMUR_VERSION ${command[*]}" | output_key)
    restore_output "$key" model.c || { "${command[@]}" && store_output "$key" model.c; }
}

# explore DIR MODEL CONSTANT=VALUE...: leaves the checker's output in DIR/out, and succeeds if the outcome is the expected one.
explore() {
    local dir=$1 model=$2 setting optimise=-O1 expected='No error found'
    mkdir "$dir"
    cp "$model.m" "$dir/model.m"
    for setting in "${@:3}"; do
        check_setting "$model" "$setting"
        sed -i -E "s/^(  ${setting%=*}): [a-z_0-9]+;/\1: ${setting#*=};/" "$dir/model.m"
        # A violation is found sooner than an optimised checker is compiled.
        [[ $setting != BUG=* || $setting = BUG=none ]] || optimise=-Og expected='not linearizable\|violation:'
    done
    # With relative names, the checker has the same source and the same cached object in every run.
    (
        cd "$dir" && translate &&
            "$CCACHE_SH" cc -std=c11 $optimise -fwhole-program -DNDEBUG -c model.c && cc -o model model.o -lpthread && ./model
    ) >"$dir/out" 2>&1 || true
    grep -q "$expected" "$dir/out"
}

steps() { grep -E '^Rule |error|Assertion|invariant' "$1/out" | sed 's/^/# /'; }

# check NUMBER MODEL CONSTANT=VALUE...
check() {
    local dir=$WORK/$1 verdict=ok began=$SECONDS
    explore "$dir" "${@:2}" || verdict='not ok'
    echo "$verdict $1 - ${*:2} ($(grep -oE '[0-9]+ states,' "$dir/out" || echo 'no result,') $((SECONDS - began)) s)"
    [[ $verdict = ok && $SCHEDULES = off ]] || steps "$dir" || true
    [ "$verdict" != ok ] || touch "$dir.passed"
}

# check_names NUMBER: every rule of a model has a statement in that model, a run here and a planted bug, all under one name.
check_names() {
    local rule missing=''
    while read -r rule; do
        grep -qw "BUG=$rule" checks.txt && grep -qE "^    $rule,? +-- [A-Z]" ./*.m && grep -q "^$rule " ../sim/planted_bugs.txt ||
            missing+=" $rule"
    done < <(bugs_of ./*.m)
    echo "${missing:+not }ok $1 - each rule of a model has a statement, a run and a planted bug${missing:+:$missing}"
    [ -n "$missing" ] || touch "$WORK/$1.passed"
}

SCHEDULES=off # Without them the checker is faster, but a trace does not name the nodes consistently.
case ${1:-quick} in
--help | -h) usage; exit 0 ;;
quick | long) mapfile -t runs < <(sed -n "s/^${1:-quick} //p" checks.txt) ;;
*)
    [ -f "$1.m" ] || refuse "there is no model '$1'; see --help"
    runs=("$*") SCHEDULES=on
    ;;
esac
command -v rumur >/dev/null || refuse "rumur is not installed; run scripts/deps.sh --spec"
RUMUR_VERSION=$(rumur --version && sha256sum <"$(command -v rumur)")
WORK=$(mktemp -d)
trap 'rm -rf "$WORK"' EXIT

count=0
[ "${1:-quick}" != quick ] || check_names $((++count))
for run in "${runs[@]}"; do
    while [ "$(jobs -rp | wc -l)" -ge "$(nproc)" ]; do wait -n || true; done
    count=$((count + 1))
    read -ra words <<<"$run"
    check $count "${words[@]}" &
done
wait
echo "1..$count"
[ "$(find "$WORK" -name '*.passed' | wc -l)" = $count ]
