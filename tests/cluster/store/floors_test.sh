#!/usr/bin/env bash
# A strict read is not undone by a rival write on an evicted node. The floors that ensure this outlast a restart, and cost
# plain reads nothing. Full tables refuse no request of an idle node.
# shellcheck source=tests/cluster/lib.sh
. "$(dirname "$0")/../lib.sh"

KEYS=200
at() { kvcli -n "$(addr_of "$1")" --via "$(addr_of "$1")" "${@:2}"; }
mute() { printf "fault drop --from n$1 --to n%s\n" "${@:2}" | kvcli >/dev/null; }
unmute() { printf 'fault clear --to n%s\n' "$@" | kvcli >/dev/null; }
has_row() { [ "$(at "$1" get "$key" --local)" = "$2" ]; }
is_replica() { [[ $(at 1 where "$key" | grep '^homes') == *n$1* ]]; }
is_stable() { at 1 status --json | grep -q '"phase": *"stable"'; }
work() { for i in 1 2 3 4; do stat_of $i replica_rewrites; stat_of $i update_rounds; done | add_up; }
read_all() { [ "$(seq -f "get row-%g $*" $KEYS | kvcli | grep -cx value)" = $KEYS ]; }

reads_are_free() {
    local before
    before=$(work)
    read_all "$@" && [ "$(work)" = "$before" ]
}

# For two seconds after a round, its proposer skips the next prepare, and so accepts a write that no other node hears of. A slow
# machine can miss that period, so the caller tries again with another key.
serial=0
stage_rivals() {
    unmute 1 2 3 4
    cluster wait alive 1 && cluster wait alive 2 || return
    while key=k$((++serial)) && is_replica 4; do :; done
    at 1 add "$key" 100 || return
    mute 1 2 3 4
    at 1 --timeout 150 add "$key" 1
    mute 2 1
    at 2 put "$key" x --if-absent
    mute 2 3 4
    at 2 --timeout 150 add "$key" 10
    has_row 1 101 && has_row 2 110 && has_row 3 100
}

KVD_ARGS='--evict-after=8 --lab-grace=5 --lab-tables=64'
export KVD_ARGS
up floors --nodes 4
seq -f 'put row-%g value' $KEYS | must kvcli
await 30 reads_are_free --strict

await 60 stage_rivals
must cluster kill 2
unmute 1 3 4
await 60 is_replica 4
await 60 is_stable
must kvcli put timer 1 --ttl 6
await 30 exits_so 1 '' kvcli get timer # No doubt that depends on the grace period is left.
must cluster kill 4
must cluster start 4
must kvcli fault delay 300 --from n3 --to n1 # The read prefers n1 and the new replica.
soon_exits "a strict read returns the first of two additions that timed out" 0 '^101$' at 1 get "$key" --strict
unmute 1
must cluster start 2
await 60 is_replica 2
await 60 is_stable
soon_exits "the evicted node does not undo it" 0 '^101$' at 2 get "$key" --strict

before=$(work)
check "plain reads of moved rows cause no round" reads_are_free
soon "strict reads soon cause none either" 60 reads_are_free --strict
between "they have had rows rewritten" 1 $(($(work) - before)) $((20 * KEYS))

equals "rounds that write nothing overflow the table of promises" 1000 \
    "$(seq -f 'EXPIRE absent-%g 60' 1000 | redis-cli -p "$(redis_port 1)" | grep -cx 0)"
equals "another key can be incremented at once" 1 "$(redis-cli -p "$(redis_port 1)" incr other)"

must kvcli replication set 4
must kvcli replication set 3
must cluster kill 4
equals "an MGET right after a change of the factor needs only the new majority" 20 \
    "$({ echo GUREUM.CONSISTENCY STRICT; echo MGET row-{1..20}; } | redis-cli -p "$(redis_port 1)" | grep -cx value)"
done_testing
