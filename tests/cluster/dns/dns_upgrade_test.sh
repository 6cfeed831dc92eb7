#!/usr/bin/env bash
# kvdns and kvcli of 0.3.0 work beside today's on one zone, whichever server compacts it, until kvcli dns upgrade.
# modes: none
# shellcheck disable=SC2317 # functions are called by name
# shellcheck disable=SC2154 # lib.sh sets job
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../release.sh
. "$(dirname "$0")/../release.sh"

RELEASE=28698f5
use_release "DNS servers of two releases" "$RELEASE" kvdns kvcli

up mixed --nodes 3 --sync none
OLD_PORT=$((KV_DNS + 50)) NEW_PORT=$((KV_DNS + 51))
old() { "$OLD/kvcli" --timeout "$DEADLINE_MS" "$@"; }
start_old() { start_job "$OLD/kvdns" --listen "$OLD_PORT" 2>>"$TMP/old.log" && old_job=$job; }
start_new() { start_job kvdns --listen "$NEW_PORT" 2>>"$TMP/new.log" && new_job=$job; }
stop_job() { kill "$1" && wait "$1"; }
records() { grep -v '^;' | sed 's/ *;.*//' | tr -s '\t ' ' ' | LC_ALL=C sort -u; }
transfer() { dig @127.0.0.1 -p "$1" +tries=1 +time=$((2 * PATIENCE)) +noall +answer example.lab AXFR | records; }
# new_agrees PATTERN: the new server has the zone that the old kvcli exports, serial included, and the zone matches.
new_agrees() {
    old dns export example.lab 2>"$TMP/warnings" | records >"$TMP/zone"
    [ ! -s "$TMP/warnings" ] && grep -E "$1" "$TMP/zone" && transfer "$NEW_PORT" | diff - "$TMP/zone"
}
agree() { new_agrees "$1" && transfer "$OLD_PORT" | diff - "$TMP/zone"; }
# churn CLI FIRST: 40 changes.
churn() { seq -f 'dns set www.example.lab A 10.0.0.%.0f' "$2" $(($2 + 39)) | must "$1"; }
compacted() { [ "$(kvcli scan dns/example.lab/ | wc -l)" -le 33 ]; }

# The cluster's own servers would compact the zone before the old one can.
for i in 1 2 3; do kill "$(cat "$DIR/n$i/dns.pid")"; done

start_old
must old dns zone add example.lab
must kvcli dns add api.example.lab 5 A 10.0.1.1 --expires 3600
must old dns del api.example.lab
must kvcli dns add api.example.lab 5 A 10.0.1.1 --expires 3600
churn kvcli 1
soon "the old server compacts what the new kvcli wrote" 40 compacted
start_new
soon "both serve the same zone, with a lease that the old kvcli deleted in between" 20 agree 'api.* 10.0.1.1$'

stop_job "$old_job"
must old dns add api.example.lab 5 A 10.0.1.2 --expires 1
must kvcli dns set example.lab SOA ns.example.lab. root.example.lab. 2030000000 3600 600 604800 60
churn old 41
soon "the new server compacts what the old kvcli wrote" 40 compacted
start_old
soon "an old server that starts then has the same zone" 20 agree 'SOA .* 20300000[0-9][0-9] '

must kvcli dns add api.example.lab 60 A 10.0.1.1 --expires 3600
must old dns add api.example.lab A 10.0.1.1 --expires 3600
churn old 81
churn kvcli 121
soon "both may compact" 40 compacted
soon "and still agree" 20 agree 'api.* 60 .* 10.0.1.1$'
stop_job "$new_job"
start_new
soon "also after a restart" 20 agree 'www.* 10.0.0.160$'
equals "no server has complained" "" "$(grep -hE 'no_part|zone_keys_lost|serial_raised' "$TMP/old.log" "$TMP/new.log")"

stop_job "$old_job"
base_size_is() { kvcli get dns//.base.example.lab >"$TMP/base" && test "$(wc -c <"$TMP/base")" "$@"; }
# The old server writes no base. If it made the latest compactions, the base is small even before the upgrade.
churn kvcli 161
soon "before the upgrade, the base holds the history" 40 base_size_is -ge 1500
soon "the new server has the last change" 20 new_agrees 'www.* 10.0.0.200$'
must kvcli dns upgrade
soon "after the upgrade, the history is dropped" 120 base_size_is -lt 1500
check "and the zone is unchanged" diff <(transfer "$NEW_PORT") "$TMP/zone"

done_testing
