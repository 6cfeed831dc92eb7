#!/usr/bin/env bash
# Today's programs continue with the authority, the client files and the access list of each release from 0.9.0 on.
# tests/release/record.sh makes the archives. The test has a private network, because the recorded files name their port.
if [ -z "${KV_PRIVATE_NET:-}" ] && unshare -rn ip link set lo up 2>/dev/null; then
    KV_PRIVATE_NET=1 exec unshare -rn "$0"
fi
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../release.sh
. "$(dirname "$0")/../release.sh"

[ -n "${KV_PRIVATE_NET:-}" ] || { skip "the access lists of the releases" "this user cannot create a network namespace"; done_testing; }
must ip link set lo up

for archive in "$TOP"/tests/release/access/*.tar.gz; do
    version=$(basename "$archive" .tar.gz)
    mkdir "$TMP/$version" && cd "$TMP/$version" || exit
    must tar -xzf "$archive"
    start_node_with_tls "$KV_BIN"

    soon_exits "$version: a client file works" 0 '^hello$' env KV_CLIENT_FILE=stays.client kvcli get greeting
    exits "$version: the stored list refuses a revoked one" 7 'as revoked' env KV_CLIENT_FILE=leaves.client kvcli get greeting
    exits "$version: the authority knows both" 0 'leaves [^(]*\(revoked\).*stays +password:write' kvcerts list
    exits "$version: the node takes its next list" 0 'nodes that have the change: n1' kvcerts revoke stays
    exits "$version: which is in force" 7 'as revoked' env KV_CLIENT_FILE=stays.client kvcli get greeting
    kill "$job" && wait "$job"
    equals "$version: the node stops cleanly" 0 $?
done
done_testing
