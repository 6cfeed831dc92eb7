#!/usr/bin/env bash
# Measures how the cost of a command depends on the size of its collection, and compares long lists with Redis.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=bench-lib.sh
. scripts/bench/bench-lib.sh

usage() {
    cat <<'TEXT'
usage: scripts/bench/bench-collections.sh [OPTION...] BIN

Sends one command at a time to collections of 1,000 elements and to a large one, on five nodes of BIN. Prints the CPU time of
the nodes and gateways and the bytes that the nodes write, for each command. An element has about 40 bytes. The large hash, set
and sorted set first get random changes, which fill the buffers of their trees and the gateway's cache. The cold figure is for
the first commands of another gateway.

The part `peer` runs redis-benchmark against a gateway, and against Redis with two replicas and `appendfsync always`. Valkey
takes the place of Redis if valkey-server is in PATH.

  --elements N     the size of the large collections (default 1000000)
  --commands N     commands per measurement (default 4000); a tenth of them for a cold gateway
  --requests N     requests per row of redis-benchmark (default 100000, as without options)
  --only LIST      the parts (default 'list hash set zset stream peer')
  --dir DIR        directory for the data (default build/bench-collections)
  --help           print this help
TEXT
}

BIN='' ELEMENTS=1000000 COMMANDS=4000 REQUESTS=100000 ONLY='list hash set zset stream peer' DIR=build/bench-collections
# shellcheck disable=SC2034 # take_options reads them
declare -A FLAGS=() VALUES=([--elements]=ELEMENTS [--commands]=COMMANDS [--requests]=REQUESTS [--only]=ONLY [--dir]=DIR)
take_options "$@"
[[ "$ELEMENTS $COMMANDS $REQUESTS " =~ ^([1-9][0-9]{2,}\ ){3}$ ]] || die "each number must be at least 100"
REDIS=$(command -v valkey-server || command -v redis-server) || die "redis-server is not installed"
[ ! -e "$DIR/cluster.conf" ] || die "$DIR holds a cluster already"
make_ready kvd kvcli kvgate

# The first command adds an element.
declare -A COMMANDS_OF=([list]='RPUSH LPOP' [hash]='HSET HGET' [set]=SADD [zset]='ZADD ZRANK' [stream]=XADD)
SMALL=1000
PER_SMALL=200 # After this many commands, the next small collection takes over, so that none grows much.
GRACE_S=11    # The collector waits this long, and would delete the garbage of one measurement during the next.
REDIS_PIDS=()

clean_up() {
    [ ${#REDIS_PIDS[@]} = 0 ] || { kill "${REDIS_PIDS[@]}" && wait; } || true
    rm -rf "$DIR"/redis-[0-9]* "$RESULTS"
    scripts/cluster.sh clean --dir "$DIR" >/dev/null 2>&1 || true
}
trap clean_up EXIT

wait_for() { # WHAT COMMAND...
    local deadline=$((SECONDS + 120))
    until "${@:2}" >/dev/null 2>&1; do
        [ $SECONDS -lt $deadline ] || die "timed out waiting for $1"
        sleep 0.1
    done
}

start_redis() { # PORT OPTION...
    mkdir -p "$DIR/redis-$1"
    LC_ALL=C "$REDIS" --port "$1" --bind 127.0.0.1 --save '' --dir "$DIR/redis-$1" "${@:2}" >/dev/null &
    REDIS_PIDS+=($!)
    wait_for Redis redis-cli -p "$1" ping
}

# generate COMMAND KEY COUNT PER_LINE FIRST [RANGE]: the elements are numbered from FIRST on, or drawn from so many numbers.
generate() {
    awk -v command="$1" -v key="$2" -v count="$3" -v per_line="$4" -v first="$5" -v range="${6:-0}" -v seed=$RANDOM 'BEGIN {
        srand(seed)
        if (command == "XADD") per_line = 1
        for (i = 0; i < count; i++) {
            if (i % per_line == 0) printf "%s%s %s", i ? "\n" : "", command, key
            n = first + (range ? int(rand() * range) : i)
            text = sprintf("%08x%08x%08x", n * 48271 % 2147483647, n * 69621 % 2147483629, n * 16807 % 2147483587)
            if (command == "ZADD") printf " %d", rand() * 1e9
            if (command == "XADD") printf " * job %s", text
            else if (command ~ /^H/) printf " field:%09d %s", n, command == "HSET" ? text : ""
            else if (command != "LPOP") printf " item:%09d:%s", n, text
        }
        print ""
    }'
}

# send GATEWAY: sends the commands on standard input one at a time.
send() {
    redis-cli --no-raw -p $((NODE_BASE + 100 + $1)) >"$RESULTS/replies"
    ! grep -m 1 '^(error)\|^(nil)' "$RESULTS/replies" >&2 || die "a command has failed"
}

# Prints the CPU time in microseconds, and the bytes written to the disk.
spent() {
    local pid files=()
    for pid in $NODE_PIDS $(cat "$DIR"/n[1-9]/gate.pid); do files+=("/proc/$pid"/task/*/schedstat "/proc/$pid/io"); done
    awk 'NF == 3 { ns += $1 } $1 == "write_bytes:" { bytes += $2 } END { printf "%.0f %.0f\n", ns / 1000, bytes }' "${files[@]}"
}

is_idle() { echo "$(spent) $(sleep 1 && spent)" | awk '{ exit $3 - $1 > 100000 }'; }

# cost GATEWAY: prints what each of the commands on standard input has spent.
cost() {
    local before
    cat >"$RESULTS/commands"
    wait_for "an idle cluster" is_idle
    before=$(spent)
    send "$1" <"$RESULTS/commands"
    echo "$before $(spent) $(wc -l <"$RESULTS/commands")" | awk '{ print ($3 - $1) / $5, ($4 - $2) / $5 }'
}

# Reads name existing elements, and writes add new ones.
sample() { # COMMAND KEY COUNT SIZE
    if [[ $1 == @(HGET|ZRANK) ]]; then generate "$1" "$2" "$3" 1 0 "$4"; else generate "$1" "$2" "$3" 1 "$4" 900000000; fi
}

measure_type() {
    local type=$1 add=${COMMANDS_OF[$1]%% *} command key small large cold gateway=2 keys
    keys=$(seq -f "$type:%g" $(((COMMANDS + PER_SMALL - 1) / PER_SMALL)))
    generate "$add" "$type" "$ELEMENTS" 500 0 | redis-cli -p "$SOURCE" --pipe >/dev/null
    "$BIN/kvcli" import "redis://127.0.0.1:$SOURCE" >"$RESULTS/import" 2>&1 || die "the import has failed: $(tail -n 3 "$RESULTS/import")"
    redis-cli -p "$SOURCE" flushall >/dev/null
    [[ $type == @(list|stream) ]] || generate "$add" "$type" $((ELEMENTS < 1000000 ? ELEMENTS / 10 : 100000)) 500 "$ELEMENTS" | send 1
    for key in $keys; do generate "$add" "$key" $SMALL 100 0; done | redis-cli -p $((NODE_BASE + 101)) --pipe >/dev/null
    for command in ${COMMANDS_OF[$type]}; do
        sleep $GRACE_S
        large=$(sample "$command" "$type" "$COMMANDS" "$ELEMENTS" | cost 1)
        cold=$(sample "$command" "$type" $((COMMANDS / 10)) "$ELEMENTS" | cost $gateway)
        small=$(for key in $keys; do sample "$command" "$key" $PER_SMALL $SMALL; done | cost 1)
        gateway=$((gateway + 1))
        awk -v command="$command" '{ printf "%-7s %9.0f %9.0f %6.2f %6.2f %9.1f %9.1f %6s\n", command, $1, $3, $3 / $1, $5 / $1,
            $2 / 1000, $4 / 1000, (command ~ /HGET|ZRANK/ || !$2 ? "-" : sprintf("%.2f", $4 / $2)) }' <<<"$small $large $cold"
    done
}

has_two_replicas() { [ "$(redis-cli -p "$1" info replication | grep -c state=online)" = 2 ]; }
rates() { redis-benchmark -p "$1" -n "$REQUESTS" --csv | awk -F'"' 'NR > 1 { sub(/ .*/, "", $2); print $2, $4 }'; }

compare_with_peer() {
    local primary=$((SOURCE + 1)) durable=(--appendonly yes --appendfsync always) i
    start_redis $primary "${durable[@]}"
    for i in 1 2; do start_redis $((primary + i)) "${durable[@]}" --replicaof 127.0.0.1 $primary; done
    wait_for "the replicas" has_two_replicas $primary
    rates $primary >"$RESULTS/theirs"
    rates $((NODE_BASE + 101)) >"$RESULTS/ours"
    printf '\n%-12s %9s %9s %6s  (%s)\n' requests/s Gureum peer ratio "$("$REDIS" --version | cut -d' ' -f1,3)"
    paste "$RESULTS/ours" "$RESULTS/theirs" | awk '{ printf "%-12s %9.0f %9.0f %6.2f\n", $1, $2, $4, $2 / $4 }'
}

nodes_up "$BIN" "$DIR"
SOURCE=$((NODE_BASE + 351))
start_redis $SOURCE
machine_line
[ "$ONLY" = peer ] || printf '%-7s %9s %9s %6s %6s %9s %9s %6s\n' '' 'us: 1000' "$ELEMENTS" ratio cold 'KB: 1000' "$ELEMENTS" ratio
for part in $ONLY; do
    [[ $part = peer || -n ${COMMANDS_OF[$part]:-} ]] || die "unknown part '$part'"
    if [ "$part" = peer ]; then compare_with_peer; else measure_type "$part"; fi
done
awk '/^VmHWM/ { printf "The gateway has used at most %d MiB.\n", $2 / 1024 }' "/proc/$(<"$DIR/n1/gate.pid")/status"
