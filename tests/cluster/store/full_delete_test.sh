#!/usr/bin/env bash
# Full disks, and nobody to make room but those who use the store: deletes go on, and what they free can be
# written again. Three nodes on one disk, and on one each, with every way to sync. KV_LONG=1 runs all six combinations.
# long
if [ -z "${KV_UNSHARED:-}" ]; then
    why=$(unshare -rm mount -t tmpfs none /mnt 2>&1) || {
        echo "ok 1 - deletes on full disks # SKIP no private mounts here: ${why//$'\n'/ }"
        echo "1..1"
        exit 0
    }
    KV_UNSHARED=1 exec unshare -rm "$0"
fi
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
nodes_only

EXPECTED_ERRORS='event=disk_full'
MOUNTS=()
tear_down() { umount "${MOUNTS[@]}"; }
mounted() { # DIR SIZE
    mkdir -p "$1"
    mount -t tmpfs -o "size=$2" none "$1" || die "a tmpfs is mounted"
    MOUNTS=("$1" "${MOUNTS[@]}")
}
head -c 2000000 /dev/urandom >"$TMP/value"

# fill PREFIX MOST: puts values until one is refused; how many it took is in $filled.
fill() {
    filled=0
    while [ "$filled" -lt "$2" ]; do
        run kvcli --timeout "$DEADLINE_MS" put "$1/$filled" "@$TMP/value"
        [ "$status" = 0 ] || break
        filled=$((filled + 1))
    done
    note "$filled values of 2 MB: exit $status: $err"
}
# Another program takes what little may be left, also what the engines still give back.
taken() {
    local at free
    for at in "${disks[@]}"; do
        free=$(df --output=avail -B1 "$at" | tail -n 1)
        [ "$free" -le 30000000 ] || head -c $((free - 30000000)) /dev/zero >>"$at/taken"
    done
}
update_refused() { # COMMAND...; the first may take its whole time, while the engines give some room back
    refused # the nodes notice
    run kvcli --timeout "$DEADLINE_MS" "${@/#fresh/fresh$RANDOM}"
    case "$1 $status" in
    "add 0") number=$((number + 1)) ;;
    "add 4") unknown=$((unknown + 1)) ;;
    esac
    [ "$status" = 6 ] && [[ $err =~ $full ]]
}
refused() {
    taken
    run kvcli put again "@$TMP/value" && [ "$status" = 6 ] && [[ $err =~ $full ]]
}
half_again() { # what could not be put yet is tried again
    while [ "$written" -lt $((filled / 2)) ]; do
        kvcli --timeout "$DEADLINE_MS" put "more/$written" "@$TMP/value" || return
        written=$((written + 1))
    done
}

full_and_empty() { # NAME DISK...
    local i deleted=0 written=0 name=$1 number=1 unknown=0 full='overloaded: no disk space is left on n[123]'
    shift
    local disks=("$@")
    must kvcli put number 1
    fill big 200
    soon "$name: a put on full disks is refused, with the nodes whose disks are full" 10 refused
    soon "$name: so is an addition" 60 update_refused add number 1
    soon "$name: ... a first put" 60 update_refused put --if-absent fresh 1
    soon "$name: ... another time to live" 60 update_refused expire number 3600
    rm -f "${disks[@]/%//taken}"
    for ((i = 0; i < filled; i++)); do
        run kvcli --timeout "$DEADLINE_MS" del "big/$i"
        [ "$status" = 0 ] || note "del big/$i: exit $status: $err"
        deleted=$((deleted + (status == 0)))
    done
    equals "$name: all deletes go well" "$filled" "$deleted"
    soon "$name: and there is room again for half of what was there, at least" 30 half_again
    between "$name: the number is what was added" "$number" "$(kvcli get number)" $((number + unknown))
    must cluster down
    rm -rf "$DIR"/n?/data/*
}

for sync in $(sized "always none" "always interval none"); do
    mounted "$TMP/one-$sync" 300m
    up "one-$sync" --nodes 3 --sync "$sync"
    full_and_empty "one disk, --sync $sync" "$TMP/one-$sync"
done
for sync in $(sized interval "always interval none"); do
    for i in 1 2 3; do mounted "$TMP/each-$sync/n$i/data" 90m; done
    up "each-$sync" --nodes 3 --sync "$sync"
    full_and_empty "a disk each, --sync $sync" "$TMP/each-$sync"/n?/data
done

done_testing
