#!/usr/bin/env bash
# TSIG keys and their policy, reloading, the JSON log and the metrics of a DNS server.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up dns-access --nodes 1
port=$(($(http_port 1) - 50)) metrics=$(($(http_port 1) - 49))
must kvcli dns zone add example.lab
must kvcli dns zone add other.lab

umask 077
secret='secret "//IzNDU2Nzg5MDEyMzQ1NjEyMzQ1Njc4OTAxMjM0NTY=";'
cat >"$TMP/keys" <<TEXT
key "acme" { algorithm hmac-sha256; $secret };
/* a comment */ key "copy" { algorithm hmac-sha256; $secret };
key "old" { algorithm hmac-md5; $secret };
key "short" { algorithm hmac-sha256-128; $secret };
TEXT
cat >"$TMP/policy" <<'TEXT'
# certbot
acme  update   example.lab _acme-challenge.* TXT
copy  transfer example.lab
old   update   * * *
short update   * * *
TEXT

exits "a policy needs keys" 2 'needs --update-keys' kvdns --listen "$port" --update-policy "$TMP/policy"
exits "a missing policy file is an error" 2 'No such file' kvdns --listen "$port" --update-keys "$TMP/keys" --update-policy "$TMP/none"
exits "a metrics port that is taken is an error" 1 'cannot listen.*--metrics' kvdns --listen "$port" --metrics "$(http_port 1)"

start_job kvdns --listen "$port" --metrics "$metrics" --update-keys "$TMP/keys" --update-policy "$TMP/policy" \
    --log-format json 2>"$TMP/dns.log"
series_is() { curl -s "http://127.0.0.1:$metrics/metrics" | grep -qE "^gureum_dns_$1\$"; }
soon "the server loads the zones" 60 series_is 'loaded 1'
tap /usr/bin/python3 "$TOP/tests/cluster/dns_access.py" "$port" "$metrics" "$job" "$TMP" "$TOP/docs/reference/metrics.md"
must cluster kill 1
soon "the age of the data grows while the cluster is down" 60 series_is 'data_age_seconds ([3-9]|[1-9][0-9]+)'
kill "$job" && wait "$job"
equals "the server stops cleanly" 0 $?
done_testing
