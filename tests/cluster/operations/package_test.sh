#!/usr/bin/env bash
# Who installs Gureum, from a package or from the sources, starts five nodes with what is there then: from a folder of its
# own, with no sources beside it.
# modes: none
# long
# shellcheck disable=SC2154 # lib.sh sets out
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../../../scripts/cluster/ports.sh
. "$TOP/scripts/cluster/ports.sh"

BUILD=${KV_BIN%/*}
make_() { env -u MAKEFLAGS -u MAKELEVEL make -s "$@"; }

# tour PREFIX NAME: the first five minutes with what is installed there. Nothing is found by way of the checkout.
tour() {
    local prefix=$1 home=$TMP/$2
    mkdir "$home"
    CLUSTERS+=("$home/.cluster")
    ours() { env -C "$home" -i HOME="$home" TMPDIR="$TMP" PATH="$prefix/bin:/usr/bin:/bin" LC_ALL=C.UTF-8 \
        ${KV_BASE_FROM:+KV_BASE_FROM="$KV_BASE_FROM"} "$@"; }
    exits "$2: gureum up starts five nodes" 0 'n5 .* alive' ours gureum up --base-port auto --timeout $((30 * PATIENCE))
    equals "$2: with the programs that were installed" "$(readlink -f "$prefix/bin/kvd")" "$(readlink "/proc/$(cat "$home/.cluster/n1/pid")/exe")"
    KV_NODES=$(ours gureum env | sed -n 's/^export KV_NODES=//p' | tr -d '\\')
    exits "$2: put" 0 '' ours kvcli -n "$KV_NODES" --timeout "$DEADLINE_MS" put greeting 'hello, cloud'
    exits "$2: gureum kill" 0 '^killed n1' ours gureum kill 1
    exits "$2: get" 0 '^hello, cloud$' ours kvcli -n "$KV_NODES" --timeout "$DEADLINE_MS" get greeting
    # shellcheck disable=SC2016 # The inner shell evaluates the command.
    exits "$2: Python imports the installed package" 0 "^$prefix/.* hello, cloud$" ours bash -c \
        'eval "$(gureum env)" && python3 -B -c "import gureum; print(gureum.__file__, gureum.connect(timeout=60).get(\"greeting\").text)"'
    exits "$2: gureum down" 0 '^stopped 4 nodes' ours gureum down --timeout $((30 * PATIENCE))
    must ours gureum certs init
    exits "$2: gureum certs issues a certificate" 0 '^keys/n1: gureum:member' ours gureum certs node n1
    lacks "$2: nothing was written beside the programs" '' find "$prefix" -newer "$TMP/installed" ! -type d
}

# understood: what systemd has against the units, whose programs are in a root of their own here.
understood() {
    local unit
    for unit in gureum@n1 gureum-gate@web; do
        sed "s|=/usr/bin|=$root/usr/bin|" "$root/usr/lib/systemd/system/${unit%@*}@.service" >"$TMP/$unit.service" || return
        systemd-analyze verify --man=no "$TMP/$unit.service" 2>&1 | grep -F "$unit.service" || true
    done
}

# What the service unit starts, with its example's settings on a port that is free, serves: here without systemd.
serves() {
    local unit=$root/usr/lib/systemd/system/gureum@.service settings=$root/etc/gureum/n1.conf command
    free_range 64000 all_free 1 || die "a port is free"
    sed -n 's/^#   //p' "$unit" | sed "s/7601/$((BASE + 1))/; s/,n2=.*/\"/" >"$settings"
    command=$(sed -n "s|^ExecStart=|$root|p" "$unit" | sed 's/%i/n1/g')
    as_service=(env -i CONFIGURATION_DIRECTORY="$root/etc/gureum" STATE_DIRECTORY="$root/var/lib/gureum/n1" bash -c "exec $command")
    if command -v python3 >/dev/null; then
        start_job python3 -m http.server --bind 127.0.0.1 $((BASE + 1)) >/dev/null 2>&1
        soon "a stranger has the service's port" 10 bash -c "exec 3<>/dev/tcp/127.0.0.1/$((BASE + 1))"
        exits "then it ends with a status on which systemd starts it again" 1 'cannot listen .*address already in use' "${as_service[@]}"
        equals "for as long as it takes" StartLimitIntervalSec=0 "$(sed -n '/^\[Unit\]/,/^\[Service\]/p' "$unit" | grep StartLimit)"
        kill "$job"
        wait "$job"
    fi
    ! command -v systemd-analyze >/dev/null || lacks "systemd understands the units" '' understood
    start_job "${as_service[@]}" 2>"$TMP/service.log"
    soon "the service unit's command serves" 30 kvcli -n "127.0.0.1:$((BASE + 1))" put a b || cat "$settings" "$TMP/service.log"
    kill -TERM "$job"
    wait "$job"
    equals "and stops in peace" 0 $?
    find "$root/var/lib/gureum/n1" -mindepth 1 ! -name CURRENT -delete # one file stands for all
}

# ---- packages ----

if command -v dpkg-shlibdeps >/dev/null; then
    must make_ -C "$TOP" BUILD="$BUILD" deb
    deb=("$BUILD"/gureum_*.deb) lib=("$BUILD"/libkv0_*.deb) dev=("$BUILD"/libkv-dev_*.deb)
    exits "the package asks for the libraries that its programs load" 0 'librocksdb.*libuv1' dpkg-deb -f "${deb[0]}" Depends
    exits "and that of the library for what programs link with it" 0 'libuv1-dev, libprotobuf-c-dev, liblz4-dev' dpkg-deb -f "${dev[0]}" Depends
    lacks "who loads the library needs no packages for compiling" -dev dpkg-deb -f "${lib[0]}" Depends
    version=$(dpkg-deb -f "${lib[0]}" Version)
    equals "a program that links the libraries depends on this release or a later one" \
        "libkv 0 libkv0 (>= $version)"$'\n'"libkvkeys 0 libkv0 (>= $version)" "$(dpkg-deb -I "${lib[0]}" shlibs)"
    matches "settings belong to root" ' root/root .* \./etc/gureum/' "$(dpkg-deb -c "${deb[0]}")"
    equals "the exemption from needrestart is a configuration file" /etc/needrestart/conf.d/gureum.conf "$(dpkg-deb -I "${deb[0]}" conffiles)"
    # needrestart evaluates the file as Perl, and restarts a service unless a pattern with the value 0 matches it.
    # shellcheck disable=SC2016 # The variables are Perl's.
    equals "it covers exactly the package's services" 'gureum@n1.service gureum-gate@n1-gate.service gureum-dns@a.b.service gureum-backup.service' \
        "$(dpkg-deb --fsys-tarfile "${deb[0]}" | tar -xO ./etc/needrestart/conf.d/gureum.conf | perl -Mstrict -we 'my %nrconf; eval join "", <STDIN>; die if $@;
            my $rc = $nrconf{override_rc}; print join " ", grep { my $unit = $_; grep { $unit =~ $_ && !$rc->{$_} } keys %$rc } @ARGV' \
            gureum@n1.service gureum-gate@n1-gate.service gureum-dns@a.b.service gureum-backup.service gureum-app.service my-gureum@n1.service)"

    # A root of its own, where dpkg runs the package's scripts without touching this system.
    root=$TMP/root
    mkdir -p "$root/var/lib/dpkg/updates" "$root/var/lib/dpkg/info" "$root/var/lib/gureum/n1" "$root/etc/gureum"
    touch "$root/var/lib/dpkg/status"
    in_root() { PATH=$PATH:/usr/sbin:/sbin dpkg --root="$root" --log="$TMP/dpkg.log" --force-not-root --force-script-chrootless --force-depends "$@"; }
    check "they install" in_root -i "${deb[0]}" "${lib[0]}" "${dev[0]}"
    equals "the library is in libkv0" libkv0: "$(in_root -S /usr/lib/libkv.so.0 | cut -d' ' -f1)"
    touch "$TMP/installed"
    tour "$root/usr" package
    serves
    if command -v python3 >/dev/null; then
        exits "other languages load the library" 0 '^timeout$' python3 -c "import ctypes
lib = ctypes.CDLL('$root/usr/lib/libkv.so.0')
lib.kv_error_word.restype = ctypes.c_char_p
print(lib.kv_error_word(-3).decode())"
    else
        skip "other languages load the library" "no python3 here"
    fi
    check "they are removed" in_root --purge gureum libkv-dev libkv0
    lacks "with all that they brought" '' find "$root" -path "$root/usr/*" -type f
    equals "data and settings stay" "$root/etc/gureum/n1.conf $root/var/lib/gureum/n1/CURRENT" \
        "$(find "$root/etc" "$root/var/lib/gureum" -type f | sort | xargs)"
else
    skip "the packages" "no dpkg-dev here; scripts/deps.sh --deb installs it"
fi

# ---- the sources, as git hands them out ----

if git -C "$TOP" rev-parse --is-inside-work-tree >/dev/null 2>&1; then
    must git clone -q "$TOP" "$TMP/clone"
    [ ! -e "$TOP/.deps" ] || ln -s "$TOP/.deps" "$TMP/clone/.deps"
    # The same sources need not be compiled a second time: what is newer than they are stays.
    if [ -z "$(git -C "$TOP" status --porcelain)" ]; then
        mkdir -p "$TMP/clone/build"
        cp -r "$KV_BIN" "$TMP/clone/build/release"
    fi
    must make_ -j"$(nproc)" -C "$TMP/clone" BUILD=build MODE=release install DESTDIR="$TMP/dest" PREFIX=/opt/gureum
    rm -rf "$TMP/clone"
    touch "$TMP/installed"
    tour "$TMP/dest/opt/gureum" clone
else
    skip "from a clone" "these are not sources under git"
fi

done_testing
