#!/bin/sh
# usage: refresh-credentials.sh UNIT DIR FILE...
#
# The units run this script as root before a reload. Not every version of systemd then copies their credentials again, so
# the script updates each copy that differs from DIR/FILE. It fails if a copy stays out of date. It needs the mount namespace of
# systemd, because the commands of a reload may not see the copies.
set -u
unit=$1 dir=$2
shift 2

# A drop-in may take a credential from another source, which DIR/FILE must not replace.
has_default_source() { [ "$(systemctl cat "$unit" | grep -cE "^\s*LoadCredential(Encrypted)?\s*=\s*($1(:|$)|$)")" = 1 ]; }

# The copies are writable only in a private mount namespace. The first cp keeps the ACL that lets the service read the file.
refresh() {
    # shellcheck disable=SC2016 # The inner shell expands the variables.
    unshare --mount sh -ec 'mount -o remount,bind,rw "${2%/*}"; cp -p "$2" "$2.new"; cat "$1" >"$2.new"; mv -f "$2.new" "$2"' - "$@"
}

for file; do
    original=$dir/$file copy=/run/credentials/$unit.service/${file##*/}
    if [ ! -e "$original" ] || cmp -s "$original" "$copy"; then continue; fi
    has_default_source "${file##*/}" && refresh "$original" "$copy" && continue
    echo "$original has changed, but systemd has kept the old copy; run: systemctl restart $unit"
    exit 1
done
