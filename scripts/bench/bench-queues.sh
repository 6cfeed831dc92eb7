#!/usr/bin/env bash
# Compares the job queues of two builds, each on its own cluster, and measures how the cost of a transaction grows.
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source-path=SCRIPTDIR source=bench-lib.sh
. scripts/bench/bench-lib.sh

usage() {
    cat <<'TEXT'
usage: scripts/bench/bench-queues.sh --baseline DIR [OPTION...] BIN

Adds and then processes plain jobs with Bull, BullMQ and Bee-Queue, on five nodes of BIN and on five nodes of the baseline.
Prints how many times as fast BIN is. Then compares the CPU time of 2,000 writes in one transaction with that of 200.
The CPU times include the nodes, the gateway and its script workers. `scripts/deps.sh --web` installs the queues.

  --baseline DIR      the programs to compare with, for example those of the last release
  --jobs N            jobs per run (default 2000); a tenth of them with one job at a time
  --at-a-time LIST    the numbers of concurrent jobs (default '1 10 50')
  --queues LIST       the libraries (default 'bull bullmq bee-queue')
  --rounds N          repetitions of each transaction (default 5)
  --dir DIR           directory for the nodes' data (default build/bench-queues)
  --help              print this help
TEXT
}

BIN='' BASELINE='' JOBS=2000 AT_A_TIME='1 10 50' QUEUES='bull bullmq bee-queue' ROUNDS=5 DIR=build/bench-queues
# shellcheck disable=SC2034 # take_options reads them
declare -A FLAGS=() VALUES=([--baseline]=BASELINE [--jobs]=JOBS [--at-a-time]=AT_A_TIME [--queues]=QUEUES [--rounds]=ROUNDS
    [--dir]=DIR)
take_options "$@"
[ -x "$BASELINE/kvgate" ] || die "--baseline must name a directory with kvd, kvcli and kvgate"
[ -e "$BIN/../node/node_modules/bullmq" ] || die "the queues are not installed; run scripts/deps.sh --web"
[[ $JOBS =~ ^[1-9][0-9]+$ && $ROUNDS =~ ^[1-9][0-9]*$ ]] || die "--jobs must be at least 10, and --rounds at least 1"
[[ ! -e $DIR/new/cluster.conf && ! -e $DIR/old/cluster.conf ]] || die "$DIR holds a cluster already"
make_ready kvd kvcli kvgate

clean_up() {
    for side in new old; do scripts/cluster.sh clean --dir "$DIR/$side" >/dev/null 2>&1 || true; done
    rm -rf "$RESULTS"
}
trap clean_up EXIT

declare -A BASES
nodes_up "$BASELINE" "$DIR/old"
BASES[old]=$NODE_BASE
nodes_up "$BIN" "$DIR/new"
BASES[new]=$NODE_BASE

cluster_cpu_us() { # SIDE
    local gateway
    gateway=$(<"$DIR/$1/n1/gate.pid")
    # shellcheck disable=SC2046 # lists of process IDs
    cpu_us $(cat "$DIR/$1"/n[1-9]/pid) "$gateway" $(pgrep -P "$gateway")
}

commits() { curl -fsS "localhost:$((BASES[new] + 301))/metrics" | sed -n 's/^gureum_gate_commits_total //p'; }

# run_queue SIDE QUEUE JOBS AT_A_TIME: prints the seconds for adding, the seconds for processing, and the CPU time.
run_queue() {
    local before out
    before=$(cluster_cpu_us "$1")
    out=$(node scripts/bench/job-queues.mjs "$BIN/../node" "$2" $((BASES[$1] + 101)) "$3" "$4") || die "$2 failed on the $1 cluster"
    echo "$(number_of "$out" add) $(number_of "$out" work) $(($(cluster_cpu_us "$1") - before))"
}

# transactions_cpu_us FORM WRITES COUNT: runs COUNT transactions, each on new keys.
transactions_cpu_us() {
    local before i reply
    before=$(cluster_cpu_us new)
    for ((i = 0; i < $3; i++)); do
        reply=$(if [ "$1" = MULTI ]; then
            echo MULTI && seq -f "INCR multi:$2:$i:%.0f" "$2" && echo EXEC
        else
            echo "EVAL \"for i = 1, $2 do redis.call('INCR', ARGV[1] .. i) end return 1\" 0 script:$2:$i:"
        fi | redis-cli -p $((BASES[new] + 101)) | grep . | tail -n 1)
        [ "$reply" = 1 ] || die "a $1 of $2 writes failed: $reply"
    done
    echo $((($(cluster_cpu_us new) - before) / $3))
}

machine_line
printf '%-10s %9s %7s %9s %9s %9s %12s %15s %12s\n' queue "at a time" jobs/s baseline speed-up "(adding" "processing)" \
    "CPU time ratio" commits/job
for queue in $QUEUES; do
    for concurrency in $AT_A_TIME; do
        jobs=$((concurrency == 1 ? JOBS / 10 : JOBS))
        before=$(commits)
        new=$(run_queue new "$queue" "$jobs" "$concurrency")
        old=$(run_queue old "$queue" "$jobs" "$concurrency")
        awk -v queue="$queue" -v concurrency="$concurrency" -v jobs="$jobs" -v commits=$(($(commits) - before)) '{
            printf "%-10s %9d %7.0f %9.0f %9.2f %9.2f %12.2f %15.2f %12.2f\n", queue, concurrency, jobs / ($1 + $2),
                jobs / ($4 + $5), ($4 + $5) / ($1 + $2), $4 / $1, $5 / $2, $3 / ($6 ? $6 : 1), commits / jobs }' <<<"$new $old"
    done
done
for form in MULTI script; do
    small=$(transactions_cpu_us $form 200 $((3 * ROUNDS)))
    large=$(transactions_cpu_us $form 2000 "$ROUNDS")
    awk -v form=$form '{ printf "%s: 200 writes take %.0f ms of CPU time, and 2,000 take %.1f times as much\n", form, $1 / 1000,
        $2 / $1 }' <<<"$small $large"
done
