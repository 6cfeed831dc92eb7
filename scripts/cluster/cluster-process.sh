# shellcheck shell=bash
# The part of cluster.sh that starts a process in the background and recognises it later.
#
# A pid file may outlive its process and then name a stranger. The command line cannot tell them apart while a new process is
# still on its way through fork and exec, so FILE.born records when the process began.

# Sets STATE to the state letter of process PID, and BORN to a text that no other process shares.
find_state() {
    local fields boot=''
    { read -r STATE <"/proc/$PID/stat"; } 2>/dev/null || return 1
    { read -r boot </proc/sys/kernel/random/boot_id; } 2>/dev/null || true
    read -r -a fields <<<"${STATE##*) }"
    STATE=${fields[0]}
    BORN="$PID ${fields[19]} $boot"
}

# find_process FILE WORD: sets PID from a pid file, and succeeds if that process runs. A process that an earlier release or the
# user has started is recognised by WORD in its command line.
find_process() {
    local word
    PID=
    {
        read -r PID <"$1" && find_state && [ "$STATE" != Z ] || return 1
        ! read -r word <"$1.born" || [ "$word" != "$BORN" ] || return 0
        while IFS= read -r -d '' word; do
            [ "$word" != "$2" ] || return 0
        done <"/proc/$PID/cmdline"
    } 2>/dev/null
    return 1
}

# spawn FILE LOG COMMAND...: starts a process in a session of its own. Ctrl-C waits until the pid file is written, because no
# later command could find the process without it.
spawn() {
    local file=$1 log=$2 PID pending=''
    shift 2
    trap 'pending=yes' INT
    setsid nohup "$@" >>"$log" 2>&1 </dev/null 8>&- 9>&- {ERRORS}>&- &
    PID=$!
    ! find_state || echo "$BORN" >"$file.born"
    echo "$PID" >"$file"
    trap interrupted INT
    [ -z "$pending" ] || interrupted
}
