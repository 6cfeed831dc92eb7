#!/usr/bin/env bash
# kvcli import against real Redis servers: every type and TTL, keys that cannot be copied, a source that changes or fails,
# logins, TLS and Redis Cluster. KV_REDIS_SERVER=PATH names another server; Redis 7.4 adds the TTLs of hash fields.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "kvcli import" "redis-tools is not installed"; done_testing; }
unset REDISCLI_AUTH

KVGATE_ARGS="${KVGATE_ARGS:-} --crdt-prefix n: --crdt-prefix s:" up import --nodes 1
gateway=$(redis_port 1) next_port=$(($(http_port 1) + 50))
helper() { python3 "$TOP/tests/gate/redis_import.py" "$@"; }
take_port() { port=$((next_port++)); }
start_redis() {
    take_port
    start_job redis_server --port "$port" "$@" >"$TMP/redis.$port.log"
    within 10 redis-cli -p "$port" ping || die "Redis starts" "$(cat "$TMP/redis.$port.log")"
}
start_redis --databases 17
source=$port url=redis://127.0.0.1:$port
redis() { redis-cli -p "$source" "$@"; }
reset() { must redis flushall; must redis-cli -p "$gateway" flushall; }

exits "an empty Redis is imported" 0 '^0 imported, 0 failed' kvcli import "$url"
must helper fill "$source"
exits "a URL can name one database" 0 '^50 imported, 0 failed' kvcli import "$url/1"
exits "--prefix is literal" 0 '^1 imported' kvcli import "$url" --prefix '[a]'
exits "a prefix that matches nothing is reported" 0 'warning: no key .*database in the URL' kvcli import "$url" --prefix @db1/
exits "all databases are imported" 0 '^25[0-9]{2} imported, 0 failed' kvcli import "$url"
check "every key has the type, value and TTL that it has in Redis" helper compare "$gateway" "$source"
gate() { redis-cli -p "$gateway" "$@"; }
equals "an empty stream keeps its last ID" 7-8 "$(gate xadd drained '7-*' a 1)"

reset
must redis mset n:views 41 n:zero 0 n:text 007
must redis set n:brief 1 ex 3600
must redis sadd s:cart milk eggs
must kvcli import "$url"
for before in "plain keys" "an earlier import"; do
    exits "--crdt-prefix replaces $before, and lists what cannot merge" 6 '^3 imported, 2 failed.*n:brief: .*TTL.*n:text: .*integer' \
        kvcli import "$url" --crdt-prefix other:,n: --crdt-prefix s:
    equals "the counters and sets accept changes" "42 0 1" "$(gate incr n:views) $(gate get n:zero) $(gate sadd s:cart milk tea)"
done

reset
must redis eval "for i = 1, 300 do local v = i .. string.rep('x', 100000)
    redis.call('hset', 'h', i, v) redis.call('rpush', 'l', v) redis.call('xadd', 'x', '*', 'f', v) end" 0
sent_mib() { redis info stats | awk -F: '/^total_net_output_bytes/ { print int($2 / 2^20) }'; }
for limit in -memory:25 +memory:0; do
    must redis acl setuser default "${limit%:*}"
    must redis config resetstat
    exits "collections of 30 MB are refused (${limit%:*})" 6 '^0 imported, 3 failed.*--collection-max' kvcli import "$url" --collection-max 1
    between "without being read whole (MiB)" 0 "$(sent_mib)" "${limit#*:}"
done
must redis ltrim l 0 14
exits "--collection-max raises the limit" 0 '^1 imported' kvcli import "$url" --prefix l --collection-max 2
equals "and the list is whole" 15 "$(gate llen l)"

reset
must helper refused "$source"
exits "keys that cannot be copied make the import fail" 6 '^1 imported, 13 failed' kvcli import "$url" --collection-max 1
for expected in 'stream: .*name of a group' "\\$'': a key must have" 'kkk\.\.\.: .*has 4097' '@db3/x: .*reserved' 'dns//x: .*DNS' \
    'magic: .*reserved' 'string: too large.* 8 MiB' 'huge: too large.* 8 MiB' 'eternal: .*year 10889' \
    'hash: too large' 'list: too large' "two.nlines': too large" '16: high: only'; do
    check "the list has /$expected/" grep -qE "$expected" <<<"$err"
done
exits "--json lists them too" 6 '"database":16,"key":"high".*"imported":1,"failed":13.*"complete":true' kvcli --json import "$url" --collection-max 1

through_proxy() { # FAULT TEXT STATUS PATTERN
    take_port
    start_job python3 "$TOP/tests/gate/redis_import.py" proxy "$port" "$source" "$1" 2>/dev/null
    within 10 redis-cli -p "$port" ping || die "the proxy starts"
    exits "$2" "$3" "$4" kvcli import "redis://127.0.0.1:$port/0"
    kill "$job"
}
reset
must redis eval "for i = 1, 400 do local v = i .. string.rep('x', 9000)
    redis.call('hset', 'h', i, v) redis.call('rpush', 'l', v) redis.call('xadd', 'x', '*', 'f', v)
    redis.call('sadd', 's', v) redis.call('zadd', 'z', -i, v) end" 0
must kvcli import "$url" --collection-max 8
kvcli dump >"$TMP/whole.dump"
through_proxy pieces "large collections are read in pieces, which may repeat elements" 0 '^5 imported, 0 failed'
exits "they are stored in pages" 0 '5 whole' kvcli collections check
exits "and equal those that were read at once" 0 '^5 equal' kvcli check "$TMP/whole.dump"
must redis del h s x z
through_proxy pops "a list whose elements move is refused" 6 '^0 imported, 1 failed.*l: it keeps changing'

reset
must redis mset deleted 1 expired 1 retyped 1 kept 1
must redis sadd emptied 1
through_proxy change "keys may vanish or change their type during the import" 0 '^2 imported, 0 failed.*3 keys were deleted'
check "and the copy has their last state" helper compare "$gateway" "$source"
through_proxy duplicates "SCAN may repeat keys" 0 ' 0 failed'
check "and a list is not doubled" helper compare "$gateway" "$source"
through_proxy close "a source that dies makes the import incomplete" 3 '^0 imported.*incomplete: .*connection'
through_proxy garbage "and so does a reply that is not RESP" 6 'incomplete: .*Redis protocol'
through_proxy loading "and a source that begins to load its data" 3 ' 0 failed.*incomplete: .*LOADING'
start_redis --replicaof 127.0.0.1 "$source" --masteruser nobody --masterauth wrong --dbfilename replica.rdb
replica=$port
exits "a replica that is not in sync is refused" 3 'not in sync.*Nothing was imported' kvcli import "redis://127.0.0.1:$replica"
must redis config set repl-diskless-sync yes repl-diskless-sync-delay 0
must redis-cli -p "$replica" config set masteruser '' masterauth ''
is_synced() { redis-cli -p "$replica" info replication | grep -q master_link_status:up; }
within 30 is_synced || die "the replica connects"
exits "a replica that is in sync is imported" 0 '^2 imported' kvcli import "redis://127.0.0.1:$replica"
must redis-cli -p "$replica" acl setuser default -info
exits "unless its state is hidden" 6 'replica.*\+info' kvcli import "redis://127.0.0.1:$replica"
kill "$job"
exits "rediss:// to a plain port is reported" 3 'uses TLS on this port\. Nothing' kvcli --timeout 500 import "rediss://127.0.0.1:$source"
exits "a source that is down is reported" 3 'cannot connect.*Nothing was imported' kvcli import "redis://127.0.0.1:$next_port"
exits "a gateway is refused as the source" 2 'Gureum gateway' kvcli import "redis://127.0.0.1:$gateway"
exits "a database that Redis lacks is reported" 6 'SELECT failed.*out of range' kvcli import "$url/99"

secretly() { # TEXT STATUS PATTERN COMMAND...
    exits "$@"
    [[ $out$err != *s3cr* ]] || not_ok "the password is not printed" "$out$err"
}
secretly "a needless password is reported" 6 'has no password' kvcli import "redis://:s3cret@127.0.0.1:$source"
must redis acl setuser reader on '>s3cr@t/%' '~*' +@read +@connection
must redis acl setuser narrow on '>s3cret' '~kept' +@read +@connection
must redis config set requirepass s3cret
secretly "a missing password is reported" 6 'needs a password' kvcli import "$url"
secretly "a wrong password is reported" 6 'rejected the user or the password' kvcli import "redis://:s3crit@127.0.0.1:$source"
secretly "the password can be in the URL" 0 '^2 imported' kvcli import "redis://:s3cret@127.0.0.1:$source"
secretly "or in the environment" 0 '^2 imported' env REDISCLI_AUTH=s3cret kvcli import "$url"
secretly "a read-only ACL user suffices" 0 '^2 imported' kvcli import "redis://reader:s3cr@t/%25@127.0.0.1:$source"
secretly "the URL can name only the user" 0 '^2 imported' env REDISCLI_AUTH=s3cr@t/% kvcli import "redis://reader@127.0.0.1:$source"
secretly "or only the password" 0 '^2 imported' kvcli import "redis://s3cret@127.0.0.1:$source"
secretly "keys that the user may not read are listed" 6 '^1 imported, 1 failed.*retyped: .*NOPERM' \
    kvcli import "redis://narrow:s3cret@127.0.0.1:$source"
for bad in redis://:s3cret@ redis://:s3cret@127.0.0.1:80800 redis://user:s3cret redis://:s3cret%@127.0.0.1 :s3cret@127.0.0.1 \
    redis://:s3cret@127.0.0.1/x 'redis://127.0.0.1?password=s3cret' ''; do
    secretly "the URL '$bad' is refused" 2 Usage kvcli import "$bad"
done
secretly "load points to import" 2 'use kvcli import' kvcli load redis://:s3cret@127.0.0.1
printf 'import %s://:s3cret@\n' redis rediss valkey valkeys | cat - <(printf 'status\nquit\n') >"$TMP/typed"
HOME=$TMP TERM=dumb must script -qec kvcli /dev/null <"$TMP/typed"
equals "the prompt's history keeps no password" "0 1" "$(grep -c s3cret "$TMP/.kvcli_history") $(grep -c status "$TMP/.kvcli_history")"

if command -v openssl >/dev/null; then
    must openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=redis -addext subjectAltName=DNS:localhost \
        -keyout "$TMP/key.pem" -out "$TMP/cert.pem"
    take_port
    tls=$port files="cacert=$TMP/cert.pem&cert=$TMP/cert.pem&key=$TMP/key.pem"
    start_redis --tls-port "$tls" --tls-cert-file "$TMP/cert.pem" --tls-key-file "$TMP/key.pem" --tls-ca-cert-file "$TMP/cert.pem"
    must redis-cli -p "$port" set secure 1
    exits "rediss:// works with a client certificate" 0 '^1 imported' kvcli import "rediss://localhost:$tls?$files"
    exits "and so does valkeys://" 0 '^1 imported' kvcli import "valkeys://localhost:$tls?$files"
    exits "an unknown authority is refused" 6 'not trusted' kvcli import "rediss://localhost:$tls"
    exits "and so is another host name" 6 'not trusted.*mismatch' kvcli import "rediss://127.0.0.1:$tls?$files"
    exits "a missing file is named" 6 'cannot use .*/none: No such file' kvcli import "rediss://localhost:$tls?cacert=$TMP/none"
else
    skip "rediss://" "openssl is not installed"
fi

masters=()
for slots in '0 8000' '8001 16383'; do
    take_port
    bus=$port
    start_redis --cluster-enabled yes --cluster-port "$bus" --cluster-config-file "nodes.$bus.conf"
    # shellcheck disable=SC2086
    must redis-cli -p "$port" cluster addslotsrange $slots
    masters+=("$port")
done
url=redis://127.0.0.1:${masters[0]}
exits "a Redis Cluster with unassigned slots is refused" 3 'have no master' kvcli import "$url"
must redis-cli -p "${masters[0]}" cluster meet 127.0.0.1 "${masters[1]}" "$bus"
is_formed() { redis-cli -p "$1" cluster info | grep -q cluster_state:ok; }
for port in "${masters[@]}"; do within 30 is_formed "$port" || die "the Redis Cluster forms"; done
must redis-cli -p "$gateway" flushall
seq 100 | sed 's/.*/set key& &/' | redis-cli -c -p "${masters[0]}" >/dev/null
exits "all masters of a Redis Cluster are imported" 0 '^100 imported, 0 failed' kvcli import "$url"
check "with all their keys" helper compare "$gateway" "${masters[@]}"
must redis-cli -p "${masters[1]}" cluster setslot 9000 migrating "$(redis-cli -p "${masters[0]}" cluster myid)"
exits "a migration between masters is refused" 3 'migrating slots' kvcli import "$url"
must redis-cli -p "${masters[1]}" cluster setslot 9000 stable

exits "writes that the cluster refuses are listed" 6 '^0 imported, [0-9]+ failed' kvcli import "$url" -w 7
start_redis
source=$port
must redis mset a 1 b 2 c 3
take_port
start_job python3 "$TOP/tests/gate/redis_import.py" proxy "$port" "$source" outage "$TOP/scripts/cluster.sh" down --dir "$DIR" 2>/dev/null
within 10 redis-cli -p "$port" ping || die "the proxy starts"
# No other test may start a cluster on these ports while kvcli still writes to them.
# shellcheck source-path=SCRIPTDIR source=../../../scripts/cluster/ports.sh
. "$TOP/scripts/cluster/ports.sh"
BASE=$((gateway - 101)) hold_range
run kvcli import "redis://127.0.0.1:$port/0"
check "an outage of the cluster fails the import" test "$status" -ne 0
equals "with one message, and not one for each key" "1 1" "$(grep -c 'incomplete: writes to the cluster' <<<"$err") $(wc -l <<<"$err")"
exits "a cluster that is down is reported" 7 'Nothing was imported' kvcli --timeout 500 import "$url"
for job in "${JOBS[@]}"; do ! is_own_process "$job" || kill "$job"; done
wait
done_testing
