# shellcheck shell=bash
# Builds and starts the writers, one program for each Redis client library. Sourced by tests/cluster/redis/failover_test.sh and
# scripts/bench.sh failover.
#
# A writer takes the arguments `sentinel|cluster NAME PORT...`. Step I sets the key NAME:I to I and increments NAME:count, and
# is repeated until both commands have succeeded. The writer prints `ok TIME_MS I COUNT` or `error TIME_MS TEXT` for each attempt.
#
# Debian packages neither go-redis nor Jedis, so the environment says where they are:
#   KV_GO_REDIS=DIR   a GOPATH that contains github.com/redis/go-redis/v9 and its dependencies
#   KV_JEDIS=PATH     a class path that contains Jedis and its dependencies
#   KV_PYTHON=FILE    a Python with another version of redis-py than the system's

WRITER_SOURCES=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)

# writer_prepare LIBRARY DIR NODE_MODULES: builds the writer in DIR. Returns 2 and prints the reason if the library is
# missing.
writer_prepare() {
    case $1 in
    redis-py)
        "${KV_PYTHON:-/usr/bin/python3}" -c 'import redis' 2>/dev/null || { echo "python3-redis is not installed"; return 2; }
        ;;
    ioredis | node-redis)
        [ -e "$3/ioredis" ] || { echo "scripts/deps.sh --web installs it"; return 2; }
        ln -sfn "$3" "$2/node_modules" && cp "$WRITER_SOURCES/writer.mjs" "$2/"
        ;;
    go-redis)
        [ -n "${KV_GO_REDIS:-}" ] || { echo "KV_GO_REDIS does not name a GOPATH with go-redis"; return 2; }
        GO111MODULE=off GOPATH=$KV_GO_REDIS go build -o "$2/go-writer" "$WRITER_SOURCES/writer.go" 2>&1 || return 1
        ;;
    jedis)
        [ -n "${KV_JEDIS:-}" ] || { echo "KV_JEDIS does not name a class path with Jedis"; return 2; }
        javac -nowarn -cp "$KV_JEDIS" -d "$2" "$WRITER_SOURCES/Writer.java" 2>&1 || return 1
        ;;
    *)
        echo "unknown library '$1'; choose from redis-py, ioredis, node-redis, go-redis and jedis"
        return 1
        ;;
    esac
}

# writer_exec LIBRARY DIR MODE NAME PORT...: replaces the shell with the writer, so run it in the background.
writer_exec() {
    local library=$1 dir=$2
    shift 2
    case $library in
    redis-py) exec "${KV_PYTHON:-/usr/bin/python3}" "$WRITER_SOURCES/writer.py" "$@" ;;
    ioredis | node-redis) exec node "$dir/writer.mjs" "$library" "$@" ;;
    go-redis) exec "$dir/go-writer" "$@" ;;
    jedis) exec java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$KV_JEDIS:$dir" Writer "$@" ;;
    esac
}

# writer_steps LOG: the number of acknowledged steps.
writer_steps() { grep -c '^ok ' "$1" || true; }

# writer_lost LOG NAME REDIS_CLI_OPTION...: the number of acknowledged writes that the store lacks. An increment is lost if a
# later increment, or the stored counter, is not above it.
writer_lost() {
    local log=$1 name=$2 count
    shift 2
    count=$(redis-cli "$@" get "$name:count")
    paste -d' ' <(awk '$1 == "ok" { print $3, $4 }' "$log") \
        <(awk -v name="$name" '$1 == "ok" { print "get " name ":" $3 }' "$log" | redis-cli "$@" | grep -v '^-> Redirected') |
        awk -v count="$count" '{ lost += ($1 != $3) + ($2 <= last); last = $2 } END { print lost + (count + 0 < last) }'
}
