#!/usr/bin/env bash
# Data centres in a local cluster: the emulated links of cluster.sh, and what health, the metrics and the page's view report.
# modes: asan
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

refuses() { exits "up ${*:2} is refused" 2 "$1" "$TOP/scripts/cluster.sh" up --dir "$TMP/none" "${@:2}"; }
refuses 'such as eu:3,us:3' --datacenters ''
refuses 'such as eu:3,us:3' --datacenters eu,us
refuses 'us needs at least one node' --datacenters eu:1,us:0
refuses 'eu is named twice' --datacenters eu:1,eu:2
refuses 'looks like the name of a node' --datacenters n1:1
refuses 'at most 99 nodes' --datacenters eu:50,us:50
refuses 'exclude each other' --datacenters eu:1 --nodes 3
refuses 'needs --datacenters' --latency 60
refuses 'from 0 to 1000' --datacenters eu:1 --latency 60ms
refuses 'makes 9 replicas in all' --datacenters a:3,b:3,c:3 --replicas 3
refuses 'too few nodes' --datacenters eu:3,us:1 --replicas 3
refuses 'the factor of us is missing' --datacenters eu:3,us:3 --replicas eu=3
refuses 'does not name ap' --datacenters eu:3 --replicas ap=3
check "a refusal leaves no directory" test ! -e "$TMP/none"

in_eu() { kvcli --datacenter eu "$@"; }
in_us() { kvcli --datacenter us "$@"; }
metric() { curl -fsS "http://localhost:$(http_port 1)/metrics" | grep -E "^gureum_node_datacenter_$1\{.*datacenter=\"$2\".* $3\$"; }

# A busy machine can only make a request slower, so a lower bound is safe.
crosses_the_link() { # TEXT MILLISECONDS KVCLI_ARGUMENT...
    local begin
    begin=$(now_ms)
    must kvcli "${@:3}"
    between "$1" "$2" $(($(now_ms) - begin)) 1000000
}

up sites --datacenters eu:3,us:1 --latency 20 --sync none --local-quorum
soon_exits "health describes each data centre" 0 'every key has 4 replicas.*
eu: 3 of 3 nodes up, 3 replicas; local quorums tolerate 1 failure; up to date
us: 1 of 1 node up, 1 replica; local quorums tolerate no failure; up to date
global quorums \(3 of 4 replicas\) do not survive the loss of eu$' kvcli health
check "the metrics have the failures that a data centre tolerates" metric failures_tolerated eu 1
check "and whether it is dispensable" metric dispensable us 1
exits "a node may stop" 0 'n1 can be stopped: every' kvcli health --ok-to-stop n1
exits "a dispensable data centre may stop, with a warning" 0 'Warning: .* no local quorum in us' kvcli health --ok-to-stop us
exits "the other one may not" 5 'eu cannot be stopped' kvcli health --ok-to-stop eu
exits "an unknown name lists the data centres" 2 'nor a data centre \(eu, us\)' cluster partition eu/mars
exits "add needs a data centre" 2 'one of eu, us' cluster add

must cluster latency 100
crosses_the_link "a client in eu is delayed by a node in us" 390 --datacenter eu -n "$(addr_of 4)" --via "$(addr_of 4)" status
must cluster latency 20

must cluster partition eu/us
exits "status reports the cut, and no other fault" 0 'partitioned: eu . us; [a-z0-9 ]*.next: [^:]*: .* heal' cluster status
exits "a client does not reach the other data centre" 7 no_node kvcli --datacenter us -n "$(addr_of 1)" --timeout 300 status
check "each side accepts local writes" in_eu --local-quorum put key eu
check "also through its gateway" curl -fsS -X PUT -d us "http://localhost:$(http_port 4)/kv/key"
soon_exits "health reports the lost data centre as one fact" 5 '^data centre us is unreachable.*
eu: 3 of 3 nodes up, 3 replicas; local quorums tolerate 1 failure; lag unknown
us: 1 node, 1 replica; unreachable from n[123]; [0-9]+ m?s behind. Its nodes are not evicted' in_eu health
soon_exits "the minority knows that global quorums fail" 5 'are unavailable: conditional writes' in_us health
soon_exits "a plan to retire an unreachable data centre warns" 0 "cannot begin now: 1 member of data centre 'us' .* add --dead" \
    in_eu datacenter retire us --plan
for dead in '' --dead; do
    soon_exits "without a majority, retire $dead points to the recovery" 3 'only 1 of 4 members .* even with --dead.* recover --plan' \
        in_us datacenter retire eu $dead
done
soon_exits "the gateway's status has the same facts" 0 '"name":"us","nodes":1,"nodes_up":0,"unreachable":true' \
    curl -fsS "http://localhost:$(http_port 1)/status"
soon "and so have the metrics" 30 metric nodes_up us 0
soon_exits "the page's view has the cut, and each side's own margin" 0 'tolerate no failure.*"cut_sites":"eu/us","latency_ms":20' \
    curl -fsS "http://localhost:$(($(http_port 1) - 1))/view"

must cluster heal
soon_exits "both data centres catch up" 0 'eu: .*up to date.*us: .*up to date' kvcli health
soon_exits "and the later write wins in eu" 0 '^us$' in_eu --local-quorum get key

if [ -n "${KV_LONG:-}" ]; then
    must cluster add --datacenter ap --nodes 2
    soon_exits "a new data centre is empty" 0 'ap: 2 of 2 nodes up, 0 replicas; requests there use global quorums' kvcli health
    must cluster latency 100
    new=127.0.0.1:$(($(http_port 1) - 300 + 4))
    must cluster stop 5
    must cluster start 5
    crosses_the_link "and is as distant as the others, also after a restart" 390 --datacenter eu -n "$new" --via "$new" status
    must cluster latency 20
    must cluster kill ap
    must cluster wait dead ap
    must cluster start ap
    must kvcli datacenter add ap=1
    must kvcli datacenter rename ap asia
    exits "the script follows a renaming" 0 'eu,us \| asia' cluster partition eu,us/asia
    must cluster heal
    must cluster wait alive asia
    exits "a data centre is retired" 0 'retire asia: done' cluster remove asia
fi
done_testing
