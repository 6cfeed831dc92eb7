#!/usr/bin/env bash
# What goes wrong while no operator is looking: a node's certificate expires, a standby gateway's seed dies, and a join waits for
# members that sleep.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

cluster_programs kvd
up secure --nodes 3 --secure
certs=$DIR/keys
export KV_TLS_DIR=$certs/admin
cp "$certs/n3/cert.pem" "$TMP/good.pem"
printf '%s\n' '[ca]' "database=$TMP/issued" rand_serial=yes unique_subject=no copy_extensions=copy policy=names '[names]' \
    commonName=supplied >"$TMP/ca.conf"
: >"$TMP/issued"
must openssl x509 -x509toreq -in "$TMP/good.pem" -signkey "$certs/n3/key.pem" -copy_extensions copy -out "$TMP/request"

# expire_in SECONDS: gives n3 such a certificate. It fails if the node has read the certificate too late.
expire_in() {
    local reloads
    reloads=$(grep -c event=keys_read "$(log_of 3)")
    openssl ca -config "$TMP/ca.conf" -name ca -batch -notext -md sha256 -preserveDN -in "$TMP/request" -outdir "$TMP" \
        -cert "$certs/authority.pem" -keyfile "$certs/authority.key" -out "$certs/n3/cert.pem" \
        -enddate "$(date -u -d "@$(($(date +%s) + $1))" +%Y%m%d%H%M%SZ)" && kill -HUP "$(pid_of 3)" && sleep 1 &&
        [ "$(grep -c event=keys_read "$(log_of 3)")" -gt "$reloads" ]
}

await 30 expire_in 86400
soon_exits "health warns of a certificate that expires soon, and succeeds" 0 'Warning: n3 has a TLS certificate that expires' kvcli health
await 30 expire_in 3
soon_exits "health fails when the certificate has expired" 5 '^n3 has an expired TLS certificate' kvcli health
exits "it says how to renew" 5 'next: Renew the certificate of n3' kvcli health
exits "also if it reaches only that node" 7 'it is now [0-9T:-]+Z.*next: .*renew' kvcli health --via "$(addr_of 3)"
exits "scripts get a code for that" 7 $'^error\tpeer_expired\t' kvcli status --records --via "$(addr_of 3)"
run cluster status
matches "and so does status" 'next: Renew the certificate of n3' "$out"
lacks "which does not advise deleting the cluster" 'No member answers' echo "$out"
soon "the node logs the expiry" 30 grep -q 'event=keys_end.*expired at' "$(log_of 3)"
exits "ok-to-stop does not count on that node" 5 '' kvcli health --ok-to-stop n1
cp "$TMP/good.pem" "$certs/n3/cert.pem"
kill -HUP "$(pid_of 3)"
soon_exits "health succeeds after the renewal" 0 'nothing is lost[^.]' kvcli health
must cluster down
unset KV_TLS_DIR

# ---- a standby gateway ----

up plain
must kvcli put key value
start_job kvgate --http "$(http_port 1)" --nodes "$(addr_of 1)" --timeout "$DEADLINE_MS" 2>"$TMP/gate.log"
gateway=$job
has_ring() { ss -Htnpi state established | grep -A1 "pid=$gateway," | grep -qE 'data_segs_in:([2-9]|[1-9][0-9])'; }
soon "a gateway without clients talks to its seed" 30 has_ring
must cluster kill 1
soon_exits "and answers after that seed has died" 0 '^value$' curl -sS "http://127.0.0.1:$(http_port 1)/kv/key"
kill "$gateway"
must cluster start 1
must cluster wait alive 1

# ---- a join that waits ----

must cluster pause 2 4
must cluster wait dead 2 4
start_job kvd --name late --cluster "$KV_CLUSTER" --data "$TMP/late" --listen "127.0.0.1:$(http_port 2)" --join "$(addr_of 1)" \
    2>"$TMP/late.log"
soon "a node that cannot join names the members that it waits for" 30 grep -q 'level=warn.*event=join_waits.*: n2, n4; start' "$TMP/late.log"
must cluster resume 2 4
has_joined() { kvcli status --tsv | grep -q '^late.*normal'; }
soon "it joins when they wake" 60 has_joined
kill "$job"
done_testing
