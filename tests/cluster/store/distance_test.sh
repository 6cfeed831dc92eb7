#!/usr/bin/env bash
# Nothing fails but time: long round trips, one slow replica, and a wrong clock at a cold start.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
nodes_only

up distance

# ---- long round trips ----

for ms in 60 200; do
    must kvcli fault delay $ms
    for i in 1 2 3; do
        equals "with $((2 * ms)) ms round trips, conditional write $i counts once" "$i" "$(kvcli add "count/$ms" 1 2>&1)"
    done
done
must kvcli fault clear

# ---- a slow replica ----

read -r slow other _ < <(kvcli where note | sed -n 's/^homes *//p')
must kvcli put note old
must kvcli fault delay 400 --from "$slow"
for i in 1 2 3; do
    must kvcli --via "$slow" -w 1 put note "new$i"
    equals "R=3 reads what W=1 wrote at a slow replica" "new$i" "$(kvcli --via "$other" -r 3 get note 2>&1)"
done
must kvcli fault clear

# ---- a cold start, and the first node's clock is a day ahead ----

DAY_MS=86400000
through() { kvcli -n "$(addr_of "$1")" --via "n$1" "${@:2}"; }
alone_serves() { through 1 -w 1 put alone x; }
must kvcli put lease held --ttl 3600
must cluster kill 1 2 3 4 5
KVD_ARGS_n1="--clock-skew $DAY_MS" must cluster start 1
soon "a node that starts alone serves W=1" 30 alone_serves
must cluster start 2 3 4 5
must cluster wait alive 1 2 3 4 5
for i in 1 2 3 4 5; do
    soon_exits "a key with a TTL is there through n$i" 0 '^held$' through "$i" get lease
    soon "n$i takes a put" 15 through "$i" --strict put alone "through n$i"
    equals "which wins over the one before" "through n$i" "$(kvcli --strict get alone 2>&1)"
done
soon_exits "health names the wrong clock" 0 'clock' kvcli health

# ---- two wrong clocks confirm each other, and the cluster time is ahead for good ----

must cluster kill 1 2 3 4 5
KVD_ARGS="--clock-skew $DAY_MS" must cluster start 1 2
soon "two nodes stamp a row a day ahead" 30 through 1 put ahead tomorrow
must cluster kill 1 2
must cluster start 1 2 3 4 5
must cluster wait alive 1 2 3 4 5
for i in 5 4 3 2 1; do
    soon "n$i reports that the cluster time is ahead" 30 grep -q event=cluster_time_ahead "$(log_of "$i")"
    soon "n$i takes a put" 15 through "$i" --strict put ahead "through n$i"
    equals "which wins over the one before" "through n$i" "$(kvcli --strict get ahead 2>&1)"
done
soon_exits "health reports it too" 0 'ahead' kvcli health

done_testing
