#!/usr/bin/env bash
# `cluster.sh up` builds only what a cluster needs, and puts a copy of this script in the place of each other program. The copy
# is older than every source, so make replaces it by the program.
set -euo pipefail

program=$(readlink -f "$0")
directory=${program%/*}
top=$(readlink -f "$directory/gureum")
top=${top%/scripts/*}

[ ! -d "$top/.deps/run" ] || PATH=$top/.deps/run:$PATH
echo "${program##*/}: building this program once, which takes up to a minute ..." >&2
flock "$directory" env -u MAKEFLAGS -u MAKELEVEL make -s -C "$top" -j"$(nproc)" "build/release/${program##*/}" </dev/null >/dev/null
exec "$program" "$@"
