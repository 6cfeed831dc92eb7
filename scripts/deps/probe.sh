# shellcheck shell=bash disable=SC2154 # deps.sh sources this file, and sets the table and the options.
# Finds out which dependencies this machine has, and whether they are new enough.

has() { command -v "$1" >/dev/null; }
eval "compiler=(${CC:-gcc} ${CPPFLAGS:-} ${CFLAGS:-})" # As in make's commands, quotes protect the spaces in a path.
has_header() { echo "#include <$1>" | "${compiler[@]}" -E -x c - >/dev/null 2>&1; }
has_library() { pkg-config --exists "$1" 2>/dev/null || has_header "$2"; }
has_lua_module() { compgen -G "/usr/lib*/lua/5.1/$1.so" >/dev/null || compgen -G "/usr/local/lib*/lua/5.1/$1.so" >/dev/null; }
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
    locales) has localedef ;;
    mawk) has awk ;;
    llvm-22) has llvm-ar-22 ;;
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
    libclang-rt-22-dev) has clang-22 ;; # run-tests.sh skips the fuzzers if clang lacks libFuzzer
    wasi-libc | libclang-rt-22-dev-wasm32) echo 'int main(void) {}' | clang-22 --target=wasm32-wasi -x c -o /dev/null - 2>/dev/null ;;
    bubblewrap) has bwrap ;;
    similarity-tester) has sim_c ;;
    lld-22) has wasm-ld-22 ;;
    dpkg-dev) has dpkg-shlibdeps ;;
    netavark | aardvark-dns) compgen -G "/usr/lib*/podman/$1" >/dev/null ;;
    mkdocs-material) has_module material ;;
    gnuplot-nox) has gnuplot ;;
    *) has "$1" ;;
    esac
}

apt_options=() # A user without root may need private package lists.

# Prints the upstream part of the version that apt would install, or nothing if apt does not know the package.
candidate_version() {
    { LC_ALL=C apt-cache "${apt_options[@]}" policy "$1" 2>/dev/null || true; } |
        sed -nE '/^ *Candidate:/ { s/^ *Candidate: ([0-9]+:)?([0-9]+(\.[0-9]+)*).*/\2/p; }'
}

refuse_wrong_rocksdb_prefix() {
    local library
    for library in "$ROCKSDB_PREFIX"/{lib,lib64,lib/*-linux-gnu*}/librocksdb.so; do
        [[ ! -e $library || ! -e $ROCKSDB_PREFIX/include/rocksdb/version.h ]] || return 0
    done
    if [ ! -e "$ROCKSDB_PREFIX" ]; then
        echo "deps.sh: ROCKSDB_PREFIX is '$ROCKSDB_PREFIX', which does not exist; unset it, or run scripts/deps.sh --rocksdb." >&2
        exit 1
    fi
    echo "deps.sh: ROCKSDB_PREFIX is '$ROCKSDB_PREFIX', but must be a directory with include/rocksdb/ and lib/librocksdb.so." >&2
    exit 1
}

# In these versions, a compaction that cannot read the first block of a table silently drops the rest of its level. The fault
# came with RocksDB's CompactionMergingIterator, and pull request 11782 removed it.
refuse_faulty_rocksdb() {
    local range
    for range in 8.1.0-8.3.2 8.4.0-8.4.3 8.5.0-8.5.0 8.6.0-8.6.2; do
        printf '%s\n' "${range%-*}" "$1" "${range#*-}" | sort -VC || continue
        echo "deps.sh: RocksDB $1 can lose data after a read error, so set ROCKSDB_PREFIX to RocksDB 8.7 or later (see $PLATFORMS_PAGE)." >&2
        exit 1
    done
}

# Judges the version that the build would use: the installed one, or else the one that apt offers.
refuse_old_versions() {
    local package found old=() needs='' advice='use Debian testing or the dev container'
    for package in "${packages[@]}"; do
        [[ -n ${MINIMUM[$package]:-} && " $versioned " == *" ${GROUP[$package]} "* ]] || continue
        [[ $package != librocksdb-dev || -z ${ROCKSDB_PREFIX:-} ]] || refuse_wrong_rocksdb_prefix
        found=$(scripts/deps/version.sh "$package" "${compiler[@]}")
        [[ -n $found || $check != no ]] || found=$(candidate_version "$package")
        [[ $package != librocksdb-dev || -z $found ]] || refuse_faulty_rocksdb "$found"
        if [ -n "$found" ] && ! printf '%s\n' "${MINIMUM[$package]}" "$found" | sort -VC; then
            old+=("$package")
            needs+="${needs:+, }${package/librocksdb-dev/RocksDB} ${MINIMUM[$package]} (found $found)"
        fi
    done
    [ -n "$needs" ] || return 0
    if [[ ${old[*]} = librocksdb-dev && -n ${ROCKSDB_PREFIX:-} ]]; then
        advice="set ROCKSDB_PREFIX to a newer RocksDB than '$ROCKSDB_PREFIX'"
    elif [ "${old[*]}" = gcc ]; then
        advice="put a newer gcc first in PATH, or $advice"
    elif [ "${old[*]}" = librocksdb-dev ]; then
        advice="set ROCKSDB_PREFIX to a newer RocksDB, or $advice"
    fi
    echo "deps.sh: Gureum needs at least $needs, so $advice (see $PLATFORMS_PAGE)." >&2
    exit 1
}
