#!/usr/bin/env bash
# A node with --join starts before its volume is mounted, and then on the volume, which also holds foreign files.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
nodes_only
EXPECTED_ERRORS='event=exit status=not_member'

up volume --nodes 3
DATA=$DIR/n3/data
seq 200 | awk '{ print "item/" $1 "\tvalue" }' >"$TMP/items.tsv"
must kvcli load "$TMP/items.tsv"
must kvcli put deleted value
must kvcli node zone n3 rack1

# A refused store is listed for a while too, without an id.
has_id() {
    local node
    for node in n1 n2 n3; do
        [ "$(kvcli --via $node status --tsv | awk -F'\t' '$1 == "n3" && $2 > 0 { print $2, $5, $6 }')" = "$1 alive normal" ] || return
    done
}
placement() { kvcli --json ring | grep -o '{[^{]*"n3"[^}]*}' | grep -oE '"(zone|weight)":[^,}]*' | xargs; }
# n3_on DATA ADDRESS [OPTION...]: runs in the foreground, and is expected to exit by itself.
n3_on() { timeout $((30 * PATIENCE)) kvd --name n3 --data "$1" --listen "$2" --join "$(addr_of 1)" --lab "${@:3}"; }

must cluster stop 3
exits "--join alone keeps the member" 1 'Is the volume mounted.*--join and --replace' n3_on "$TMP/unmounted" "$(addr_of 3)"
mv "$DATA" "$TMP/disk"
KVD_ARGS='--weight 2' must cluster start 3
soon "a start with --replace on the mount point replaces the member" 60 has_id 4
equals "the replacement inherits only what its settings leave open" 'zone:rack1 weight:2' "$(placement)"
must kvcli del deleted

cp -a --sparse=always "$TMP/disk" "$TMP/elsewhere"
exits "a machine that another machine has replaced stays out" 1 'out of the ring.* code=removed' \
    n3_on "$TMP/elsewhere" "127.0.0.1:$(($(http_port 1) + 50))"
check "and its directory is marked" test -e "$TMP/elsewhere/DEPARTED"

must cluster stop 3
rm -r "$DATA"
mv "$TMP/disk" "$DATA"
mkdir "$DATA/lost+found"
touch "$DATA/n3.conf"
run cluster start 3 # The script may look just while the node starts itself again.
soon "on its volume, the node becomes a member again" 60 has_id 5
exits "it has its keys" 0 '^value$' kvcli --via n3 get --local item/1
exits "without the key that was deleted meanwhile" 1 '' kvcli --via n3 get --local deleted
equals "it has its zone and weight" 'zone:rack1 weight:2' "$(placement)"
check "the old store is kept, and foreign files stay in place" ls -d "$DATA"/{late-*/CURRENT,lost+found,n3.conf}

must cluster stop 3
mkdir "$DATA/MOVING"
mv "$DATA/CURRENT" "$DATA/MOVING"
KVD_ARGS="--join $(addr_of 1)" must cluster start 3
soon "a node that crashed while it moved its store finishes the move" 60 has_id 6

is_joining() { [ "$(kvcli --via n1 status --tsv | awk -F'\t' -v id="$1" '$2 == id { print $5, $6 }')" = "$2 joining" ]; }
lose_replacement() { # ID
    must cluster stop 3
    mv "$DATA" "$TMP/disk"
    KVD_ARGS='--lab-hold 50' must cluster start 3
    within 30 is_joining "$1" alive || die "the replacement begins"
    must cluster kill 3
}
lose_replacement 7
soon_exits "health leads back from a replacement that died" 5 '^n3 is down.*n3 can start with either its original' kvcli health
rm -r "$DATA"
mv "$TMP/disk" "$DATA"
run cluster start 3
soon "one start on the volume brings the member back with its data" 30 has_id 6

lose_replacement 8
must within 30 is_joining 8 dead
exits "status does not promise that the replaced member returns" 0 'n3 .* dead +removed' kvcli --via n1 status
exits "one command removes a member and its dead replacement" 0 '^remove n3: done' kvcli --via n1 node remove n3
rm -r "$DATA"
must cluster start 3
must within 60 has_id 9

must kvcli replication set 1
must cluster stop 3
exits "--replace does not discard the only replica" 1 "Is the volume mounted\? If the data is lost, run 'kvcli node remove n3'.* code=data_missing" \
    n3_on "$TMP/mountpoint" "$(addr_of 3)" --replace
must cluster start 3
soon_exits "which returns with the volume" 0 '^200 equal' kvcli check "$TMP/items.tsv"

check "a member's directory is not marked" test ! -e "$DATA/DEPARTED"
must within 30 has_id 9
must kvcli node leave n3
soon "until the member has left" 30 test -e "$DATA/DEPARTED"
done_testing
