#!/usr/bin/env bash
# cluster.sh heal returns when the running nodes reach each other again, and its wait is bounded.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

nodes_only
up heal
seen_alive_by() { kvcli --via "n$1" status --tsv | awk -F'\t' '$5 == "alive" { print $1 }' | sort | xargs; }

must cluster partition 1/2,3,4,5
must cluster wait dead 1 2 3
must cluster kill 4
must cluster pause 5
exits "heal waits neither for a dead node nor for a paused one" 0 'is healed.*n5 is paused' cluster heal
for i in 1 2 3; do matches "n$i has noticed the healing" '^n1 n2 n3' "$(seen_alive_by "$i")"; done

must kvcli fault drop --percent 100 --to n1
must cluster wait dead 1
exits "the wait ends although another fault keeps the nodes apart" 0 'after 1 s, some running nodes.*kvcli fault clear' \
    cluster heal --timeout 1
must cluster resume 5
done_testing
