#!/usr/bin/env bash
# The checks of a node's disk beside release 0.7.0: a node can go back and forth between the releases, and peers of 0.7.0 refuse
# an old copy of its data directory.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../release.sh
. "$(dirname "$0")/../release.sh"
EXPECTED_ERRORS=stale_store

use_release "disks beside release 0.7.0" b3840b5b kvd kvcli
CLUSTER_BIN=$OLD up mixed --nodes 3
DATA=$DIR/n1/data

# run_as BIN VALUE: n1 restarts, and acknowledges a write to its peers.
run_as() {
    restart_with "$1" 1
    must cluster wait alive 1
    await 30 kvcli --via n2 --strict -w 3 put key "$2"
}
is_refused() {
    rm -r "$DATA" && cp -a --sparse=always "$TMP/copy" "$DATA"
    exits "$1" 1 status=stale_store timeout $((30 * PATIENCE)) "$2/kvd" --name n1 --data "$DATA" --listen "$(addr_of 1)" --lab
}

run_as "$KV_BIN" upgraded
run_as "$OLD" downgraded
run_as "$KV_BIN" again
equals "the node has every write after a downgrade and an upgrade" again "$(kvcli --via n1 get --local key)"
equals "and was never refused" '' "$(grep -h stale_store "$DIR"/n*/log)"

must cluster stop 1
must cp -a --sparse=always "$DATA" "$TMP/copy"
must cluster start 1
must cluster wait alive 1
await 30 kvcli --via n2 --strict -w 3 put key later
must cluster stop 1
is_refused "peers of 0.7.0 refuse a cold copy" "$KV_BIN"
is_refused "also if 0.7.0 runs on that copy, as when an upgrade is rolled back" "$OLD"

done_testing
