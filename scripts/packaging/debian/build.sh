#!/usr/bin/env bash
# Makes the Debian packages of what was installed below ROOT/usr: `make deb` calls it.
set -euo pipefail

if [ $# -ne 3 ] || [ ! -d "$1/usr" ]; then
    echo "usage: scripts/packaging/debian/build.sh ROOT VERSION DIR    (make deb does all of it)" >&2
    exit 2
fi
HERE=$(cd "$(dirname "$0")" && pwd)
ROOT=$(readlink -f "$1") VERSION=$2 INTO=$(readlink -f "$3")
# Who makes a package answers for it, by the variables that Debian's tools read, too.
MAINTAINER="${DEBFULLNAME:-Local build} <${DEBEMAIL:-root@localhost}>"
# The same sources make the same packages.
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$HERE" log -1 --format=%ct 2>/dev/null || echo 0)}
export SOURCE_DATE_EPOCH
umask 022

WORK=$ROOT.packages
rm -rf "$WORK"
mkdir -p "$WORK/debian" "$WORK/libkv0/usr/lib" "$WORK/libkv-dev/usr/lib"
mv "$ROOT" "$WORK/gureum"
cd "$WORK"
rm gureum/usr/share/gureum/installed # dpkg has its own list
mkdir -p gureum/etc/gureum # root's: systemd would make it for the service's user
install -D -m 644 "$HERE/needrestart.conf" gureum/etc/needrestart/conf.d/gureum.conf
mv gureum/usr/include libkv-dev/usr/
mv gureum/usr/lib/libkv*.so.* libkv0/usr/lib/
mv gureum/usr/lib/libkv* gureum/usr/lib/pkgconfig libkv-dev/usr/lib/
find gureum/usr/share/man -name '*.1' -exec gzip -9n {} +

awk -v maintainer="$MAINTAINER" '{ sub(/@MAINTAINER@/, maintainer); print }' "$HERE/control" >debian/control
printf 'gureum (%s) unstable; urgency=medium\n\n  * Release %s.\n\n -- %s  %s\n' \
    "$VERSION" "$VERSION" "$MAINTAINER" "$(date -Ru -d "@$SOURCE_DATE_EPOCH")" >debian/changelog

for package in gureum libkv0 libkv-dev; do
    mkdir -p "$package/DEBIAN" "$package/usr/share/doc/$package"
    install -m 644 "$HERE/copyright" "$package/usr/share/doc/$package/copyright"
    gzip -9nc debian/changelog >"$package/usr/share/doc/$package/changelog.gz"
    for file in "$HERE/$package".*; do
        [ -e "$file" ] || continue
        case $file in
        *.postinst | *.prerm | *.postrm) install -m 755 "$file" "$package/DEBIAN/${file##*.}" ;;
        # A program that is built against this release may call functions that earlier libraries lack.
        *.shlibs) sed "s/@VERSION@/$VERSION/" "$file" >"$package/DEBIAN/shlibs" ;;
        *) install -m 644 "$file" "$package/DEBIAN/${file##*.}" ;;
        esac
    done
    mapfile -t programs < <(find "$package/usr/bin" "$package/usr/lib" -type f \( -perm -100 -o -name '*.so.*' \) 2>/dev/null)
    : >debian/substvars
    [ ${#programs[@]} = 0 ] || dpkg-shlibdeps -Tdebian/substvars "${programs[@]}"
    (cd "$package" && find usr -type f -print0 | LC_ALL=C sort -z | xargs -0 md5sum) >"$package/DEBIAN/md5sums"
    dpkg-gencontrol -p"$package" -P"$package" -Tdebian/substvars -fdebian/files
    dpkg-deb --root-owner-group --build "$package" . >/dev/null
    mv "${package}_"*.deb "$INTO/" # at once: the one before may be read just now
    echo "$INTO/${package}_${VERSION}_$(dpkg --print-architecture).deb"
done
rm -rf "$WORK"
