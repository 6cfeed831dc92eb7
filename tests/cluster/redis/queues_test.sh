#!/usr/bin/env bash
# Celery, Sidekiq and Laravel's queue, with their default settings, lose no job while nodes are killed or when the queue is full.
# Without KV_LONG=1, only Celery runs, and only while nodes are killed.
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
export GATEWAY_PORT DONE_FILE=$TMP/done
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

each_job_ran_once() { diff "$TMP/accepted" <(sort -n "$DONE_FILE"); }
errors_of_worker() { grep -E 'UNSUPPORTED|CROSSSLOT|OVERLOADED|UNAVAILABLE|TIMEOUT|ERR|CRITICAL|Error|Exception' "$TMP/worker.log"; }

jobs_run() {
    within 60 has_lines "$DONE_FILE" $(($(lines_of "$DONE_FILE") + JOBS_PER_STEP)) ||
        die "the jobs keep running" "$(tail "$TMP/producer.log" "$TMP/worker.log")"
}

# Prints the numbers of jobs until $STOP_FILE exists. The producer is faster than the worker, and must not fill the queue.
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
    equals "the worker of $name logs no error" '' "$(errors_of_worker)"
}

with_full_queue() { # NAME BACKLOG COMMAND...
    local name=$1 backlog=$2
    shift 2
    produce "seq 100000" "$@"
    matches "$name raises an error when the queue is full" 'OVERLOADED .*1 MiB' "$(<"$TMP/producer.log")"
    between "$name has the backlog that the manual states" "$backlog" "$(lines_of "$TMP/accepted")" $((backlog * 11 / 10))
    start_worker "$@"
    soon "$name runs each job of the full queue once" 120 each_job_ran_once
    stop_worker
}

framework() { # NAME COMMAND...
    local backlog
    backlog=$(sed -n "s/^| $1 [0-9.]* | .* | \([0-9,]*\) |$/\1/p" "$TOP/docs/reference/redis.md" | tr -d ,)
    while_nodes_are_killed "$@"
    [ -z "${KV_LONG:-}" ] || with_full_queue "$1" "$backlog" "${@:2}"
}

missing="scripts/deps.sh --queues installs it"
if python=$(python_with celery redis); then framework Celery "$python" "$APPS/celery_app.py"; else skip Celery "$missing"; fi
[ -n "${KV_LONG:-}" ] || done_testing
if command -v sidekiq >/dev/null; then framework Sidekiq ruby "$APPS/sidekiq_app.rb"; else skip Sidekiq "$missing"; fi
if php -r 'exit((int)!(extension_loaded("redis") && stream_resolve_include_path("Illuminate/autoload.php")));' 2>/dev/null; then
    framework Laravel php "$APPS/laravel_app.php"
else
    skip Laravel "$missing"
fi
done_testing
