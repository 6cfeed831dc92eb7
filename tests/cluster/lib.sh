# shellcheck shell=bash
# What the tests of real clusters share; sourced by each. A test prints TAP lines, leaves no process and no file
# behind, and ends with `done_testing`: one that ends before it has failed.
#
#   KV_BIN=DIR        where the programs are (build/release)     KV_MODE=MODE   how they were built (release)
#   KV_WORDS=FILE     the word list                              KV_SERVICES=FILE  /etc/services
#   KV_KEEP=1         keep the data and the logs, and say where they are
#   KV_TMP=DIR        where the clusters' data is ($TMPDIR, /tmp)
#   KV_PLAIN_CLI=FILE a kvcli without sanitizers, which starts five times faster, for the polling of cluster.sh
#   KV_PATIENCE=F     how often as long anything may take as on a machine that does nothing else (4)
#
# The machine may be slow, or busy with other tests. So a test waits for a condition (`soon`, `soon_exits`, `await`,
# `more`, `cluster wait`) and never for a time to pass, each request has $DEADLINE_MS where the test does not say
# otherwise, and no verdict depends on how long something took: `make bench` measures.
set -u -o pipefail

TOP=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
KV_BIN=$(readlink -f "${KV_BIN:-$TOP/build/release}" || true)
KV_MODE=${KV_MODE:-release}
KV_WORDS=${KV_WORDS:-/usr/share/dict/american-english}
KV_SERVICES=${KV_SERVICES:-/etc/services}
PATIENCE=${KV_PATIENCE:-4}
unset KV_NODES KV_CLIENT_FILE KVD_ARGS KV_DATACENTER KV_LOCAL_QUORUM KV_ALLOW_REMOTE
export LC_ALL=C.UTF-8

if ! [ -x "$KV_BIN/kvd" ] || ! [ -x "$KV_BIN/kvcli" ] || ! [ -x "$KV_BIN/kvbench" ]; then
    echo "Bail out! no kvd, kvcli and kvbench in ${KV_BIN:-KV_BIN}"
    exit 1
fi
DEADLINE_MS=$((5000 * PATIENCE)) # of a request that must succeed
# Pages of a few elements, hardly any cache, and no grace period. KV_TINY_PAGES=1 gives them to the gateways of any test.
TINY_PAGES='--lab-page-bytes 64 --lab-page-cache 2000 --lab-page-grace 0'
export KVGATE_ARGS="--timeout $DEADLINE_MS${KV_TINY_PAGES:+ $TINY_PAGES}" KV_TIMEOUT=$((30 * PATIENCE)) # the latter is for cluster.sh
# A client's clock is behind by as long as the answer took that told it the time: on a busy machine, many milliseconds.
# shellcheck disable=SC2034
SKEW_MS=$((50 * PATIENCE))
TMP=$(mktemp -d "${KV_TMP:-${TMPDIR:-/tmp}}/gureum-test.XXXXXX")
# What the tests call by name has that deadline; a second --timeout counts instead.
mkdir "$TMP/path"
for program in kvcli kvbench; do
    printf '#!/bin/sh\nexec "%s" --timeout %d "$@"\n' "$KV_BIN/$program" "$DEADLINE_MS" >"$TMP/path/$program"
    chmod +x "$TMP/path/$program"
done
PATH=$TMP/path:$KV_BIN:$PATH
DIR=            # of the cluster that `cluster` speaks to
CLUSTERS=()     # all their directories
JOBS=()         # processes that the test started itself
CASES=0 FAILED=0
ENDED=no
EXPECTED_ERRORS= # log lines of level error that match this are what the test is about

# ---- verdicts ----

ok() { CASES=$((CASES + 1)); printf 'ok %d - %s\n' "$CASES" "$1"; }

not_ok() {
    CASES=$((CASES + 1)) FAILED=$((FAILED + 1))
    printf 'not ok %d - %s\n' "$CASES" "$1"
    shift
    [ $# -eq 0 ] || printf '%s\n' "$@" | head -n 40 | sed 's/^/#     /'
}

skip() { CASES=$((CASES + 1)); printf 'ok %d - %s # SKIP %s\n' "$CASES" "$1" "$2"; }
note() { printf '%s\n' "$*" | sed 's/^/# /'; }

# A test that cannot go on.
die() { not_ok "$@"; exit 1; }

# check TEXT COMMAND...: the command succeeds.
check() {
    local text=$1 output status=0
    shift
    output=$("$@" 2>&1) || status=$?
    if [ "$status" = 0 ]; then ok "$text"; else not_ok "$text" "exit $status of: $*" "$output"; fi
    return "$status"
}

equals() {
    if [ "$2" = "$3" ]; then ok "$1"; else not_ok "$1" "expected: $2" "found:    $3"; fi
}

matches() { # TEXT PATTERN FOUND: an extended regular expression
    if [[ $3 =~ $2 ]]; then ok "$1"; else not_ok "$1" "expected: $2" "found:    $3"; fi
}

# lacks TEXT [GREP_FLAGS] PATTERN COMMAND...: the command succeeds, and no line of its output matches the pattern. The flags
# replace -E. The command must print something, because a missing or empty log would lack every pattern. With the pattern '' it
# must print nothing instead, and grep and pgrep may then exit with 1.
lacks() {
    local lacks_text=$1 lacks_flags=-E lacks_status=0 lacks_file=$TMP/lacks # The command sees these names.
    [[ ! $2 =~ ^-[EFivwx]+$ ]] || { lacks_flags=$2; shift; }
    ("${@:3}") >"$lacks_file.out" 2>"$lacks_file.err" || lacks_status=$?
    [[ -n $2 || ! $3/$lacks_status =~ ^p?grep/1$ ]] || lacks_status=0
    if [ "$lacks_status" != 0 ]; then
        not_ok "$lacks_text" "exit $lacks_status of: ${*:3}" "$(cat "$lacks_file".{err,out})"
    elif [ -z "$2" ]; then
        equals "$lacks_text" '' "$(cat -v "$lacks_file.out")"
    elif ! grep -aqv '^$' "$lacks_file.out"; then
        not_ok "$lacks_text" "nothing to search in the output of: ${*:3}"
    else
        equals "$lacks_text" '' "$(grep -a "$lacks_flags" -e "$2" "$lacks_file.out" 2>&1 | cat -v)"
    fi
}

# between TEXT LEAST NUMBER MOST
between() {
    if awk -v a="$2" -v x="${3:-nothing}" -v b="$4" 'BEGIN { exit !(x == x + 0 && a <= x && x <= b) }' </dev/null; then
        ok "$1 ($3)"
    else
        not_ok "$1" "expected: $2 to $4" "found:    ${3:-nothing}"
    fi
}

# run COMMAND...: leaves its exit status, standard output (without NULs) and standard error in $status $out $err.
run() {
    status=0
    "$@" >"$TMP/out" 2>"$TMP/err" || status=$?
    { out=$(<"$TMP/out") err=$(<"$TMP/err"); } 2>/dev/null # Bash warns when it drops a NUL.
}

# exits TEXT STATUS PATTERN COMMAND...: it exits so, and says something that matches.
exits() {
    local text=$1 wanted=$2 pattern=$3
    shift 3
    run "$@"
    if [ "$status" = "$wanted" ] && [[ "$out$err" =~ $pattern ]]; then
        ok "$text"
    else
        not_ok "$text" "expected: exit $wanted, /$pattern/, of: $*" "found:    exit $status" "$out" "$err"
    fi
}

# soon_exits TEXT STATUS PATTERN COMMAND...: the same of a command that is asked again until it is so: other nodes may yet
# learn what one knows, and the outcome of a request may be unknown.
soon_exits() {
    local text=$1
    shift
    soon "$text" 30 exits_so "$@"
}
exits_so() { # STATUS PATTERN COMMAND...
    local wanted=$1 pattern=$2
    shift 2
    run "$@"
    [ "$status" = "$wanted" ] && [[ $out$err =~ $pattern ]] && return
    printf '%s\n' "expected: exit $wanted, /$pattern/" "found:    exit $status" "$out" "$err"
    return 1
}

# tap COMMAND...: the cases of a program that prints TAP. A program that prints no case has failed. A report shows only
# what follows a failed case, so the last words of a program that ends badly, such as a traceback, are repeated there.
tap() {
    local line said=() before=$CASES limit_s=$((150 * PATIENCE))
    [ -z "${KV_LONG:-}" ] || limit_s=$((4 * limit_s))
    while IFS= read -r line || [ -n "$line" ]; do
        case $line in
        "ok - "* | "ok "[0-9]*) ok "${line#*- }"; said=() ;;
        "not ok - it ends well: "*) not_ok "${line#*- }" "${said[@]:${#said[@]} > 30 ? -30 : 0}" ;;
        "not ok"*) not_ok "${line#*- }"; said=() ;;
        *) printf '%s\n' "$line"; said+=(${line:+"$line"}) ;;
        esac
    done < <(timeout "${TAP_LIMIT_S:-$limit_s}" "$@" 2>&1 || printf '\nnot ok - it ends well: %s (exit status %d)\n' "${*:1:2}" $?)
    [ "$CASES" -gt "$before" ] || not_ok "it reports a case: $*"
}

# is_own_process PID: the pid of a job that has ended may have passed to a process of another test.
is_own_process() { grep -qxE "PPid:[[:space:]]+($$|$BASHPID)" "/proc/$1/status" 2>/dev/null; }

# ---- time ----

now_ms() { local t=${EPOCHREALTIME/[.,]/}; echo "${t%???}"; }

# The clock of histories, which is monotonic.
mono_ns() { local up; read -r up _ </proc/uptime; echo "${up/./}0000000"; }

# within SECONDS COMMAND...: the command succeeds before they are over, on a machine that does nothing else. It always gets
# the time of several requests. The time it took is in $took_ms.
within() {
    local limit_ms=$((($1 > 30 ? $1 : 30) * 1000 * PATIENCE)) begin_us=${EPOCHREALTIME/[.,]/} pause_ms
    shift
    while :; do
        if "$@" >/dev/null 2>&1; then
            took_ms=$(((${EPOCHREALTIME/[.,]/} - begin_us) / 1000))
            return 0
        fi
        took_ms=$(((${EPOCHREALTIME/[.,]/} - begin_us) / 1000))
        [ "$took_ms" -lt "$limit_ms" ] || return 1
        # The pause grows with the wait, because fast polling takes the processors from the nodes.
        printf -v pause_ms %03d $((took_ms < 3250 ? 100 + took_ms / 5 : 750))
        sleep "0.$pause_ms"
    done
}

# soon TEXT SECONDS COMMAND...: the same as a case.
soon() {
    local text=$1 seconds=$2
    shift 2
    if within "$seconds" "$@"; then
        ok "$text ($took_ms ms)"
    else
        not_ok "$text" "not after $took_ms ms: $*" "$("$@" 2>&1 | tail -n 10)"
    fi
}

# await SECONDS COMMAND...: the same as a precondition, without which the test ends.
await() { within "$@" || die "a condition comes true" "not after $took_ms ms: ${*:2}" "$("${@:2}" 2>&1 | tail -n 10)"; }

lines_of() { wc -l 2>/dev/null <"$1" || echo 0; }
has_lines() { [ "$(lines_of "$1")" -ge "$2" ]; }

# more COUNT FILE: waits until so many more operations are in the history that a load writes.
more() {
    within 60 has_lines "$2" $(($(lines_of "$2") + $1)) || die "the load goes on" "not $1 operations in $took_ms ms"
}

# ---- clusters ----

# cluster_programs NAME...: later clusters have only these servers.
CLUSTER_BIN=
cluster_programs() {
    local cli=$KV_BIN/kvcli
    [ "$KV_MODE" = release ] || cli=${KV_PLAIN_CLI:-$cli}
    CLUSTER_BIN=$(mktemp -d "$TMP/programs.XXXXXX")
    ln -s "${@/#/$KV_BIN/}" "$cli" "$CLUSTER_BIN"
}
[[ $KV_MODE = release || -z ${KV_PLAIN_CLI:-} ]] || cluster_programs kvd kvgate kvdns

# A test that uses no gateway and no DNS server runs those beside its nodes only with KV_LONG=1.
nodes_only() { [ -n "${KV_LONG:-}" ] || cluster_programs kvd; }

# up NAME [OPTION...]: starts a cluster of that name, and makes it the one that everything speaks to.
up() {
    local name=$1
    shift
    use "$name"
    CLUSTERS+=("$DIR")
    cluster up --bin "${CLUSTER_BIN:-$KV_BIN}" --base-port auto "$@" >"$TMP/$name.up" 2>&1 ||
        die "a cluster starts" "$(cat "$TMP/$name.up")" "$(tail -n 3 "$DIR"/n*/log)"
    must has_logs
    use "$name"
}

use() {
    DIR=$TMP/$1
    [ ! -f "$DIR/cluster.conf" ] || eval "$(cluster env | grep -E 'KV_(NODES|CLUSTER|DNS)=')"
}

cluster() { "$TOP/scripts/cluster.sh" "$@" --dir "$DIR"; }

# must COMMAND...: what the test needs and does not test.
must() {
    local output
    output=$("$@" 2>&1) || die "$*" "$output"
}

pid_of() { cat "$DIR/n$1/pid"; }
log_of() { echo "$DIR/n$1/log"; }
addr_of() { local addresses; IFS=, read -ra addresses <<<"$KV_NODES"; echo "${addresses[$1 - 1]:-}"; }

# The doors of node I's gate.
redis_port() { local at; at=$(addr_of "$1"); echo $((${at##*:} + 100)); }
http_port() { local at; at=$(addr_of "$1"); echo $((${at##*:} + 300)); }

# expired DIR NAME: in that folder of keys, a new certificate for a client whose time is over a moment later.
expired() {
    local own=$1/$2
    run openssl x509 -x509toreq -in "$own/cert.pem" -signkey "$own/key.pem" -copy_extensions copy -out "$TMP/request"
    run openssl x509 -req -in "$TMP/request" -CA "$1/authority.pem" -CAkey "$1/authority.key" -days 0 -copy_extensions copy -out "$own/cert.pem"
}

# redis_server OPTION...: Redis itself, for start_job; without the service that Debian's package of that name starts.
# KV_REDIS_SERVER=PATH names another server.
redis_server() { LC_ALL=C exec -a redis-server "${KV_REDIS_SERVER:-redis-check-rdb}" --bind 127.0.0.1 --save '' --dir "$TMP" "$@"; }

# python_with MODULE...: prints a Python that has these modules. The first one in PATH may not see Debian's packages.
python_with() {
    local python
    for python in python3 /usr/bin/python3; do
        "$python" -c "import $(IFS=,; echo "$*")" 2>/dev/null && echo "$python" && return
    done
    return 1
}

# stat_of NODE NAME: one counter.
stat_of() { kvcli stats "n$1" --tsv | awk -F'\t' -v name="$2" '$1 == name { print $2 }'; }

# Whether all hints of living nodes are handed over.
no_hints() {
    local i
    for i in $(seq 1 "$(tr -cd , <<<"$KV_NODES," | wc -c)"); do
        kill -0 "$(pid_of "$i")" 2>/dev/null || continue
        [ "$(stat_of "$i" hints_waiting)" = 0 ] || return 1
    done
}

# while_nodes_fail CHECK: one is killed, the next stands still, a third is cut off; CHECK is told each time.
while_nodes_fail() {
    must cluster kill 1
    "$1" "a node is killed"
    must cluster start 1
    must cluster wait alive 1
    must cluster pause 2
    "$1" "another stands still"
    must cluster resume 2
    must cluster wait alive 2
    must cluster partition 3/1,2,4,5
    "$1" "a third is cut off"
    must cluster heal
    must cluster wait alive 3
}

# start_job COMMAND...: in the background, ended when the test ends; its pid is in $job.
start_job() {
    "$@" &
    job=$!
    JOBS+=("$job")
}

# number_of JSON NAME [OBJECT]: a number out of one line of JSON, maybe of an object inside.
number_of() {
    local text=$1
    [ $# -lt 3 ] || text=$(sed -n "s/.*\"$3\":{\([^}]*\)}.*/\1/p" <<<"$text")
    sed -n "s/.*\"$2\":\([-0-9.]*\).*/\1/p" <<<"$text"
}

# failures_of JSON: all operations that ended neither ok nor not_found. Without a report of at least one operation it prints
# words, which equal no number.
failures_of() {
    [[ $1 == *'"failures":{'* && $1 =~ \"ops\":[1-9] ]] || { echo "kvbench reported no operation"; return 1; }
    sed -n 's/.*"failures":{\([^}]*\)}.*/\1/p' <<<"$1" | tr ',' '\n' | cut -d: -f2 | add_up
}

# Adds the numbers on standard input. Without any line it prints words, so that a counter that no node reports is not taken for 0.
add_up() { awk '{ n += $1 } END { print NR ? n : "nothing was reported" }'; }

# ---- input ----

# sized SHORT LONG: prints the second with KV_LONG=1, and otherwise the first.
sized() { if [ -z "${KV_LONG:-}" ]; then echo "$1"; else echo "$2"; fi; }

# The word list as `word<TAB>line number and the word reversed`.
words_tsv() { paste <(cat "$KV_WORDS") <(rev "$KV_WORDS" | awk '{ print NR " " $0 }'); }

# /etc/services as `name/proto<TAB>port`.
services_tsv() { awk '!/^#/ && NF >= 2 { split($2, a, "/"); print $1 "/" a[2] "\t" a[1] }' "$KV_SERVICES"; }

need_words() { [ -r "$KV_WORDS" ] || die "there is a word list" "no $KV_WORDS; scripts/deps.sh --test installs one"; }

# ---- the end ----

# What no log may hold: a failed assertion, a sanitizer's report, an error nobody expected.
BAD_LOG_LINE='Sanitizer|runtime error:|assertion_failed|level=error'
bad_log_lines() {
    local dir
    for dir in "${CLUSTERS[@]}"; do
        grep -HE "$BAD_LOG_LINE" "$dir"/n*/log "$dir"/n*/gate.log "$dir"/n*/dns.log 2>/dev/null
    done | if [ -n "$EXPECTED_ERRORS" ]; then grep -vE "$EXPECTED_ERRORS"; else cat; fi
}

# has_logs: the current cluster has logs where bad_log_lines looks for them.
has_logs() { grep -q . "$DIR"/n*/log; }
logged_errors() { has_logs && { bad_log_lines || true; }; }

done_testing() {
    local bad output
    for DIR in "${CLUSTERS[@]}"; do
        [ -f "$DIR/cluster.conf" ] && ! output=$(cluster down 2>&1) || continue
        not_ok "the nodes stop when told to" "$output"
        note "$(loops 2>/dev/null; tail -n 2 "$DIR"/n*/*log)"
    done
    bad=$(bad_log_lines || true)
    if [ -z "$bad" ]; then ok "no node failed an assertion, leaked or logged an error"; else not_ok "no node failed an assertion, leaked or logged an error" "$bad"; fi
    echo "1..$CASES"
    ENDED=yes
    exit $((FAILED > 0))
}

# What the threads of every server are doing: a loop that gives no answer is spinning (R), stopped (T) or waiting, for a disk (D) or
# another thread (S).
loops() {
    local dir file pid
    for dir in "${CLUSTERS[@]}"; do
        for file in "$dir"/n*/pid "$dir"/n*/*.pid; do
            pid=$(cat "$file")
            grep -qsF "$dir" "/proc/$pid/cmdline" || continue
            echo "$file: $(awk '/^(State|TracerPid)/ { printf "%s %s, ", $1, $2 }' "/proc/$pid/status")in $(cat "/proc/$pid/wchan")," \
                "ran, waited (ns), turns: $(cat "/proc/$pid/schedstat")"
            ! command -v gdb >/dev/null || timeout 20 gdb -p "$pid" -batch -ex 'thread apply all -ascending bt 12' 2>/dev/null |
                sed -n 's/^#[0-9]*  *\(0x[0-9a-f]* in \)*/    /p' | cut -c1-120
        done
    done
}

# A test's own `tear_down` is called when the nodes are gone.
finish() {
    local status=$? pid
    trap - EXIT INT TERM
    if [ "$ENDED" = no ]; then
        not_ok "the test runs to its end" "exit $status"
        echo "1..$CASES"
        status=1
    fi
    for pid in "${JOBS[@]}"; do ! is_own_process "$pid" || kill -KILL "$pid" 2>/dev/null; done
    if [ "$FAILED" -gt 0 ]; then
        [ "$ENDED" = yes ] || loops 2>/dev/null | sed "s|^$TMP/||; s|^|#   |"
        for DIR in "${CLUSTERS[@]}"; do
            grep -Hv level=info "$DIR"/n*/log 2>/dev/null | tail -n 20 | sed "s|^$TMP/|#   |"
            [ ! -f "$DIR/cluster.conf" ] || (eval "$(cluster env)" && [ -n "${KV_NODES:-}" ] && timeout 10 kvcli watch --once 2>&1) | sed 's/^/#   /'
        done
    fi
    for DIR in "${CLUSTERS[@]}"; do
        # done_testing has stopped the cluster, and its files go with $TMP.
        [[ $ENDED/$FAILED != yes/0 || $DIR != "$TMP"/* ]] || declare -F tear_down >/dev/null || continue
        [ ! -f "$DIR/cluster.conf" ] || cluster "$([ -n "${KV_KEEP:-}" ] && echo down || echo clean)" >/dev/null 2>&1
    done
    ! declare -F tear_down >/dev/null || tear_down
    if [ -n "${KV_KEEP:-}" ]; then echo "# kept: $TMP"; else rm -rf "$TMP"; fi
    exit "$status"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
