#!/usr/bin/env bash
# kvcli follow --exec gives its command only true states, at no cost to renewals, and says so when it cannot.
# modes: release
# shellcheck disable=SC2317 # functions are called by name
# shellcheck disable=SC2016 # the commands expand their own variables
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

nodes_only
up consistent --sync none
cd "$TMP" || exit

# watch_into FILE PREFIX: each run appends its verdict and its distinct values.
watch_into() {
    KV_INCONSISTENT_WHY=inherited start_job kvcli follow "$2" --interval 0 2>"$1.err" \
        --exec 'echo "$KV_CONSISTENT${KV_INCONSISTENT_WHY:+ $KV_INCONSISTENT_WHY}:" $(cut -f2 | sort -u) >>'"$1"
}
last_run() { [[ $(tail -n 1 "$1") =~ ^$2$ ]]; }
total() { kvcli stats n{1..5} --tsv | awk -F'\t' -v name="$1" '$2 == name { print $3 }' | add_up; }
stop_watchers() { kill "${JOBS[@]}"; wait "${JOBS[@]}"; JOBS=(); } 2>/dev/null

# ---- transactions ----

change() { seq -f "put flags/%g $1" 20 | kvcli txn -; }
must change 0
must kvcli fault delay 30
watch_into flags flags/
changes=$(sized 4 20)
for i in $(seq "$changes"); do
    await 30 last_run flags "1: $((i - 1))"
    must change "$i"
done
await 30 last_run flags "1: $changes"
equals "each transaction arrives whole" "$(seq -f '1: %g' 0 "$changes")" "$(grep ^1 flags)"
lacks "no run gets a mixture, unless its listing timed out" -vE '^1|^0 timeout' cat flags
must kvcli fault clear
stop_watchers

# The nodes leave the locks of so large a transaction in place for several seconds.
must kvcli txn put big/a 0 put big/b 0
watch_into big big/
await 30 last_run big '1: 0'
exits "a client dies before it has applied its last write" 4 abandoned \
    kvcli --timeout "$DEADLINE_MS" txn --crash-after writes - < <(printf 'put big/%s 1\n' a b && seq -f 'put other/%g 1' 2100)
await 30 last_run big '1: 1'
equals "its transaction arrives whole too" $'1: 0\n1: 1' "$(cat big)"
stop_watchers

# ---- renewals ----

seq -f $'%g\tup' "$(sized 200 5000)" >services.tsv
must kvcli load services.tsv --prefix svc/ --ttl 600
mapfile -t services < <(sed 's|^|svc/|; s|\t.*||' services.tsv)
renew() { kvcli renew "${services[@]}" --ttl 600; }
keep_renewing() { while [ -e renewing ]; do renew || echo failed >>renewals.err; done; }
all_ran() { for i in $(seq 10); do last_run "svc$i" "$1" || return; done; }
locks=$(total locks_acquired) scans=$(total scan_pages)
touch renewing renewals.err
keep_renewing &
renewer=$!
for i in $(seq 10); do watch_into "svc$i" svc/; done
soon "ten watchers get a true state while the keys are being renewed" 60 all_ran '1: up'
must kvcli put svc/new fresh --ttl 600
soon "and the next state" 60 all_ran '1: fresh up'
rm renewing
wait "$renewer"
lacks "no renewal has failed" '' cat renewals.err
equals "the listings took no lock" "$locks" "$(total locks_acquired)"
check "they count as scans" test "$(total scan_pages)" -gt "$scans"
start_job kvcli follow svc/ --from-now --json >events
await 30 grep -q ready events
scans=$(total scan_pages) runs=$(cat svc? svc10 | wc -l)
for i in 1 2 3; do
    must renew
    await 30 has_lines events $((i * ${#services[@]}))
done
equals "renewals start no listing" "$scans" "$(total scan_pages)"
equals "and no command" "$runs" "$(cat svc? svc10 | wc -l)"
stop_watchers

# ---- fallbacks ----

must kvcli put app/a 1
watch_into app app/
await 30 last_run app '1: 1'
must kvcli counter add app/n 2
soon "with a counter, the command runs from the watch" 30 last_run app '0 wrong_type: 1 2'
must kvcli put app/a 3
soon "and goes on" 30 last_run app '0 wrong_type: 2 3'
equals "kvcli warns once" 1 "$(grep -c 'part of a transaction: .*counter' app.err)"
must kvcli counter del app/n
soon "without the counter, the state is true again" 30 last_run app '1: 3'

# Some partitions have two of their three replicas on these nodes.
must cluster kill 4 5
must cluster wait dead 4 5
await 30 kvcli put app/a 4
soon "without the majorities, the command runs from the watch" 30 last_run app '0 (unavailable|timeout): 4'
must cluster start 4 5
soon "afterwards, it gets the same input as a true state" 60 last_run app '1: 4'
equals "once each" 2 "$(grep -c ': 4$' app)"
equals "kvcli reports the recovery" "kvcli: the command's input is consistent again" "$(grep input app.err | tail -n 1)"
stop_watchers
done_testing
