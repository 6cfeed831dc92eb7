#!/usr/bin/env bash
# Measures the share of locks that two deaths among five nodes block, which docs/locks.md states.
# modes: none
# time-limit: 900
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

LOCKS=500
cluster_programs kvd

# taken SECONDS: prints how many of the locks can be taken within that wait.
taken() {
    seq -f 'lock-%g' $LOCKS | xargs -P 16 -I{} sh -c 'kvcli --timeout 2000 lock --wait "$1" "$0" -- echo taken 2>/dev/null; true' {} "$1" | wc -l
}

for replicas in 3 5; do
    up "n$replicas" --replicas $replicas
    must cluster wait alive 1 2 3 4 5
    equals "N = $replicas: all locks work on five nodes" $LOCKS "$(taken $((30 * PATIENCE)))"
    must cluster kill 2 4
    must cluster wait dead 2 4
    blocked=$((LOCKS - $(taken 3)))
    without_majority=$(for i in $(seq $LOCKS); do kvcli where "lock-$i"; done |
        awk -v n=$replicas '$1 == "homes" && 2 * (n - gsub(/ n[24]/, "")) < n' | wc -l)
    equals "N = $replicas: two deaths block exactly the locks without a majority ($blocked of $LOCKS)" "$without_majority" "$blocked"
    if [ $replicas = 3 ]; then least=25 most=35; else least=0 most=0; fi
    between "N = $replicas: the blocked share in percent" $least $((100 * blocked / LOCKS)) $most
    must cluster start 2 4
    equals "N = $replicas: all locks work after the nodes return" $LOCKS "$(taken $((30 * PATIENCE)))"
    must cluster down
done
done_testing
