#!/usr/bin/env bash
# What scripts read instead of sentences: the code with which kvd exits, and the records of kvcli status.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

cluster_programs kvd
records() { kvcli status --records "$@" 2>/dev/null; }
# fails_with TEXT STATUS CODE [OPTION...]: standard output has the one record of that error.
fails_with() { exits "$1" "$2" "^error"$'\t'"$3"$'\t[^\t\n]+$' records "${@:4}"; }
spare_address() { echo "127.0.0.1:$(($(http_port "$1") + 50))"; }

# ---- why kvd exits ----

up plain --nodes 3
PLAIN=$(addr_of 1)
blank() { timeout $((30 * PATIENCE)) kvd --name n3 --data "$(mktemp -d -p "$TMP")" --listen "$(spare_address 1)" "$@"; }
ends_with() { # TEXT ENDING COMMAND...
    run "${@:3}"
    matches "$1" "^1 [^"$'\n'"]*$2\$" "$status $(grep -E 'code(=|":)' <<<"$err")"
}
ends_with "a running member's name is taken" ' code=name_taken' blank --join "$PLAIN"
must cluster stop 3
ends_with "so is a stopped member's, also in JSON" ',"code":"name_taken"}' blank --join "$PLAIN" --no-replace --log-format json
ends_with "a failure to start has its status as the code" ' code=busy' \
    kvd --name n1 --data "$DIR/n1/data" --listen "$(spare_address 1)" --join "$PLAIN"
ends_with "unusable credentials have a code of their own" ' code=credentials_unusable' blank --join "$PLAIN" --tls-dir "$TMP/absent"
must cluster start 3

# ---- the records ----

soon_exits "the records begin with the cluster's name and replication factor" 0 $'^cluster\tgureum\nreplicas\t3\nmember\tn1\t' records
equals "a member's record has the columns of --tsv" "$(kvcli status --tsv --via n1 | head -n 3)" \
    "$(records --via n1 | sed -n 's/^member\t//p' | head -n 3)"
exits "--records excludes --json" 2 'does not take --json' kvcli --json status --records

joiner() { exec kvd --name "n$1" --data "$TMP/n$1" --listen "$(spare_address $(($1 - 3)))" --join "$PLAIN" --lab --lab-hold 50 2>"$TMP/n$1.log"; }
start_job joiner 4
soon_exits "a join in progress has position 1" 0 $'\nchange\t1\tjoin\tn4\t'"$(spare_address 1)\$" records
start_job joiner 5
soon_exits "a waiting join has position 2" 0 $'\nchange\t2\tjoin\tn5\t'"$(spare_address 2)\$" records
must kvcli node weight n2 2 --no-wait
soon_exits "only a join has an address" 0 $'\nchange\t3\tweight\tn2\t$' records

must cluster pause 2
brief_omits_problems() {
    local full brief
    full=$(kvcli status --via n1) brief=$(kvcli status --via n1 --brief)
    [[ $full = *$'\nn2 is '* && $brief = *'waits: join n5'* && $brief != *$'\nn2 is '* ]]
}
soon "--brief omits the problems, and keeps the ring changes" 30 brief_omits_problems
must cluster resume 2
kill "${JOBS[@]}"

fails_with "a closed port has no TLS code" 7 no_node -n "$(spare_address 3)"
KV_CLUSTER=other fails_with "another failure has its status as the code" 6 wrong_cluster
fails_with "a tab in the message begins no field" 2 credentials_unusable --tls-dir "$TMP/a"$'\t'b

# ---- TLS ----

command -v openssl >/dev/null || { skip "the codes of TLS" "openssl is not installed"; done_testing; }
up secure --nodes 1 --secure
KEYS=$DIR/keys
for name in late lost; do must "$TOP/scripts/keys.sh" client $name --role read --dir "$KEYS"; done
must "$TOP/scripts/keys.sh" init --dir "$TMP/other"
must "$TOP/scripts/keys.sh" client stranger --role read --dir "$TMP/other"
expired "$KEYS" late
must "$TOP/scripts/keys.sh" revoke lost --dir "$KEYS"
cp "$KEYS/crl.pem" "$KEYS/n1/crl.pem"

fails_with "a client without TLS" 6 tls_required
fails_with "a node without TLS" 7 tls_refused -n "$PLAIN" --tls-dir "$KEYS/admin"
fails_with "a node of another CA" 7 peer_untrusted --tls-dir "$TMP/other/stranger"
cat "$KEYS/authority.pem" >>"$TMP/other/stranger/authority.pem"
fails_with "a client of another CA" 7 certificate_rejected --tls-dir "$TMP/other/stranger"
await 10 eval '! records --tls-dir "$KEYS/late" >/dev/null && ! records --tls-dir "$KEYS/lost" >/dev/null'
fails_with "an expired certificate" 7 certificate_expired --tls-dir "$KEYS/late"
fails_with "a revoked certificate, although the other nodes fail for other reasons" 7 certificate_revoked \
    --tls-dir "$KEYS/lost" -n "$PLAIN,$(addr_of 1),$(spare_address 1)"
done_testing
