#!/usr/bin/env bash
# Debian has no WebAssembly builds of the libraries that the simulator links, so the playground compiles their sources.
set -euo pipefail

usage() {
    cat <<'TEXT'
usage: scripts/source-packages.sh DIR PACKAGE...

Downloads Debian source packages from the system's apt repositories, and unpacks the upstream source of each in DIR/PACKAGE.
apt verifies the signatures. The script needs no root, changes nothing outside DIR, and skips a package whose folder exists.
On a system without apt, unpack the upstream release in that folder yourself.

example:
  scripts/source-packages.sh build/sources lz4 protobuf-c
TEXT
}

[ "${1:-}" != --help ] || { usage; exit; }
if [ $# -lt 2 ] || [ -z "$1" ]; then
    usage >&2
    exit 2
fi
dir=$(realpath -m "$1")
shift

missing=()
for package; do
    [ -d "$dir/$package" ] || missing+=("$package")
done
[ ${#missing[@]} -gt 0 ] || exit 0
if ! command -v apt-get >/dev/null; then
    echo "source-packages.sh: this system has no apt. Unpack the upstream sources in: ${missing[*]/#/$dir/}" >&2
    exit 1
fi

mkdir -p "$dir"
state=$(mktemp -d "$dir/apt.XXXXXX")
trap 'rm -rf "$state"' EXIT
mkdir -p "$state"/{sources,lists/partial,cache}

# Most systems list only binary repositories, so apt gets a private list with the corresponding source repositories.
for list in /etc/apt/sources.list /etc/apt/sources.list.d/*.{list,sources}; do
    [ ! -r "$list" ] || sed -E '/^deb-src/d; s/^deb([[:space:]])/deb-src\1/; s/^Types:.*/Types: deb-src/' "$list" >"$state/sources/${list##*/}"
done
apt=(apt-get -qq -o Dir::Etc::sourcelist=/dev/null -o Dir::Etc::sourceparts="$state/sources"
    -o Dir::State::lists="$state/lists" -o Dir::Cache="$state/cache" -o APT::Sandbox::User="$(id -un)")

echo "source-packages.sh: downloading the sources of ${missing[*]}"
# A third-party repository may have no sources. The download fails if a repository that matters is missing.
"${apt[@]}" update || true
(cd "$state" && "${apt[@]}" source --download-only --only-source "${missing[@]}" >/dev/null)
for package in "${missing[@]}"; do
    mkdir "$state/$package"
    tar -xf "$(compgen -G "$state/${package}_*.orig.tar.*" | grep -v '\.asc$')" -C "$state/$package" --strip-components 1 --no-same-owner
    mv "$state/$package" "$dir/$package"
done
