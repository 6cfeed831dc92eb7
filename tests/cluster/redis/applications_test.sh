#!/usr/bin/env bash
# Unmodified applications with their default settings do their jobs at ordinary sizes, also while a node is killed.
# rspamd waits only briefly for a reply, so no other test may run meanwhile.
# modes: none
# alone
#
# Each program in tests/gate/applications connects to $GATEWAY_PORT and prints TAP. In the middle of its work, it starts
# $KILL_NODE without waiting for it. KV_APPLICATIONS='bull symfony' runs only those applications.
# shellcheck disable=SC2317 # functions are called by name
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

APPS=$TOP/tests/gate/applications
UNPACKED=$TOP/build/applications
up applications
GATEWAY_PORT=$(redis_port 1)
SPARE_PORT=$(($(http_port 1) + 50))
export GATEWAY_PORT KILL_NODE=$TMP/kill-node PYTHONPATH=$TOP/tests/gate NODE_PATH=$TOP/build/node/node_modules

with_node_killed() { # COMMAND...
    printf '#!/bin/sh\nsleep 0.02\nkill -KILL %d && touch "%s"\n' "$(pid_of 3)" "$TMP/killed" >"$KILL_NODE"
    chmod +x "$KILL_NODE"
    tap "$@"
    check "a node was killed meanwhile" rm "$TMP/killed"
    must cluster kill 3
    must cluster start 3
    must cluster wait alive 3
}

has() { # PATH OPTION_OF_DEPS_SH
    [ -e "$1" ] || { skip "$application" "scripts/deps.sh $2 provides it"; return 1; }
}

run_exporter() {
    local series
    start_job "$UNPACKED/run/prometheus-redis-exporter" -redis.addr "127.0.0.1:$GATEWAY_PORT" \
        -web.listen-address "127.0.0.1:$SPARE_PORT" 2>"$TMP/exporter.log"
    must redis-cli -p "$GATEWAY_PORT" <<<$'set text a\nhstrlen text a\nhstrlen none a\nhstrlen'
    await 30 curl -fsS -o "$TMP/series" "127.0.0.1:$SPARE_PORT/metrics"
    for series in 'up 1' 'commands_total{cmd="hstrlen"} 2' 'commands_failed_calls_total{cmd="hstrlen"} 1' \
        'commands_rejected_calls_total{cmd="hstrlen"} 1' 'errors_total{err="WRONGTYPE"} 1' \
        'commands_duration_seconds_total{cmd="set"} .*[1-9]' 'cpu_\(user\|sys\)_seconds_total .*[1-9]' \
        'net_input_bytes_total [1-9]' 'net_output_bytes_total [1-9]'; do
        check "redis_exporter shows $series" grep "^redis_$series" "$TMP/series"
    done
    lacks "and logs no error" level=error cat "$TMP/exporter.log"
    kill "$job"
}

for application in ${KV_APPLICATIONS:-exporter rspamd symfony channels bull bullmq bee-queue}; do
    case $application in
    exporter) has "$UNPACKED/run/prometheus-redis-exporter" --applications && run_exporter ;;
    rspamd)
        need_words
        has "$UNPACKED/run/rspamd" --applications &&
            with_node_killed python3 -B "$APPS/spam_filter.py" "$UNPACKED" $((SPARE_PORT + 1)) "127.0.0.1:$((KV_DNS + 1))" "$KV_WORDS"
        ;;
    symfony)
        has "$UNPACKED/usr/share/php/Symfony" --applications && has "$(command -v php)" --test-all &&
            with_node_killed php -d include_path="$UNPACKED/usr/share/php" "$APPS/tagged_cache.php"
        ;;
    channels)
        python=$(python_with channels_redis)
        has "$(command -v "$python")" --test-all && with_node_killed "$python" -B "$APPS/chat_room.py"
        ;;
    bull | bullmq | bee-queue) has "$NODE_PATH/$application" --web && with_node_killed node "$APPS/jobs.mjs" "$application" ;;
    *) die "KV_APPLICATIONS names known applications" "unknown: $application" ;;
    esac
done
lacks "the gateway has refused nothing" 'level=warn.*event=refused_' cat "$DIR/n1/gate.log"
done_testing
