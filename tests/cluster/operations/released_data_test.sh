#!/usr/bin/env bash
# Today's node starts on the data directory that each release has left after a crash, and continues with its keys.
# tests/release/record.sh makes the archives.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
nodes_only

ARCHIVES=$TOP/tests/release/nodes
since() { printf '%s\n' "$1" "$version" | sort -VC; }

for version in $(sed -n 's/^| \([0-9.]*\) | .*/\1/p' "$TOP/docs/changelog.md"); do
    check "$version of the changelog has an archive" test -e "$ARCHIVES/$version.tar.gz"
done

for archive in "$ARCHIVES"/*.tar.gz; do
    version=$(basename "$archive" .tar.gz)
    up "$version" --nodes 1 --replicas 1
    must cluster stop 1
    rm -r "$DIR/n1/data"
    must tar -xzf "$archive" -C "$DIR/n1"
    must cluster start 1

    exits "$version: every key has its value" 0 '^200 equal' kvcli check "$DIR/n1/plain.tsv"
    exits "$version: a deleted key stays deleted" 1 'not found' kvcli get plain/2
    exits "$version: a TTL has run out" 1 'not found' kvcli get expired
    must kvcli put plain/1 today
    equals "$version: a new put wins" today "$(kvcli get plain/1)"
    if since 0.2.0; then
        equals "$version: a conditional write continues" 42 "$(kvcli add sum 1)"
    fi
    if since 0.4.0; then
        must kvcli counter add hits 1
        must kvcli set remove tags a
        equals "$version: a counter and a set continue" '8 b' "$(kvcli get hits) $(kvcli get tags)"
    fi
    must cluster down
done
done_testing
