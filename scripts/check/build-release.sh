#!/usr/bin/env bash
# Builds programs of a released commit, for the tests that mix releases.
set -euo pipefail
cd "$(dirname "$0")/../.."

PREVIOUS=b3840b5b

usage() {
    cat <<TEXT
usage: scripts/check/build-release.sh BUILD COMMIT PROGRAM...

Builds the programs of COMMIT below the directory BUILD, and prints their directory. The COMMIT "previous" is the latest
release, $PREVIOUS. In a clone without the commit, the script builds and prints nothing.

If ccache is installed, all checkouts share the objects, so only the first build on a machine compiles them.
TEXT
}
[ "${1:-}" != --help ] || { usage; exit; }
[ $# -ge 3 ] || { usage >&2; exit 2; }

commit=${2/#previous/$PREVIOUS}
tree=$(realpath -m "$1/$commit")
shift 2
git cat-file -e "$commit^{commit}" 2>/dev/null || exit 0

# Tests that run in parallel share one build.
mkdir -p "$tree"
exec {lock}>"$tree.lock"
flock "$lock"
if [ ! -e "$tree/unpacked" ]; then
    git archive "$commit" | tar -x -C "$tree"
    [ ! -e .deps ] || ln -sfn "$PWD/.deps" "$tree/.deps"
    touch "$tree/unpacked"
fi
# Old Makefiles know no cache, so it becomes part of CC. The link keeps spaces in the checkout's path out of that variable.
ln -sfn "$PWD/scripts/check/ccache.sh" "$tree/ccache.sh"
# The build is hardly optimised, because that compiles faster. Without debug information, an object names no directory.
env -u MAKEFLAGS -u MAKELEVEL make -s -j"$(nproc)" -C "$tree" MODE=release BUILD=build CC="./ccache.sh ${CC:-gcc}" CCACHE= \
    CFLAGS='-Og -g0' WERROR=0 CI= "${@/#/build/release/}" >&2
echo "$tree/build/release"
