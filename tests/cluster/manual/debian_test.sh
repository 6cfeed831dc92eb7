#!/usr/bin/env bash
# The README's commands work in a minimal Debian that has no compiler yet. The test needs root for debootstrap and chroot.
#
#   KV_DEBIAN=SUITE        the release (forky, the first that has GCC 16)
#   KV_DEBIAN_MIRROR=URL   the source of its packages (the Debian mirror in this system's apt configuration)
#   KV_DEBIAN_AS=NAME      root (the default); sudoer; user, who has neither root nor sudo; or teacher, who has sudo and
#                          only grades
#
# Everyone but root works in a German locale, and in a directory with a space and Hangul. The sudoer has gawk, and the others mawk.
# As in Docker, /dev/shm is mounted with noexec.
#
# modes: none
# shellcheck disable=SC2016 # The shell inside the new system expands these commands.
unset KV_TMP # The system takes several GiB, and /dev/shm may forbid programs and devices.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

SUITE=${KV_DEBIAN:-forky} ACCOUNT=${KV_DEBIAN_AS:-root} ROOT=$TMP/root
MIRROR=${KV_DEBIAN_MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 2>/dev/null | head -n 1)}
CLONE='/구름 course' EXTRAS=locales
case $ACCOUNT in
root) CLONE=/gureum EXTRAS= ;;
sudoer) EXTRAS+=' sudo gawk' ;;
teacher) EXTRAS+=' sudo' ;;
esac

cannot_run() { skip "a minimal Debian" "$1"; done_testing; }
unshare --mount --pid --fork true 2>/dev/null || cannot_run "it needs root, and the right to create namespaces"
command -v debootstrap >/dev/null || cannot_run "scripts/deps.sh --debootstrap installs debootstrap"
[ -n "$MIRROR" ] || cannot_run "apt knows no Debian mirror; set KV_DEBIAN_MIRROR"

# All mounts and processes of the command end with it, so deleting $ROOT cannot reach the host's files.
contained() { nice unshare --mount --pid --fork --kill-child "$@"; }

# typed COMMAND: the command succeeds in the copy of the sources.
typed() {
    local log=$TMP/typed$CASES.log
    if contained bash -c 'mount --bind "$1" "$1" && mount -t proc proc "$1/proc" && mount --rbind /dev "$1/dev" &&
        mount -t tmpfs -o noexec none "$1/dev/shm" && exec chroot "$@"' - "$ROOT" su - "$ACCOUNT" -c "cd '$CLONE' && $1" >"$log" 2>&1; then
        ok "$ACCOUNT: $1"
        note "after $SECONDS s: $(tail -n 1 "$log")"
    else
        not_ok "$ACCOUNT: $1" "$(grep -A 8 '^FAIL' "$log" || tail -n 30 "$log")"
        return 1
    fi
}

must contained debootstrap --variant=minbase "$SUITE" "$ROOT" "$MIRROR"
# The new system reaches the mirror in the same way as this one.
apt-config dump | grep -E '^Acquire::(https?::|Check-)' >"$ROOT/etc/apt/apt.conf.d/host"
must cp /etc/hosts "$ROOT/etc/"
echo force-unsafe-io >"$ROOT/etc/dpkg/dpkg.cfg.d/disposable"
mkdir "$ROOT$CLONE"
must cp -r "$TOP"/{Makefile,README.md,LICENSE,.ci,.clang-format,.devcontainer,.gitattributes,docs,include,proto,scripts,src,tests} "$ROOT$CLONE"

if [ "$ACCOUNT" != root ]; then
    ACCOUNT=root typed "DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends $EXTRAS" || done_testing
    must chroot "$ROOT" localedef -i de_DE -f UTF-8 de_DE.UTF-8
    must chroot "$ROOT" useradd --create-home --shell /bin/bash "$ACCOUNT"
    must chroot "$ROOT" chown -R "$ACCOUNT" "$CLONE"
    [[ $EXTRAS != *sudo* ]] || echo "$ACCOUNT ALL=(root) NOPASSWD: ALL" >"$ROOT/etc/sudoers.d/$ACCOUNT"
    echo 'export LC_ALL=de_DE.UTF-8' >>"$ROOT/home/$ACCOUNT/.profile"
    typed '[ "$(printf %.1f 1)" = 1,0 ]'
fi

TOUR='scripts/cluster.sh up --base-port auto && eval "$(scripts/cluster.sh env)" && kvcli put greeting hello'
TOUR+=' && scripts/cluster.sh kill 2 4 && [ "$(kvcli get greeting)" = hello ] && scripts/cluster.sh clean'

# Each line of kvsim has the hash of its seed's trace.
compare_with_arm64() {
    local seeds='--seed 1 --seeds 3 --nodes 0 | grep ^seed'
    typed 'dpkg --add-architecture arm64 && apt-get update -q && apt-get install -qy --no-install-recommends \
        qemu-user gcc-aarch64-linux-gnu libc6-dev-arm64-cross lib{lz4,protobuf-c,ssl}-dev:arm64' || return
    typed 'make -j"$(nproc)" CC=aarch64-linux-gnu-gcc BUILD=build/arm64 build/arm64/release/kvsim' || return
    typed "build/release/kvsim $seeds >native && qemu-aarch64 build/arm64/release/kvsim $seeds | diff native - && cat native"
}

case $ACCOUNT in
root)
    typed "$TOUR" || done_testing
    typed 'make test'
    typed 'scripts/run-tests.sh --match "/@(redis|servers)_test" cluster' # These depend on the versions of Redis and libmicrohttpd.
    typed 'scripts/deps.sh --test-all'
    typed 'PATH=$PATH:build/similarity/usr/bin sim_c -p src/course/ring/solution.c'
    typed 'make -j"$(nproc)" playground'
    typed 'make lint'
    [ "$(uname -m)" != x86_64 ] || compare_with_arm64
    ;;
sudoer)
    typed "$TOUR" || done_testing
    typed 'make test'
    ;;
teacher)
    rm "$ROOT"/var/lib/apt/lists/*_Packages* # A container image has no package lists.
    typed 'scripts/deps.sh --teaching' || done_testing
    typed 'install -D src/course/quorum/solution.c /tmp/class/student/quorum.c'
    typed "scripts/lab.sh class /tmp/class quorum --no-sandbox --time-factor $PATIENCE --out /tmp/results"
    typed 'grep student.,100, /tmp/results/gradebook.csv'
    ;;
*)
    # A char is unsigned on Arm. Testing that here saves a third build.
    echo 'export CFLAGS=-funsigned-char' >>"$ROOT/home/$ACCOUNT/.profile"
    typed 'scripts/deps.sh --user' || done_testing
    typed "$TOUR" || done_testing
    typed 'PATH="$PWD/.deps/run:$PATH" make test' # as deps.sh advises on a system without make
    ;;
esac
done_testing
