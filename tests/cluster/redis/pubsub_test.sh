#!/usr/bin/env bash
# PUBLISH and SUBSCRIBE across gateways: order, transactions and scripts, counts, slow subscribers, a network partition, a
# paused gateway, access rules, and the frameworks Socket.IO and Django Channels.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

pubsub() { tap python3 "$TOP/tests/gate/pubsub.py" "$@"; }
cluster_port() { echo $(($(redis_port "$1") + 50)); }

KVGATE_ARGS="$KVGATE_ARGS --collection-max 1" up open --nodes 3
pubsub commands "$(redis_port 1)" "$(redis_port 2)"
pubsub bursts "$(redis_port 1)" "$(redis_port 2)" "$(http_port 1)"
pubsub turns "$(redis_port 1)" "$(<"$DIR/n1/gate.pid")"
pubsub counts "$(redis_port 1)" "$(redis_port 2)" "$(cluster_port 1)" "$(cluster_port 2)"

spare=$(($(http_port 1) + 50))
if command -v redis-cli >/dev/null; then
    start_job redis_server --port "$spare" >"$TMP/redis.log"
    within 10 redis-cli -p "$spare" ping || die "Redis starts" "$(cat "$TMP/redis.log")"
    pubsub compare "$(redis_port 1)" "$spare"
    kill "$job"
else
    skip "the replies are those of Redis" "redis-tools is not installed"
fi

if python=$(python_with channels_redis.pubsub); then
    tap "$python" "$TOP/tests/gate/django_channels.py" "$(redis_port 1)" "$(redis_port 2)"
else
    skip "Django Channels" "python3-channels-redis is not installed"
fi

pubsub faults "$TOP/scripts/cluster.sh" "$DIR" "$(redis_port 1),$(redis_port 2),$(redis_port 3)" \
    "$(http_port 1),$(http_port 2),$(http_port 3)"

if [ -e "${KV_BIN%/*}/node/node_modules/@socket.io/redis-adapter" ]; then
    ln -s "${KV_BIN%/*}/node/node_modules" "$TMP/node_modules"
    cp "$TOP/tests/gate/socket_io.mjs" "$TMP/"
    tap node "$TMP/socket_io.mjs" "$TOP/scripts/cluster.sh" "$DIR" "$(redis_port 1),$(redis_port 2),$(redis_port 3)" \
        "$(cluster_port 1),$(cluster_port 2),$(cluster_port 3)"
else
    skip "Socket.IO" "scripts/deps.sh --web installs it"
fi
must cluster down

KVGATE_ARGS="$KVGATE_ARGS --memory 16" up small --nodes 1
pubsub slow "$(redis_port 1)" "$(http_port 1)"
must cluster down

command -v openssl >/dev/null || { skip "access rules" "openssl is not installed"; done_testing; }
KVGATE_ARGS="$KVGATE_ARGS --memory 64" up secure --secure --nodes 1
KEYS=$DIR/keys
PASSWORD=$(cat "$KEYS/password")
keys() { must "$TOP/scripts/keys.sh" "$@" --dir "$KEYS" <<<"$PASSWORD"; }
keys user app --role write --prefix app/
keys user viewer --role read
keys client limited --role write --prefix app/ localhost 127.0.0.1
keys client read-only --role read localhost 127.0.0.1
pubsub fanout "$(redis_port 1)" "$PASSWORD"
pubsub fanout "$(redis_port 1)" "$PASSWORD" "$KEYS/admin/authority.pem"
ports=("$(redis_port 1)")
gateways=()
for name in limited read-only; do
    port=$(($(http_port 1) + 50 + ${#ports[@]}))
    ports+=("$port")
    start_job kvgate --redis "$port" --tls-dir "$KEYS/$name" --users "$KEYS/users" --timeout "$DEADLINE_MS" 2>"$TMP/$name.log"
    gateways+=("$job")
    within 10 grep -q event=listening "$TMP/$name.log" || die "the gateway '$name' starts" "$(cat "$TMP/$name.log")"
done
pubsub access "${ports[@]}" "$PASSWORD"
for gateway in "${gateways[@]}"; do
    kill "$gateway"
    wait "$gateway"
    equals "a gateway that has had subscribers stops cleanly" 0 $?
done
done_testing
