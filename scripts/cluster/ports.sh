# shellcheck shell=bash
# Which ports of this machine are free, for scripts that start servers. Sourced.

# holder PORT: the process that listens there, "name (pid 12)", or nothing.
holder() {
    local line
    if command -v ss >/dev/null; then
        [ -n "$(ss -Hlntu "sport = :$1" 2>/dev/null)" ] || return 1 # With -p, ss reads the descriptors of every process.
        line=$(ss -Hlntup "sport = :$1" 2>/dev/null | sed -n 1p)
        [ -n "$line" ] || return 1
        if [[ $line =~ \(\(\"([^\"]+)\",pid=([0-9]+) ]]; then echo "${BASH_REMATCH[1]} (pid ${BASH_REMATCH[2]})"; else echo "another user's process"; fi
    else
        (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null || return 1
        echo "another process"
    fi
}

# all_free OFFSET...: no process listens on these ports behind BASE.
all_free() {
    local offset
    for offset; do ! holder $((BASE + offset)) >/dev/null || return 1; done
}

# The first port of this user with KV_BASE_PORT=auto, unless another process listens there.
own_base() { echo $((8000 + $(id -u) % 60 * 400)); }

# hold_range [FLOCK_OPTION...]: the 400 ports from BASE on are ours until this shell ends, by descriptor 9, which a server
# that lives on must not inherit. Ports are the machine's, so $TMPDIR is not the place of the lock.
hold_range() {
    local locks=/tmp
    [ -w $locks ] || locks=${TMPDIR:-.}
    { exec 9>"$locks/gureum-ports-$BASE"; } 2>/dev/null && flock "$@" 9
}

# free_range LAST COMMAND...: sets BASE to the first range, up to LAST, that the command (which reads BASE) says is free,
# and holds it: two that look at the same time do not find the same one.
free_range() {
    local last=$1
    shift
    for ((BASE = ${KV_BASE_FROM:-7600}; BASE <= last; BASE += 400)); do # tests that run side by side begin apart
        hold_range --nonblock && "$@" >/dev/null && return
    done
    return 1
}
