#!/usr/bin/env bash
# The parts of `make test-long`. Each part installs and builds what it needs, so it can run alone.
set -euo pipefail
cd "$(dirname "$0")/../.."

usage() {
    cat <<'TEXT'
usage: scripts/check/test-long.sh [PART...] | --list

Runs the named parts, or all parts, and then lists those that failed. $BUILD is the build directory (default build).
On two cores, a part takes less than an hour unless its description says otherwise.

  data        repair, eviction, ring changes, transactions and garbage collection, with more data and faults
  gateways    failover, Sentinel, watches, DNS and malformed input
  hosts       machines in network namespaces: network faults under the chaos checkers, and thirty simultaneous joins;
              this part needs root
  rehearsal   an hour of production on such machines: an upgrade, an outage, a join, new certificates and a backup under load;
              this part needs root
  queues      five job queues, each with a backlog of 50,000 jobs
  pages       the Redis tests and the chaos test, with pages of a few elements
  libraries   rspamd, Symfony, Django Channels, three job queues and redis_exporter, at ordinary sizes
  upgrades    rolling upgrades from the previous release, and the two ways to upgrade an older cluster
  benchmarks  every benchmark at its smallest size, and the recorded costs
  packaging   the Makefile, `make install`, the Debian packages and the Kubernetes objects
  browser     the web pages, the playground, the assignments' editor and the manual's site, in Chromium and Firefox
  course      the exercises, the assignments and every page of the manual
  dynamo      four correct solutions of that assignment, each graded with 50 seeds; this part takes 80 minutes
  container   the container image, Compose, and the Kubernetes pods under podman
  kubernetes  the manual's commands on a Kubernetes cluster of three workers; this part needs root and micromamba
  systemd     deploy.md and systemd.md on systems that boot with systemd, with late volumes, upgrades and the package's removal;
              this part needs root
  debian      the README's commands in a minimal Debian testing and sid, with and without root, and grading alone;
              this part needs root
  rocksdb     every kind of damage to every file of a store, and with RocksDB 11 also the unit tests and the cluster tests
              of storage; this part needs micromamba
  cluster     all other cluster tests, in the release build
  sanitizers  all rounds of the unit tests and the heavier cluster tests with ASan, and `make tsan-test`
  checks      the source checks, with shellcheck following every sourced file
  fuzz        each DNS fuzzer for 24 minutes and each other fuzzer for 8, four at a time
  spec        the models of consensus with their larger bounds
  fresh       10,000 seeds of the swarm workload that depend on the current time
  sim-NAME    tests/sim/NAME_test.sh with all its seeds; NAME is one of:
TEXT
    basename -s _test.sh tests/sim/*_test.sh | xargs -n 7 echo "             "
}

BUILD=${BUILD:-build}
export KV_LONG=1 KV_HOSTILE=100000

# Patterns for the NAME in tests/cluster/*/NAME_test.sh.
declare -A CLUSTER_TESTS=(
    [data]='purge|bank|backup_bank|backup_paged|return|aside|last_node|grow|replication|replication_clients|local_quorum|sites|mergeable_repair|txn_readers|ordering|index'
    [gateways]='failover|sentinel|follow|hostile|careless|redis_*|dns_cut|dns_zonefile'
    [hosts]='invite|families|classroom|hosts|hosts_chaos|crowd'
    [rehearsal]=rehearsal
    [queues]=queues
    [libraries]=applications
    [upgrades]='upgrade|!(service)_upgrade'
    [benchmarks]='*bench*|costs*'
    [packaging]='build|install|package|kubernetes'
    [browser]='page|playground|editor|site|firefox'
    [course]='labs*|assignment*|dynamo|dynamo_re*|grader*|readme|gate_page|kvsim_explain'
    [dynamo]=dynamo_seeds
    [container]=container
    [kubernetes]=kubernetes_cluster
    [systemd]='systemd|service|service_upgrade|backup_timer|leader_unit'
    [debian]=debian
    [rocksdb]=rocksdb
    [sanitizers]=tsan
)
STORAGE='smoke|kill|all_killed|power|damage|bad_disk|accidents|table|space|full_disk|full_delete|released_*|rocksdb'
SANITIZED='cli*|redis|redis_generated|redis_paged|replication|keys|http_values|large'
PARTS=(data gateways hosts rehearsal queues pages libraries upgrades benchmarks packaging browser course dynamo container kubernetes systemd debian rocksdb cluster sanitizers checks fuzz spec fresh)
for script in tests/sim/*_test.sh; do PARTS+=("sim-$(basename "$script" _test.sh)"); done

build() { env -u MAKEFLAGS -u MAKELEVEL make -s -j"$(nproc)" BUILD="$BUILD" "$@"; }
run_tests() { scripts/run-tests.sh --build "$BUILD" "$@"; }
run_cluster() { build all tools && run_tests --match "cluster/*/@($1)_test" cluster; }

install_for() { # PART
    local group groups=()
    case $1 in
    sim-* | spec | fresh) scripts/deps.sh; return ;;
    debian) scripts/deps.sh && scripts/deps.sh --debootstrap; return ;;
    systemd) scripts/deps.sh --test && scripts/deps.sh --systemd; return ;;
    rocksdb) scripts/deps.sh --test && scripts/deps.sh --rocksdb; return ;;
    gateways | queues | pages) groups=(web queues) ;;
    libraries) groups=(web applications) ;;
    browser) groups=(web firefox playground site) ;;
    checks) groups=(web playground site) ;;
    container) groups=(deb container) ;;
    kubernetes) groups=(deb debootstrap kubernetes) ;;
    benchmarks) groups=(web kvrocks etcd benchmarks) ;;
    hosts) groups=(web) ;;
    packaging) groups=(deb kubernetes) ;;
    cluster) groups=(web dns-servers prometheus locales contrast regions) ;;
    esac
    scripts/deps.sh --test-all || return
    for group in "${groups[@]}"; do scripts/deps.sh "--$group" || echo "the tests that need deps.sh --$group are skipped"; done
}

damage_every_file() { KV_LONG=1 run_tests --match store_files_test unit; }

run_with_new_rocksdb() {
    local -x ROCKSDB_PREFIX=$PWD/build/rocksdb KV_LONG='' KV_OTHER_ROCKSDB_BIN
    KV_OTHER_ROCKSDB_BIN=$(realpath "$BUILD/release")
    local BUILD=$BUILD/with-rocksdb
    build all tests && run_tests unit && damage_every_file && run_cluster "$STORAGE"
}

run_part() {
    local name system
    case $1 in
    # Several of these tests need the planted bugs, and two makes in one directory would overwrite each other's libraries.
    course) build MODE=mutants "$BUILD/mutants/kvsim" && run_cluster "${CLUSTER_TESTS[course]}" ;;
    # These tests count suspicions or fill the processors, so they run one after the other.
    hosts) for name in ${CLUSTER_TESTS[hosts]//|/ }; do run_cluster "$name" || return; done ;;
    pages) KV_LONG='' KV_TINY_PAGES=1 run_cluster 'redis_generated|redis_commands|redis_atomic|lua|queues|chaos' ;;
    debian)
        for system in forky/root forky/user sid/sudoer forky/teacher; do
            KV_DEBIAN=${system%/*} KV_DEBIAN_AS=${system#*/} run_cluster debian || return
        done
        ;;
    rocksdb) build all tests && damage_every_file && run_with_new_rocksdb ;;
    cluster) run_cluster "!($(IFS='|'; echo "${CLUSTER_TESTS[*]}"))" ;;
    sanitizers)
        build MODE=asan all tests && run_tests --mode asan unit &&
            run_tests --mode asan --match "/@($SANITIZED)_test" cluster && build tsan-test
        ;;
    checks) run_tests checks ;;
    fuzz) FUZZ_SECONDS=480 run_tests fuzz ;;
    spec) build spec ARGS=long ;;
    fresh) KV_SEED=$(date +%s)0000 run_part sim-swarm_seeds ;;
    sim-*) build "$BUILD/release/kvsim" && run_tests --match "sim/${1#sim-}_test" sim ;;
    *) run_cluster "${CLUSTER_TESTS[$1]}" ;;
    esac
}

[[ ${1:-} != @(-h|--help) ]] || { usage; exit; }
[ "${1:-}" != --list ] || { printf '%s\n' "${PARTS[@]}"; exit; }
[ $# -gt 0 ] || set -- "${PARTS[@]}"
for part; do
    [[ " ${PARTS[*]} " == *" $part "* ]] || { echo "test-long.sh: unknown part '$part'; the parts are: ${PARTS[*]}" >&2; exit 2; }
done

failed=()
for part; do
    echo "== part $part"
    { install_for "$part" && run_part "$part"; } || failed+=("$part")
done
[ ${#failed[@]} = 0 ] || { echo "failed parts: ${failed[*]}"; exit 1; }
echo "passed parts: $*"
