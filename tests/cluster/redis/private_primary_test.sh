#!/usr/bin/env bash
# A client that sends one MSET after the other commits on private primaries. Listings do not show those keys, and backups and a
# killed gateway leave no transaction in part.
# modes: release
# shellcheck disable=SC2154 # lib.sh sets job
# shellcheck disable=SC2317 # The helpers of lib.sh call the functions.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
PAIRS=20

up spare --nodes 1 --replicas 1 --sync none
up series --nodes 3 --sync none

commands() { seq "$1" | awk -v pairs=$PAIRS '{ n = $1 % pairs; print "MSET pair/" n "/a", $1, "pair/" n "/b", $1 }'; }
write_pairs() { commands "$1" | redis-cli -p "$(redis_port 1)"; } # COUNT
write_until_failure() { while commands 100 | redis-cli -e -p "$(redis_port 1)"; do :; done; }
total_of() { for node in 1 2 3; do stat_of $node "$1"; done | add_up; }
equal_pairs() { awk -F'[/\t]' '{ same += value[$2] == $4; value[$2] = $4 } END { print same }'; } # Reads KEY<TAB>VALUE.
restored() (
    use spare
    kvcli restore --replace "$1" >/dev/null && kvcli scan --values
)

equals "200 commands succeed" 200 "$(write_pairs 200 | grep -c '^OK$')"
between "most of them have taken a third lock" 500 "$(total_of locks_acquired)" 700
equals "a scan shows only the client's keys" $((2 * PAIRS)) "$(kvcli scan | wc -l)"
equals "and so does DBSIZE" $((2 * PAIRS)) "$(redis-cli -p "$(redis_port 2)" dbsize)"

start_job write_until_failure >"$TMP/replies" 2>&1
for round in 1 2 3; do
    more 20 "$TMP/replies"
    exits "backup $round is consistent" 0 '"consistent":true' kvcli --json backup "$TMP/backup$round"
    equals "and has only whole transactions" $PAIRS "$(restored "$TMP/backup$round" | equal_pairs)"
    equals "as has a consistent listing" $PAIRS "$(kvcli scan --consistent --values pair/ | equal_pairs)"
done

more 20 "$TMP/replies"
kill -KILL "$(<"$DIR/n1/gate.pid")"
kill "$job" 2>/dev/null
equals "a killed gateway leaves only whole transactions" $PAIRS "$(kvcli scan --consistent --values pair/ | equal_pairs)"

done_testing
