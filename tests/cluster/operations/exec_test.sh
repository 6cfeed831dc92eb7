#!/usr/bin/env bash
# When kvcli follow --exec is stopped, every process of the running command ends. Daemons and earlier runs are left alone.
# modes: release
# shellcheck disable=SC2154 # lib.sh sets job
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up exec --nodes 1 --replicas 1 --sync none
cd "$TMP" || exit
# An idle process lives as long as this test, so a failure leaves nothing behind.
echo "echo \$\$ >\$1.pid; exec tail --pid=$$ -f /dev/null" >idle
cat >reload <<'SH'
[ -e earlier.pid ] || { sh idle earlier & exit; }
trap 'sleep 0.1 && echo done >cleaned; exit' TERM
(sh idle orphan &)
(setsid sh idle daemon &)
env -i sh idle bare &
timeout 600 sh idle timed &
wait
SH
runs() { grep -qs '^State:.[RSD]' "/proc/$(cat "$1.pid")/status"; }
has_ended() { ! grep -qs '^State:.[^Z]' "/proc/$(cat "$1.pid")/status"; }
started() { await 30 test -s "$1.pid"; }

start_job kvcli follow x/ --interval 0 --exec 'sh reload; true'
started earlier
must kvcli put x/1 1
for name in orphan daemon bare timed; do started $name; done
kill "$job"
wait "$job"
equals "kvcli ends by the signal" 143 $?
for name in orphan bare timed; do soon "the process '$name' ends" 10 has_ended $name; done
soon "a handler of SIGTERM can clean up" 10 test -s cleaned
check "a daemon keeps running" runs daemon
check "and so does what an earlier run has started" runs earlier
kill "$(cat daemon.pid)" "$(cat earlier.pid)"

# Ctrl-C goes to the whole process group, but the background jobs of a script ignore it.
start_job setsid env --default-signal=INT kvcli follow x/ --exec 'sh idle background & wait'
started background
kill -INT -- "-$job"
soon "Ctrl-C ends a background job of the command" 10 has_ended background
done_testing
