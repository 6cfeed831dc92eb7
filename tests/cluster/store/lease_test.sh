#!/usr/bin/env bash
# A lease that is renewed in time is never absent, however late its readers are. And an unordered put does not replace a
# conditional write that began half a second later.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up lease
gateways=("$(redis_port 1):$(http_port 1)" "$(redis_port 2):$(http_port 2)")
tap python3 "$TOP/tests/gate/leases.py" paused "$DIR" $((KV_DNS + 2)) "${gateways[@]}"
tap python3 "$TOP/tests/gate/leases.py" slow "${gateways[@]}"

at() { kvcli --nodes "$(addr_of "$1")" --via "$(addr_of "$1")" "${@:2}"; }
has_large_side() { [ "$(kvcli where "$1" | grep '^homes' | grep -o 'n[345]' | wc -l)" -ge 2 ]; }
for number in {1..100}; do ! has_large_side "sum$number" || break; done
key=sum$number
must cluster wait alive 1 2 3 4 5
must cluster partition 1,2/3,4,5
await 30 at 1 put "$key" 0
await 30 at 3 add "$key" 0
must at 3 add "$key" 1 # The key is now on the one-round path.
must at 1 put "$key" 500
sleep 0.5 # The time between the two writes is the subject of the test.
sum=$(at 3 add "$key" 1)
must cluster heal
await 60 no_hints
equals "an addition survives an earlier put on the other side of a network partition" "$sum" "$(kvcli get "$key" --strict -r 3)"
done_testing
