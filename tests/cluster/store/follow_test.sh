#!/usr/bin/env bash
# Who follows is told of changes, and knows in the end what a scan shows, while nodes are killed, stopped and cut off.
#
#   KV_LONG=1    for ten minutes, with up to 5,000 changes a second, and in the end of each key the same version
# shellcheck disable=SC2317 # functions are called by name
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up follow

says() { [ "$(grep -cE "$1" "$2")" -ge "${3:-1}" ]; }

# The keys that are there, as the lines say.
known() { awk '{ if ($1 == "put") there[$2] = 1; else delete there[$2] } END { for (key in there) print key }' "$1" | sort; }
scanned() { kvcli scan "$1" | sort; }
knows_all() { diff <(known "$1") <(scanned "$2"); }

# The same with the version of each key, of lines in JSON. There may be millions: a pattern of sed takes a minute for them.
known_versions() {
    awk -F'"' '$6 == "key" { if ($4 == "put") there[$8] = $(NF - ($(NF - 1) == "ttl_ms" ? 3 : 1)); else delete there[$8] }
        END { for (key in there) print key, there[key] }' "$1" | sort
}
scanned_versions() { kvcli scan --json | sed -E 's/^\{"key":"([^"]*)".*"stamp":"([^"]*)".*/\1 \2/' | sort; }
knows_versions() { diff <(known_versions "$1") <(scanned_versions); }

# ---- what users type ----

must kvcli put fruit/apple red
must kvcli put stone/flint grey
start_job kvcli follow fruit/ >"$TMP/fruit" 2>"$TMP/fruit.err"
fruit=$job
start_job kvcli follow fruit/ --from-now --json >"$TMP/new" 2>"$TMP/new.err"
soon "what there is comes first" 10 says '^put fruit/apple$' "$TMP/fruit"
soon "a program is told that this was all" 10 says '^{"event":"ready"}$' "$TMP/new"
must kvcli put fruit/pear green
soon "a put is told" 5 says '^put fruit/pear$' "$TMP/fruit"
soon "with its value, for programs" 5 says '"put","key":"fruit/pear","value":"green","stamp":"[0-9a-f-]{33}"' "$TMP/new"
must kvcli del fruit/apple
soon "and a delete" 5 says '^deleted fruit/apple$' "$TMP/fruit"
must kvcli put fruit/plum blue --ttl 1000
soon "and what has a time to live" 5 says '^put fruit/plum$' "$TMP/fruit"
must kvcli expire fruit/plum 1
soon "and that it has passed" 10 says '^expired fruit/plum$' "$TMP/fruit"
equals "of other keys nothing" 0 "$(grep -c stone "$TMP/fruit")"
equals "nor of what was there, from now on" 0 "$(grep -c '"put","key":"fruit/apple"' "$TMP/new")"
kill "$fruit"
wait "$fruit"
equals "it ends when told to" 143 $?
# On a busy machine a node may be thought dead for a while.
lacks "without a complaint" '' grep -vE '^kvcli: (warning: the watch may be out of date|the watch is up to date again)' "$TMP/fruit.err"
exits "a reader that has enough ends it too" 0 '^put fruit/p' bash -c 'kvcli follow fruit/ | head -n 1'

# ---- other clients ----

python=$(for p in python3 /usr/bin/python3; do "$p" -c 'import redis' 2>/dev/null && echo "$p" && break; done)
if [ -n "$python" ]; then tap "$python" "$TOP/tests/gate/notify.py" "$(redis_port 2)"; else skip "keyspace notifications" "no python3-redis"; fi

node=${KV_BIN%/*}/node
if [ -e "$node/node_modules/ioredis" ]; then
    cp "$TOP"/tests/gate/{notify,cache,browser,follow}.mjs "$TMP/"
    ln -s "$node/node_modules" "$TMP/node_modules"
    tap node "$TMP/notify.mjs" "$(redis_port 3)"
    for slow in n1 n2; do must kvcli fault slow-disk 150 --to "$slow"; done # their copies come late
    tap node "$TMP/cache.mjs" "$(redis_port 4)" "$(redis_port 5)"
    must kvcli fault clear
fi

# The page has a gate of its own, which is killed.
browser=$(command -v chromium || command -v chromium-browser)
if [ -n "$browser" ] && [ -e "$node/node_modules/playwright-core" ]; then
    at=$(($(http_port 1) + 50))
    tap node "$TMP/follow.mjs" "$browser" "http://localhost:$at/" follow kvgate --http "$at" --nodes "$KV_NODES"
else
    skip "EventSource, in a browser" "no chromium, or no playwright-core; scripts/deps.sh --web installs them"
fi

# ---- while nodes fail ----

minutes=0 as=() changes=(--workload a --records 500 --clients 8 --rate 600) same=(knows_all "$TMP/all" '')
[ -z "${KV_LONG:-}" ] || minutes=10 as=(--json) changes=(--records 20000 --clients 50 --rate 5000 --value-size 8 --workload put) same=(knows_versions "$TMP/all")
start_job kvcli follow "${as[@]}" >"$TMP/all" 2>"$TMP/all.err"
start_job kvbench "${changes[@]}" --duration 3600 --json >/dev/null 2>&1
load=$job
churn() {
    local i
    for ((i = 0; ; i++)); do
        kvcli put "item/$((i % 20))" "$i" --ttl $((i % 3 + 1))
        kvcli del "item/$((i * 7 % 20))"
        sleep 0.1
    done 2>/dev/null
}
start_job churn >/dev/null
churning=$job
# By its size: there may be millions of lines, and to count them all the time would slow down the load.
has_bytes() { [ "$(stat -c %s "$1")" -ge "$2" ]; }
grown() { soon "$1: changes are told" 30 has_bytes "$TMP/all" $(($(stat -c %s "$TMP/all") + 5000)); }
grown "all live"
SECONDS=0
while_nodes_fail grown
while [ "$SECONDS" -lt $((minutes * 60)) ]; do while_nodes_fail grown; done
note "$(lines_of "$TMP/all") changes told, $(($(lines_of "$TMP/all") / (SECONDS + 1))) a second"
kill "$load" "$churning"
wait "$load" "$churning"
soon "in the end who follows knows what a scan shows" 60 "${same[@]}"

done_testing
