#!/usr/bin/env bash
# Installs the Debian packages that Gureum is built with. Touches nothing that is there, and asks the network for
# nothing when everything is.
set -euo pipefail
cd "$(dirname "$0")/.."

usage() {
    cat <<'TEXT'
usage: scripts/deps.sh [--test] [--test-all] [--deb] [--teaching] [--lint | --web | --contrast | --container |
                       --dns-servers | --prometheus | --kubernetes | --playground | --queues | --costs | --site | --spec |
                       --debootstrap | --peers | --regions | --coverage | --applications] [--user] [--list]
       scripts/deps.sh --check

Installs the missing Debian packages that are needed to build and run Gureum. The script prints the missing packages and
each command before it runs the command. It uses sudo unless you are root.

On a system without apt, the script installs nothing. It looks for each program and library, lists the missing ones, and
exits with status 0 if nothing is missing.

  --test       also install the packages that `make test` needs
  --test-all   also install the packages that `make test-all` and `make fuzz` need
  --deb        also install the packages that `make deb` needs
  --teaching   also install the sandbox and the similarity tester for `scripts/lab.sh class`
  --lint       also install the tools that `make lint` needs
  --web        install only a browser and, if npm is available, the npm modules of the gateway tests (in build/node)
  --contrast   install only the plotting tool for `scripts/cluster.sh contrast`
  --container  install only the container tools for the test of scripts/Containerfile
  --spec       install only the model checker Rumur, for `make spec`
  --costs      install only valgrind, for `make costs`
  --coverage   install only gcovr, for `make coverage`
  --peers      install only Redis, etcd and Go, for `make benchmarks`. Debian starts both servers as system services,
               which the benchmarks do not use
  --site       install only MkDocs, its theme, LLVM's archiver and npm, for `make site`
  --queues     install only Celery, Sidekiq, Laravel and Messenger, for the test of job queues in `make test-long`
  --regions    install only the virtual wires that delay packets, for the test of distant regions in `make test-long`
  --debootstrap
               install only debootstrap, for the test on a minimal Debian in `make test-long`
  --dns-servers
               only unpack BIND and Knot DNS in build/dns-servers, for the tests of secondary servers. This needs no
               root, and starts no service
  --prometheus only unpack Prometheus in build/prometheus, in the same way, for the test of the alert rules
  --applications
               only unpack rspamd, Symfony's cache and redis_exporter in build/applications, in the same way, for the
               test of applications in `make test-long`
  --kubernetes only install a Kubernetes API server in build/kubernetes, which validates scripts/deploy/kubernetes.yaml.
               Debian has none, so this needs micromamba, and uses the channel conda-forge
  --playground also install the WebAssembly toolchain, and unpack the Debian sources of lz4 and protobuf-c in
               build/sources, for `make playground`. With --user, the toolchain must be installed already
  --user       work without root: download the missing packages and their dependencies, and unpack them in the
               project's .deps/ directory, where the Makefile finds them. Nothing outside the project changes
  --check      install nothing; if `make` lacks a compiler or library, name the packages and exit with status 1
  --list       print the package names and exit
  --help       print this help

examples:
  scripts/deps.sh                  install what `scripts/cluster.sh up` needs
  scripts/deps.sh --test --user    install what `make test` needs, without root
TEXT
}

COMPILE_PACKAGES=(
    gcc libc6-dev make pkg-config
    librocksdb-dev libuv1-dev libprotobuf-c-dev protobuf-c-compiler liblz4-dev libxxhash-dev uthash-dev
    libedit-dev libjansson-dev libconfuse-dev libjemalloc-dev libmicrohttpd-dev
    liblua5.1-0-dev lua-cjson-dev lua-bitop-dev # scripts of Redis clients
    libssl-dev
)
BUILD_PACKAGES=(
    "${COMPILE_PACKAGES[@]}"
    libcmocka-dev
    openssl # scripts/keys.sh
    util-linux procps iproute2 # setsid, flock, ps and ss: scripts/cluster.sh
)
TEST_PACKAGES=(
    wamerican netbase # a word list and /etc/services: the tests' real input
    curl redis-tools python3-redis # clients of the gateway, and Redis to compare with
    bind9-dnsutils # dig and nsupdate
    libldns-dev # an independent reader of DNS messages
)
TEACHING_PACKAGES=(
    python3 bubblewrap similarity-tester
)
TEST_ALL_PACKAGES=(
    "${TEACHING_PACKAGES[@]}"
    g++ # applications in C++
    python3-channels-redis # Django Channels, a user of Pub/Sub
    python3-celery # a job queue
    python3-dnspython # dynamic updates and zone transfers
    python3-django-redis python3-flask-limiter php-cli php-redis # more clients of the gateway
    bind9-utils # named-compilezone, to compare zone files with; it has no service
    protobuf-compiler python3-protobuf python3-lz4 # a client of the wire protocol
    python3-jsonschema # checks responses against the OpenAPI description
    haproxy # a load balancer that follows a registry of services
    rumur # checks the models of consensus
    tmux # a terminal for the dashboard
    valgrind # counts instructions
    shellcheck clang-format clang libclang-rt-dev
)
LINT_PACKAGES=(
    clang-tidy flake8 mypy
)
DEB_PACKAGES=(
    dpkg-dev
)
WEB_PACKAGES=(
    chromium
)
PLAYGROUND_PACKAGES=(
    clang lld wasi-libc libclang-rt-dev-wasm32
)
CONTRAST_PACKAGES=(
    gnuplot-nox # plots
)
QUEUE_PACKAGES=(
    python3-celery python3-redis ruby-sidekiq php-cli php-redis php-laravel-framework php-symfony-{,redis-}messenger
)
APPLICATION_PACKAGES=(
    rspamd prometheus-redis-exporter # never installed, because that would start them as services
    # Symfony finds these by relative paths, so they must be unpacked even if the system has them.
    php-symfony-cache php-symfony-{cache,deprecation,service}-contracts php-symfony-var-exporter php-psr-{cache,container,log}
)
PEER_PACKAGES=(
    redis-server redis-tools etcd-server etcd-client
    golang-go golang-etcd-server-dev # scripts/bench/driver/etcd-load.go
)
DNS_SERVER_PACKAGES=(
    bind9 knot # never installed, because that would start them on port 53
)
CONTAINER_PACKAGES=(
    podman crun runc mmdebstrap
    podman-compose python3-yaml catatonit iptables netavark aardvark-dns # scripts/deploy/
)

install_kubernetes() {
    [ ! -x build/kubernetes/bin/kube-apiserver ] || return 0
    command -v micromamba >/dev/null || { echo "deps.sh: micromamba is not installed" >&2; return 1; }
    micromamba create -y -q -p "$PWD/build/kubernetes" -c conda-forge kubernetes-server kubernetes-client etcd
}

# Debian 13 has dropped similarity-tester. The package of Debian 12 needs only libc, so it is unpacked in build/similarity.
unpack_similarity_tester() (
    [ ! -x build/similarity/usr/bin/sim_c ] || exit 0
    echo "deps.sh: unpacking similarity-tester from Debian 12 in build/similarity"
    mkdir -p build/similarity/lists/partial
    cd build/similarity
    mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep -m 1 '/debian/$') || mirror=http://deb.debian.org/debian
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror bookworm main" >bookworm.list
    apt=(apt-get -qq -o Dir::Etc::sourcelist="$PWD/bookworm.list" -o Dir::Etc::sourceparts=/dev/null
        -o Dir::State::lists="$PWD/lists" -o Dir::Cache="$PWD" -o APT::Sandbox::User="$(id -un)")
    "${apt[@]}" update
    "${apt[@]}" download similarity-tester
    dpkg-deb --extract similarity-tester_*.deb .
    rm -rf lists ./*.{bin,deb,list}
)

packages=("${BUILD_PACKAGES[@]}")
user=no list=no check=no web=no sources=()
private= # The directory of servers that are unpacked instead of installed.
for word; do
    case $word in
    --test) packages+=("${TEST_PACKAGES[@]}") ;;
    --test-all) packages+=("${TEST_PACKAGES[@]}" "${TEST_ALL_PACKAGES[@]}") ;;
    --teaching) packages+=("${TEACHING_PACKAGES[@]}") ;;
    --lint) packages+=("${LINT_PACKAGES[@]}") ;;
    --deb) packages+=("${DEB_PACKAGES[@]}") ;;
    --web) packages=("${WEB_PACKAGES[@]}"); web=yes ;;
    --contrast) packages=("${CONTRAST_PACKAGES[@]}") ;;
    --container) packages=("${CONTAINER_PACKAGES[@]}") ;;
    --spec) packages=(gcc libc6-dev rumur) ;;
    --costs) packages=(valgrind) ;;
    --coverage) packages=(gcovr) ;;
    --peers) packages=("${PEER_PACKAGES[@]}") ;;
    --site) packages=(mkdocs mkdocs-material llvm); command -v npm >/dev/null || packages+=(npm) ;;
    --queues) packages=("${QUEUE_PACKAGES[@]}") ;;
    --regions) packages=(vde-switch vde-wirefilter) ;;
    --debootstrap) packages=(debootstrap debian-archive-keyring) ;;
    --dns-servers) packages=("${DNS_SERVER_PACKAGES[@]}"); user=yes private=build/dns-servers ;;
    --prometheus) packages=(prometheus); user=yes private=build/prometheus ;;
    --applications) packages=("${APPLICATION_PACKAGES[@]}"); user=yes private=build/applications ;;
    --kubernetes) install_kubernetes; exit ;;
    --playground) packages+=("${PLAYGROUND_PACKAGES[@]}"); sources=(lz4 protobuf-c) ;;
    --user) user=yes ;;
    --check) packages=("${COMPILE_PACKAGES[@]}"); check=yes ;;
    --list) list=yes ;;
    --help | -h) usage; exit 0 ;;
    *) usage >&2; echo "deps.sh: unknown option '$word'" >&2; exit 2 ;;
    esac
done
if [ "$list" = yes ]; then
    printf '%s\n' "${packages[@]}"
    exit 0
fi

if [ "$web" = yes ] && command -v npm >/dev/null && ! cmp -s {tests/gate,build/node}/package-lock.json; then
    echo "deps.sh: npm ci, in build/node"
    mkdir -p build/node
    cp tests/gate/package{,-lock}.json build/node/
    (cd build/node && npm ci --loglevel=error --no-audit --no-fund) || rm -f build/node/package-lock.json
fi

DEPS=${private:-.deps}
UNPACKED=$DEPS/packages # one name a line: what --user has put there

has() { command -v "$1" >/dev/null; }
read -ra compiler <<<"${CC:-gcc} ${CPPFLAGS:-} ${CFLAGS:-}"
has_header() { echo "#include <$1>" | "${compiler[@]}" -E -x c - >/dev/null 2>&1; }
has_library() { pkg-config --exists "$1" 2>/dev/null || has_header "$2"; }
has_lua_module() { compgen -G "/usr/lib*/lua/5.1/$1.so" >/dev/null || [ -e "/usr/local/lib/lua/5.1/$1.so" ]; }
has_module() { python3 -c "import $1" 2>/dev/null; }

# Other systems have other package names, so this looks for the files that the Debian package would provide.
is_provided() {
    case $1 in
    gcc) has "${compiler[0]}" ;;
    libc6-dev) has_header argp.h ;;
    librocksdb-dev) has_library rocksdb rocksdb/c.h ;;
    libuv1-dev) has_library libuv uv.h ;;
    libprotobuf-c-dev) has_library libprotobuf-c protobuf-c/protobuf-c.h ;;
    liblz4-dev) has_library liblz4 lz4.h ;;
    libxxhash-dev) has_header xxhash.h ;;
    uthash-dev) has_header uthash.h ;;
    libcmocka-dev) has_library cmocka cmocka.h ;;
    libedit-dev) has_library libedit histedit.h ;;
    libjansson-dev) has_library jansson jansson.h ;;
    libconfuse-dev) has_library libconfuse confuse.h ;;
    libjemalloc-dev) has_library jemalloc jemalloc/jemalloc.h ;;
    libmicrohttpd-dev) has_library libmicrohttpd microhttpd.h ;;
    liblua5.1-0-dev) pkg-config --exists lua5.1 2>/dev/null || pkg-config --exists lua-5.1 2>/dev/null ;;
    lua-cjson-dev) has_lua_module cjson || pkg-config --exists lua5.1-cjson 2>/dev/null ;;
    lua-bitop-dev) has_lua_module bit || pkg-config --exists lua5.1-bitop 2>/dev/null ;;
    libssl-dev) has_library openssl openssl/ssl.h ;;
    libldns-dev) has_library ldns ldns/ldns.h ;;
    protobuf-c-compiler) has protoc-c ;;
    util-linux) has setsid && has flock ;;
    procps) has ps ;;
    llvm) has llvm-ar ;;
    iproute2) has ss ;;
    wamerican) [ -r /usr/share/dict/american-english ] || [ -r /usr/share/dict/words ] ;;
    netbase) [ -r /etc/services ] ;;
    redis-tools) has redis-cli ;;
    etcd-server) has etcd ;;
    etcd-client) has etcdctl ;;
    golang-go) has go ;;
    golang-etcd-server-dev) [ -d /usr/share/gocode/src/go.etcd.io/etcd ] ;;
    bind9-dnsutils) has dig && has nsupdate ;;
    bind9) has named || [ -x /usr/sbin/named ] ;;
    knot) has knotd || [ -x /usr/sbin/knotd ] ;;
    bind9-utils) has named-compilezone ;;
    python3-dnspython) has_module dns ;;
    python3-protobuf) has_module google.protobuf ;;
    protobuf-compiler) has protoc ;;
    python3-*) has_module "$(tr - _ <<<"${1#python3-}")" ;;
    php-cli) has php ;;
    php-redis) php -r 'exit((int)!extension_loaded("redis"));' 2>/dev/null ;;
    php-laravel-framework) php -r 'exit((int)!stream_resolve_include_path("Illuminate/autoload.php"));' 2>/dev/null ;;
    php-symfony-* | php-psr-*) php -r 'exit((int)!stream_resolve_include_path("Symfony/Component/Cache/autoload.php"));' 2>/dev/null ;;
    ruby-sidekiq) has sidekiq ;;
    libclang-rt-dev) has clang ;; # run-tests.sh skips the fuzzers if clang lacks libFuzzer
    wasi-libc | libclang-rt-dev-wasm32) echo 'int main(void) {}' | clang --target=wasm32-wasi -x c -o /dev/null - 2>/dev/null ;;
    bubblewrap) has bwrap ;;
    similarity-tester) has sim_c ;;
    lld) has wasm-ld ;;
    dpkg-dev) has dpkg-shlibdeps ;;
    netavark | aardvark-dns) compgen -G "/usr/lib*/podman/$1" >/dev/null ;;
    mkdocs-material) has_module material ;;
    gnuplot-nox) has gnuplot ;;
    *) has "$1" ;;
    esac
}

# Who began with --user has no root later either (`make test` calls without it).
[ "$(id -u)" = 0 ] || [ ! -e "$UNPACKED" ] || user=yes

if [ ${#sources[@]} -gt 0 ]; then
    if [ "$user" = yes ] && ! is_provided wasi-libc; then
        {
            echo "deps.sh: the WebAssembly toolchain is missing, and cannot be installed without root, because Debian's clang"
            echo "looks for wasi-libc in /usr. Run this command as root, or copy build/playground/ from another machine:"
            echo "    apt-get install --no-install-recommends ${PLAYGROUND_PACKAGES[*]}"
        } >&2
        exit 1
    fi
    scripts/source-packages.sh build/sources "${sources[@]}"
fi

if ! has dpkg-query || ! has apt-get; then
    missing=()
    for package in "${packages[@]}"; do
        is_provided "$package" || missing+=("$package")
    done
    [ ${#missing[@]} -gt 0 ] || exit 0
    {
        echo "deps.sh: this system has no apt, so nothing was installed. These Debian packages are missing:"
        printf '    %s\n' "${missing[@]}"
        echo "Install their equivalents with your package manager (-dev means headers), then run the command again."
    } >&2
    exit 1
fi

# The tests need a private copy of an installed server too, because the system's copy may read only its own directories.
is_there() {
    [[ -z $private && $(dpkg-query -W -f='${db:Status-Status}' "$1" 2>/dev/null) = installed ]] ||
        grep -qxF "$1" "$UNPACKED" 2>/dev/null
}

missing=()
if [ "$check" = yes ]; then
    # A library that the user has built is as good as its package.
    for package in "${packages[@]}"; do
        is_there "$package" || is_provided "$package" || missing+=("$package")
    done
    [ ${#missing[@]} -gt 0 ] || exit 0
    {
        echo "The build needs packages that are not installed: ${missing[*]}"
        echo "Install them with scripts/deps.sh, or without root with scripts/deps.sh --user, then run make again."
    } >&2
    exit 1
fi

for package in "${packages[@]}"; do
    if [ "$package" = similarity-tester ] && grep -qsE '^(1[3-9]|[a-z]+/sid)' /etc/debian_version && grep -qx ID=debian /etc/os-release; then
        unpack_similarity_tester
    else
        is_there "$package" || missing+=("$package")
    fi
done
[ ${#missing[@]} -gt 0 ] || exit 0

echo "deps.sh: missing: ${missing[*]}"

run() {
    echo "deps.sh: running: $*"
    "$@"
}

install_with_root() {
    local as_root=()
    if [ "$(id -u)" != 0 ]; then
        if ! command -v sudo >/dev/null; then
            {
                echo "deps.sh: you are not root, and sudo is not installed. Either run this command as root:"
                echo "    apt-get update && apt-get install --no-install-recommends ${missing[*]}"
                echo "or run scripts/deps.sh --user, which needs no root."
            } >&2
            exit 1
        fi
        echo "deps.sh: sudo may ask for your password (scripts/deps.sh --user works without root)"
        as_root=(sudo)
    fi
    as_root+=(env DEBIAN_FRONTEND=noninteractive)
    run "${as_root[@]}" apt-get update -q
    run "${as_root[@]}" apt-get install -q -y --no-install-recommends "${missing[@]}"
}

# Prints the missing packages and those they need that are not installed, as apt would install them.
new_packages() {
    local after='(' reinstall=() # an upgrade has [old version] after the name
    [ -z "$private" ] || after='' reinstall=(--reinstall)
    LC_ALL=C apt-get "${apt_options[@]}" install --simulate -q --no-install-recommends "${reinstall[@]}" "${missing[@]}" |
        sed -n "s/^Inst \([^ ]*\) $after.*/\1/p"
}

# A -dev package points its libfoo.so at the library beside it. When that library is installed in the system, the
# link leads nowhere here, and the linker would say "cannot find -lfoo". Where libfoo.so is a linker script (libc,
# libm), it names files by their place in the system.
mend_links() {
    local here=$PWD/$DEPS link library path paths
    find "$DEPS/usr/lib" -xtype l -name '*.so*' | while read -r link; do
        library=$(basename "$(readlink "$link")")
        for path in "${link%/*}/$library" "/${link#"$DEPS"/}"; do
            path=$(dirname "$(realpath -m "$path")")/$library
            if [ -e "$path" ]; then
                ln -sfn "$path" "$link"
                break
            fi
        done
    done
    { grep -slIE '^(GROUP|INPUT) ?\(' "$DEPS"/usr/lib/*/*.so || true; } | while read -r link; do
        mapfile -t paths < <(tr ' ()' '\n' <"$link" | sed -n '/^[/]./p' | sort -u)
        for path in "${paths[@]}"; do
            if [ ! -e "$path" ] && [ -e "$here$path" ]; then
                sed -i "s|\([ (]\)$path\([ )]\)|\1$here$path\2|g" "$link"
            fi
        done
    done
}

# Unpacked programs look for their libraries in the system. .deps/run/NAME starts each with the right path.
write_wrappers() {
    local program name
    mkdir -p "$DEPS/run"
    for program in "$DEPS"/usr/{bin,sbin}/*; do
        [ -x "$program" ] || continue
        name=${program##*/}
        cat >"$DEPS/run/$name" <<WRAPPER
#!/bin/sh
deps=\$(cd "\$(dirname "\$0")/.." && pwd)
LD_LIBRARY_PATH=\$deps/usr/lib/$triplet:\$deps/usr/lib\${LD_LIBRARY_PATH:+:\$LD_LIBRARY_PATH}
export LD_LIBRARY_PATH
exec "\$deps/${program#"$DEPS"/}" "\$@"
WRAPPER
        chmod +x "$DEPS/run/$name"
    done
}

install_for_user() {
    local wanted archive triplet directory
    for triplet in /usr/lib/*-linux-gnu*; do
        triplet=${triplet##*/}
        break
    done
    # As in Debian itself: what a package puts into /lib or /bin lands below /usr.
    mkdir -p "$DEPS/archives" "$DEPS"/usr/{lib,lib64,bin,sbin}
    for directory in lib lib64 bin sbin; do ln -sfn "usr/$directory" "$DEPS/$directory"; done

    apt_options=()
    if ! wanted=$(new_packages 2>/dev/null) || [ -z "$wanted" ]; then
        # The system's package lists are absent or too old; fetch our own, beside the project.
        local state=$PWD/$DEPS/apt
        mkdir -p "$state/lists/partial" "$state/cache/archives/partial"
        apt_options=(-o Dir::State::lists="$state/lists" -o Dir::Cache="$state/cache" -o APT::Sandbox::User='')
        run apt-get "${apt_options[@]}" update -q
        wanted=$(new_packages)
    fi
    # shellcheck disable=SC2086 # a list of names
    (cd "$DEPS/archives" && run apt-get "${apt_options[@]}" -q download $wanted)
    for archive in "$DEPS"/archives/*.deb; do
        # Not `dpkg -x`, which would replace the links made above by directories.
        dpkg-deb --fsys-tarfile "$archive" | tar -x --keep-directory-symlink -C "$DEPS"
    done
    mend_links
    write_wrappers
    # shellcheck disable=SC2086
    printf '%s\n' $wanted "${missing[@]}" | sort -u - "$([ -e "$UNPACKED" ] && echo "$UNPACKED" || echo /dev/null)" \
        >"$UNPACKED.new"
    mv "$UNPACKED.new" "$UNPACKED"
    rm -rf "$DEPS/archives"
    echo "deps.sh: the packages are unpacked in $DEPS/, where the Makefile and the tests find them"
    command -v make >/dev/null ||
        echo "deps.sh: make was unpacked too; run it with: PATH=\"$PWD/$DEPS/run:\$PATH\" make"
}

if [ "$user" = yes ]; then
    install_for_user
else
    install_with_root
fi

for package in "${missing[@]}"; do
    is_there "$package" || { echo "deps.sh: $package is still missing" >&2; exit 1; }
done
