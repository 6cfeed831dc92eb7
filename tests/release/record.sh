#!/usr/bin/env bash
# Records the data directories that a release leaves after a crash, for three tests in tests/cluster/operations:
#
#   nodes/VERSION.tar.gz      a single replica, for released_data_test.sh
#   clusters/VERSION.tar.xz   four nodes with every kind of data that the release has, for released_cluster_test.sh
#   access/VERSION.tar.gz     an authority, its client files, and a node with their access list, for released_access_test.sh
#
# usage: tests/release/record.sh VERSION COMMIT

# RocksDB writes the host's name into every table, and a ring has the ports of its members.
[ -n "${KV_RECORDING:-}" ] ||
    KV_RECORDING=1 exec unshare -run sh -c 'hostname localhost && ip link set lo up && exec "$@"' - "$0" "$@"

# shellcheck source-path=SCRIPTDIR source=../cluster/lib.sh
. "$(dirname "$0")/../cluster/lib.sh"
# shellcheck source-path=SCRIPTDIR source=../cluster/release.sh
. "$(dirname "$0")/../cluster/release.sh"

[ $# = 2 ] || die "usage: tests/release/record.sh VERSION COMMIT"
VERSION=$1
YEAR_S=$((365 * 86400))
old() { "$OLD/kvcli" --timeout "$DEADLINE_MS" "$@"; }
old_cluster() { "$OLD/../../scripts/cluster.sh" "$@" --dir "$DIR"; }
since() { printf '%s\n' "$1" "$VERSION" | sort -VC; }
programs=(kvd kvcli)
! since 0.3.0 || programs+=(kvgate kvdns)
! since 0.9.0 || programs+=(kvcerts)
use_release "the data is recorded" "$2" "${programs[@]}"

# archive NAME DIRECTORY FILE...: RocksDB's text logs are no data.
archive() {
    check "$1 is written" tar -caf "$TOP/tests/release/$1" -C "$2" --exclude='LOG*' \
        --sparse --sort=name --owner=0 --group=0 --numeric-owner --mtime=@0 "${@:3}"
}

# The data is a year old from the start, so that the test does not change as the archive ages.
export KVD_ARGS="--clock-skew=-${YEAR_S}000"

# ---- a single replica ----

use release
CLUSTERS+=("$DIR")
must old_cluster up --bin "$OLD" --nodes 1 --replicas 1 --base-port auto
use release

seq 200 | sed 's|.*|plain/&\tvalue &|' >"$TMP/keys.tsv"
must old load "$TMP/keys.tsv"
must old put plain/large "$(yes compressible | head -n 2000 | xargs)"
must old put expired value --ttl 3600

# The restart moves the rows above into tables. The crash leaves the rows below in the write-ahead log.
must old_cluster stop 1
must old_cluster start 1
must old put plain/1 overwritten
must old del plain/2
if since 0.2.0; then
    must old add sum 41
fi
if since 0.4.0; then
    await 30 old counter add hits 7
    must old set add tags a b
    must old txn put plain/3 left put plain/4 right
fi
old dump plain/ >"$DIR/n1/plain.tsv" || die "the release lists its keys"
must old_cluster kill 1
archive "nodes/$VERSION.tar.gz" "$DIR/n1" data plain.tsv
must old_cluster down

# ---- access ----

if since 0.9.0; then
    mkdir "$TMP/access" && cd "$TMP/access" || exit
    must "$OLD/kvcerts" init --days 3650 # The certificates last a hundred years.
    must "$OLD/kvcerts" node n1 127.0.0.1
    cp -rL keys/n1 n1 # This copy gets no revocation list, so the node learns of revocations only from its access list.
    start_node_with_tls "$OLD"
    await 30 "$OLD/kvcerts" sync --nodes 127.0.0.1:7600
    for name in stays leaves; do must "$OLD/kvcerts" grant $name --role write; done
    KV_NODES=127.0.0.1:7600 KV_CLIENT_FILE=leaves.client must old put greeting hello
    must "$OLD/kvcerts" revoke leaves
    kill -KILL "$job" && wait "$job" 2>/dev/null
    archive "access/$VERSION.tar.gz" . keys n1 data {stays,leaves}.client
    cd "$TOP" || exit
fi

# ---- a cluster ----

FAR=4000000000 # An expiry in 2096.
redis() {
    local replies
    replies=$(redis-cli --no-raw -p "$(redis_port 1)") && [[ $replies != *'(error)'* ]] || die "the gateway stores the data" "$replies"
}
total_of() { for node in 1 2 4; do old stats "n$node" --tsv | awk -v name="$1" '$1 == name { print $2 }'; done | add_up; }
abandon() { # STEP PREFIX KEYS
    run old txn --crash-after "$1" - < <(seq -f "put $2/%.0f new" "$3")
    [ "$status" = 4 ] || die "a client abandons its transaction" "$err"
}

layout=(--nodes 4)
! since 0.4.0 || layout=(--datacenters 'eu:3,us:1' --replicas 'eu=2,us=1')
! since 0.7.0 || export KVD_ARGS_n2='--index on'
use cluster
CLUSTERS+=("$DIR")
must old_cluster up --bin "$OLD" "${layout[@]}" --base-port 7600
use cluster

seq 40 | sed 's|.*|key/&\told &|' >"$TMP/old.tsv"
must old load "$TMP/old.tsv" -w 3
must old put lasting value --ttl $((FAR - EPOCHSECONDS + YEAR_S)) -w 3
if since 0.3.0; then
    await 30 old dns zone add example.lab
    # So many changes make a server compact the zone.
    seq -f 'dns set www.example.lab A 10.0.0.%.0f' 40 | must old
    is_compacted() { [ "$(old scan dns/example.lab/ | wc -l)" -le 33 ]; }
    await 60 is_compacted
    must old dns add example.lab MX 10 mail.example.lab.
    must old dns add gone.example.lab A 10.0.1.1
    must old dns del gone.example.lab
    must old dns add expired.example.lab A 10.0.1.2 --expires 3600
    redis <<'COMMANDS'
hset small/hash a 1 b 2
rpush small/list a b c
sadd small/set a b
zadd small/zset 1.5 a 2 b
select 1
set key second
COMMANDS
fi
if since 0.4.0; then
    await 30 old put --causal cart milk
    must old put --causal cart eggs
    must old counter add hits 7
    must old set add tags a b c
    must old set remove tags c
    redis <<COMMANDS
hset fields permanent 1 lasting 2 expired 3
hexpireat fields $FAR fields 1 lasting
hexpire fields 5 fields 1 expired
COMMANDS
    for step in first-lock locks commit writes; do must old txn put "$step/1" old put "$step/2" old; done
fi
if since 0.5.0; then
    redis <<<$'xadd small/stream 1-1 f a\nxadd small/stream 2-1 f b'
fi
if since 0.6.0; then
    # Each of these collections has 30 KB, so a gateway pages it when the last element is added.
    each() { for n in "${range[@]}"; do printf " $1" "$n" "$n"; done; }
    for bounds in '1 99' '100 100'; do
        mapfile -t range < <(xargs seq <<<"$bounds")
        redis <<COMMANDS
rpush paged/list $(each '%0300d%.0s')
hset paged/hash $(each '%d %0300d')
sadd paged/set $(each '%0300d%.0s')
zadd paged/zset $(each '%d %0300d')
multi
$(each 'xadd paged/stream %d-1 f %0300d\n')
exec
COMMANDS
    done
    redis <<COMMANDS
hexpireat paged/hash $FAR fields 1 7
xgroup create paged/stream workers 0
xreadgroup group workers anna count 2 streams paged/stream >
xack paged/stream workers 1-1
COMMANDS
    exits "the collections are paged" 0 ' 5 whole' old collections check
fi
if since 0.9.0; then
    # shellcheck disable=SC2016 # The shell of the lock's holder expands the token.
    must old lock released -- sh -c '"$0" put released-token "$KV_LOCK_TOKEN"' "$OLD/kvcli"
fi

# n3 misses the remaining writes, so the other nodes keep hints. The restart of n1 moves its rows into tables.
must old_cluster stop 1
must old_cluster start 1
must old_cluster wait alive 1
must old_cluster stop 3
must old_cluster wait dead 3
seq 20 | sed 's|.*|key/&\tnew &|' >"$TMP/new.tsv"
must old load "$TMP/new.tsv"
seq -f 'del key/%.0f' 21 30 | must old
# The nodes resolve abandoned locks within seconds, so these are the last writes.
if since 0.4.0; then
    # Such a series makes the gateway lock private primaries.
    ! since 0.9.0 || seq 20 | sed 's|.*|mset series/1 & series/2 &|' | redis
    ! since 0.6.0 || abandon commit large 120
    for step in first-lock locks commit writes; do abandon $step $step 2; done
    between "the nodes hold locks" 10 "$(total_of locks_held)" 1000
fi
between "the nodes keep hints" 10 "$(total_of hints_waiting)" 1000
must old_cluster kill 1 2 4
# xz finds the repetitions among the replicas.
archive "clusters/$VERSION.tar.xz" "$DIR" n{1..4}/data
done_testing
