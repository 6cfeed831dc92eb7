#!/usr/bin/env bash
# Copies a tree of files into place, and removes it again: `make install` and `make uninstall` call it.
set -euo pipefail
umask 022

usage() {
    cat <<'TEXT'
usage: scripts/packaging/install.sh add TREE DESTDIR LIST
       scripts/packaging/install.sh remove DESTDIR LIST

add      copies what is below TREE to the same place below DESTDIR (may be empty). LIST, a file there, names all that it
         wrote: files and links, and the directories that were not there before, which end in /
remove   removes what LIST names; directories only when they are empty. Both print a line.
TEXT
}

say() { echo "install.sh: $*"; }

# Files that an earlier release had and this one has not are removed.
add() {
    local tree=$1 root=$2 list=$2$3 path before=''
    [[ -z $root || $root = /* ]] || root=$PWD/$root # cp runs inside the tree
    [ ! -e "$list" ] || before=$(<"$list")
    {
        (cd "$tree" && find . -mindepth 1 -type d -printf '/%P\n' | LC_ALL=C sort) | while IFS= read -r path; do
            [ -d "$root$path" ] || { mkdir -p "$root$path" && echo "$path/"; }
        done
        grep '/$' <<<"$before" || true
        (cd "$tree" && find . ! -type d -printf '/%P\n')
        echo "$3"
    } | LC_ALL=C sort -u >"$tree.list"
    (cd "$tree" && find . ! -type d -print0 | xargs -0 cp -d --parents --remove-destination --preserve=mode -t "$root/")
    [ -z "$before" ] || grep -v '/$' <<<"$before" | LC_ALL=C sort | LC_ALL=C comm -23 - <(grep -v '/$' "$tree.list") |
        while IFS= read -r path; do rm -f "$root$path"; done
    install -m 644 "$tree.list" "$list"
    say "$(grep -c '[^/]$' "$list") files; $list names them, make uninstall removes them"
}

remove() {
    local root=$1 list=$1$2 path files
    [ -e "$list" ] || { echo "install.sh: nothing was installed there: no $list" >&2; exit 1; }
    files=$(LC_ALL=C sort -r "$list") # what is in a directory comes before it
    while IFS= read -r path; do
        if [ "${path%/}" = "$path" ]; then rm -f "$root$path"; else rmdir --ignore-fail-on-non-empty "$root$path" 2>/dev/null || true; fi
    done <<<"$files"
    say "removed $(grep -c '[^/]$' <<<"$files") files"
}

case $#:${1:-} in
4:add | 3:remove) "$@" ;;
*:--help) usage ;;
*) usage >&2; exit 2 ;;
esac
