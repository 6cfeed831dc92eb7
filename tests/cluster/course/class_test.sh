#!/usr/bin/env bash
# cluster.sh as a class uses it, with the mistakes that are made there: it says what it did, what was meant, and what to do.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

# ---- Ctrl-C in the middle of `up` ----

# Programs of which the node named in $TMP/cut interrupts the script that starts it. Bash loses a SIGINT that arrives just as a
# child ends, so the node repeats the signal, as a user would. With $TMP/hold, the process of n3 waits before it becomes kvd.
mkdir "$TMP/bin"
ln -s "$KV_BIN/kvcli" "$TMP/bin/kvcli"
cat >"$TMP/bin/kvd" <<SH
#!/bin/sh
if [ "\$2" = "\$(cat "$TMP/cut" 2>/dev/null)" ]; then
    while kill -INT \$PPID 2>/dev/null; do sleep 0.2; done
    exec rm "$TMP/cut"
fi
if [ "\$2" = n3 ] && mv "$TMP/hold" "$TMP/held" 2>/dev/null; then
    ARGS="\$*" exec sh -c 'while [ -e "$TMP/held" ]; do sleep 0.1; done; exec "$KV_BIN/kvd" \$ARGS'
fi
exec "$KV_BIN/kvd" "\$@"
SH
chmod +x "$TMP/bin/kvd"

use class
CLUSTERS+=("$DIR")
up_class() { env --default-signal=INT "$TOP/scripts/cluster.sh" up --bin "$TMP/bin" --dir "$DIR" --timeout $((30 * PATIENCE)) "$@"; }
echo n2 >"$TMP/cut"
exits "Ctrl-C in up says what goes on, and how" 130 "interrupted; running nodes were not stopped.*up.* again to start the rest" \
    up_class --nodes 3 --base-port auto --slow
must within 10 test ! -e "$TMP/cut"
exits "up finishes the job" 0 'already \([12] of 3 nodes\); starting the others.*n1 .* alive .*n2 .* alive .*n3 .* alive ' up_class
use class
check "and the cluster works" kvcli put key value
exits "up on all of it changes nothing" 0 '3 of 3 nodes\); nothing was changed' up_class
must cluster kill 2
exits "up starts what was killed" 0 '2 of 3 nodes\); starting the others.started n2' up_class
matches "--slow: whom to suspect is asked as slowly in all lives" 'probe_interval_ms=2800.*probe_interval_ms=2800' "$(grep event=detection "$(log_of 2)")"

must cluster kill 3
touch "$TMP/hold"
run up_class --timeout 1
must within 10 test -e "$TMP/held"
held=$(cat "$DIR/n3/pid")
run up_class --timeout 1
equals "a process that has not yet become kvd is not started a second time" "$held" "$(cat "$DIR/n3/pid")"
rm "$TMP/held"
must cluster wait alive 3

# ---- it is another cluster that was asked for ----

exits "another topology on a running ring" 1 'holds a cluster of topology ring, not central; .* clean.* deletes it' up_class --topology central
must cluster down
exits "and on a stopped one" 1 'holds a cluster of topology ring, not central; .* clean.* deletes it' up_class --topology central
exits "another number of nodes, also the usual one" 1 'holds a cluster of 3 nodes, 3 replicas; .* clean.* deletes it' up_class --nodes 5
KV_BIN='' must cluster up --no-slow
exits "up after down keeps the programs of --bin" 0 "PATH=$TMP/bin:" cluster env
use class

# ---- from another folder ----

mkdir "$TMP/elsewhere"
elsewhere() (cd "$TMP/elsewhere" && "$TOP/scripts/cluster.sh" "$@")
exits "the cluster that runs is named from elsewhere" 1 'no cluster in .cluster, but one is running in another directory.*  .*/cluster.sh kill 2 --dir /.*cluster.sh up' elsewhere kill 2
exits "the script also runs under sh" 0 'n1 ' sh "$TOP/scripts/cluster.sh" status --dir "$DIR"
must cluster kill 1
must flock "$TMP/lock" "$TOP/scripts/cluster.sh" start 1 --dir "$DIR" --timeout $((30 * PATIENCE))
check "a node does not keep the lock of its caller" flock --nonblock "$TMP/lock" true
if [ "$(id -u)" = 0 ]; then
    chown 65534 "$DIR/cluster.conf"
    run elsewhere status
    lacks "but not one of another user" -F "--dir $DIR" echo "$err"
    chown 0 "$DIR/cluster.conf"
else
    skip "but not one of another user" "only root can make one"
fi
port=$(addr_of 1)
exits "up there too, where its port is taken" 1 "held by kvd .*The first one is running in another directory:.*status --dir $DIR\$" \
    elsewhere up --bin "$KV_BIN" --base-port $((${port#*:} - 1))
check "and leaves nothing there" test ! -e "$TMP/elsewhere/.cluster"

# ---- what was done is said ----

exits "pause" 0 '^paused n2.?$' cluster pause 2
exits "start of a paused node" 0 "^n2 is paused; resume it with: .* resume 2" cluster start 2
must cluster wait dead 2
exits "resume" 0 '^resumed n2.?$' cluster resume 2
soon "a node that is said to be dead denies it, and logs that" 10 grep -qE 'event=denied said=(suspect|dead) by=n[13] incarnation=1 ' "$(log_of 2)"
must cluster wait alive 2
exits "resume of what runs" 0 '^n2 is not paused.?$' cluster resume 2
exits "kill" 0 '^killed n2 n3.?$' cluster kill 2 3
soon_exits "too few: which are needed, which are there" 3 \
    '^kvcli: unavailable: 1 of 2 needed replicas can be reached: n1; n[23] and n[23] cannot; nothing was tried.?$' kvcli --strict get key
exits "start" 0 '^started n2 n3.?$' cluster start 2 3
must cluster wait alive 2 3

# ---- keys are counted ----

seq -f $'key%g\tvalue' 3000 >"$TMP/keys.tsv"
must kvcli load "$TMP/keys.tsv"
keys() { awk '/^n[0-9]/ { about += sub("~", "", $6); sum += $6 } END { print (about ? "about" : sum) }'; }
honest() { [[ $(cluster status | keys) =~ ^(about|9003)$ ]]; } # three copies of 3001 keys
check "a number that is not of now is marked" honest
must cluster add
soon "also after a node was added" 20 honest
all_counted() { [ "$(cluster status | keys)" = 9003 ]; }
soon "and becomes a true one" 20 all_counted

# ---- a terminal has 80 columns ----

too_wide() {
    local words
    for words in status ring 'repair n1' 'explain get key1' 'node leave n1 --plan' help 'help watch' --help; do
        # shellcheck disable=SC2086
        [ "$(kvcli $words | wc -L)" -le 80 ] || echo "kvcli $words"
    done
    [ "$(cluster status | wc -L)" -le 80 ] || echo "cluster.sh status"
    (cd "$TOP" && [ "$(scripts/cluster.sh --help | wc -L)" -le 80 ]) || echo "cluster.sh --help"
}
lacks "what is drawn fits it" '' too_wide

# ---- the ring gets smaller ----

start_job kvcli --json watch >"$TMP/watch"
soon "a view of four nodes" 10 grep -q '"name":"n4"' "$TMP/watch"
must cluster remove 4
gone() { tail -n 1 "$TMP/watch" | grep -q '"name":"n3".*}$' && ! tail -n 1 "$TMP/watch" | grep -q '"name":"n4"'; }
soon "a node that leaves soon after it came is gone from it" 5 gone
last_reports() { grep -o '"name":"n4"[^}]*}[^}]*' "$TMP/watch" | tail -n 6; }
lacks "and did not seem to join again meanwhile" '"ring":"joining".*"answers":false|"answers":false.*"ring":"joining"' last_reports
exits "fewer nodes than copies: refused" 1 'without n3, 2 nodes can hold only 2 replicas of each key, not 3; use --force' cluster remove 3
exits "kvcli says so" 0 'note: without n3 each key has 2 replicas instead of 3' kvcli node leave n3 --plan
exits "unless it is meant" 0 'leave n3: done' cluster remove 3 --force

# ---- a load before a run ----

run kvbench --load --records 2000 --workload a --rate 5 --duration 1
load_s=$(sed -n 's/^load: 2000 operations in \([0-9.]*\) s.*/\1/p' "$TMP/out")
between "--rate is for the run: loading takes no 400 s" 0 "$load_s" 300
matches "which has its rate" 'run: [12]?[0-9] operations' "$out"

# ---- students who share a machine, each with an account ----

must cluster clean
export KV_BASE_PORT=auto
mkdir "$TMP/late"
ln -s "$KV_BIN"/{kvd,kvcli} "$TMP/late"
printf '#!/bin/sh\nsleep 2\nexec "%s" "$@"\n' "$KV_BIN/kvgate" >"$TMP/late/kvgate"
chmod +x "$TMP/late/kvgate"
must cluster up --nodes 1 --bin "$TMP/late"
use class
check "up waits for a gate that takes its time" bash -c ": </dev/tcp/127.0.0.1/$(redis_port 1)"
before=$KV_NODES
equals "a cluster has the name of its user" "gureum-$(id -un | tr -c 'A-Za-z0-9\n' _)" "$KV_CLUSTER"
must kvcli put city Seoul
exits "the terminal of another student, whose ports these were, cannot write" 6 'another cluster' env KV_CLUSTER=gureum-anna kvcli put city Busan
equals "and has not written" Seoul "$(kvcli get city)"
must cluster clean
must cluster up --nodes 1 --bin "$KV_BIN"
use class
equals "the next cluster has the same ports" "$before" "$KV_NODES"

done_testing
