#!/usr/bin/env bash
# Builds programs of a released commit, for the tests that mix releases.
set -euo pipefail
cd "$(dirname "$0")/../.."

PREVIOUS=1bb7cb22

usage() {
    cat <<TEXT
usage: scripts/check/build-release.sh BUILD COMMIT PROGRAM...

Builds the programs of COMMIT below the directory BUILD, and prints their directory. The COMMIT "previous" is the latest
release, $PREVIOUS. In a clone without the commit, the script builds and prints nothing.

All checkouts share the finished builds and, if ccache is installed, the objects. Only the first build on a machine compiles.
TEXT
}
[ "${1:-}" != --help ] || { usage; exit; }
[ $# -ge 3 ] || { usage >&2; exit 2; }

commit=${2/#previous/$PREVIOUS}
tree=$(realpath -m "$1/$commit")
shift 2
git cat-file -e "$commit^{commit}" 2>/dev/null || exit 0

# shellcheck source=scripts/check/output-cache.sh
. scripts/check/output-cache.sh

# describe_build PROGRAM...: fails if the libraries are not the system's packages, because their versions are then unknown.
describe_build() {
    [[ ! -e .deps && -z ${ROCKSDB_PREFIX:-}${CC:-}${CPATH:-}${CPPFLAGS:-}${LDFLAGS:-}${LDLIBS:-}${PKG_CONFIG_PATH:-} ]] &&
        git rev-parse "$commit^{commit}" && echo "$@" && cat scripts/check/build-release.sh && gcc --version &&
        dpkg-query -W 'lib*-dev' 'lua*-dev' uthash-dev 'binutils*' 'protobuf-c*'
} 2>/dev/null

# Tests that run in parallel share one build.
mkdir -p "${tree%/*}"
exec {lock}>"$tree.lock"
flock "$lock"
missed_key=
if [ ! -e "$tree" ] && key=$(describe_build "$@" | output_key); then
    restore_output "$key" "$tree" || missed_key=$key
fi
if [ ! -e "$tree/unpacked" ]; then
    mkdir -p "$tree"
    git archive "$commit" | tar -x -C "$tree"
    [ ! -e .deps ] || ln -sfn "$PWD/.deps" "$tree/.deps"
    touch "$tree/unpacked"
fi
# Old Makefiles know no cache, so it becomes part of CC. The link keeps spaces in the checkout's path out of that variable.
ln -sfn "$PWD/scripts/check/ccache.sh" "$tree/ccache.sh"
# The build is hardly optimised, because that compiles faster. Without debug information, an object names no directory.
env -u MAKEFLAGS -u MAKELEVEL make -s -j"$(nproc)" -C "$tree" MODE=release BUILD=build CC="./ccache.sh ${CC:-gcc}" CCACHE= \
    CFLAGS='-Og -g0' WERROR=0 CI= "${@/#/build/release/}" >&2
[ -z "$missed_key" ] || store_output "$missed_key" "$tree"
echo "$tree/build/release"
