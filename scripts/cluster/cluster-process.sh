# shellcheck shell=bash
# The part of cluster.sh that starts a process in the background and recognises it later.
#
# A pid file may outlive its process and then name a stranger. The command line cannot tell them apart while a new process is
# still on its way through fork and exec, so FILE.born records when the process began. Its second line is the path of FILE,
# so that a copy of the directory does not take the original's processes for its own.

# Sets STATE to the state letter of process PID, and BORN to a text that no other process shares.
find_state() {
    local fields boot=''
    { read -r STATE <"/proc/$PID/stat"; } 2>/dev/null || return 1
    { read -r boot </proc/sys/kernel/random/boot_id; } 2>/dev/null || true
    read -r -a fields <<<"${STATE##*) }"
    STATE=${fields[0]}
    [[ $STATE != Z || ${fields[17]} -le 1 ]] || STATE=R # Its ports and locks are free only when its last thread has ended.
    BORN="$PID ${fields[19]} $boot"
}

# find_process FILE WORD: sets PID from a pid file, and succeeds if that process runs. A process that an earlier release or the
# user has started is recognised by WORD in its command line.
find_process() {
    local word born='' original='' pid=''
    PID=
    {
        read -r PID <"$1" && find_state && [ "$STATE" != Z ] || return 1
        { read -r born && IFS= read -r original; } <"$1.born" || true
        [[ -z $original || $original -ef $1 ]] || ! read -r pid <"$original" || [ "$pid" != "$PID" ] || return 1
        [ "$born" != "$BORN" ] || return 0
        while IFS= read -r -d '' word; do
            [ "$word" != "$2" ] || return 0
        done <"/proc/$PID/cmdline"
    } 2>/dev/null
    return 1
}

# send_signal NAME: signals the process that find_process has found. A paused process is resumed so that it can end. No other
# process gets that SIGCONT: it would cancel the SIGSTOP that LeakSanitizer waits for at exit, and the process would hang.
send_signal() {
    [ "$1/$STATE" != TERM/T ] || kill -CONT "$PID"
    kill "-$1" "$PID"
} 2>/dev/null

# A server would keep its caller's locks and pipes open for as long as it runs.
close_descriptors() {
    local fd
    for fd in /proc/self/fd/*; do
        fd=${fd##*/}
        [ "$fd" -le 2 ] || exec {fd}>&-
    done
}

# spawn FILE LOG COMMAND...: starts a process in a session of its own. Ctrl-C waits until the pid file is written, because no
# later command could find the process without it.
spawn() {
    local file=$1 log=$2 PID pending=''
    shift 2
    trap 'pending=yes' INT
    { close_descriptors && exec setsid nohup "$@"; } >>"$log" 2>&1 </dev/null &
    PID=$!
    ! find_state || printf '%s\n' "$BORN" "$file" >"$file.born"
    echo "$PID" >"$file"
    trap interrupted INT
    [ -z "$pending" ] || interrupted
}

# ---- processes whose pid files were deleted ----

# Prints the pid of each process that `spawn` has started for this cluster, and the name of its pid file below DIR.
scan_processes() {
    local top file process fields word name port
    top=$(readlink -m "$DIR")
    while read -r file; do
        process=${file%/cmdline} name='' port=0
        # In a container, the same path is another directory.
        [[ -O $process && $process/ns/mnt -ef /proc/self/ns/mnt ]] && read -ra fields <"$process/stat" || continue
        [ "${fields[0]}" = "${fields[5]}" ] || continue # The process does not lead a session.
        while IFS= read -r -d '' word; do
            word=${fields[1]}$word
            ! [[ $word =~ ^"(kvd)$top/"((centre/)?n[0-9]+)/data$ ]] || name=${BASH_REMATCH[1]}/pid
            ! [[ $word =~ ^"(kvdns)--lab-reach=$top/"(n[0-9]+)/reach$ ]] || name=${BASH_REMATCH[1]}/dns.pid
            ! [[ $word =~ ^"(kvgate)--http="([0-9]+)$ ]] || port=${BASH_REMATCH[1]}
            [ "$word" != "(kvgate)--lab-dir=$top" ] || name=n$((port - $(BASE=${BASE/auto/0} http_port 0)))/gate.pid
        done <"$file" || continue
        [ -z "$name" ] || echo "${fields[0]} $name"
    done < <(grep -lsF -e "$top" /proc/[0-9]*/cmdline)
} 2>/dev/null

lacks_pid_files() {
    local i
    for ((i = 1; i <= NODES; i++)); do [[ -e $DIR/n$i/pid || " $GONE " == *" $i "* ]] || return 0; done
    [[ ! -e $DIR/n0/gate.pid && -z $SECURE ]] && has_gates
}

restore_pid_files() {
    local pid name
    lacks_pid_files || return 0
    while read -r pid name; do
        [ -e "$DIR/$name" ] || { mkdir -p "$DIR/${name%/*}" && echo "$pid" >"$DIR/$name"; }
    done < <(scan_processes)
}

all_ended() {
    local PID
    for PID; do ! find_state || [ "$STATE" = Z ] || return 1; done
}

# Ends the processes of a cluster whose directory was deleted. Fails if there are none.
end_orphans() {
    local pids
    mapfile -t pids < <(scan_processes | cut -d' ' -f1)
    [ ${#pids[@]} -gt 0 ] && [ ! -f "$DIR/cluster.conf" ] || return 1
    kill -KILL "${pids[@]}" 2>/dev/null || true
    wait_until "the processes to exit" all_ended "${pids[@]}"
    say "the cluster in $DIR was deleted while it was running; its processes have now been stopped"
}
