#!/usr/bin/env bash
# Thirty students type the line of `host --trust-network` at the same moment, and a latecomer follows. The teacher's page then
# shows all 32 names on a projector. KV_PICTURES=DIR keeps the screenshots.
# modes: none
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
NETWORKS=32

# Linux shares one neighbour table among all namespaces, and its default size is too small for 33 of them.
[ "$(cat /proc/sys/net/ipv4/neigh/default/gc_thresh3 2>/dev/null || echo 2048)" -ge 2048 ] ||
    { skip "thirty simultaneous joins" "net.ipv4.neigh.default.gc_thresh3 is below 2048"; done_testing; }
# shellcheck source-path=SCRIPTDIR source=../hosts.sh
. "$(dirname "$0")/../hosts.sh"

NAMES=(anna bartholomew chen-wei dmitri elif fatima gustavo hana ibrahim ji-woo kwame leila mohammed-ali noor oleksandra priya quentin
    rosa sung-min tomasz ulla valentina wolfgang-w ximena yusuf zoe lab-b12-pc-{07,08} DESKTOP-7Q2MW4K students-thinkpad-x1-gen11)

must gureum 1 host --trust-network --name teacher
seq 2000 | awk '{ print "key/" $1 "\t" $1 }' >"$TMP/keys.tsv"
must cli 1 load "$TMP/keys.tsv"
orders=()
for i in "${!NAMES[@]}"; do orders+=("$((i + 2)):join --trust-network 10.213.1.1 --name ${NAMES[i]}"); done
began=$SECONDS
check "${#orders[@]} machines join at once" at_once "${orders[@]}" || exit
note "the joins took $((SECONDS - began)) s"
check "those that had to wait have shown their place in the queue" grep -q 'at position' "$TMP"/at_once.*
exits "a latecomer joins through a student's machine" 0 'the cluster has 32 members' gureum 32 join --trust-network kv7 --name latecomer
soon "the first and the last machine see 32 members" 60 all_see 32 1 32
soon "the cluster is healthy" 120 cli 1 health
exits "no key is lost" 0 '^2000 equal' cli 32 check "$TMP/keys.tsv"

browser=$(command -v chromium || command -v chromium-browser)
node=${KV_BIN%/*}/node
if [ -z "$browser" ] || [ ! -e "$node/node_modules/playwright-core" ]; then
    skip "the page on a projector" "no chromium, or no playwright-core; scripts/deps.sh --web installs them"
else
    cp "$TOP"/tests/gate/{browser,projector}.mjs "$TMP/"
    ln -s "$node/node_modules" "$TMP/node_modules"
    for i in 3 20; do cable "$i" down; done
    await 60 sees 1 30
    tap ip netns exec "$NET" node "$TMP/projector.mjs" "$browser" http://10.213.1.1:8080/ names ${KV_PICTURES:+"$KV_PICTURES"}
    for i in 3 20; do cable "$i" up; done
fi
stop_machines
done_testing
