#!/usr/bin/env bash
# The DNS protocol at the sockets of kvdns: NOTIFY, IXFR, slow transfers, large messages, cookies and rotation.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

python=$(for p in python3 /usr/bin/python3; do "$p" -c 'import dns' 2>/dev/null && echo "$p" && break; done)
if [ -z "$python" ]; then
    skip "the DNS protocol" "no python3-dnspython; scripts/deps.sh --test-all installs it"
    done_testing
fi

up protocol --nodes 1
port=$(($(addr_of 1 | cut -d: -f2) + 250))
must kvcli dns zone add example.lab
# This zone is larger than the socket buffers, so its transfer waits for the client.
awk 'BEGIN {
    print "$TTL 60\n@ SOA ns.example.lab. hostmaster 1 3600 600 86400 60\n@ NS ns.example.lab."
    for (i = 0; i < 25; i++) text = text " " sprintf("%0250d", i)
    for (i = 0; i < 1000; i++) print "t" i, "TXT" text
}' >"$TMP/large"
must kvcli dns import "$TMP/large" large.lab
start_job kvdns --listen "127.0.0.2:$port" --secondary "127.0.0.4:$((port + 1))" --connections 8 --udp-max 20000 2>"$TMP/kvdns.log"
soon "the server has loaded the zones" 30 grep -q event=ready "$TMP/kvdns.log"
tap "$python" "$TOP/tests/cluster/dns_protocol.py" "$port" $((port + 1)) $((KV_DNS + 1))
check "a refused NOTIFY is logged" grep -q 'event=notify_failed secondary=127.0.0.4.* zone="example.lab"' "$TMP/kvdns.log"
check "so is an ignored SOA record" grep -q 'event=serial_ignored zone=example.lab' "$TMP/kvdns.log"
for size in 1231 65508 8k; do
    exits "--udp-max $size is refused" 2 '--udp-max.*1232.*65507' kvdns --listen "127.0.0.2:$port" --udp-max "$size"
done
kill "$job" && wait "$job"
equals "the server stops cleanly" "0 " "$? $(grep -v level= "$TMP/kvdns.log")"
done_testing
