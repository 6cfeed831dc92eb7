#!/usr/bin/env bash
# Full disks: every node's data on a small tmpfs. Puts answer overloaded, gets go on, and puts work again once there
# is space, without a restart.
# modes: release
if [ -z "${KV_UNSHARED:-}" ]; then
    why=$(unshare -rm mount -t tmpfs none /mnt 2>&1) || {
        echo "ok 1 - full disks # SKIP no private mounts here: ${why//$'\n'/ }"
        echo "1..1"
        exit 0
    }
    KV_UNSHARED=1 exec unshare -rm "$0"
fi
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../heartbeats.sh
. "$(dirname "$0")/../heartbeats.sh"

EXPECTED_ERRORS='event=disk_full'

tear_down() { umount "$TMP"/full/n?/data; }
for i in 1 2 3 4 5; do
    mkdir -p "$TMP/full/n$i/data"
    mount -t tmpfs -o size=128m none "$TMP/full/n$i/data" || die "a tmpfs is mounted"
    head -c $((48 << 20)) /dev/zero >"$TMP/full/n$i/data/ballast"
done
up full
pids=$(cat "$DIR"/n?/pid | tr '\n' ' ')
must kvcli put before value
must kvcli put doomed value
head -c 1000000 /dev/urandom >"$TMP/megabyte"

full_disks() { for i in 1 2 3 4 5; do stat_of "$i" disk_full; done | add_up; }
test_not_full() { [ "$(full_disks)" = 0 ]; }
gets_go_on() {
    local i
    for i in 1 2 3 4 5; do equals "gets go on, through n$i" value "$(kvcli --via "n$i" get before)"; done
}
same_process() { equals "and nobody was restarted" "$pids" "$(cat "$DIR"/n?/pid | tr '\n' ' ')"; }

# ---- filled while the node gets no writes ----

head -c $((128 << 20)) /dev/zero >"$DIR/n2/data/foreign" 2>/dev/null
soon_exits "a quiet node notices that another program has filled its disk" 5 'n2 has a full disk' kvcli health
rm "$DIR/n2/data/foreign"
soon "and that the space is free again" 60 test_not_full

# ---- filled by puts ----

filled=0
while [ "$filled" -lt 400 ]; do
    run kvcli put "fill$filled" "@$TMP/megabyte"
    [ "$status" = 0 ] || break
    filled=$((filled + 1))
done
# Of the one at the limit, a disk that was not full yet may have taken a copy: then its outcome is unknown.
note "after $filled values of 1 MB: exit $status: $err"
matches "the put that finds the disks full is refused, or its outcome unknown" '^[46]$' "$status"
between "the disks get full, after so many values of 1 MB" 20 "$filled" 200
# Nodes find out one after the other, by a write that fails, and a disk at its limit may yet have room for one more: then
# the outcome of that put is unknown.
soon_exits "a put on full disks is refused with exit 6" 6 "overloaded: no disk space is left on n" kvcli put again "@$TMP/megabyte"
soon_exits "as JSON too" 6 '"status":"overloaded"' kvcli --json put again "@$TMP/megabyte"
set_megabyte() { redis-cli -p "$(redis_port 1)" -x set again <"$TMP/megabyte"; }
soon_exits "Redis clients are not told that it may have been applied" 0 '^OVERLOADED no disk space.*free space$' set_megabyte
equals "DEL works, although it is a conditional write" 1 "$(redis-cli -p "$(redis_port 1)" del doomed)"
several_know() { kvcli put again "@$TMP/megabyte"; [ "$(full_disks)" -ge 2 ]; }
soon "several nodes know that their disks are full" 20 several_know
soon_exits "health names them" 5 'full disk' kvcli health
exits "and no node can be stopped" 5 'full disk' kvcli health --ok-to-stop n1
gets_go_on
check "also of what filled the disks" cmp <(kvcli get "fill$((filled / 2))") "$TMP/megabyte"
rm "$DIR"/n?/data/ballast
soon "puts work again once there is space" 20 kvcli --timeout 1000 put after "@$TMP/megabyte"
check "what was put then is there" cmp <(kvcli get after) "$TMP/megabyte"
soon "copies meant for full disks are handed over" 20 no_hints
soon "health recovers" 60 kvcli health
missing=0
for ((i = 0; i < filled; i++)); do kvcli get "fill$i" | cmp -s - "$TMP/megabyte" || missing=$((missing + 1)); done
equals "none of the $filled acknowledged puts is lost" 0 "$missing"
same_process

# ---- filled by somebody else, to the last byte ----

start_services
for i in 1 2 3 4 5; do head -c $((128 << 20)) /dev/zero >"$DIR/n$i/data/ballast" 2>/dev/null; done
head -c 100000 /dev/urandom >"$TMP/small"
acked=0
for ((i = 0; i < 300; i++)); do # what the engine had allocated before may still take some
    run kvcli put "small$i" "@$TMP/small"
    [ "$status" = 0 ] || break
    acked=$((acked + 1))
done
note "after $acked values of 100 kB: exit $status: $err"
soon_exits "with no byte left, puts are refused again" 6 overloaded kvcli put small-again "@$TMP/small"
gets_go_on
services_expire
rm "$DIR"/n?/data/ballast
soon "puts work again" 20 kvcli --timeout 1000 put small-after value
services_recover
soon "copies meant for full disks are handed over" 20 no_hints
missing=0
for ((i = 0; i < acked; i++)); do kvcli get "small$i" | cmp -s - "$TMP/small" || missing=$((missing + 1)); done
equals "none of the $acked acknowledged puts is lost" 0 "$missing"
for i in 1 2 3 4 5; do must kvcli -w 1 --via "n$i" put "last$i" value; done
soon "no node thinks that its disk is full" 5 test_not_full
same_process

done_testing
