#!/usr/bin/env bash
# The stored form of zones: what 0.3.0 wrote, serials, heartbeats, restores, lost keys, and compaction.
# modes: asan
# shellcheck disable=SC2317 # functions are called by name
# shellcheck disable=SC2154 # lib.sh sets job and err
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

RELEASE=$TOP/tests/release/dns
up store --nodes 3 --sync none
PORTS=("$((KV_DNS + 1))" "$((KV_DNS + 2))" "$((KV_DNS + 3))")

query() { dig @127.0.0.1 -p "$1" +tries=1 +time=$((2 * PATIENCE)) "${@:2}"; }
serial_at() { query "$1" +short "$2" SOA | awk '{ print $3 }'; }
transfer() { query "$1" +noall +answer "$2" AXFR | tr -s '\t ' ' ' | LC_ALL=C sort -u; }
# all_answer NAME DATA: every server answers with these addresses.
all_answer() {
    local port
    for port in "${PORTS[@]}"; do [ "$(query "$port" +short "$1" | LC_ALL=C sort | xargs)" = "$2" ] || return 1; done
}
# all_have_serial ZONE SERIAL: so does kvcli.
all_have_serial() {
    local port
    for port in "${PORTS[@]}"; do [ "$(serial_at "$port" "$1")" = "$2" ] || return 1; done
    kvcli dns show | grep -E "^$1 +serial $2,"
}
stored_serial() { kvcli dns show | awk -v zone="$1" '$1 == zone { print $3 + 0 }'; }
settled() { all_have_serial "$1" "$(stored_serial "$1")"; }
has_keys() { [ "$(kvcli scan "$1" | wc -l)" = "$2" ]; }
restart_all() { must cluster stop 1 2 3 && "$@" && must cluster start 1 2 3 && must cluster wait alive 1 2 3; }

# ---- a zone that 0.3.0 wrote ----

gunzip <"$RELEASE/keys.tsv.gz" >"$TMP/keys.tsv"
must kvcli load "$TMP/keys.tsv"
served_as_before() { transfer "${PORTS[0]}" old.lab | diff - "$RELEASE/axfr.txt"; }
soon "a zone of 0.3.0 is served unchanged, with its serial" 20 served_as_before

must kvcli dns del www.old.lab
must kvcli dns set mail.old.lab AAAA 2001:db8::bad
must kvcli dns add later.old.lab A 192.0.2.99
exits "a backup of 0.3.0 is restored" 0 '^6 restored, 0 already' kvcli restore "$RELEASE/backup" --prefix dns/old.lab/
soon "and brings a deleted name back" 10 all_answer www.old.lab 192.0.2.134
exits "a name that exists is kept" 0 '2001:db8::bad' kvcli dns show mail.old.lab
exits "a key outside the prefix is not restored" 1 '' kvcli get greeting
exits "--replace overwrites names" 0 '^7 restored' kvcli restore "$RELEASE/backup" --replace
exits "with the backup's records" 0 '2001:db8::25$' kvcli dns show mail.old.lab
check "and keeps a newer name" all_answer later.old.lab 192.0.2.99
soon "each restore was one change" 10 all_have_serial old.lab 2024010146
exits "a repeated restore changes nothing" 0 '^0 restored, 6 already' kvcli restore "$RELEASE/backup" --replace --prefix dns/
exits "a prefix that selects nothing is an error" 1 'no key that begins with typo' kvcli restore "$RELEASE/backup" --prefix typo
exits "so is one that selects part of a zone" 6 'restored as a whole' kvcli restore "$RELEASE/backup" --prefix dns/old.lab/0
must kvcli dns zone del old.lab
must kvcli restore "$RELEASE/backup" --replace
soon "a deleted zone is restored, with a greater serial" 10 all_have_serial old.lab 2024010148

# ---- serials ----

must kvcli dns zone add example.lab
set_soa() { kvcli dns set example.lab SOA ns.example.lab. root.example.lab. "$1" 3600 600 604800 60; }
for serial in 2000000000 4000000000 5; do
    must set_soa $serial
    soon "the serial is set to exactly $serial" 10 all_have_serial example.lab $serial
done
exits "a serial that is not greater is ignored" 0 'warning: serial 4000000000 is ignored.* now has 6' set_soa 4000000000
update_soa() {
    printf '%s\n' "server 127.0.0.1 ${PORTS[0]}" "zone example.lab" \
        "add example.lab 60 SOA ns.example.lab. root.example.lab. $1 3600 600 604800 60" send | nsupdate
}
await 10 all_have_serial example.lab 6
must update_soa 100
soon "an update sets the serial exactly" 10 all_have_serial example.lab 100
must update_soa 50
soon "or the server warns" 10 grep 'event=serial_ignored zone=example.lab serial=50' "$DIR/n1/dns.log"

# ---- heartbeats ----

beat() { kvcli dns add api.example.lab "$1" A 127.0.0.1 --expires "$2" "${@:3}"; }
must beat 5 3600
within 10 has_keys dns//.will.example.lab 1 || die "a server stores the lease's will"
# A command that reads the zone warns about this key.
JUNK=dns/example.lab/00000000000010000000000000001
must kvcli put $JUNK junk
run beat 5 3600
equals "a heartbeat does not read the zone" "0 " "$status $err"
exits "one with a new TTL does" 0 'does not hold zone data' beat 60 3600 --check "tcp:${PORTS[0]}"
must kvcli del $JUNK
soon "and takes effect" 10 eval "query ${PORTS[1]} +noall +answer api.example.lab | grep -E '\s60\s'"
must kvcli dns del api.example.lab
must beat 60 3600
soon "a heartbeat registers a deleted record again" 10 all_have_serial example.lab 105
check "so that it is served" all_answer api.example.lab 127.0.0.1

must kvcli backup "$TMP/backup"
within 10 has_keys dns//.will.example.lab 1 || die "only the new lease has a will"
must beat 60 3
lease_is_over() { [ "$(now_ms)" -gt $((beaten + 3000)) ]; }
beaten=$(now_ms)
restart_all await 10 lease_is_over
soon "a lease that expires during a restart raises the serial" 30 all_have_serial example.lab 106
soon "a restarted server serves the restored zone" 10 all_answer www.old.lab 192.0.2.134

# ---- keys that are deleted behind the servers' backs ----

kvcli scan dns/ | sed 's/^/del /' | must kvcli
for i in 1 2 3; do
    soon "server $i reports the loss" 30 grep 'event=zone_keys_lost zone=example.lab' "$DIR/n$i/dns.log"
done
soon "and no longer serves the zone" 20 all_answer ns.example.lab ''
must kvcli dns zone add example.lab
above() { settled "$1" && [ "$(stored_serial "$1")" -gt "$2" ]; }
soon "a zone that is created again continues above the old serial" 20 above example.lab 106
must kvcli restore "$TMP/backup" --replace
soon "a restore brings back the zones and their leases" 20 eval 'all_answer www.old.lab 192.0.2.134 && all_answer api.example.lab 127.0.0.1'

# ---- compaction ----

exits "dns upgrade still writes the key that 0.8.0 reads" 0 '' eval 'kvcli dns upgrade && kvcli get dns//.upgraded'
must kvcli del dns//.upgraded
seq -f 'dns set www.example.lab A 10.0.0.%.0f' 150 | must kvcli
serial=$(stored_serial example.lab)
is_small() { [ "$(kvcli get dns//.base.example.lab | wc -c)" -lt 1500 ] && [ "$(kvcli scan dns/example.lab/ | wc -l)" -le 33 ] && kvcli get dns//.base.example.lab; }
soon "compaction forgets the changes that were undone" 90 is_small
check "and changes neither the serial" all_have_serial example.lab "$serial"
check "nor the records" all_answer www.example.lab 10.0.0.150
# A base that has just been written is what a backup sees after a concurrent compaction.
kvcli get dns//.base.example.lab >"$TMP/base"
saves_base_again() {
    rm -rf "$TMP/compacted"
    kvcli put dns//.base.example.lab "@$TMP/base" && kvcli backup "$TMP/compacted" &&
        grep -q dns//.final.example.lab "$TMP/compacted/part-000001"
}
soon "a backup saves a new base again at its end" 30 saves_base_again
must kvcli dns del www.example.lab
must kvcli restore "$TMP/compacted" --replace --prefix dns/example.lab/
soon "a compacted zone is restored" 10 all_have_serial example.lab $((serial + 2))
check "with its records" all_answer www.example.lab 10.0.0.150

done_testing
