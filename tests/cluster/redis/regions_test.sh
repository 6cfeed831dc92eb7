#!/usr/bin/env bash
# Three regions, about 50 ms apart there and back, and a gate in the first. It prints how long requests take.
# modes: none
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
for program in vde_switch wirefilter python3; do
    command -v "$program" >/dev/null || { skip "three regions" "there is no $program (scripts/deps.sh --regions installs it)"; done_testing; }
done
# shellcheck source-path=SCRIPTDIR source=../nets.sh
. "$(dirname "$0")/../nets.sh"

WAY_MS=10 # to the switch, of each node; the programs add some

endless() { exec ip netns exec "$NET" "$@" <&5; } # these programs end with their input

# lengthen I: what a node says and hears goes through a wire that takes so long.
lengthen() {
    local i=$1 tap
    for tap in "near$i" "far$i"; do ip -n "$NET" tuntap add "$tap" mode tap && ip -n "$NET" link set "$tap" up || return 1; done
    ip -n "$NET" link add "region$i" type bridge && ip -n "$NET" link set "region$i" up &&
        ip -n "$NET" link set "port$i" master "region$i" && ip -n "$NET" link set "near$i" master "region$i" &&
        ip -n "$NET" link set "far$i" master switch || return 1
    start_job endless vde_switch --hub --tap "near$i" --sock "$TMP/wire$i" >"$TMP/hub$i" 2>&1
    within 10 test -e "$TMP/wire$i/ctl" || return 1
    start_job endless wirefilter -v "$TMP/wire$i:tap://far$i" -d "$WAY_MS" >"$TMP/wire$i.log" 2>&1
}

mkfifo "$TMP/silence"
exec 5<>"$TMP/silence"
for i in 1 2 3; do
    move "$i" 1
    lengthen "$i" 2>"$TMP/why" || { skip "three regions" "this machine does not let us delay packets: $(head -n 1 "$TMP/why")"; done_testing; }
done
for i in 1 2 3; do launch "$i" --initial "n1=$(at 1),n2=$(at 2),n3=$(at 3)"; done
soon "three nodes in three regions meet" 30 all_meet 3
start_job ip netns exec "$NET-1" kvgate --nodes "$(at 1),$(at 2),$(at 3)" --redis 7700 --timeout "$DEADLINE_MS" >"$TMP/gate" 2>&1
within 10 grep -q event=listening "$TMP/gate" || die "the gate starts" "$(cat "$TMP/gate")"

run ip netns exec "$NET-1" python3 "$TOP/tests/gate/regions.py" 7700 n1
equals "requests of all kinds are answered" "0 " "$status $err"
note "$out"
end TERM 1 2 3
done_testing
