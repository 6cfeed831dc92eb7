#!/usr/bin/env bash
# The table of Gureum's dependencies, and the command that installs them. It uses the network only if a package is missing.
# --list needs no other file, because the dev container copies only this one.
set -euo pipefail
cd "$(dirname "$0")/.."

usage() {
    cat <<'TEXT'
usage: scripts/deps.sh [OPTION...]

Installs the missing Debian packages that are needed to build and run Gureum. The script prints the missing packages and
each command before it runs the command. It uses sudo unless you are root, and waits if apt is busy. If a version is too
old, the script installs nothing and exits with status 1.

On a system without apt, the script installs nothing. It looks for each program and library, prints the dnf or pacman
command for the missing ones, and exits with status 0 if nothing is missing.

If the variable ROCKSDB_PREFIX names the directory of another RocksDB, the system's RocksDB is not needed.

  --user       work without root: download the missing packages and their dependencies, and unpack them in the
               project's .deps/ directory, where the Makefile finds them. This needs apt
  --check      install nothing; if a compiler or library is missing or too old, name it and exit with status 1.
               --check=GROUP checks only the versions of the table's group core, network or storage
  --list       print the Debian package names and exit
  --table      print the dependencies, their minimum versions, and their names for apt, dnf and pacman
  --help       print this help

These options select the packages:

  --test       also install the packages that `make test` needs
  --test-all   also install the packages that `make test-all` and `make fuzz` need
  --ccache     also install ccache, with which all checkouts share their objects. --test-all includes it
  --deb        also install the packages that `make deb` needs
  --teaching   also install the sandbox and the similarity tester for `scripts/lab.sh class`. Grading starts no nodes, so
               this option accepts a system that is too old for nodes
  --lint       also install the tools that `make lint` needs
  --web        install only a browser and, if npm is available, the npm modules of the gateway tests (in build/node)
  --firefox    install only Firefox, for the test of the web pages in `make test-long`
  --contrast   install only the plotting tool for `scripts/cluster.sh contrast`
  --container  install only the container tools for the test of scripts/Containerfile
  --spec       install only the model checker Rumur, for `make spec`
  --costs      install only valgrind, for `make costs`
  --coverage   install only gcovr, for `make coverage`
  --peers      install only Redis, etcd and Go, for `make bench-peers`. Debian starts both servers as system services,
               which the benchmarks do not use
  --benchmarks install only what `make benchmarks` needs: gnuplot and, below build/, Valkey, Kvrocks, etcd, Consul, wrk,
               redis-py, Go and the npm modules. This needs micromamba and npm, and starts no service
  --site       install only MkDocs, its theme and LLVM's archiver, for `make site`, which also needs Node.js 26
  --queues     install only Celery, Sidekiq, Laravel and Messenger, for the test of job queues in `make test-long`
  --regions    install only the virtual wires that delay packets, for the test of distant regions in `make test-long`
  --debootstrap
               install only debootstrap and mmdebstrap, for the tests that make a minimal Debian in `make test-long`
  --systemd    install only debootstrap, systemd-nspawn and dpkg-dev, for the tests that boot systems in `make test-long`
  --dns-servers
               only unpack BIND and Knot DNS in build/dns-servers, for the tests of secondary servers. This needs no
               root, and starts no service
  --etcd       only unpack etcd 3.5 of Debian 13 in build/etcd-3.5, for `scripts/bench.sh locks`
  --prometheus only unpack Prometheus in build/prometheus, for the test of the alert rules
  --locales    only unpack locales, gawk and mawk in build/locales, to test the scripts with them
  --applications
               only unpack rspamd, Symfony's cache and redis_exporter in build/applications, for the
               test of applications in `make test-long`
  --kubernetes only install Kubernetes, etcd and CoreDNS in build/kubernetes, for the tests of scripts/deploy/kubernetes.yaml.
               Debian has no Kubernetes server, so this needs micromamba, and uses the channel conda-forge
  --rocksdb    only install RocksDB 11 in build/rocksdb, from conda-forge. This needs micromamba
  --kvrocks    only install Kvrocks in build/kvrocks, from conda-forge, for `scripts/bench.sh storage`. This needs micromamba
  --playground also install the WebAssembly toolchain, and unpack the Debian sources of lz4 and protobuf-c in
               build/sources, for `make playground`. With --user, the toolchain must be installed already

examples:
  scripts/deps.sh                  install what `scripts/cluster.sh up` needs
  scripts/deps.sh --test --user    install what `make test` needs, without root
TEXT
}

# Every build depends on the versions of `core`, the programs also on `network`, and only kvd on `storage`.
# deps/probe.sh finds each dependency without a package manager, and deps/version.sh reads its version.
TABLE="\
GROUP     APT                  MINIMUM  DNF (untried)                     PACMAN (untried)
core      gcc                  16       gcc                               gcc
core      libc6-dev            -        glibc-devel                       glibc
core      make                 4.3      make                              make
core      pkg-config           -        pkgconf-pkg-config                pkgconf
storage   librocksdb-dev       7.8      rocksdb-devel                     rocksdb
network   libuv1-dev           1.43     libuv-devel                       libuv
core      libprotobuf-c-dev    1.3      protobuf-c-devel                  protobuf-c
core      protobuf-c-compiler  -        protobuf-c-compiler               protobuf-c
core      liblz4-dev           1.9      lz4-devel                         lz4
core      libxxhash-dev        0.8      xxhash-devel                      xxhash
core      uthash-dev           -        uthash-devel                      uthash
network   libedit-dev          -        libedit-devel                     libedit
network   libjansson-dev       2.13     jansson-devel                     jansson
network   libconfuse-dev       -        libconfuse-devel                  confuse
network   libjemalloc-dev      -        jemalloc-devel                    jemalloc
network   libmicrohttpd-dev    0.9.74   libmicrohttpd-devel,gnutls-devel  libmicrohttpd
network   liblua5.1-0-dev      -        compat-lua-devel                  lua51
network   lua-cjson-dev        -        luarocks                          luarocks
network   lua-bitop-dev        -        lua5.1-bitop                      lua51-bitop
network   libssl-dev           3.0      openssl-devel                     openssl
tools     libcmocka-dev        -        libcmocka-devel                   cmocka
tools     openssl              -        openssl                           openssl
tools     util-linux           -        util-linux                        util-linux
tools     procps               -        procps-ng                         procps-ng
tools     iproute2             -        iproute                           iproute2
tools     mawk                 -        gawk                              gawk
test      wamerican            -        words                             words
test      netbase              -        setup                             iana-etc
test      curl                 -        curl                              curl
test      redis-tools          -        valkey-compat-redis               valkey
test      python3-redis        -        python3-redis                     python-redis
test      bind9-dnsutils       -        bind-utils                        bind
test      libldns-dev          -        ldns-devel                        ldns
teaching  python3              3.9      python3                           python
teaching  bubblewrap           -        bubblewrap                        bubblewrap
teaching  similarity-tester    -        -                                 -
contrast  gnuplot-nox          -        gnuplot                           gnuplot"

declare -A GROUP MINIMUM OTHER_NAMES
COMPILE_PACKAGES=() BUILD_PACKAGES=() TEST_PACKAGES=() TEACHING_PACKAGES=() CONTRAST_PACKAGES=()
while read -r group package minimum dnf pacman; do
    GROUP[$package]=$group MINIMUM[$package]=${minimum#-}
    OTHER_NAMES[dnf $package]=${dnf#-} OTHER_NAMES[pacman $package]=${pacman#-}
    case $group in
    core | network | storage) COMPILE_PACKAGES+=("$package") BUILD_PACKAGES+=("$package") ;;
    tools) BUILD_PACKAGES+=("$package") ;;
    test) TEST_PACKAGES+=("$package") ;;
    teaching) TEACHING_PACKAGES+=("$package") ;;
    contrast) CONTRAST_PACKAGES+=("$package") ;;
    esac
done <<<"${TABLE#*$'\n'}"

# The developers' checks expect Debian's tools, so these packages have no other names.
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
    git python3-venv python3-wheel-whl # install the Python package without a network
    jq # reads the reports of the grader
    haproxy # a load balancer that follows a registry of services
    rumur # checks the models of consensus
    nftables # firewalls and packet loss between the machines of a test
    tmux # a terminal for the dashboard
    valgrind # counts instructions
    ccache
    shellcheck clang-format-22 clang-22 libclang-rt-22-dev
)
LINT_PACKAGES=(
    clang-tidy-22 flake8 mypy
)
DEB_PACKAGES=(
    dpkg-dev
)
WEB_PACKAGES=(
    chromium
    fonts-nanum # for the layout of the Korean page
)
PLAYGROUND_PACKAGES=(
    clang-22 lld-22 wasi-libc libclang-rt-22-dev-wasm32
)
QUEUE_PACKAGES=(
    python3-celery python3-redis ruby-sidekiq php-cli php-redis php-laravel-framework php-symfony-{,redis-}messenger
)
APPLICATION_PACKAGES=(
    rspamd prometheus-redis-exporter # never installed, because that would start them as services
    # Symfony finds these by relative paths, so they must be unpacked even if the system has them.
    php-symfony-cache php-symfony-{cache,deprecation,service}-contracts php-symfony-var-exporter php-psr-{cache,container,log}
)
GO_PACKAGES=(
    golang-go golang-etcd-server-dev # scripts/bench/driver/etcd-load.go
)
PEER_PACKAGES=(
    redis-server redis-tools etcd-server etcd-client "${GO_PACKAGES[@]}"
)
DNS_SERVER_PACKAGES=(
    bind9 knot # never installed, because that would start them on port 53
)
CONTAINER_PACKAGES=(
    podman crun runc mmdebstrap
    podman-compose python3-yaml catatonit iptables netavark aardvark-dns # scripts/deploy/
)

# install_from_conda DIR FILE PACKAGE...: does nothing if DIR has FILE.
install_from_conda() {
    [ ! -e "$1/$2" ] || return 0
    command -v micromamba >/dev/null ||
        { echo "deps.sh: micromamba is not installed; see https://mamba.readthedocs.io/ for how to install it" >&2; return 1; }
    echo "deps.sh: installing ${*:3} from conda-forge in $1"
    micromamba create -y -q -p "$PWD/$1" -c conda-forge "${@:3}"
}

# Debian 12 has only etcd 3.4. The packages of Debian 13 run there too.
unpack_etcd() (
    [ ! -x build/etcd-3.5/usr/bin/etcdctl ] || exit 0
    echo "deps.sh: unpacking etcd from Debian 13 in build/etcd-3.5"
    mkdir -p build/etcd-3.5/lists/partial
    cd build/etcd-3.5
    mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep -m 1 '/debian/$') || mirror=http://deb.debian.org/debian
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main" >trixie.list
    apt=(apt-get -qq -o Dir::Etc::sourcelist="$PWD/trixie.list" -o Dir::Etc::sourceparts=/dev/null
        -o Dir::State::lists="$PWD/lists" -o Dir::Cache="$PWD" -o APT::Sandbox::User="$(id -un)")
    "${apt[@]}" update
    "${apt[@]}" download etcd-server etcd-client
    for package in etcd-server etcd-client; do dpkg-deb --extract "$package"_*.deb .; done
    rm -rf lists ./*.{bin,deb,list}
)

wrong() { echo "deps.sh: $1; see scripts/deps.sh --help" >&2; exit 2; }

packages=() selections=()
user=no list=no check=no web=no sources=()
private= # The directory of servers that are unpacked instead of installed.
versioned='core network storage teaching' # The groups whose minimum versions apply.
# The grader, the playground and the linters link none of the nodes' libraries.
[[ " $* " != *\ --@(teaching|playground|lint)\ * || " $* " == *\ --@(test|test-all|deb)\ * ]] || versioned='core teaching'
for word; do
    case $word in
    --test) packages+=("${TEST_PACKAGES[@]}") ;;
    --test-all) packages+=("${TEST_PACKAGES[@]}" "${TEST_ALL_PACKAGES[@]}") ;;
    --ccache) packages+=(ccache) ;;
    --teaching) packages+=("${TEACHING_PACKAGES[@]}") ;;
    --lint) packages+=("${LINT_PACKAGES[@]}") ;;
    --deb) packages+=("${DEB_PACKAGES[@]}") ;;
    --web) packages+=("${WEB_PACKAGES[@]}"); web=yes ;;
    --firefox) packages+=(firefox-esr) ;;
    --contrast) packages+=("${CONTRAST_PACKAGES[@]}") ;;
    --container) packages+=("${CONTAINER_PACKAGES[@]}") ;;
    --spec) packages+=(gcc libc6-dev rumur) ;;
    --costs) packages+=(valgrind) ;;
    --coverage) packages+=(gcovr) ;;
    --peers) packages+=("${PEER_PACKAGES[@]}") ;;
    --site) packages+=(mkdocs mkdocs-material llvm-22) ;;
    --queues) packages+=("${QUEUE_PACKAGES[@]}") ;;
    --regions) packages+=(vde-switch vde-wirefilter) ;;
    --debootstrap) packages+=(debootstrap mmdebstrap debian-archive-keyring) ;;
    --systemd) packages+=(debootstrap debian-archive-keyring systemd-container "${DEB_PACKAGES[@]}") ;;
    --dns-servers) packages+=("${DNS_SERVER_PACKAGES[@]}"); user=yes private=build/dns-servers ;;
    --benchmarks) packages+=("${GO_PACKAGES[@]}"); user=yes web=yes private=build/benchmarks ;;
    --prometheus) packages+=(prometheus); user=yes private=build/prometheus ;;
    --locales) packages+=(locales gawk mawk); user=yes private=build/locales ;;
    --applications) packages+=("${APPLICATION_PACKAGES[@]}"); user=yes private=build/applications ;;
    --kubernetes | --rocksdb | --kvrocks | --etcd) private=build/${word#--} ;;
    --playground) packages+=("${PLAYGROUND_PACKAGES[@]}"); sources=(lz4 protobuf-c) ;;
    --user) user=yes ;;
    --check) check=yes ;;
    --check=*)
        [[ ${word#*=} == @(core|network|storage) ]] || wrong "the GROUP of --check is core, network or storage, not '${word#*=}'"
        versioned=${word#*=} check=versions
        ;;
    --table) echo "$TABLE"; exit 0 ;;
    --list) list=yes ;;
    --help | -h) usage; exit 0 ;;
    *) wrong "unknown option '$word'" ;;
    esac
    [[ $word == --@(user|list|check*) ]] || selections+=("$word")
done
[[ -z $private || ${#selections[@]} = 1 ]] || wrong "--${private#build/} cannot be combined with other packages"
if [[ $check != no && ${#selections[@]} = 0 ]]; then
    packages=("${COMPILE_PACKAGES[@]}")
elif [[ ${#selections[@]} = 0 || " $* " == *\ --@(test|test-all|ccache|teaching|lint|deb|playground)\ * ]]; then
    packages=("${BUILD_PACKAGES[@]}" "${packages[@]}")
fi
if [ ${#packages[@]} = 0 ]; then
    [ $list$check = nono ] || wrong "${selections[*]} has no Debian packages to list or check"
    if [ "$private" = build/kubernetes ]; then
        install_from_conda "$private" bin/coredns 'kubernetes-server=1.34.*' 'kubernetes-client=1.34.*' etcd coredns
    elif [ "$private" = build/kvrocks ]; then
        install_from_conda "$private" bin/kvrocks kvrocks
    elif [ "$private" = build/etcd ]; then
        unpack_etcd
    else
        install_from_conda "$private" lib/librocksdb.so 'rocksdb=11.*=*_default'
        echo "deps.sh: to build with this RocksDB, run: export ROCKSDB_PREFIX=\"$PWD/$private\""
    fi
    exit 0
fi
if [ "$list" = yes ]; then
    printf '%s\n' "${packages[@]}"
    exit 0
fi

if [[ $private = build/benchmarks && $check = no ]]; then
    install_from_conda build/valkey bin/valkey-server 'valkey-server=9.*'
    install_from_conda build/http bin/consul consul wrk
    install_from_conda build/redis-py bin/python3 python redis-py hiredis
    for word in --kvrocks --etcd --contrast; do scripts/deps.sh $word; done
fi

# The lock file has the hash of every module, so the modules of another checkout with the same file are as good.
install_npm_modules() {
    local key
    # shellcheck source=scripts/check/output-cache.sh
    . scripts/check/output-cache.sh
    key=$({ uname -m && node --version && npm --version && cat tests/gate/package{,-lock}.json; } | output_key) || return 0
    mkdir -p build
    ! restore_output "$key" build/node || return 0
    echo "deps.sh: npm ci, in build/node"
    mkdir -p build/node
    cp tests/gate/package{,-lock}.json build/node/
    if (cd build/node && npm ci --engine-strict --loglevel=error --no-audit --no-fund); then
        store_output "$key" build/node
    else
        rm -f build/node/package-lock.json
    fi
}

if [[ $web = yes && $check = no ]] && command -v npm >/dev/null && ! cmp -s {tests/gate,build/node}/package-lock.json; then
    install_npm_modules
fi

PLATFORMS_PAGE=docs/operating/platforms.md
DEPS=${private:-.deps}
UNPACKED=$DEPS/packages # one name a line: what --user has put there

# shellcheck source=scripts/deps/probe.sh
. scripts/deps/probe.sh
# shellcheck source=scripts/deps/install.sh
. scripts/deps/install.sh
# shellcheck source=scripts/deps/unpack.sh
. scripts/deps/unpack.sh

if [ "$(uname -s)" != Linux ]; then
    echo "deps.sh: Gureum needs Linux, so use the dev container, or WSL 2 on Windows (see $PLATFORMS_PAGE)." >&2
    exit 1
fi
if [[ $check != no && -n ${CC:-} ]] && ! PATH=$PATH:.deps/run has "${compiler[0]}"; then
    echo "deps.sh: CC names the compiler '${compiler[0]}', which is not installed." >&2
    exit 1
fi
refuse_old_versions
[ "$check" != versions ] || exit 0
[ -z "${ROCKSDB_PREFIX:-}" ] || mapfile -t packages < <(printf '%s\n' "${packages[@]}" | grep -vx librocksdb-dev)

# Who began with --user has no root later either (`make test` calls without it).
[ "$(id -u)" = 0 ] || [ ! -e "$UNPACKED" ] || user=yes

if [[ ${#sources[@]} -gt 0 && $check = no ]]; then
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
        if is_provided "$package"; then
            continue
        elif [ "$package" = similarity-tester ]; then
            echo "deps.sh: the program sim_c is missing, so grading will work, but will not search for similar submissions."
        else
            missing+=("$package")
        fi
    done
    [ ${#missing[@]} -gt 0 ] || exit 0
    advise_installation >&2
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
        echo "Install them with scripts/deps.sh${selections[*]:+ ${selections[*]}}, adding --user if you cannot be root, then run make again."
    } >&2
    exit 1
fi

for package in "${packages[@]}"; do
    if [ "$package" = similarity-tester ] && grep -qsE '^(13|trixie/)' /etc/debian_version && grep -qx ID=debian /etc/os-release; then
        unpack_similarity_tester
    else
        is_there "$package" || missing+=("$package")
    fi
done
[ ${#missing[@]} -gt 0 ] || exit 0

echo "deps.sh: missing: ${missing[*]}"

if [[ -n $private && ! -e $private ]]; then
    unpack_with_cache
elif [ "$user" = yes ]; then
    install_for_user
else
    install_with_root
fi

for package in "${missing[@]}"; do
    is_there "$package" || { echo "deps.sh: $package is still missing" >&2; exit 1; }
done
