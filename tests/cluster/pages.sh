# shellcheck shell=bash
# Follows a page of the manual: types its commands just as they stand there, and compares what comes with what the page
# shows. Sourced, after lib.sh.
#
# Commands stand in indented blocks, and in fenced ones other than text and source code. Where lines begin with "$ ", those are the
# commands, and what is below each is its output; `...` stands for any lines. Elsewhere every line is a command. A command must
# succeed, unless its comment has the words "exit status N". One with the comment "leave it running" does so until the cluster is
# deleted, or the page ends, and is told to end by Ctrl-C then.
#
# The values in varying.sed differ from run to run, and so may the order and repetition of lines. Everything else, including every
# other number, is as the page says. What just looks at the cluster is asked again for a while: pages say "within seconds".
#
# KV_RECORD=FILE: what came is written there as it would stand in a page.

HOME_DIR=$TMP/home # where the pages are followed, as if it was the project's folder
BUSY=()            # pids of what was left running
BUSY_OUT=''        # what the last of them prints
BUSY_END=()        # the signal that ends each
declare -A SKIPPED=()

# Commands that are not typed here: a pattern, and why.
NOT_TYPED=(
    'make test|it would run this test'
)

curl() { command curl -sS "$@"; } # as on a terminal, where it shows no progress of a small answer
kvcli() { "$TMP/path/kvcli" "$@"; } # with the time that requests have here

open_home() {
    mkdir -p "$HOME_DIR/scripts"
    ln -s "$TOP"/{src,include,proto,tests,docs,Makefile,build} "$HOME_DIR/"
    ln -s "$TOP"/scripts/* "$HOME_DIR/scripts/"
    DIR=$HOME_DIR/.cluster
    CLUSTERS+=("$DIR")
    # shellcheck source=../../scripts/cluster/ports.sh
    . "$TOP/scripts/cluster/ports.sh"
    free_range 60000 all_free 1 2 3 4 5 6 7 8 9 || die "there are free ports"
    export KV_BASE_PORT=$BASE KV_BIN
    cd "$HOME_DIR" || die "there is a folder"
}

# lines_of PAGE: "H heading", "P command" (of a plain block), "C command" (with output), "O output".
lines_of() {
    awk '
        function flush(    i, session, line) {
            for (i = 1; i <= n; i++) session = session || block[i] ~ /^\$ /
            for (i = 1; i <= n; i++) {
                line = block[i]
                while (line ~ /\\$/ && i < n) { sub(/ *\\$/, " ", line); i++; sub(/^ +/, "", block[i]); line = line block[i] }
                if (!session && line ~ /^ *[^ #]/) print "P " line
                else if (line ~ /^\$ /) print "C " substr(line, 3)
                else if (session) print "O " line
            }
            n = 0
        }
        /^ *```/ { flush(); fenced = !fenced; text = fenced && /```(text|c|mermaid|python|js|go|java)$/; next }
        fenced { if (!text) block[++n] = $0; next }
        /^    / && (n || blank) { block[++n] = substr($0, 5); next }
        /^$/ && n { next_blank = 1 }
        !/^$/ { flush() }
        /^#+ / || /^\*\*[0-9]/ { print "H " $0 }
        { blank = /^$/ }
        END { flush() }' "$1"
}

# What is the same in every run. Whether names of nodes are too says $1.
same() { sed -E -f "$TOP/tests/cluster/varying.sed" -e "$1" | sort -u; }

# as_shown COMMAND: what came ($TMP/came) is what the page shows ($TMP/shown).
as_shown() {
    local names='s/^$//' more line
    more=$(grep -Fx ... "$TMP/shown")
    # Any node may be the coordinator of a request, or suspect another first; and slow ones make a story longer.
    [[ $1 != *' explain '* ]] || more=yes
    [[ $1 != *' explain '* && $1 != *' -v '* ]] || names='s/\bn[0-9]\b/n#/g'
    [[ $1 != 'grep event='* ]] || names='s/said=[a-z]* by=n[0-9]/said/'
    same "$names" <"$TMP/came" >"$TMP/came.same" || die "outputs can be compared"
    grep -vFx ... "$TMP/shown" | while IFS= read -r line; do
        if [[ $line =~ (127\.0\.0\.1|localhost): ]]; then own_ports "$line"; else printf '%s\n' "$line"; fi
    done | same "$names" >"$TMP/shown.same"
    comm -13 "$TMP/came.same" "$TMP/shown.same" | sed 's/^/not printed: /' >"$TMP/difference"
    [ -n "$more" ] || comm -23 "$TMP/came.same" "$TMP/shown.same" | sed 's/^/not shown:   /' >>"$TMP/difference"
    [ ! -s "$TMP/difference" ]
}

# The command without the comment behind it.
bare() { sed -E 's/ +# .*//' <<<"$1"; }

why_not() {
    local entry command
    command=$(bare "$1")
    for entry in "${NOT_TYPED[@]}"; do
        # shellcheck disable=SC2254 # it is a pattern
        case $command in ${entry%|*}) SKIPPED[${entry%|*}]=yes; echo "${entry#*|}"; return ;; esac
    done
    return 1
}

end_busy() {
    local pid i
    [ ${#BUSY[@]} -gt 0 ] || return 0
    for i in "${!BUSY[@]}"; do kill "-${BUSY_END[i]}" -- "-${BUSY[i]}" 2>/dev/null; done
    for pid in "${BUSY[@]}"; do within 5 eval '! kill -0 -- "-$pid"' || kill -KILL -- "-$pid"; done
    for pid in "${BUSY[@]}"; do wait "$pid"; done 2>/dev/null
    for i in "${!BUSY[@]}"; do
        record "(left running)" "$TMP/busy$i"
        cp "$TMP/busy$i" "$TMP/came"
        cp "$TMP/busy$i.shown" "$TMP/shown"
        if [ ! -s "$TMP/shown" ] || as_shown ''; then ok "what was left running prints what is shown"; else
            not_ok "what was left running prints what is shown" "$(cat "$TMP/difference")" "--- what came:" "$(cat "$TMP/came")"
        fi
    done
    BUSY=() BUSY_END=()
}

# In a group of its own, as in a terminal of its own. What loads first is ready when it says so.
leave_running() {
    local out=$TMP/busy${#BUSY[@]} end=INT # as Ctrl-C does
    if [[ $1 == 'kvcli top'* ]]; then end=TERM; set -- "timeout --foreground 300 script -qfec 'stty rows 24 columns 80; $1' /dev/null"; fi
    : >"$out" # the one before it left something there
    set -m
    eval "TERM=xterm $1" >"$out" 2>&1 </dev/null &
    set +m
    BUSY+=($!) BUSY_OUT=$out BUSY_END+=("$end")
    await 60 test -s "$out"
}

# The pages' ports are those of a cluster whose first is 7601.
own_ports() {
    local text="$1 " behind=''
    while [[ $text =~ (.*[^0-9])(7[0-9]0[1-9])([^0-9].*) ]]; do # the last one; ours may look like theirs
        text=${BASH_REMATCH[1]}
        behind=$((BASH_REMATCH[2] - 7600 + KV_BASE_PORT))${BASH_REMATCH[3]}$behind
    done
    text+=$behind
    echo "${text% }"
}

# type_line COMMAND: fails if the exit status is not the one that the page states. The output is in $TMP/came.
type_line() {
    local status=0 stated=0 command
    command=$(own_ports "$(bare "$1")")
    [[ ! $1 =~ \ #\ .*exit\ status\ ([0-9]+) ]] || stated=${BASH_REMATCH[1]}
    if [[ $1 == *'leave it running'* ]]; then
        leave_running "$command"
        return
    fi
    eval "$command" >"$TMP/came" 2>&1 </dev/null || status=$?
    [[ $status != 141 || $command != *'| head'* ]] || status=0 # A reader's shell has no pipefail, and ignores this SIGPIPE.
    [ "$status" = "$stated" ] || { echo "exit status $status, but the page expects $stated" >"$TMP/difference"; return 1; }
}

only_looks() { [[ $1 =~ ^(grep|dig|scripts/cluster.sh\ status|kvcli\ (.*\ )?(get|status|stats|where|ring|check))(\ |$) ]] && [[ $1 != *put* ]]; }

record() {
    [ -z "${KV_RECORD:-}" ] || { echo "\$ $1"; cat "$2"; } | sed 's/^/    /; s/ *$//' >>"$KV_RECORD"
}

once_more() { type_line "$1" && as_shown "$1"; }

# One command and what is shown below it ($TMP/shown).
follow_line() {
    local reason
    if reason=$(why_not "$2"); then
        why_not "$2" >/dev/null # in this shell: it counts
        skip "$2" "not typed: $reason"
    elif [[ $2 == *'leave it running'* ]]; then
        if type_line "$2"; then ok "$2"; else not_ok "$2" "it printed nothing"; fi
        cp "$TMP/shown" "$BUSY_OUT.shown"
    elif type_line "$2" && { [ "$1" = P ] || as_shown "$2"; }; then
        record "$2" "$TMP/came"
        ok "$2"
    elif [ "$1" = C ] && only_looks "$2" && within 15 once_more "$2"; then
        record "$2" "$TMP/came"
        # shellcheck disable=SC2154 # within sets it
        ok "$2 (after $took_ms ms)"
    else
        record "$2" "$TMP/came"
        not_ok "$2" "$(cat "$TMP/difference")" "--- what came:" "$(cat "$TMP/came")"
    fi
}

# follow PAGE [FIRST LAST]: every command of it; or what stands before the first numbered heading, and below those from
# FIRST to LAST.
follow() {
    local kind text command='' of='' count=$CASES number=''
    while read -r kind text; do
        [[ $kind != H ]] || number=$(sed -nE 's/^#+ ([0-9]+)\. .*/\1/p' <<<"$text")
        [ $# -eq 1 ] || [ -z "$number" ] || { [ "$number" -ge "$2" ] && [ "$number" -le "$3" ]; } || continue
        if [ "$kind" = O ]; then
            printf '%s\n' "$text" >>"$TMP/shown"
            continue
        fi
        [ -z "$command" ] || follow_line "$of" "$command"
        [[ $text != 'scripts/cluster.sh clean'* ]] || end_busy
        command='' of=$kind
        : >"$TMP/shown"
        if [ "$kind" = H ]; then note "$text"; else command=$text; fi
    done < <(lines_of "$1"; echo H end)
    end_busy
    [ "$CASES" -gt "$count" ] || not_ok "$1 shows commands"
}

# follow_each PAGE...: follows every page that has commands. A reader can open any page first, so each page starts without a
# cluster and without the variables that the previous page exported.
follow_each() {
    local page
    for page; do
        [ -n "$(lines_of "$page" | grep '^[PC] ')" ] || continue
        note "${page#"$TOP"/}"
        if [ -e "$DIR/cluster.conf" ]; then
            lacks "the previous page left no error in a log" '' logged_errors
            must cluster clean
        fi
        unset KV_NODES KV_CLUSTER KV_DNS KV_TLS_DIR KV_KEYS
        follow "$page"
    done
}

# block_with PAGE TEXT: prints the first fenced block of the page that contains the text.
block_with() {
    awk -v wanted="$2" '
        /^ *```/ { if (inside && index(block, wanted)) { printf "%s", block; exit } inside = !inside; block = ""; next }
        inside { block = block $0 "\n" }' "$1"
}

# Exceptions that no page needs any more would hide a command that comes back.
exceptions_are_needed() {
    local entry
    for entry in "${NOT_TYPED[@]}"; do
        equals "a page has what is not typed: ${entry%|*}" yes "${SKIPPED[${entry%|*}]:-no}"
    done
}

# written_in_full PAGE...: a command within a sentence can be copied as well: `kill 1 2` is the shell's own, aimed at the
# system's processes.
written_in_full() {
    lacks "commands in sentences are written in full" '' \
        grep -noE '`(kill|stop|start|pause|resume|partition|heal|add|remove|wait|logs)( [^`]*)?`' "$@"
}
