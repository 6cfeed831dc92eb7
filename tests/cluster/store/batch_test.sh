#!/usr/bin/env bash
# Long transactions, scripts and pipelines through the gateway: all or nothing, in few rounds, and without leaving memory counted.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "Redis clients" "redis-tools are not installed"; done_testing; }

KVGATE_ARGS+=' --collection-max 1'
up batch --nodes 3
port=$(redis_port 1)
theirs=$(($(http_port 3) + 50))
start_job redis_server --port "$theirs" >"$TMP/redis.log"
within 10 redis-cli -p "$theirs" ping || die "Redis starts" "$(cat "$TMP/redis.log")"

tap python3 "$TOP/tests/gate/batches.py" "$theirs" "$port" "$(redis_port 2)"

writes() { for i in 1 2 3; do stat_of "$i" updates_ok; done | add_up; }
for command in 'rpush list x' 'incr number' 'setbit bits 9 1'; do
    before=$(writes)
    for _ in {1..1000}; do echo "$command"; done >"$TMP/pipeline"
    exits "1,000 times $command, pipelined" 0 'errors: 0, replies: 1000' redis-cli -p "$port" --pipe <"$TMP/pipeline"
    between "take few conditional writes" 1 $(($(writes) - before)) 300
done

counts_little() { [ "$(redis-cli -p "$port" info memory | sed -n 's/^waiting_bytes:\([0-9]*\).*/\1/p')" -lt 100000 ]; }
soon "the memory of finished commands is no longer counted" 10 counts_little

done_testing
