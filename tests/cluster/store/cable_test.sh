#!/usr/bin/env bash
# A host whose cable is pulled refuses no connection and sends no word of goodbye: it is silence, on all connections at
# once. Clients with requests in flight lose nothing by it, whichever home of their keys it is. And no key that was put
# meanwhile is missing when the cable is back.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../nets.sh
. "$(dirname "$0")/../nets.sh"
# shellcheck source-path=SCRIPTDIR source=../compare.sh
. "$(dirname "$0")/../compare.sh"

found_all
start_job ip netns exec "$NET" kvbench -n "$(at 1),$(at 2),$(at 3)" --workload a --records 1000 --load --clients 2 --pipeline 20 --rate 2000 \
    --timeout "$DEADLINE_MS" --duration 300 --history "$TMP/history" --json >"$TMP/bench" 2>&1
load=$job
more 4000 "$TMP/history"
inside kvbench clock >"$TMP/pulled"
ip -n "$NET" link set port5 down
soon "the others see that n5 is gone" 30 all_meet 4
more 4000 "$TMP/history"
ip -n "$NET" link set port5 up
soon "its cable is back, and they meet" 30 all_meet
more 4000 "$TMP/history"
kill -TERM "$load"
wait "$load"
run=$(tail -n 1 "$TMP/bench")
note "$run"
equals "no operation failed" 0 "$(failures_of "$run")"
printf '%s\tpulled\n' "$(<"$TMP/pulled")" >"$TMP/events"
note "$(kvbench timeline --phases --events "$TMP/events" "$TMP/history")"
exits "no acknowledged put is lost" 0 ' acknowledged: 0 lost' inside kvbench -n "$(at 1)" check "$TMP/history"

many_keys 10000
ip -n "$NET" link set port2 down
ip -n "$NET" link set port4 down
soon "the others see that both are gone" 30 sees_alive 1 3
must inside kvcli -n "$(at 1),$(at 3),$(at 5)" --timeout "$DEADLINE_MS" load "$TMP/keys.tsv"
start_job comparing inside kvcli -n "$(at 1),$(at 2),$(at 3),$(at 4),$(at 5)" --timeout "$DEADLINE_MS"
more 1 "$TMP/rounds"
ip -n "$NET" link set port2 up
ip -n "$NET" link set port4 up
soon "two cables are back, and they meet" 60 all_meet
compare "two whose cables were pulled"
end TERM 1 2 3 4 5
done_testing
