#!/usr/bin/env bash
# Records the data directory of a release in nodes/VERSION.tar.gz, for tests/cluster/operations/released_data_test.sh.
#
# usage: tests/release/record.sh VERSION COMMIT

# RocksDB writes the host's name into every table.
[ "$(hostname)" = localhost ] || exec unshare -ru sh -c 'hostname localhost && exec "$@"' - "$0" "$@"

# shellcheck source-path=SCRIPTDIR source=../cluster/lib.sh
. "$(dirname "$0")/../cluster/lib.sh"
# shellcheck source-path=SCRIPTDIR source=../cluster/release.sh
. "$(dirname "$0")/../cluster/release.sh"

[ $# = 2 ] || die "usage: tests/release/record.sh VERSION COMMIT"
VERSION=$1
YEAR_S=$((365 * 86400))
use_release "the data is recorded" "$2" kvd kvcli
old() { "$OLD/kvcli" --timeout "$DEADLINE_MS" "$@"; }
old_cluster() { "$OLD/../../scripts/cluster.sh" "$@" --dir "$DIR"; }
since() { printf '%s\n' "$1" "$VERSION" | sort -VC; }

# The data is a year old from the start, so that the test does not change as the archive ages.
export KVD_ARGS="--clock-skew=-${YEAR_S}000"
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

check "the data is recorded" tar -czf "$TOP/tests/release/nodes/$VERSION.tar.gz" -C "$DIR/n1" \
    --sparse --sort=name --owner=0 --group=0 --numeric-owner --mtime=@0 data plain.tsv
done_testing
