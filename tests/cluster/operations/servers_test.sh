#!/usr/bin/env bash
# The gateways and DNS servers around the nodes: `cluster.sh up` succeeds only if all of them run, and they survive SIGHUP
# and a shortage of file descriptors.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up servers --nodes 2 --replicas 2
BASE=$(($(addr_of 1 | cut -d: -f2) - 1))

# No other test may take these ports while the cluster is down.
# shellcheck source=../../../scripts/cluster/ports.sh
. "$TOP/scripts/cluster/ports.sh"
hold_range

ended() { ! grep -qs '^State:[[:space:]]*[^Z[:space:]]' "/proc/$1"/task/*/status; }
crash() { # PID_FILE
    local pid
    pid=$(cat "$DIR/$1")
    kill -KILL "$pid"
    within 10 ended "$pid" || die "the process of $1 ends"
}
accepts() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

# occupy listen|bind|udp PORT: another program takes the port.
occupy() {
    : >"$TMP/occupied"
    start_job python3 "$TOP/tests/cluster/sockets.py" "$@" >"$TMP/occupied"
    within 10 grep -q ready "$TMP/occupied" || die "port $2 can be occupied"
}
release() { kill "$job"; wait "$job" 2>/dev/null; }

# ---- up starts every missing process ----

while read -r file offset title; do
    crash "$file"
    exits "up restarts $title" 0 "^starting $title.node " cluster up
    check "which then accepts connections" accepts $((BASE + offset))
done <<'EOT'
n2/dns.pid 202 the DNS server of n2
n1/gate.pid 101 the gateway of n1
n0/gate.pid 300 the web page's gateway
EOT
crash n1/dns.pid
exits "start does the same for a running node" 0 'n1 is running already.starting the DNS server of n1' cluster start 1
crash n1/gate.pid
KV_KEYS=$TMP/none KV_TLS_DIR=$TMP/none exits "up ignores the credentials of an earlier cluster" 0 '' cluster up
equals "and env clears them" '' "$(KV_KEYS=old KV_TLS_DIR=old && eval "$(cluster env)" && echo "${KV_KEYS:-}${KV_TLS_DIR:-}")"
crash n1/pid
crash n2/pid
exits "servers that outlived all nodes do not block up" 0 'n1 .* alive .*n2 .* alive ' cluster up --bin "$KV_BIN"

# ---- up names the port that is taken ----

while read -r file how offset title; do
    crash "$file"
    occupy "$how" $((BASE + offset))
    exits "up fails if the port of $title is taken ($how)" 1 "$title did not start: port $((BASE + offset)) is held by" cluster up
    release
    must cluster up
done <<'EOT'
n0/gate.pid listen 300 the web page's gateway
n1/gate.pid listen 101 the gateway of n1
n1/gate.pid bind 301 the gateway of n1
n2/dns.pid udp 202 the DNS server of n2
n2/pid listen 2 n2
EOT

# A socket that does not listen, such as an outgoing connection, escapes the check that precedes a start.
must cluster down
occupy bind $((BASE + 300))
exits "a first up blames the page's port, not gossip" 1 "web page's gateway did not start: port $((BASE + 300)) is held by" \
    cluster up --bin "$KV_BIN"
release
exits "and the next up completes the cluster" 0 "starting the web page's gateway" cluster up
EXPECTED_ERRORS='event=start_failed .*[Aa]ddress already in use'

# ---- SIGHUP ----

# These two run without nohup, which would hide the signal, and with few descriptors.
REDIS=$((BASE + 150)) DNS=$((BASE + 250)) HTTP=$((BASE + 350)) FILES=100
limited() { exec prlimit --nofile=$FILES env --default-signal=HUP "$@"; }
start_job limited kvgate --redis $REDIS --http $HTTP --read-quorum 1 --write-quorum 2 --timeout "$DEADLINE_MS" 2>"$TMP/kvgate.log"
gate=$job
start_job limited kvdns --listen $DNS 2>"$TMP/kvdns.log"
dns=$job
for name in kvgate kvdns; do within 10 grep -q event=listening "$TMP/$name.log" || die "$name starts" "$(cat "$TMP/$name.log")"; done
exits "kvdns reports why it cannot serve its metrics" 1 '--metrics\): Address already in use' kvdns --listen $((DNS + 1)) --metrics $HTTP
kill -HUP "$gate" "$dns"
for name in kvgate kvdns; do soon "$name survives SIGHUP without certificates" 10 grep -q event=sighup "$TMP/$name.log"; done

# ---- file descriptors run out ----

# redis COMMAND: on the connection that was opened before the shortage.
redis() { local line; printf '%s\r\n' "$1" >&3 && read -r -t $((20 * PATIENCE)) line <&3 && echo "${line%$'\r'}"; }
http_works() { curl -fsS --max-time $((20 * PATIENCE)) -o /dev/null "http://127.0.0.1:$HTTP/kv/key"; }
dns_works() { timeout $((20 * PATIENCE)) python3 "$TOP/tests/cluster/sockets.py" query $DNS; }
open_files() { find "/proc/$1/fd" -mindepth 1 | wc -l; }
# A process that spins is never found asleep, however busy the machine is.
sleeps() {
    local i
    for ((i = 0; i < 5; i++)); do grep -q '^State:.S' "/proc/$1/status" && sleep 0.02 || return 1; done
}

exec 3<>/dev/tcp/127.0.0.1/$REDIS
equals "the gateway serves a client" +OK "$(redis 'SET key 1')"
for port in $REDIS $HTTP; do
    occupy connect "$port" $((FILES + 20))
    soon "the gateway keeps a reserve when clients crowd port $port" 10 eval "sleeps $gate && [ \$(open_files $gate) -le $((FILES - 20)) ]"
    must cluster stop 1 2
    must cluster start 1 2
    soon "so it can reconnect to the nodes for its existing clients" 30 eval '[ "$(redis "SET key 2")" = +OK ]'
    release
    soon "and it accepts new clients afterwards" 10 http_works
done
check "the gateway logs the shortage" grep -q "event=descriptors_low limit=$FILES " "$TMP/kvgate.log"

occupy connect $DNS $((FILES + 20))
check "the DNS server closes old connections to answer a new one" dns_works
soon "and does not spin" 10 sleeps "$dns"
release

# Not even the reserve is left.
for pid in "$gate" "$dns"; do
    await 10 sleeps "$pid"
    for ((free = 0; free < FILES; free++)); do [ -L "/proc/$pid/fd/$free" ] || break; done
    must prlimit --pid "$pid" --nofile=$free:$FILES
done
first=${#JOBS[@]}
for port in $HTTP $REDIS $DNS; do occupy connect "$port" 5; done
soon "with no descriptor at all, the gateway does not spin" 10 sleeps "$gate"
soon "nor does the DNS server" 10 sleeps "$dns"
for pid in "$gate" "$dns"; do must prlimit --pid "$pid" --nofile=$FILES; done
for job in "${JOBS[@]:first}"; do release; done
soon "the gateway recovers" 10 http_works
soon "the DNS server recovers" 10 dns_works

exec 3<&-
for pid in "$gate" "$dns"; do
    kill -TERM "$pid"
    wait "$pid"
    equals "SIGTERM stops the server cleanly" 0 $?
done

# ---- a renewal that could not see every partition ----

renew() { curl -sS --max-time $((30 * PATIENCE)) -w '%{http_code}' -X PUT "http://127.0.0.1:$(http_port 1)/renew?ttl=5&prefix=none/"; }
soon_exits "an unused prefix is not found" 0 '404$' renew
must cluster kill 2
must cluster wait dead 2
soon_exits "but is not reported so while replicas are down" 0 'no key was renewed.*503$' renew

# ---- option names ----

for program in "kvgate --http $HTTP" "kvdns --listen $DNS"; do
    for option in tls-dir keys; do
        echo "${option/-/_} = $TMP/none" >"$TMP/conf"
        # shellcheck disable=SC2086
        exits "${program%% *} --$option" 1 'none: No such file' $program "--$option" "$TMP/none"
        # shellcheck disable=SC2086
        exits "also in its configuration file" 1 'none: No such file' $program --config "$TMP/conf"
    done
done
run kvbench --tls-dir "$TMP/none" --workload get --ops 1
matches "kvbench --tls-dir" 'none: No such file' "$err"
for words in "kvgate --replicas-r" "kvgate --read-quorum" "kvbench --rea" "kvbench --read" "kvbench --read-quorum"; do
    # shellcheck disable=SC2086
    exits "$words sets R" 2 "read-quorum '9'" $words 9
done
for command in certs keys; do exits "cluster.sh $command" 0 "Usage: .* $command .*init" "$TOP/scripts/cluster.sh" $command --help; done

done_testing
