#!/usr/bin/env bash
# deps.sh and make on other machines: without apt, with a busy apt, and with libraries that are too old.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
cd "$TOP" || exit
unset MAKEFLAGS MAKELEVEL MODE BUILD ROCKSDB_PREFIX

exits "deps.sh names packages" 0 'librocksdb-dev' scripts/deps.sh --list
lacks "make test does not install the tools of make test-all and make lint" 'ccache|clang|php|haproxy|mypy' scripts/deps.sh --test --list
exits "options add up" 0 'wamerican.*rumur' scripts/deps.sh --test --spec --list
exits "unless their packages go to different places" 2 'cannot be combined' scripts/deps.sh --test --prometheus --list
exits "--list never installs" 2 'no Debian packages' scripts/deps.sh --rocksdb --list
CC=not-installed exits "--check names a missing compiler" 1 "compiler 'not-installed'" scripts/deps.sh --check
if [ -e .deps ] || ! command -v apt-get >/dev/null; then
    skip "deps.sh on other machines" "the packages were not installed by apt"
    done_testing
fi

# ---- versions ----

for package in $(scripts/deps.sh --table | awk '$3 ~ /^[0-9]/ { print $2 }'); do
    found=$(PATH=/usr/bin:/bin scripts/deps/version.sh "$package" gcc)
    matches "the version of $package agrees with dpkg" "^([0-9]+:)?${found:-nothing}[^0-9]" "$(dpkg-query -W -f='${Version}' "$package")"
done

printf '#!/bin/sh\necho 14.2.0\n' | install /dev/stdin "$TMP/old-gcc"
exits "make refuses an old compiler" 2 'needs at least gcc 16 \(found 14.2.0\), so put a newer gcc' make BUILD="$TMP/old" CC="$TMP/old-gcc"

OTHER="$TMP/Kim's 구름"
mkdir -p "$OTHER"/{include/rocksdb,lib}
cp /usr/include/rocksdb/c.h "$OTHER/include/rocksdb/"
touch "$OTHER/lib/librocksdb.so"
set_rocksdb() { printf '#define ROCKSDB_%s %d\n' MAJOR "$1" MINOR "$2" PATCH "$3" >"$OTHER/include/rocksdb/version.h"; }
build() { make BUILD="$TMP/build" "$@"; }
OUT=$TMP/build/release
REFUSAL='needs at least RocksDB 7.8 \(found 6.11.4\), so set ROCKSDB_PREFIX'

set_rocksdb 6 11 4
CPATH=$OTHER/include exits "deps.sh refuses an old RocksDB" 1 "$REFUSAL.*dev container" scripts/deps.sh
equals "in one line" 1 "$(wc -l <<<"$out$err")"
for goal in all cluster-programs "$OUT/kvd"; do
    exits "so does make ${goal##*/}" 2 "$REFUSAL" build CPPFLAGS="-I\"$OTHER/include\"" "$goal"
done
check "before it compiles anything" test ! -e "$OUT/obj"
CPATH=$OTHER/include check "the grader's packages need no new RocksDB" scripts/deps.sh --teaching
equals "nor do the grader, the simulator and the client" --check=core \
    "$(build -n -f scripts/lab/course.mk ASSIGNMENT=ring course-runner "$OUT"/{kvsim,kvcli} | grep -oE -- '--check=(core|storage)|-lrocksdb')"

OBJECT=$OUT/obj/src/server/storage/engine/format.o
exits "ROCKSDB_PREFIX is checked too" 2 "$REFUSAL" build ROCKSDB_PREFIX="$OTHER" "$OBJECT"
exits "and must contain a RocksDB" 2 'must be a directory with include/rocksdb' build ROCKSDB_PREFIX="$TMP" "$OBJECT"
must build "$OBJECT"
for version in 8.1.1 8.3.2 8.4.3 8.5.0 8.6.2; do
    # shellcheck disable=SC2086
    set_rocksdb ${version//./ }
    exits "RocksDB $version is refused, because its compactions can lose data" 2 "RocksDB $version can lose data" \
        build ROCKSDB_PREFIX="$OTHER" "$OBJECT"
done
for version in 8.0.0 8.3.3 8.4.4 8.5.1 8.6.3 8.10.0; do
    # shellcheck disable=SC2086
    set_rocksdb ${version//./ }
    ROCKSDB_PREFIX=$OTHER check "RocksDB $version is accepted" scripts/deps.sh --check=storage
done
set_rocksdb 7 10 2
exits "another RocksDB rebuilds the storage engine" 0 'ENGINE_VERSION=.."?7.10.2' build V=1 ROCKSDB_PREFIX="$OTHER" "$OBJECT"

printf '#define XXH_VERSION_%s %d\n' MAJOR 0 MINOR 7 RELEASE 3 >"$OTHER/include/xxhash.h"
CPATH=$OTHER/include exits "the grader's own libraries are checked" 1 'libxxhash-dev 0.8 \(found 0.7.3\)' scripts/deps.sh --teaching

# ---- without apt ----

mkdir "$TMP/no-apt"
ln -s /usr/bin/* "$TMP/no-apt"
ln -sf "$(command -v gcc)" "$TMP/no-apt/gcc"
rm -f "$TMP/no-apt"/{apt-get,apt-cache,dnf,pacman}
without_apt() { PATH=$TMP/no-apt scripts/deps.sh --test; }
exits "without apt, deps.sh goes on if everything is installed" 0 '' without_apt
rm -f "$TMP/no-apt/sim_c"
PATH=$TMP/no-apt exits "the similarity tester is optional there" 0 'grading will work' scripts/deps.sh --teaching
rm -f "$TMP/no-apt"/{protoc-c,dig}
exits "without apt, deps.sh names only the missing packages" 1 $'missing:\n +protobuf-c-compiler\n +bind9-dnsutils\nInstall' without_apt
ln -s false "$TMP/no-apt/pacman"
exits "it prints the command for pacman" 1 'not tried.* pacman -S --needed protobuf-c bind$' without_apt
mv "$TMP/no-apt"/{pacman,dnf}
rm "$TMP/no-apt/awk"
exits "and for dnf" 1 'not tried.* dnf install protobuf-c-compiler gawk bind-utils$' without_apt

# ---- a private apt, whose repository has empty packages ----

APT=$TMP/apt
mkdir -p "$APT"/{bin,repository,package/DEBIAN,etc/apt/{apt.conf,preferences}.d,var/{lib/{dpkg,apt/lists/partial},cache/apt/archives/partial,log/apt}}
touch "$APT/var/lib/dpkg/status"
echo "deb [trusted=yes] copy:$APT/repository ./" >"$APT/etc/apt/sources.list"
cat >"$APT/apt.conf" <<CONF
Dir "$APT";
APT::Sandbox::User "$(id -un)";
DPkg::Options { "--root=$APT"; "--log=/dev/null"; "--force-not-root"; };
CONF
ln -s "$(type -P env)" "$APT/bin/sudo"
offer() { # PACKAGE VERSION
    local file=$APT/repository/$1.deb
    printf 'Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: none\nDescription: empty\n' "$@" >"$APT/package/DEBIAN/control"
    must dpkg-deb --root-owner-group --build "$APT/package" "$file"
    printf '%s\nFilename: ./%s.deb\nSize: %s\nSHA256: %.64s\n\n' "$(<"$APT/package/DEBIAN/control")" "$1" "$(stat -c %s "$file")" \
        "$(sha256sum <"$file")" >>"$APT/repository/Packages"
}
private_deps() { PATH=$APT/bin:$PATH APT_CONFIG=$APT/apt.conf DPKG_ADMINDIR=$APT/var/lib/dpkg scripts/deps.sh "$@"; }
offer librocksdb-dev 6.11.4-3
offer gcovr 1

CC=not-installed exits "a fresh system is refused once apt knows the versions" 1 "apt-get update.*$REFUSAL" private_deps
lacks "and nothing is installed" 'apt-get install' echo "$out"

for lock in lib/apt/lists/lock lib/dpkg/lock-frontend cache/apt/archives/lock; do
    : >"$APT/var/lib/dpkg/status"
    start_job python3 -c 'import fcntl, signal, sys; fcntl.lockf(file := open(sys.argv[1], "w"), fcntl.LOCK_EX); signal.pause()' "$APT/var/$lock"
    holder=$job
    await 30 grep -q "WRITE $holder " /proc/locks
    start_job private_deps --coverage >"$TMP/busy" 2>&1
    soon "deps.sh says that it waits for the holder of $lock" 30 grep "apt is busy.*process $holder" "$TMP/busy"
    kill "$holder"
    wait "$job"
    equals "and then installs" '0 1' "$? $(grep -c 'install ok installed' "$APT/var/lib/dpkg/status")"
done
exits "another error of apt ends the script" 100 'Unable to locate package valgrind.*apt failed' private_deps --costs
done_testing
