#!/usr/bin/env bash
# Job queues with their default settings lose no job while nodes are killed, even with a backlog of $KV_BACKLOG jobs (50,000).
# Without KV_LONG=1, only Celery runs, and without a backlog. KV_QUEUES='Sidekiq BullMQ' runs only those frameworks.
#
# Each application in tests/gate/queues connects to $GATEWAY_PORT and takes one argument:
#   work      runs the framework's own worker. Each job appends its number to $DONE_FILE.
#   produce   enqueues a job with 100 bytes of text for each number on standard input, and prints the number once the job is
#             accepted. An error ends the program.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

APPS=$TOP/tests/gate/queues
JOBS_PER_STEP=30
[ -z "${KV_LONG:-}" ] || JOBS_PER_STEP=100
up queues
GATEWAY_PORT=$(redis_port 1)
export GATEWAY_PORT DONE_FILE=$TMP/done NODE_PATH=$TOP/build/node/node_modules
STOP_FILE=$TMP/stop

# The signal that `finish` sends would leave the child processes of Celery's worker running.
worker=
tear_down() { [ -z "$worker" ] || kill -KILL -- "-$worker" 2>/dev/null; }

start_worker() {
    : >"$DONE_FILE"
    start_job setsid "$@" work >"$TMP/worker.log" 2>&1
    worker=$job
}

# produce SOURCE COMMAND...: enqueues a job for each number that the command SOURCE prints.
produce() { $1 | "${@:2}" produce >"$TMP/accepted" 2>"$TMP/producer.log"; }

has_ended() { ! is_own_process "$1"; }

stop_worker() {
    kill -TERM "$worker"
    within 60 has_ended "$worker" || die "the worker stops" "$(tail "$TMP/worker.log")"
    worker=
}

each_job_ran_once() { diff <(sort -n "$TMP/accepted") <(sort -n "$DONE_FILE"); }
WORKER_ERROR='UNSUPPORTED|CROSSSLOT|OVERLOADED|UNAVAILABLE|TIMEOUT|\<ERR\>|ERROR|CRITICAL|Error|Exception'

jobs_run() {
    within 60 has_lines "$DONE_FILE" $(($(lines_of "$DONE_FILE") + JOBS_PER_STEP)) ||
        die "the jobs keep running" "$(tail "$TMP/producer.log" "$TMP/worker.log")"
}

# Prints the numbers of jobs until $STOP_FILE exists. The producer is faster than the worker, so it waits for it.
paced_numbers() {
    local next=0
    until [ -e "$STOP_FILE" ] || [ ! -d "$TMP" ]; do
        if has_lines "$DONE_FILE" $((next - 3 * JOBS_PER_STEP)); then
            seq "$next" $((next + JOBS_PER_STEP - 1)) || return
            next=$((next + JOBS_PER_STEP))
        else
            sleep 0.2
        fi
    done
}

while_nodes_are_killed() { # NAME COMMAND...
    local name=$1 i producer
    shift
    rm -f "$STOP_FILE"
    start_worker "$@"
    start_job produce paced_numbers "$@"
    producer=$job
    for i in 2 3 4 5; do
        jobs_run
        must cluster kill $i
        jobs_run
        must cluster start $i
    done
    touch "$STOP_FILE"
    if wait "$producer"; then ok "$name accepts every job"; else not_ok "$name accepts every job" "$(tail "$TMP/producer.log")"; fi
    soon "$name runs each of $(lines_of "$TMP/accepted") jobs once while nodes are killed" 60 each_job_ran_once
    stop_worker
    lacks "the worker of $name logs no error" '' grep -E "$WORKER_ERROR" "$TMP/worker.log"
}

with_backlog() { # NAME COMMAND...
    local name=$1 backlog=${KV_BACKLOG:-50000} begun=$SECONDS tenth
    shift
    produce "seq $backlog" "$@" || die "$name accepts every job" "$(tail "$TMP/producer.log")"
    equals "$name accepts $backlog jobs ($((SECONDS - begun)) s)" "$backlog" "$(lines_of "$TMP/accepted")"
    begun=$SECONDS
    start_worker "$@"
    for tenth in {1..10}; do
        within 120 has_lines "$DONE_FILE" $((backlog * tenth / 10)) || die "the jobs keep running" "$(tail "$TMP/worker.log")"
        # Any three nodes include a replica of the queue.
        case $tenth in
        1 | 4 | 7) must cluster kill $((2 + tenth / 3)) ;;
        2 | 5 | 8) must cluster start $((2 + tenth / 3)) ;;
        esac
    done
    stop_worker
    check "$name runs each job of the backlog once while nodes are killed ($((SECONDS - begun)) s)" each_job_ran_once
    lacks "the worker of $name logs no error" '' grep -E "$WORKER_ERROR" "$TMP/worker.log"
}

php_has() { php -r 'exit((int)!(extension_loaded("redis") && stream_resolve_include_path("$argv[1]/autoload.php")));' "$1" 2>/dev/null; }

# find_application NAME: sets $application to its command, or fails.
find_application() {
    local python
    case $1 in
    Celery) python=$(python_with celery redis) && application=("$python" "$APPS/celery_app.py") ;;
    Sidekiq) command -v sidekiq >/dev/null && application=(ruby "$APPS/sidekiq_app.rb") ;;
    Laravel) php_has Illuminate && application=(php "$APPS/laravel_app.php") ;;
    Messenger) php_has Symfony/Component/Messenger && application=(php "$APPS/messenger_app.php") ;;
    BullMQ) [ -e "$NODE_PATH/bullmq" ] && application=(node "$APPS/bullmq_app.mjs") ;;
    *) die "KV_QUEUES names known frameworks" "unknown: $1" ;;
    esac
}

for framework in ${KV_QUEUES:-Celery ${KV_LONG:+Sidekiq Laravel Messenger BullMQ}}; do
    find_application "$framework" || { skip "$framework" "scripts/deps.sh --queues and --web install it"; continue; }
    while_nodes_are_killed "$framework" "${application[@]}"
    [ -z "${KV_LONG:-}" ] || with_backlog "$framework" "${application[@]}"
done
done_testing
