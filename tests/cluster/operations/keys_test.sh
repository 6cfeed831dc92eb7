#!/usr/bin/env bash
# Who may do what where only holders of a key get in; what can be heard on the line; and how a cluster under load gets its
# keys, and other ones, without a stop.
# modes: release
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v openssl >/dev/null || { skip "keys" "openssl is not installed"; done_testing; }
EXPECTED_ERRORS='event=(keys_kept|start_failed)'
make_keys() { must "$TOP/scripts/keys.sh" "$@" --dir "$KEYS"; }
as() { KV_KEYS=$KEYS/$1 timeout $((20 * PATIENCE)) kvcli --timeout "$DEADLINE_MS" "${@:2}"; }

# ---- what makes them ----

mkdir "$TMP/bin"
ln -s "$KV_BIN"/{kvd,kvcli} "$TMP/bin"
printf '#!/bin/sh\necho "the disk is full" >&2\nexit 1\n' >"$TMP/bin/kvcerts"
chmod +x "$TMP/bin/kvcerts"
DIR=$TMP/none
for time in first second; do
    exits "up --secure without certificates starts no node, the $time time" 1 'the disk is full.*no node was started' \
        env KV_BIN="$TMP/bin" "$TOP/scripts/cluster.sh" up --secure --base-port auto --dir "$DIR"
done
lacks "and leaves nothing" '' find "$TMP" -path "$DIR/[!.]*"

up secure --secure
KEYS=$DIR/keys
began=$(openssl x509 -in "$KEYS/n1/cert.pem" -noout -startdate)
between "a certificate began an hour ago, for clocks that are slow (s)" 3590 $(($(date +%s) - $(date -d "${began#*=}" +%s))) 7000
make_keys client reader --role read
make_keys client writer --role write --prefix app/
make_keys client late --role admin
KEYS=$TMP/other make_keys init
KEYS=$TMP/other make_keys client admin --role admin
KEYS=$TMP/other make_keys node n1
expired "$KEYS" late

# ---- who may do what ----

# CERTIFICATE  get  put  put outside app/  scan all  stats  change the ring: exit statuses
while read -r who get put outside scan stats change; do
    exits "$who: get" "$get" '' as "$who" get app/1
    exits "$who: put" "$put" '' as "$who" put app/1 one
    exits "$who: put outside its prefix" "$outside" '' as "$who" put other 1
    exits "$who: scan" "$scan" '' as "$who" scan
    exits "$who: stats" "$stats" '' as "$who" stats
    exits "$who: change the ring" "$change" '' as "$who" node weight n1 1
done <<EOT
admin 1 0 0 0 0 0
writer 0 0 6 6 0 6
reader 0 6 6 0 0 6
n2 0 0 0 0 0 0
EOT
equals "nothing was done by those who may not" "one 1" "$(as admin get app/1) $(as admin get other)"
exits "a counter is a write, too" 6 'not_permitted' as reader add app/n 1
exits "a read in its turn among them is none" 0 '^one$' "$KV_BIN/tests/cluster/turn" "$KV_NODES" "$KEYS/reader" app/1
exits "no certificate" 6 'requires a TLS certificate' kvcli get app/1
exits "that of another authority" 7 'self-signed certificate|unknown ca|certificate' env KV_KEYS="$TMP/other/admin" timeout 60 kvcli get app/1
await 10 eval '! as late get app/1 >/dev/null 2>&1'
exits "one that has expired" 7 'rejected our certificate as expired' as late get app/1
soon "which the node says, too" 10 grep -q 'event=not_let_in .*text="this cluster requires a TLS certificate' "$DIR"/n*/log
chmod 644 "$KEYS/reader/key.pem"
exits "a key that others can read" 2 'key.pem is readable by other users .*chmod 600' as reader get app/1
exits "a node with the key of another" 1 'was issued to member n2, not to member n1' kvd --name n1 --data "$TMP/x" --listen 127.0.0.1:1 --initial n1=127.0.0.1:1 --keys "$KEYS/n2"
exits "a node with the key of a client" 1 'was issued to admin admin, not to member admin' kvd --name admin --data "$TMP/x" --listen 127.0.0.1:1 --initial admin=127.0.0.1:1 --keys "$KEYS/admin"

exits "check fails for a forbidden key" 1 '^0 equal, 1 different or failed' as writer check <(printf 'other\t1\n')
while IFS= read -r prefix; do
    make_keys client exact --role write --prefix "$prefix"
    exits "'$prefix' is a prefix as it was typed" 0 '' as exact put "${prefix}1" one
    exits "and not a shorter one" 6 '' as exact put "${prefix%?}" one
done <<'EOT'
team#1/
a space at the end 
\slashes\
"$HOME"/a,b=${c}
키/
EOT

# A node that has a member's key of another authority stays outside, whatever it says.
start_job kvd --name n1 --data "$TMP/stranger" --listen "127.0.0.1:$(($(http_port 1) + 50))" --join "$KV_NODES" --keys "$TMP/other/n1" 2>"$TMP/stranger.log"
soon "a stranger is refused as a member" 20 grep -q 'event=not_let_in' "$TMP/stranger.log"
kill "$job"

# Nor does one that has a good key, but says to be who the key does not. Its proxy speaks TLS for it.
cat >"$TMP/proxy.py" <<'EOT'
import socket, ssl, sys, threading
context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
context.load_cert_chain(sys.argv[3] + "/cert.pem", sys.argv[3] + "/key.pem")

def pump(source, sink):
    try:
        while data := source.recv(65536):
            sink.sendall(data)
        sink.shutdown(socket.SHUT_RDWR)
    except OSError:
        pass

listener = socket.create_server(("127.0.0.1", int(sys.argv[1])))
while True:
    node = listener.accept()[0]
    cluster = context.wrap_socket(socket.create_connection(("127.0.0.1", int(sys.argv[2]))))
    for ends in (node, cluster), (cluster, node):
        threading.Thread(target=pump, args=ends, daemon=True).start()
EOT
port=$(($(http_port 1) + 51)) first=$(addr_of 1)
for who in "admin admin" "member n2"; do
    start_job python3 "$TMP/proxy.py" "$port" "${first##*:}" "$KEYS/${who#* }"
    proxy=$job
    start_job kvd --name n6 --data "$TMP/n6" --listen "127.0.0.1:$((port + 1))" --join "127.0.0.1:$port" 2>"$TMP/n6.log"
    soon "the key of $who makes no member n6" 20 grep -q "certificate of ${who#* } (role ${who% *}) does not permit this HELLO" "$TMP/n6.log"
    kill "$job" "$proxy"
    wait "$job" "$proxy"
done
equals "and none of them is in the ring" 5 "$(as admin ring --tsv | wc -l)"

# ---- while it runs ----

exits "curl in front of a node's port is told where to go" 0 'Send HTTP requests to kvgate' curl -s "http://$(addr_of 1)/"
make_keys node n1 --days 10
openssl pkey -in "$KEYS/n2/key.pem" -aes256 -passout pass:secret -out "$KEYS/n2/locked" && mv "$KEYS/n2/locked" "$KEYS/n2/key.pem"
kill -HUP "$(pid_of 1)" "$(pid_of 2)"
soon "a certificate that ends soon is spoken of" 10 grep -qE 'event=keys_end .*n1/cert.pem expires in (9|10) days' "$(log_of 1)"
between "and counted (days)" 9 $((($(KV_KEYS=$KEYS/admin stat_of 1 keys_end_ms) / 1000 - $(date +%s)) / 86400)) 10
soon "a key with a passphrase is refused, for a service has no terminal" 10 grep -q 'event=keys_kept .*n2/key.pem has a passphrase' "$(log_of 2)"
exits "and the node goes on" 0 '' as admin --via n2 put still there
make_keys node n2

# ---- what can be heard ----

if [ "$(id -u)" = 0 ] && command -v python3 >/dev/null; then
    ports=$(tr , '\n' <<<"$KV_NODES" | sed 's/.*://' | paste -sd,)
    cat >"$TMP/listen.py" <<'EOT'
import socket, sys
ports = {int(p) for p in sys.argv[1].split(",")}
listener = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.ntohs(3))
listener.bind(("lo", 0))
with open(sys.argv[2], "wb", buffering=0) as out:
    while True:
        packet = listener.recv(65536)
        at = 14 + (packet[14] & 15) * 4
        if packet[12:14] == b"\x08\x00" and ports & {int.from_bytes(packet[at:at + 2], "big"), int.from_bytes(packet[at + 2:at + 4], "big")}:
            out.write(packet[at + 8:])
EOT
    start_job timeout $((60 * PATIENCE)) python3 "$TMP/listen.py" "$ports" "$TMP/heard"
    soon "the line is listened to" 10 test -s "$TMP/heard"
    for i in {1..20}; do as admin put "secretkey$i" "secretvalue$i"; done
    as admin get secretkey7 >/dev/null
    soon "much is heard" 10 eval '[ "$(stat -c %s "$TMP/heard")" -ge 10000 ]'
    kill "$job"
    lacks "but no key, no value, and no name of a node or cluster" 'secret(key|value)|\bn[1-5]\b.{0,3}127\.0\.0\.1|gureum' cat "$TMP/heard"
    cat >"$TMP/again.py" <<'EOT'
import socket, sys
ports = {int(p) for p in sys.argv[1].split(",")}
listener = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.ntohs(3))
listener.bind(("lo", 0))
mine = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
mine.settimeout(1)
sent = 0
while sent < 40:
    packet = listener.recv(65536)
    at = 14 + (packet[14] & 15) * 4
    port = int.from_bytes(packet[at + 2:at + 4], "big")
    if packet[12:14] == b"\x08\x00" and packet[23] == 17 and port in ports and int.from_bytes(packet[at:at + 2], "big") in ports:
        said = packet[at + 8:]
        for again in said, said[:-1] + bytes([said[-1] ^ 1]), said[:9] + b"\xff" * 8 + said[17:], b"\0" + said[1:]:
            mine.sendto(again, ("127.0.0.1", port))
        sent += 1
try:
    print(sent, "answered:", mine.recv(65536))
except socket.timeout:
    print(sent, "unanswered")
EOT
    run timeout $((60 * PATIENCE)) python3 "$TMP/again.py" "$ports"
    equals "datagrams that were heard, sent again or changed, get no answer" "40 unanswered" "$out"
    soon "and no node stays dead for them" 10 eval '! as admin status | grep -E "dead|suspect"'
else
    skip "what can be heard" "only root can listen to a line"
fi
must cluster kill 2
must cluster wait dead 2
exits "how a dead node is replaced is said with its keys" 0 "--listen HOST:PORT --tls-dir $KEYS/n2 --join" as admin node replace n2
as admin put while away >/dev/null
must cluster start 2
soon "a node that was killed has its rows again" 20 eval '[ "$(as admin --via n2 get --local while)" = away ] || ! as admin where while | grep -q "homes.*n2"'
must cluster clean

# ---- from open to secure, under load ----

up growing
exits "up --secure does not call a cluster secure that runs without keys" 1 'secure .*enables TLS' cluster up --secure
start_job kvbench --timeout "$DEADLINE_MS" --workload a --records 500 --clients 8 --rate 200 --duration 600 --json --history "$TMP/open.jsonl" >"$TMP/open.json"
load=$job
more 200 "$TMP/open.jsonl"
exits "all nodes get keys" 0 "n5 accepts TLS"$'\n'".*KV_TLS_DIR=$DIR/keys/admin" cluster secure --open --timeout $((60 * PATIENCE))
kill -TERM "$load" # those without keys are asked to come with theirs
wait "$load"
export KV_KEYS=$DIR/keys/admin
start_job kvbench --timeout "$DEADLINE_MS" --workload a --records 500 --clients 8 --rate 200 --duration 600 --json --history "$TMP/keys.jsonl" >"$TMP/keys.json"
load=$job
more 200 "$TMP/keys.jsonl"
exits "and then want them from all" 0 'n5 requires TLS' cluster secure --timeout $((60 * PATIENCE))
exits "so that those without get in no more" 6 'requires a TLS certificate' env -u KV_KEYS kvcli get x

# ---- a new authority, under load ----

KEYS=$TMP/new make_keys init
for name in n1 n2 n3 n4 n5 admin; do cat "$TMP/new/authority.pem" >>"$DIR/keys/$name/authority.pem"; done
for i in 1 2 3 4 5; do kill -HUP "$(pid_of "$i")"; done
for i in 1 2 3 4 5; do soon "n$i believes both" 10 grep -q event=keys_read "$(log_of "$i")"; done
for i in 1 2 3 4 5; do
    KEYS=$TMP/new make_keys node "n$i"
    cp "$TMP/new/n$i/cert.pem" "$TMP/new/n$i/key.pem" "$DIR/keys/n$i/"
    kill -HUP "$(pid_of "$i")"
done
for i in 1 2 3 4 5; do soon "n$i has a certificate of the new one" 10 eval "[ \$(grep -c event=keys_read '$(log_of "$i")') -ge 2 ]"; done
more 200 "$TMP/keys.jsonl"
exits "a client of the old authority is still let in" 0 '' kvcli put after all
echo broken >"$DIR/keys/n1/cert.pem"
kill -HUP "$(pid_of 1)"
soon "a broken file changes nothing, and is named" 10 grep -q 'event=keys_kept.*cert.pem' "$(log_of 1)"
cp "$TMP/new/n1/cert.pem" "$DIR/keys/n1/"
kill -TERM "$load"
wait "$load"
for phase in open keys; do
    note "$(cat "$TMP/$phase.json")"
    equals "no operation failed: $phase" 0 "$(failures_of "$(cat "$TMP/$phase.json")")"
done
run kvbench check --skew-ms "$SKEW_MS" "$TMP/open.jsonl" "$TMP/keys.jsonl"
matches "and no acknowledged put is lost" ' acknowledged: 0 lost' "$out"
done_testing
