# shellcheck shell=bash
# Debian systems that boot with a real systemd, in containers of systemd-nspawn. Source this file after lib.sh. It needs root and the
# packages of `scripts/deps.sh --systemd`, and otherwise skips the test.
#
# System I (1 to 9) has the host name kvI and the address 192.0.2.I, and finds the others in /etc/hosts. As on any Debian, its own
# name means 127.0.1.1. The network has no route to the outside. The user `operator` has sudo without a password, and `operator` and
# root can use ssh and scp as either user between the systems. The dependencies of the package gureum are installed, but not the package.
# The first run installs a minimal Debian in ~/.cache/gureum/systems. The systems share this machine's kernel and have no block devices,
# so a late volume is a delayed bind mount.
#
#   boot_system I...           creates fresh systems, and waits until they have started
#   as_user I LINE             runs a shell line as `operator`, in a login shell in the home directory. Standard input, output and the
#                              exit status are those of the line
#   as_root I LINE             does the same as root
#   copy_in I FILE [PATH]      copies a file of this machine as `operator`, by default into the home directory
#   install_package I FILE     copies a package in, and installs it with apt-get
#   reboot_system I...         reboots the systems together, and waits until they have started
#   power_off I...             shuts the systems down
#   cut_power I...             kills all their processes. The page cache survives
#   power_on I...              boots the systems again, and returns as soon as they can run commands
#   await_startup I...         waits until systemd has finished starting, which includes late volumes and enabled services
#   discard_system I...        deletes the systems and their volumes; boot_system can then use their numbers again
#   add_volume I SECONDS       mounts a separate file system at /var/lib/private/gureum now, and SECONDS late at each boot. With `held`
#                              instead of a number, the mount waits at each boot for release_volume. A second call changes the delay
#   release_volume I [fail]    lets a held volume mount, or makes this attempt to mount it fail
#   set_address I ADDRESS      moves the system to another address of 192.0.2.0/24, and updates /etc/hosts on all running systems
#   on_network COMMAND...      runs a program of this machine on the systems' network, at 192.0.2.254
#   $PACKAGE                   is the package gureum of this checkout, which is built when this file is sourced
#   use_released_package       sets $RELEASED_PACKAGE to the package of the previous release. In a clone without that
#                              commit, it skips the rest of the test
#
# The functions from as_user to install_package, and on_network, return a status. The others end the test if they fail. A test
# that defines its own `tear_down` calls discard_all_systems in it.
#
# The systems are overlays on one tree, which debootstrap creates once in ~/.cache/gureum/systems, or in $KV_SYSTEM_CACHE. It has the
# Debian release of this machine, because the package needs the same libraries. $KV_DEBIAN_MIRROR overrides apt's mirror. A test that
# sets $MORE_SYSTEM_TOOLS to further packages, before it sources this file, gets a tree of its own.

SYSTEMS=$TMP/systems
SYSTEM_CACHE=${KV_SYSTEM_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/gureum/systems}
SYSTEM_TOOLS='systemd, systemd-sysv, dbus, libpam-systemd, sudo, openssh-server, curl, redis-tools, openssl, iproute2, procps, bind9-dnsutils, python3'

# ---- packages ----

# make_package DIR ARGUMENT...: prints the path of the package gureum.
make_package() { env -u MAKEFLAGS -u MAKELEVEL make -s -j"$(nproc)" -C "$@" 2>"$TMP/package.log" | grep '/gureum_.*\.deb$'; }

use_released_package() {
    local programs tree key
    # shellcheck source=scripts/check/output-cache.sh
    . "$TOP/scripts/check/output-cache.sh"
    # The tests of upgrades ask for the same programs, so their cached build serves here too.
    programs=$("$TOP/scripts/check/build-release.sh" "${KV_BIN%/*}" previous kvd kvcli kvgate 2>"$TMP/package.log") ||
        die "the release builds" "$(tail "$TMP/package.log")"
    [ -n "$programs" ] || cannot_boot "the previous release is not in this clone's history"
    tree=${programs%/build/release}
    key=$({ echo package && cat "$programs/kvd"; } | output_key)
    rm -rf "$TMP/released"
    restore_output "$key" "$TMP/released" || (
        flock 9
        mkdir "$TMP/released"
        # With other variables than those of build-release.sh, make would compile everything again.
        file=$(make_package "$tree" MODE=release BUILD=build CC="./ccache.sh ${CC:-gcc}" CCACHE= CFLAGS='-Og -g0' WERROR=0 CI= deb-files) &&
            cp "$file" "$TMP/released/" && store_output "$key" "$TMP/released"
    ) 9>"$tree.lock" || die "the released package builds" "$(tail "$TMP/package.log")"
    # shellcheck disable=SC2034 # The tests use it.
    RELEASED_PACKAGE=$(echo "$TMP"/released/gureum_*.deb)
}

# ---- the tree that all systems share ----

# build_tree DIR SUITE MIRROR DEPENDENCIES: runs in its own namespaces, so that no mount and no process outlives it.
build_tree() {
    debootstrap --variant=minbase "$2" "$1" "$3"
    apt-config dump | grep -E '^Acquire::(https?::|Check-)' >"$1/etc/apt/apt.conf.d/host" || true
    cp /etc/hosts "$1/etc/"
    mount -t proc proc "$1/proc"
    mount --rbind /dev "$1/dev"
    chroot "$1" env -i PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive bash -es "$4" <<'SCRIPT'
echo force-unsafe-io >/etc/dpkg/dpkg.cfg.d/disposable
printf '#!/bin/sh\nexit 101\n' | install /dev/stdin /usr/sbin/policy-rc.d
{ apt-get update -q && apt-get satisfy -qy --no-install-recommends "$1" && apt-get clean; } </dev/null
rm -rf /usr/sbin/policy-rc.d /etc/apt/apt.conf.d/host /var/lib/apt/lists/*_* /var/lib/dbus/machine-id
: >/etc/apt/sources.list
: >/etc/resolv.conf
systemctl mask console-getty.service getty.target apt-daily.timer apt-daily-upgrade.timer e2scrub_reap.service
useradd --create-home --shell /bin/bash --gid operator operator
echo 'operator ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/operator
echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/etc/ssh/ssh_known_hosts
install -d -m 700 ~root/.ssh
ssh-keygen -q -t ed25519 -N '' -f ~root/.ssh/id_ed25519
cp ~root/.ssh/{id_ed25519.pub,authorized_keys}
cp -a ~root/.ssh ~operator/
chown -R operator: ~operator
SCRIPT
}

# find_tree SUITE MIRROR: sets SYSTEM_TREE.
find_tree() {
    local needs
    needs="$SYSTEM_TOOLS${MORE_SYSTEM_TOOLS:+, $MORE_SYSTEM_TOOLS}, $(dpkg-deb -f "$PACKAGE" Depends)"
    SYSTEM_TREE=$SYSTEM_CACHE/$1-$({ echo "$needs" && declare -f build_tree; } | sha256sum | cut -c1-16)
    mkdir -p "$SYSTEM_CACHE"
    (
        flock 9
        touch -c "$SYSTEM_TREE"
        [ ! -d "$SYSTEM_TREE" ] || exit 0
        find "$SYSTEM_CACHE" -regextype posix-extended -maxdepth 1 -regex '.*/[a-z]+-[0-9a-f]{16}(\.new)?' \( -mtime +30 -o -name '*.new' \) \
            -exec rm -rf --one-file-system {} +
        umask 022
        unshare --mount --pid --fork --kill-child bash -ec "$(declare -f build_tree); build_tree \"\$@\"" - "$SYSTEM_TREE.new" "$@" "$needs" &&
            mv -T "$SYSTEM_TREE.new" "$SYSTEM_TREE"
    ) 9>"$SYSTEM_CACHE/lock" >"$TMP/tree.log" 2>&1 || die "a minimal Debian is installed" "$(tail -n 20 "$TMP/tree.log")"
}

# ---- the network ----

has_own_network() { [ "$(cat "/proc/$1/comm")" = tail ]; }

# create_network DIR: a process holds the namespace, which therefore has no name to clean up, and ends with the test at the latest.
create_network() {
    unshare --net tail --pid=$$ -f /dev/null </dev/null &>/dev/null &
    disown
    echo $! >"$1/network"
    await 10 has_own_network $!
    in_network "$1" ip link set lo up
}

in_network() { nsenter --net --target "$(<"$1/network")" "${@:2}"; }
on_network() { in_network "$SYSTEMS" "$@"; }

# hosts_file I
hosts_file() {
    local other
    printf '127.0.0.1 localhost\n127.0.1.1 kv%s\n' "$1"
    for other in {1..9}; do
        [ "$other" = "$1" ] || echo "$(cat "$SYSTEMS/$other/address" 2>/dev/null || echo "192.0.2.$other") kv$other"
    done
}

set_address() {
    local i
    echo "$2" >"$SYSTEMS/$1/address"
    must in_network "$SYSTEMS/$1" ip -batch - <<<"address flush dev eth0"$'\n'"address add $2/24 dev eth0"
    for i in {1..9}; do is_off "$i" || hosts_file "$i" | as_root "$i" 'cat >/etc/hosts'; done
}

# ---- processes ----

# cgroups_of I: systemd needs a cgroup of its own in the unified hierarchy, and also in the named one if the machine has both.
cgroups_of() {
    local name=${TMP##*/}-kv$1
    echo "$(findmnt -fno TARGET -t cgroup2)$(sed -n 's/^0:://p' /proc/$$/cgroup)/$name"
    sed -n "s|^[0-9]*:name=systemd:\(.*\)|/sys/fs/cgroup/systemd\1/$name|p" /proc/$$/cgroup
}

# supervise I: runs the system until it halts. Its mounts are private. systemd-nspawn reports a reboot with the status 133.
supervise() {
    local dir=$SYSTEMS/$1 cgroup
    for cgroup in $(<"$dir/cgroups"); do mkdir -p "$cgroup" && echo $BASHPID >"$cgroup/cgroup.procs" || return; done
    # shellcheck disable=SC2016 # The inner shell expands the variables.
    exec env -i -C "$dir" PATH="$PATH" SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1 unshare --mount setsid bash -c '
        umask 022
        mount -t tmpfs none /run && mount -t overlay -o "lowerdir=tree,upperdir=upper,workdir=work" none root || exit
        while systemd-nspawn --boot --directory root --machine "$1" --register=no --keep-unit --resolv-conf=off --timezone=off \
            --link-journal=no --console=passive --network-namespace-path "/proc/$(<network)/ns/net" --bind "$PWD/disk:/mnt/disk"
            [ $? = 133 ]; do :; done' - "kv$1"
}

is_off() { [ ! -e "$SYSTEMS/$1/cgroups" ] || ! grep -qs 'populated 1' "$(head -n 1 "$SYSTEMS/$1/cgroups")/cgroup.events"; }
init_cgroup() { echo "$(head -n 1 "$SYSTEMS/$1/cgroups")/payload/init.scope"; }

# init_of I: prints the pid that the system's process 1 has on this machine.
init_of() {
    local pid
    for pid in $(cat "$(init_cgroup "$1")/cgroup.procs" 2>/dev/null); do
        ! grep -qsE '^NSpid:.*[0-9][[:space:]]1$' "/proc/$pid/status" || { echo "$pid"; return 0; }
    done
    echo "kv$1 is not running" >&2
    return 1
}

# log_in I USER LINE
log_in() (
    pid=$(init_of "$1") && echo $BASHPID >"$(init_cgroup "$1")/cgroup.procs" || exit 255
    umask 022
    exec nsenter --all --root --wd --target "$pid" setpriv --reuid "$2" --regid "$2" --init-groups --reset-env \
        env -u TERM LANG=C.UTF-8 sh -c 'cd && exec bash -lc "$0"' "$3"
)

as_user() { log_in "$1" operator "$2"; }
as_root() { log_in "$1" root "$2"; }
copy_in() { as_user "$1" "install -D -m $(stat -Lc %a "$2") <(cat) $(printf %q "${3:-${2##*/}}")" <"$2"; }

install_package() {
    copy_in "$1" "$2" /tmp/gureum.deb &&
        as_root "$1" 'DEBIAN_FRONTEND=noninteractive apt-get install -qy --reinstall --allow-downgrades /tmp/gureum.deb' </dev/null
}

# ---- power ----

runs_commands() { as_root "$1" 'systemctl is-active basic.target' </dev/null || { cat "$SYSTEMS/$1/log"; false; }; }
has_started() { as_root "$1" '[[ $(systemctl is-system-running) = @(running|degraded) ]] || { systemctl list-jobs; false; }' </dev/null; }
has_other_init() { local pid; pid=$(init_of "$1") && [ "$pid" != "$2" ]; }

power_on() {
    local i
    for i; do
        is_off "$i" || die "kv$i is off before it is switched on"
        supervise "$i" </dev/null &>"$SYSTEMS/$i/log" &
        disown
    done
    for i; do await 30 runs_commands "$i"; done
}

await_startup() { local i; for i; do await 60 has_started "$i"; done; }

# Process 1 takes these signals as `systemctl reboot` and `systemctl poweroff`.
reboot_system() {
    local i before=()
    for i; do before[i]=$(init_of "$i") && kill -s RTMIN+5 "${before[i]}" || die "kv$i reboots"; done
    for i; do await 60 has_other_init "$i" "${before[i]}"; done
    await_startup "$@"
}

power_off() {
    local i
    for i; do must kill -s RTMIN+4 "$(init_of "$i")"; done
    for i; do await 60 is_off "$i"; done
    cut_power "$@"
}

# kill_system I: succeeds once the system has neither processes nor cgroups.
kill_system() {
    local cgroup
    for cgroup in $(<"$SYSTEMS/$1/cgroups"); do
        [ -d "$cgroup" ] || continue
        grep -rh --include=cgroup.procs '^[1-9]' "$cgroup" | xargs -r kill -KILL
        find "$cgroup" -depth -type d -exec rmdir {} + || return 1 # In a trap, a bare return has the status of the test.
    done
} 2>/dev/null

cut_power() {
    local i
    for i; do kill_system "$i"; done
    for i; do await 30 kill_system "$i"; done
}

# ---- systems ----

boot_system() {
    local i dir
    for i; do
        dir=$SYSTEMS/$i
        [ ! -e "$dir" ] || die "kv$i does not exist yet"
        must install -d -m 755 "$dir"/{upper,upper/etc,work,root,disk}
        ln -s "$SYSTEM_TREE" "$dir/tree"
        cgroups_of "$i" >"$dir/cgroups"
        echo "kv$i" >"$dir/upper/etc/hostname"
        tr -d - </proc/sys/kernel/random/uuid >"$dir/upper/etc/machine-id"
        hosts_file "$i" >"$dir/upper/etc/hosts"
        chmod 644 "$dir"/upper/etc/*
        create_network "$dir"
        must on_network ip link add "port$i" up master bridge0 type veth peer name eth0 netns "$(<"$dir/network")"
        must in_network "$dir" ip link set eth0 address "02:00:00:00:00:0$i" up
        set_address "$i" "192.0.2.$i"
    done
    power_on "$@"
    await_startup "$@"
}

discard_system() {
    local i
    cut_power "$@"
    for i; do
        on_network ip link delete "port$i"
        kill "$(<"$SYSTEMS/$i/network")"
        rm -rf --one-file-system "${SYSTEMS:?}/$i"
    done
}

discard_all_systems() {
    local i
    for i in {1..9}; do [ ! -e "$SYSTEMS/$i/cgroups" ] || within 30 kill_system "$i"; done
    cat "$SYSTEMS"/network "$SYSTEMS"/*/network 2>/dev/null | xargs -r kill 2>/dev/null
}

tear_down() {
    local i
    for i in {1..9}; do
        [ "$FAILED" = 0 ] || is_off "$i" ||
            note "$(as_root "$i" "journalctl -q -n 200 -u 'gureum*' 2>&1 | grep -v level=info | tail -n 15" </dev/null)"
    done
    discard_all_systems
}

# ---- volumes ----

# The mount requires a service that stands for a slow disk. With nofail, the rest of the system starts without the volume.
add_volume() {
    local delay="sleep $2"
    [ "$2" != held ] || delay='until [ -s /run/volume ]; do sleep 0.1; done; grep -qx ok /run/volume'
    must as_root "$1" 'bash -es' <<SCRIPT
echo '[ -e /run/volume-added ] || { $delay; }' >/etc/slow-disk
touch /run/volume-added
[ ! -e /etc/systemd/system/slow-disk.service ] || exit 0
printf '%s\n' '[Service]' Type=oneshot RemainAfterExit=yes 'ExecStart=/bin/sh /etc/slow-disk' >/etc/systemd/system/slow-disk.service
echo '/mnt/disk /var/lib/private/gureum none bind,_netdev,nofail,x-systemd.requires=slow-disk.service' >>/etc/fstab
install -d -m 700 /var/lib/private
systemctl daemon-reload
systemctl start var-lib-private-gureum.mount
SCRIPT
}

release_volume() { must as_root "$1" "echo ${2:-ok} >/run/volume"; }

# ---- preparation ----

cannot_boot() { skip "systems with systemd" "$1"; done_testing; }

prepare_systems() {
    local suite mirror file
    unshare --mount --net --pid --fork true 2>/dev/null || cannot_boot "it needs root, and the right to create namespaces"
    hash debootstrap systemd-nspawn dpkg-shlibdeps 2>/dev/null || cannot_boot "scripts/deps.sh --systemd installs the missing programs"
    [ -w "$(findmnt -fno TARGET -t cgroup2)" ] || cannot_boot "it needs a writable cgroup2 file system"
    suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
    # shellcheck disable=SC2016 # apt-get expands the field.
    mirror=${KV_DEBIAN_MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 2>/dev/null | head -n 1)}
    [[ -n $suite && -n $mirror ]] || cannot_boot "apt knows no Debian mirror; set KV_DEBIAN_MIRROR"

    file=$(make_package "$TOP" BUILD="${KV_BIN%/*}" deb) || die "the package builds" "$(tail "$TMP/package.log")"
    PACKAGE=$TMP/${file##*/}
    must cp "$file" "$PACKAGE"
    find_tree "$suite" "$mirror"

    mkdir "$SYSTEMS"
    create_network "$SYSTEMS"
    must on_network ip link add bridge0 address 02:00:00:00:00:fe up type bridge
    must on_network ip address add 192.0.2.254/24 dev bridge0
}

prepare_systems
