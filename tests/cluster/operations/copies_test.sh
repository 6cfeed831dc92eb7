#!/usr/bin/env bash
# A copy of a cluster's directory never reaches the original, while a moved directory keeps working. An old copy of a node's data is
# refused, whether it replaces the directory or is unpacked over it, and `status` names the refusal and a remedy that works.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
nodes_only
EXPECTED_ERRORS='stale_store|event=start_failed.*mixes two states'

in_directory() { DIR=$TMP/$1 cluster "${@:2}"; }
put_through_copy() { (eval "$(in_directory copy env)" && kvcli put owner copy); }
has_exited() { ! grep -qs '^State:.[^Z]' "/proc/$1/status"; }

# start_refused NODE: the peers may refuse the node only after `start` has returned.
start_refused() {
    run cluster start "$1"
    await 30 has_exited "$(<"$DIR/n$1/pid")"
}

# follow PURPOSE: runs the command that the last output advises for this purpose.
follow() { must bash -c "$(sed -n "s/^next: .*$1.*, run: //p" <<<"$out")"; }

up original --nodes 3
must kvcli put owner original
exits "start refuses --bin" 2 '--bin applies only to up' cluster start 1 --bin "$KV_BIN"

# ---- a copy of the whole cluster ----

must cluster pause 1 2 3
must cp -a --sparse=always "$DIR" "$TMP/copy"
must cluster resume 1 2 3
cp -a "$TMP/copy" "$TMP/second"
CLUSTERS+=("$TMP/copy" "$TMP/moved")
for command in 'up --base-port auto' 'start 1' 'kill 1' 'remove 3 --force' status; do
    # shellcheck disable=SC2086 # The words of the command.
    exits "a copy refuses $command" 1 "copy is a copy of $TMP/original" in_directory copy $command
done
exits "its env does not leave the terminal with the original" 1 'is a copy of' put_through_copy
exits "down finds no process in it" 0 'no node is running' in_directory copy down
must in_directory second clean
check "clean deletes a copy" test ! -e "$TMP/second"
for i in 1 2 3; do exits "and n$i of the original still serves" 0 '^original$' kvcli --via "n$i" get owner; done

must cluster down
exits "a copy is also refused while the original is stopped" 1 'is a copy of' in_directory copy up
mv "$DIR" "$TMP/moved"
check "a moved directory starts" in_directory moved up --base-port auto
use moved
equals "with its keys" original "$(kvcli get --strict owner)"
exits "its copy does not start beside it" 1 "copy and $TMP/moved are copies of one cluster" in_directory copy up --base-port auto

# ---- an old copy of one node ----

must cluster stop 1
must cp -a "$DIR/n1/data" "$TMP/old"
must cluster start 1
await 30 kvcli --strict -w 3 put owner newer
must cluster stop 1
must cp -a "$TMP/old/." "$DIR/n1/data"
exits "a copy that is unpacked over the directory is refused" 1 'mixes two states' cluster start 1
exits "status names that" 0 'n1 was refused .corrupt.*MANIFEST-' cluster status
grep -o 'MANIFEST-[0-9]*' <<<"$out" >"$DIR/n1/data/CURRENT"
check "the node starts once the copy is undone" cluster start 1
equals "with its newest write" newer "$(kvcli --via n1 get --local owner)"
check "and its peers accept it" cluster wait alive 1

must cluster stop 1
rm -r "$DIR/n1/data" && cp -a "$TMP/old" "$DIR/n1/data"
for attempt in first second; do
    start_refused 1
    exits "status names the $attempt refusal of an old directory" 0 'n1 was refused .stale_store.*next: To refill n1' cluster status
done
lacks "and does not advise another start" 'To start n1' echo "$out"
follow 'refill n1'
soon_exits "its remedy refills the node" 0 '^newer$' kvcli --via n1 get --local owner
must cluster down

# ---- without other replicas ----

up single --nodes 2 --replicas 1
must kvcli put owner original
must cluster stop 1
must cp -a "$DIR/n1/data" "$TMP/single-old"
must cluster start 1
must cluster wait alive 1
must cluster stop 1
rm -r "$DIR/n1/data" && mv "$TMP/single-old" "$DIR/n1/data"
start_refused 1
must cluster down
exits "status names the refusal in a stopped cluster too" 0 'n1 was refused.*next: .*accept the old data' cluster status
follow 'accept the old data'
soon_exits "its remedy starts the cluster" 0 '^original$' kvcli get --strict owner
done_testing
