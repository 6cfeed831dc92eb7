#!/usr/bin/env bash
# A join excludes one member, which then runs again, and a second member dies for good.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

EXPECTED_ERRORS='five/n[26]/log.*(is out of the ring|is excluded)'
seq 20000 | sed 's|.*|item/&\t&|' >"$TMP/items.tsv"

status_has() { grep -qE "$1" <<<"$(kvcli --via n1 status)"; }
health_has() { grep -qE "$1" <<<"$(kvcli --via n1 health 2>&1)"; }
waits_outside() { health_has 'n2 was unreachable, and is excluded' && ! health_has 'node remove'; }

up five
must kvcli load "$TMP/items.tsv"
KVD_ARGS_n6='--lab-hold 50' must cluster add --no-wait
soon "the join begins" 30 status_has '^n6 .* joining'
must cluster kill 2
soon "the join excludes the dead member" 60 status_has '^n2 .* excluded'
soon "health advises starting it" 10 health_has 'Start n2'
must cluster start 2
soon "health stops advising that once it runs" 30 waits_outside
exits "the excluded node does not report a network partition" 5 'n2 was unreachable, and is excluded' kvcli -n "$(addr_of 2)" health
exits "it cannot be removed while it runs" 6 'n2 is running, and is excluded' kvcli --via n1 node remove n2
exits "JSON marks it beside the released word" 0 '"ring":"removed"[^}]*"excluded":true' kvcli --via n1 --json status
soon_exits "the dashboard calls it excluded" 0 'excluded +[0-9.]+%' kvcli top --once

must cluster kill 4
soon "the join is undone, and the excluded member returns" 60 status_has '^n2 .* alive +normal'
check "a log gives the reason" grep -q 'event=change_undone change="join n6.* down=n4 .*stayed down' "$DIR"/n?/log
lacks "the excluded node has not blamed the addresses" event=alone cat "$(log_of 2)"
soon "the joiner says why it exits" 30 grep -q 'its join was undone' "$(log_of 6)"
soon_exits "every key has a majority" 0 '^20000 equal' kvcli check --strict "$TMP/items.tsv"
done_testing
