#!/usr/bin/env bash
# The benchmark of kvcli lock and etcdctl lock runs at its smallest size. Its figures mean nothing here.
# modes: none
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

locks() { "$TOP/scripts/bench.sh" locks "$KV_BIN" --dir "$TMP/bench" "$@"; }

exits "an unknown row is refused" 2 'no row matches' locks --only nothing
exits "a TTL that etcd would raise is refused" 2 'at least 2' locks --ttl 1
if ! PATH=$PATH:$TOP/build/etcd-3.5/usr/bin command -v etcdctl >/dev/null; then
    skip "the measurements" "scripts/deps.sh --etcd provides etcd"
    done_testing
    exit
fi

exits "every row has a ratio" 0 \
    'of release +[0-9.]+ .*of death +[0-9.]+ .*of 10 waiters, once each +[0-9.]+ .*of 100 waiters, looping +[0-9.]+ ' \
    locks --rounds 1 --trials 1 --seconds 0.2
lacks "no data directory is left" '' ls "$TMP/bench"
done_testing
