#!/usr/bin/env bash
# kvcli lock on real nodes: turns, exit statuses, tokens, the end of the command's process group, and job control.
# KV_LONG=1 adds the removal of dead nodes, and certificates.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

nodes_only
up lock
cd "$TMP" || die "there is a folder"
BUSY=121 LOST=122
LONG_TTL=600 # No lease of this length ends during the test.

is_running() { grep -qE '^State:[[:space:]]+[^Z[:space:]]' "/proc/$1/status" 2>/dev/null; }
has_ended() { ! is_running "$1"; }
token_of() { kvcli lock "$@" -- printenv KV_LOCK_TOKEN; }
# finished PID: waits for the job, and leaves its exit status in $status.
finished() { await 30 has_ended "$1"; status=0; wait "$1" 2>/dev/null || status=$?; }
child_named() { grep -lsxE "PPid:[[:space:]]+$1" /proc/[0-9]*/status | xargs grep -lsxE "Name:[[:space:]]+$2" | cut -d/ -f3; }
has_helpers() { guard=$(child_named "$1" kv-lock-guard) leader=$(child_named "$1" kv-lock-command); [[ $guard && $leader ]]; }

# The command notes SIGTERM, and its grandchild ignores that signal.
cat >family <<'END'
#!/bin/sh
trap 'echo TERM >>"$1.signals"; exit 0' TERM
sh -c 'trap "" TERM; sleep 300 & echo $! >"$0.new"; mv "$0.new" "$0.pid"; wait' "$1" &
wait
END
# A later holder fails if that grandchild still runs.
cat >successor <<'END'
#!/bin/sh
! grep -sE '^State:[[:space:]]+[^Z[:space:]]' "/proc/$(cat "$1.pid")/status"
END
chmod +x family successor
# hold NAME TTL: starts a holder, whose pid is in $job.
hold() {
    start_job kvcli lock --ttl "$2" "$1" -- ./family "$1" 2>"$1.err"
    await 30 test -s "$1.pid"
}

# ---- the command line ----

exits "the command's status is passed on" 9 '^$' kvcli lock a -- sh -c 'exit 9'
exits "a signal gives 128 + its number" 137 '^$' kvcli lock a -- sh -c 'kill -9 $$'
equals "the command gets its input, and its options unchanged" "in --ttl -v --" \
    "$(echo in | kvcli lock a -- sh -c 'echo "$(cat)" "$@"' sh --ttl -v --)"
inherited() { "$@" grep -E '^Sig(Blk|Ign)' /proc/self/status; "$@" ls /proc/self/fd; }
equals "the command inherits no descriptor or signal setting from kvcli" "$(inherited env)" "$(inherited kvcli lock a --)"
exits "a missing command gives 127" 127 "cannot run 'no-such-program'" kvcli lock untouched -- no-such-program
exits "a file that is not executable gives 126" 126 'Permission denied' kvcli lock untouched -- /etc/passwd
exits "an unset name does not make the command the name" 2 'one NAME, then --' kvcli lock -- untouched true
exits "a time with a unit is refused, and the right unit is named" 2 'in seconds' kvcli lock --hold 5m untouched -- true
exits "an empty name is a mistake" 2 'variable unset' kvcli lock '' -- true
exits "and so is an unknown option in its place" 2 "unrecognized option '--nonblock'" kvcli lock --nonblock -- true
exits "the command must follow --" 2 'one NAME, then --' kvcli lock untouched true -v
exits "an expiry has a limit" 2 'the --expires of a lock is at most' kvcli lock --expires 99999999 untouched -- true
exits "the prompt refuses the command" 2 'not work at the prompt' kvcli <<<'lock untouched -- true'
exits "none of these took the lock" 1 'not found' kvcli get untouched
printf '#!/no/such/interpreter\n' >orphan && chmod +x orphan
exits "a missing interpreter gives 127" 127 'cannot run' kvcli lock a -- ./orphan
must kvcli put foreign precious
exits "a key with another value is no lock" 6 'wrong_type' kvcli lock foreign -- touch ran
equals "that value is kept, and the command did not run" "precious" "$(kvcli get foreign; ls ran 2>/dev/null)"

# ---- turns and tokens ----

pids=()
for _ in 1 2 3 4 5; do
    start_job kvcli lock --ttl $LONG_TTL turns -- sh -c 'echo in >>turns; echo $KV_LOCK_TOKEN >>tokens; sleep 0.05; echo out >>turns'
    pids+=("$job")
done
for pid in "${pids[@]}"; do finished "$pid"; done
equals "five contenders take turns" "in out in out in out in out in out" "$(xargs <turns)"
token_of turns >>tokens
check "their tokens grow" sort --check --numeric-sort --unique tokens
between "a token is below 2^53" 1 "$(tail -n 1 tokens)" 9007199254740991

# ---- a busy lock, and signals ----

start_job kvcli lock --ttl $LONG_TTL busy -- sh -c 'trap "echo USR1 >got" USR1; trap "exit 42" TERM; : >ready; while :; do sleep 0.05; done' 2>/dev/null
holder=$job
await 30 test -e ready
matches "get shows the holder" "^state=held token=[0-9]+ lease_ms=${LONG_TTL}000 id=[0-9a-f]{16} holder=.* pid $holder ttl_ms=${LONG_TTL}000\$" "$(kvcli get busy)"
exits "a busy lock is silent" $BUSY '^$' kvcli lock --wait 0 busy -- touch ran
exits "--verbose names its holder" $BUSY "pid $holder" kvcli lock -v --wait 0 busy -- touch ran
exits "--json does too, at the end of a wait" $BUSY "\"status\":\"busy\".*pid $holder" kvcli lock --json --wait 1 busy -- touch ran
for signal in TERM KILL; do
    start_job kvcli lock -v busy -- touch ran 2>$signal.err
    await 30 grep -q "waiting for busy: .*pid $holder" $signal.err
    await 30 has_helpers "$job"
    kill -$signal "$job"
    finished "$job" 2>/dev/null
    equals "SIG$signal ends a wait" $((128 + $(kill -l $signal))) "$status"
    soon "that waiter leaves no guard" 10 has_ended "$guard"
    soon "nor the process that would have run its command" 10 has_ended "$leader"
done
check "no waiter ran its command" test ! -e ran
kill -USR1 "$holder"
soon "a signal to kvcli reaches the command" 10 test -s got
kill -TERM "$holder"
finished "$holder"
equals "the command decides what SIGTERM means" 42 "$status"
check "the lock is free afterwards" kvcli lock --wait 0 busy -- true

# ---- --hold ----

for host in 1 2 3; do
    run kvcli lock --wait 0 --hold $LONG_TTL cron -- sh -c 'echo ran >>cron; sleep 0.1'
    echo "$status$out$err" >>cron
    [ "$host" = 3 ] || sleep 2 # The time between the starts is the subject of the test.
done &
cron=$!
must kvcli lock --hold 1 brief -- true
check "a hold ends" kvcli lock --wait $((30 * PATIENCE)) brief -- true

# ---- the end of the process group ----

run kvcli lock --ttl $LONG_TTL left -- sh -c '(sleep 0.1; echo flushed >left) & exit 3'
equals "a child that is left behind may finish" "3 flushed" "$status $(cat left)"
start_job kvcli lock --ttl 10 stays -- sh -c './family stays & until [ -s stays.pid ]; do sleep 0.05; done'
stays=$job
await 30 test -s stays.pid
# The parent leaves the group and never reaps its child, which stays in the group as a zombie.
start_job kvcli lock --ttl $LONG_TTL zombie -- sh -c '(true & exec setsid sh -c "echo \$\$ >daemon; exec sleep 60") & until [ -s daemon ]; do sleep 0.05; done'
zombie=$job

hold killed 3
{ kill -KILL "$job"; finished "$job"; } 2>/dev/null
hold stopped 3
stopped=$job
kill -STOP "$stopped"
hold broken 3
broken=$job
must kvcli put broken other

check "the lock is kept until a child that stays has been killed" kvcli lock stays -- ./successor stays
finished "$stays"
equals "that child got SIGTERM first, and the command's status counts" "TERM 0" "$(cat stays.signals) $status"
finished "$zombie"
equals "a zombie does not keep the lock" 0 "$status"
check "a process that has left the group is spared" kill "$(cat daemon)"
for name in killed stopped; do
    check "if kvcli is $name, a grandchild is dead before the next holder begins" kvcli lock $name -- ./successor $name
    equals "the command got one SIGTERM first" TERM "$(cat $name.signals)"
done
kill -CONT "$stopped"
finished "$stopped"
matches "kvcli reports the loss when it continues" "^$LOST .*lost the lock stopped" "$status $(cat stopped.err)"
finished "$broken"
matches "a put breaks a lock" "^$LOST .*lost the lock broken" "$status $(cat broken.err)"
check "the command's group has ended" ./successor broken
equals "the put's value is kept" other "$(kvcli get broken)"
exits "a break just before the release is reported too" $LOST 'had finished' kvcli lock --ttl $LONG_TTL late -- kvcli del late

hold guard $LONG_TTL
guard=$(child_named "$job" kv-lock-guard)
kill -STOP "$guard"
soon "a stopped guard is continued" 10 grep -q '^State:.S' "/proc/$guard/status"
kill -STOP "$job"
kill -KILL "$guard"
soon "the group dies with its guard, even while kvcli is stopped" 10 ./successor guard
kill -CONT "$job"
finished "$job"
matches "kvcli reports that" "^$LOST .*helper process" "$status $(cat guard.err)"
check "kvcli has released the lock" kvcli lock --wait 0 guard -- true

finished "$cron"
equals "a job of 0.1 s runs once, although three hosts start it 2 s apart" "ran 0 $BUSY $BUSY" "$(xargs <cron)"

tap python3 "$TOP/tests/cluster/locks/terminal.py"

# ---- the loss of the majority ----

hold cut 3
before=$(kvcli get cut | sed 's/.*token=\([0-9]*\).*/\1/')
read -r _ first second _ < <(kvcli where cut | grep ^homes | tr -d n)
must cluster kill "$first" "$second"
finished "$job"
matches "a holder without a majority loses the lock" "^$LOST .*lost the lock cut" "$status $(cat cut.err)"
check "its group has ended" ./successor cut
soon_exits "without a majority, the lock is unavailable rather than busy" 3 unavailable kvcli lock --wait 0 cut -- true

# ---- a cluster that starts after its leader ----

start_job env KV_NODES="$(addr_of "$first")" kvcli --timeout 500 lock boot -- touch booted 2>boot.err
await 30 grep -q 'waiting for boot' boot.err
must cluster start "$first" "$second"
finished "$job"
equals "without --wait, kvcli waits for a cluster that has never answered" "0 booted" "$status $(ls booted)"

[ -n "${KV_LONG:-}" ] || done_testing

EXPECTED_ERRORS='event=takeover_loss'
must cluster kill "$first" "$second"
must cluster remove "$first" "$second" --dead
between "after the dead nodes are removed, the next holder has a higher token" $((before + 1)) "$(token_of cut)" 9007199254740991

# ---- a certificate with a prefix ----

if command -v openssl >/dev/null; then
    up secure --secure --nodes 3
    must "$TOP/scripts/keys.sh" client jobs --role write --prefix jobs/ --dir "$DIR/keys"
    must "$TOP/scripts/keys.sh" client reader --role read --dir "$DIR/keys"
    as() { timeout $((30 * PATIENCE)) kvcli --tls-dir "$DIR/keys/$1" "${@:2}"; }
    start_job as jobs lock --ttl $LONG_TTL jobs/a -- sh -c ': >tls.held; until [ -s tls.err ]; do sleep 0.05; done'
    await 30 test -e tls.held
    waits() { as jobs lock -v jobs/a -- true 2>tls.err; }
    check "a certificate with a prefix waits for a lock inside it" waits
    exits "it cannot lock outside its prefix" 6 not_permitted as jobs lock other -- true
    exits "a reader cannot lock" 6 not_permitted as reader lock jobs/b -- true
else
    skip "a certificate with a prefix" "openssl is not installed"
fi
done_testing
