#!/usr/bin/env bash
# Unused pages go however their root has gone: after restarts, on demand, through a gateway without peers, and on a full disk.
if [ -z "${KV_UNSHARED:-}" ] && unshare -rm mount -t tmpfs none /mnt 2>/dev/null; then
    KV_UNSHARED=1 exec unshare -rm "$0"
fi
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "the collector" "redis-tools are not installed"; done_testing; }
EXPECTED_ERRORS=event=disk_full
DISK=$TMP/full/n1/data
tear_down() { umount "$DISK" 2>/dev/null; }
cluster_programs kvd

TLS=()
redis() { redis-cli -p "$(redis_port 1)" "${TLS[@]}" "$@"; }
pages() { "$KV_BIN/tests/cluster/count_pages" "$@"; }
counts() { [ "$(pages "${@:2}")" = "$1" ]; }
has_pages() { [ "$(pages "$1")" -gt 0 ]; }
is_paged() { redis rpush "$1" {1..100} && has_pages "$1"; }
start_gateway() {
    start_job "$KV_BIN/kvgate" --timeout "$DEADLINE_MS" --redis "$(redis_port 1)" --lab-page-bytes 64 "$@" 2>>"$TMP/gateway.log"
    await 30 redis ping
}
kill_gateway() { kill -KILL "$job" && wait "$job" 2>/dev/null; }

up three --nodes 3 --sync interval
start_gateway --lab-page-grace 600000
for key in a/live a/deleted a/overwritten a/expired a/early b/deleted; do await 30 is_paged $key; done
length=$(redis llen a/live)
kill_gateway
must kvcli del -w 3 a/early
must cluster down
must cluster start 1 2 3
await 60 kvcli health
soon "restarted nodes report the key that was deleted before" 30 counts 1 --orphans ''
must kvcli del a/deleted
must kvcli del b/deleted
must kvcli put a/overwritten text
must kvcli expire a/expired 1
soon "and a delete, an overwrite and an expiry, within the prefix" 30 counts 4 --orphans a/

must cluster kill 3
exits "kvcli collects during an outage" 0 ' 0 failed' kvcli collections collect a/
check "and the unused pages go" eval 'counts 0 a/deleted && counts 0 a/overwritten && counts 0 a/early && counts 0 a/expired'
check "except those outside the prefix" has_pages b/
must cluster start 3
start_gateway --lab-page-grace 0 --http "$(http_port 1)"
soon "a gateway collects the rest" 60 counts 0 b/
equals "the live keys are whole" "$length text" "$(redis lrange a/live 0 -1 | wc -l) $(redis get a/overwritten)"
exits "nothing is left to collect" 0 '"status":"ok","visited":1,"failed":0' kvcli --json collections collect
matches "the gateway reports the age of the scan" 'page_scan_age_seconds [0-9]{1,3}$' \
    "$(curl -fsS "127.0.0.1:$(http_port 1)/metrics" | grep ^gureum_gate_page_scan)"
kill_gateway
must cluster down

if [ -n "${KV_UNSHARED:-}" ]; then
    mkdir -p "$DISK"
    must mount -t tmpfs -o size=128m none "$DISK"
    up full --nodes 1 --replicas 1
    start_gateway --lab-page-grace 600000
    await 30 is_paged deleted
    await 30 is_paged expired
    kill_gateway
    must kvcli expire expired 1
    is_full() {
        local free
        free=$(df --output=avail -B1 "$DISK" | tail -n 1)
        [ "$free" -le 20000000 ] || head -c $((free - 20000000)) /dev/zero >>"$DISK/taken"
        ! kvcli put probe x
    }
    await 60 is_full
    start_gateway --lab-page-grace 0
    equals "a list can be deleted on a full disk" 1 "$(redis del deleted)"
    soon "a gateway that starts on a full disk collects" 60 eval 'is_full && counts 0 deleted && counts 0 expired'
    kill_gateway
    must cluster down
else
    skip "a full disk" "no private mounts here"
fi

command -v openssl >/dev/null || { skip "a gateway without peers" "openssl is not installed"; done_testing; }
up secure --secure --nodes 1 --replicas 1 --sync none
must "$TOP/scripts/keys.sh" client app --role write --prefix app/ --dir "$DIR/keys"
export KV_TLS_DIR=$DIR/keys/admin
TLS=(--tls --cacert "$DIR/keys/authority.pem" --insecure --cert "$KV_TLS_DIR/cert.pem" --key "$KV_TLS_DIR/key.pem")
start_gateway --lab-page-grace 0 --tls-dir "$DIR/keys/app"
check "a gateway whose certificate names no host has no peers" grep -q event=peers_disabled "$TMP/gateway.log"
writes_pages() { redis rpush app/list {1..100} && [ "$(stat_of 1 page_rows)" -gt 0 ]; }
all_rows_are_dead() { [ "$(stat_of 1 rows)" -eq "$(stat_of 1 dead_rows)" ]; }
soon "it writes pages" 30 writes_pages
must kvcli del app/list
soon "and collects them within its prefix" 60 all_rows_are_dead
done_testing
