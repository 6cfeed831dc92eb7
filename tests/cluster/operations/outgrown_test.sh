#!/usr/bin/env bash
# A cluster that grows beyond its even replication factor compares its replicas, and half of them then make a scan complete.
# shellcheck disable=SC2317 # The helpers of lib.sh call the functions.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up outgrown --nodes 2 --replicas 2
must kvcli --strict load <(seq 200 | sed 's|.*|key/&\tvalue|')
must cluster add
use outgrown

is_at_rest() {
    local records
    records=$(kvcli --via "$1" status --records) && ! grep -q '^change' <<<"$records"
}
for node in n1 n2 n3; do soon "$node sees the ring changes end" 120 is_at_rest "$node"; done
check "an old member, which gains nothing by the join, has read the other replicas" grep -q event=takeover_whole "$DIR/n1/log"

must cluster kill 1
must cluster wait dead 1
run kvcli scan key/
equals "a scan without that member is complete" "0 200" "$status $(wc -l <<<"$out")"
done_testing
