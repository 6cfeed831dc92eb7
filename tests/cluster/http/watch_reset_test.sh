#!/usr/bin/env bash
# Long-lived clients keep running while their cluster is restored from snapshots, and then rebuilt. Each must end with what a
# scan shows: kvcli follow, --exec, GET /follow, Redis notifications and tracking, and kvdns. The test also covers how
# --exec handles a failing command, and SIGTERM while the output is blocked.
# shellcheck disable=SC2317 # functions are called by name
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up reset --nodes 3
cd "$TMP" || die "the test has a directory"
first=$(addr_of 1)
BASE=$((${first##*:} - 1))
HTTP=$((BASE + 350)) REDIS=$((BASE + 351)) DNS=$((BASE + 352))

# The cluster's own gateways and DNS servers stop with it, so the test runs separate ones.
start_job kvgate --http "$HTTP" --redis "$REDIS" --nodes "$KV_NODES" 2>gate.log
start_job kvdns --listen "$DNS" --nodes "$KV_NODES" 2>dns.log
within 10 curl -sf "http://127.0.0.1:$HTTP/healthz" || die "the gateway starts" "$(cat gate.log)"

# redis_listen COMMAND: sends an inline command, and prints whatever the gateway answers or pushes.
redis_listen() {
    exec 3<>"/dev/tcp/127.0.0.1/$REDIS"
    printf '%s\r\n' "$1" >&3
    exec cat <&3
}
says() { [ "$(grep -acE "$1" "$2")" -ge "${3:-1}" ]; }

# The map that JSON events describe, as KEY<TAB>VALUE lines. It fails unless the last event is "ready" or a change.
map_of() {
    sed 's/^data: //' "$1" | awk -F'"' '
        $4 == "begin" { split("", map) }
        $4 == "put" { map[$8] = $12 }
        $4 == "deleted" || $4 == "expired" { delete map[$8] }
        $4 == "begin" || $4 == "cut_off" || $4 == "ready" { state = $4 }
        END { for (key in map) print key "\t" map[key]; exit state != "ready" }' | sort
}
matches_scan() { map_of "$1" >map && diff map scanned; }
address_is() { [ "$(dig @127.0.0.1 -p "$DNS" +tries=1 +time=2 +short www.example.lab | sort | xargs)" = "$1" ]; }
gateway_has_ring() { [ "$(curl -s "http://127.0.0.1:$HTTP/ring")" = "$(kvcli --json ring)" ]; }

# all_agree WHEN KEYS ADDRESS
all_agree() {
    within 30 eval "kvcli scan --values re/ | sort >scanned && [ \$(lines_of scanned) = $2 ]" || die "$1: a scan shows $2 keys"
    soon "$1: kvcli follow has what a scan shows" 30 matches_scan cli
    soon "$1: so has --exec" 30 diff listing scanned
    soon "$1: so has GET /follow" 30 matches_scan http
    soon "$1: the gateway has the cluster's ring" 30 gateway_has_ring
    if command -v dig >/dev/null; then soon "$1: kvdns serves the cluster's zone" 30 address_is "$3"; else skip "$1: kvdns" "no dig"; fi
}
load() { seq "$1" "$2" | awk -v value="$3" '{ print "re/" $1 "\t" value }' >rows.tsv && must kvcli load rows.tsv; }

start_job kvcli follow re/ --json >cli
start_job kvcli follow re/ --interval 100 --exec 'cat >listing.new && mv listing.new listing' 2>/dev/null
start_job curl -sN "http://127.0.0.1:$HTTP/follow?prefix=re/" >http
start_job redis_listen 'PSUBSCRIBE __keyspace@0__:re/*' >notified
soon "the subscription is confirmed" 10 says psubscribe notified
soon "--exec runs for an empty prefix too" 10 test -e listing

# ---- all disks go back to a snapshot, and the ring to an older epoch ----

load 1 300 old
must kvcli dns zone add example.lab
must kvcli dns add www.example.lab A 192.0.2.1
must cluster stop 1 2 3
for i in 1 2 3; do cp -a "$DIR/n$i/data" "snapshot$i"; done
must cluster start 1 2 3
must cluster wait alive 1 2 3
must kvcli node weight n3 2
load 101 400 new
must kvcli del re/1
must kvcli dns add www.example.lab A 192.0.2.2
all_agree "before the restore" 399 '192.0.2.1 192.0.2.2'

# Until its own watch is ready, the gateway invalidates each value as soon as it is read.
is_cached() {
    invalidations=$(grep -ac invalidate tracked) pings=$((pings + 1))
    printf 'GET re/200\r\n' >&4
    within 10 says '^new' tracked "$pings" || return 1
    printf 'PING\r\n' >&4
    within 10 says PONG tracked "$pings" && ! says invalidate tracked $((invalidations + 1))
}
exec 4<>"/dev/tcp/127.0.0.1/$REDIS"
read_tracked() { exec cat <&4; }
start_job read_tracked >tracked
printf 'HELLO 3\r\nCLIENT TRACKING ON\r\n' >&4
pings=0
soon "a client caches a value" 10 is_cached
sets=$(grep -ac '^set' notified) dels=$(grep -ac '^del' notified)
must cluster stop 1 2 3
for i in 1 2 3; do rm -r "$DIR/n$i/data" && mv "snapshot$i" "$DIR/n$i/data"; done
must cluster start 1 2 3
all_agree "restored" 300 192.0.2.1
check "kvcli follow announced the older versions" says '"cut_off".*older versions' cli
check "GET /follow told its client to start over" says '"begin"' http 2
soon "Redis subscribers are notified of the keys that went back" 10 says '^set' notified $((sets + 201))
soon "and of the keys that are gone" 10 says '^del' notified $((dels + 100))
soon "the cached value is invalidated" 10 says invalidate tracked $((invalidations + 1))

# ---- a new cluster at the same addresses, with the same epoch and another placement ----

must cluster clean
must cluster up --bin "$KV_BIN" --base-port "$BASE" --nodes 4 --replicas 2
load 201 700 rebuilt
must kvcli dns zone add example.lab
must kvcli dns add www.example.lab A 192.0.2.3
all_agree "rebuilt" 500 192.0.2.3

# ---- a command that fails ----

start_job kvcli follow re/ --json --exec '[ -e tried ] || { touch tried; exit 7; }; cat >retried' 2>failed
soon "a failed command runs again without a change" 10 says '^{"key":"re/[0-9]+","value":"rebuilt"}$' retried 500
check "its exit status is reported" says 'exit status 7' failed
exits "--exec refuses --from-now" 2 'complete listing' kvcli follow re/ --exec cat --from-now
exits "--interval needs --exec" 2 'only to --exec' kvcli follow re/ --interval 5

# ---- SIGTERM while nobody reads the output ----

seq 2000 | awk '{ printf "long/%0200d\tv\n", $1 }' >rows.tsv
must kvcli load rows.tsv
is_blocked() { grep -q pipe_w "/proc/$1/wchan" || [ "$(awk '/^wchar/ { print $2 }' "/proc/$1/io")" -ge 60000 ]; }
has_ended() { ! grep -q '^State:.[RSD]' "/proc/$1/status"; }
declare -A pids
for command in follow dump; do
    mkfifo "$command.pipe"
    start_job sleep 600 3<>"$command.pipe"
    start_job kvcli "$command" long/ >"$command.pipe"
    within 10 is_blocked "$job" || die "kvcli $command fills its pipe"
    kill "$job"
    pids[$command]=$job
done
for command in follow dump; do
    soon "SIGTERM ends kvcli $command although its pipe is full" 10 has_ended "${pids[$command]}"
done

kill "${JOBS[@]}" 2>/dev/null
wait 2>/dev/null
done_testing
