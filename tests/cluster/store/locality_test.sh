#!/usr/bin/env bash
# kvcli, kvbench and the gateways stay in their data centre, and keep working there while the link is down.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up sites --datacenters eu:2,us:2 --replicas 2 --latency 20 --local-quorum
eu() { kvcli --datacenter eu --local-quorum "$@"; }
us() { KV_DATACENTER=us KV_LOCAL_QUORUM=1 kvcli "$@"; }
redis() { redis-cli -p "$(redis_port "$1")" "${@:2}"; }
http() { curl -sS -w ' %{http_code}' "${@:3}" "http://127.0.0.1:$(http_port "$1")$2"; }
US_FIRST=$(addr_of 3),$(addr_of 1)

exits "an unknown name lists the known ones" 6 'no data centre is named ap; the cluster has eu and us' \
    kvcli --datacenter ap get k
start_job "$KV_BIN/kvgate" --datacenter ap --http "$(($(http_port 1) + 50))" 2>"$TMP/astray.log"
soon "and a gateway logs them" 30 grep -q 'level=warn.*no data centre is named ap; the cluster has eu and us' "$TMP/astray.log"
exits "an empty name is refused" 2 "--datacenter '': expected" kvcli --datacenter '' get k
exits "so is a malformed variable" 2 "KV_LOCAL_QUORUM is 'yes'" env KV_LOCAL_QUORUM=yes kvcli get k
exits "W counts local replicas" 6 'replication factor of the data centre eu, 2' eu put k v -w 3
exits "the first address decides the data centre" 0 '"coordinator":"n[34]".*"needed":2|"needed":2.*"coordinator":"n[34]"' \
    kvcli --nodes "$US_FIRST" --local-quorum --json put first 1
exits "a line at the prompt can ask for a local quorum" 0 '"needed":2.*"needed":3' \
    kvcli --json <<<$'put line 1 --local-quorum\nput line 2'

soon_exits "a gateway's only fellow Sentinel is in its data centre" 0 "^port.$(redis_port 4)\$" \
    bash -c "redis-cli -p $(redis_port 3) sentinel sentinels gureum | grep -A1 -x port"
exits "and so is its master" 0 "$(redis_port 3)|$(redis_port 4)" redis 3 sentinel get-master-addr-by-name gureum
start_job redis-cli -p "$(redis_port 3)" subscribe news >"$TMP/news" 2>&1
soon_exits "messages cross the link" 0 '^1$' redis 1 publish news hello
soon "and arrive" 30 grep -qx hello "$TMP/news"

must eu put --session "$TMP/token" moved here
exits "a session finds its write from the other data centre" 0 '^here$' us get --session "$TMP/token" moved

must cluster partition eu/us
check "a put works while the link is down" eu put split eu
exits "and a get" 0 '^eu$' eu get split
exits "the other side has not seen the put" 1 'not found' us get split
exits "a scan is complete" 0 '^split$' eu scan split
exits "a backup fails, because it may hold a part of a transaction" 3 'not consistent' eu backup "$TMP/local.backup"
matches "and says what it lacks" 'writes that have not reached the data centre eu' "$err"
exits "a counter merges locally" 0 '^5$' us counter add views 5
start_job "$KV_BIN/kvcli" --datacenter eu --local-quorum --json follow watched/ >"$TMP/watch"
check "kvbench's clients coordinate locally" kvbench --datacenter eu --local-quorum --load --records 100 --clients 2 \
    --key-prefix watched/ --value-size 8 --quiet
soon "a watch reports their writes" 30 has_lines "$TMP/watch" 100
soon_exits "a global put explains its failure" 3 "because data centre 'eu' cannot reach 'us'. A local quorum" \
    kvcli --datacenter eu --timeout 1000 put global 1
soon_exits "so does a conditional write" 3 'even with local quorums' eu --timeout 1000 add visits 1
start_job "$KV_BIN/kvcli" --datacenter eu --local-quorum --json follow split >"$TMP/late"
soon "a watch becomes ready although its nodes reach no majority" 30 grep -q '"ready"' "$TMP/late"
exits "Redis SET is local" 0 '^OK$' redis 1 set colour blue
exits "and GET" 0 '^blue$' redis 2 get colour
soon_exits "INCR is global" 0 '^UNAVAILABLE.*even with local quorums' redis 1 incr visits
must redis 1 set doomed 1
soon_exits "DEL makes do with the local quorum" 0 '^1$' redis 1 del doomed
equals "and has deleted the key" 0 "$(redis 1 exists doomed)"
exits "HTTP is local" 0 '^blue 200$' http 1 /kv/colour
soon_exits "unless the request says otherwise" 0 "cannot reach 'us'.* 503\$" http 1 '/kv/colour?local_quorum=0'
exits "the gateway is ready" 0 '^ready. 200$' http 1 /readyz
kill "${JOBS[@]}"

must cluster heal
soon_exits "the write crosses the healed link" 0 '^eu$' us get split
soon_exits "so do those that clients coordinated" 0 '^100$' \
    bash -c 'kvcli --datacenter us --local-quorum scan watched/ | wc -l'

must cluster kill us
exits "a client does not leave its data centre" 7 'no node of the data centre us can be reached.*--allow-remote' us get split
exits "unless it may" 0 '^eu$' us --allow-remote get split
done_testing
