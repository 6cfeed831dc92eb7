#!/usr/bin/env bash
# Nodes and clients of 0.4.0 work beside today's. Writes become ordered with the last upgraded member, and the first
# conditional write after that keeps 0.4.0 out.
# modes: none
# shellcheck disable=SC2154 # lib.sh sets out, err and status
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../release.sh
. "$(dirname "$0")/../release.sh"

use_release "the upgrade to ordered writes" bbbcb717 kvd kvcli

old() { "$OLD/kvcli" --timeout "$DEADLINE_MS" "$@"; }
support_is() { [ "$(stat_of "$1" ordering_support)" = "$2" ]; }
put_is_ordered() { out=$(kvcli --json put "$@") && [[ $out != *unordered* ]]; }

up ordering --nodes 3
soon "a new cluster orders puts" 30 put_is_ordered plain 1
restart_with "$OLD" 3
for i in 1 2; do soon "a member can still be rolled back, and n$i withdraws the support" 30 support_is "$i" 1; done
must cluster wait alive 3
for i in 1 3; do
    soon_exits "a put through n$i is unordered" 0 '"unordered":true' kvcli --json --via "n$i" -w 3 put "count$i" 10
    soon_exits "a conditional write through n$i works" 0 '^11$' kvcli --via "n$i" add "count$i" 1
    soon_exits "the old node stores its row" 0 '^11$' old --via n3 get --local "count$i"
done
exits "-v reports an unordered put" 0 'the write is unordered' kvcli -v put plain 2
health_warns() { [[ $(kvcli health 2>&1) == *'puts are unordered'*'upgrade n3'* ]]; }
soon "health names the member that keeps puts unordered" 30 health_warns
if command -v redis-cli >/dev/null; then
    mset_falls_back() {
        [ "$(redis-cli -p "$(redis_port 1)" mset a 1 b 2)" = OK ] && grep -q 'not_atomic .*reason=upgrade' "$DIR/n1/gate.log"
    }
    soon "the gateway runs MSET key by key" 30 mset_falls_back
    push() { head -c 600000 /dev/zero | redis-cli -p "$(redis_port 1)" -x rpush jobs; }
    matches "a collection keeps the old limit" '^1 OVERLOADED .*1 MiB.*upgrade all nodes' "$(push) $(push)"
fi
exits "a refused cancellation names the next step" 6 'Upgrade the members' kvcli node cancel n2
must cluster stop 2
soon_exits "health gives advice through the old node" 5 'next: Start n2.*kvcli --via n3 node remove n2' kvcli --via n3 health
must cluster start 2

restart_with "$KV_BIN" 3
for i in 1 2 3; do soon "n$i learns that the last member is upgraded" 30 support_is "$i" 2; done
soon_exits "a conditional write builds on a row of 0.4.0" 0 '^12$' kvcli add count3 1
exits "the old client reads a guarded row" 0 '^12$' old get count3
exits "the old client scans it" 0 count3 old scan count
must old --strict put count3 20
exits "the old client reads its put beside the ballot" 0 '^20$' old --strict get count3
exits "a conditional write builds on that put" 0 '^21$' old add count3 1
soon "a put after a conditional write is ordered" 30 put_is_ordered count3 30

soon "the rows make the upgrade permanent" 30 support_is 2 3
soon_exits "n2 has the last put" 0 '^30$' kvcli --via n2 get --local count3
must cluster stop 2
exits "the old kvd refuses the store" 1 'needs-release-0.5.0' \
    "$OLD/kvd" --name n2 --data "$DIR/n2/data" --listen "$(addr_of 2)"
must cluster start 2
soon_exits "that store is undamaged" 0 '^30$' kvcli --via n2 get --local count3
must cluster down

up outsider --nodes 2
restart_with "$OLD" 2
must cluster stop 2
soon_exits "a recovery gives up a member of 0.4.0" 0 'recover: done' kvcli recover --dead n2
soon "the survivor orders puts" 30 put_is_ordered plain 1
must kvcli add count 1
soon "and keeps 0.4.0 out" 30 support_is 1 3
start_job "$OLD/kvd" --name n2 --data "$DIR/n2/data" --listen "$(addr_of 2)" --cluster "$KV_CLUSTER" 2>"$TMP/outsider.log"
soon_exits "health says to stop that node when it returns" 0 '^every key.*next: n2 is no longer a member.*Stop it.* health$' \
    kvcli --nodes "$(addr_of 2)" --via "$(addr_of 2)" health
done_testing
