#!/usr/bin/env bash
# Paged collections as libkv, HTTP and kvcli see them.
# modes: asan
# shellcheck disable=SC2154 # lib.sh sets out, err and status
# shellcheck disable=SC2317 # The helpers of lib.sh call the functions.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

VALUES=$KV_BIN/tests/cluster/paged_values
KVD_ARGS='--value-max 1' up paged --nodes 3 --sync none

await 30 kvcli health
tap "$VALUES"
run kvcli --json stats --hot --limit 100
equals "no page is a hot key" '0 0' "$status $(grep -c '"key_size":[0-9][0-9]' <<<"$out")"

# ---- HTTP ----

http() { curl -sS "localhost:$(http_port 1)$1" "${@:2}"; }
await 30 http /kv/c/list -f -o "$TMP/list"
must http /kv/copy -f -X PUT --data-binary "@$TMP/list"
equals "HTTP copies a collection by its bytes" "$(seq -f %030.0f 0 99)" "$(kvcli get copy | grep -oE '[0-9]{30}')"
matches "a larger one has a clear error" 'read it with Redis commands.*413$' "$(http /kv/c/huge -w '%{http_code}')"
matches "a condition on it fails as usual" '412$' "$(http /kv/c/huge -X PUT -H 'If-None-Match: *' -d x -w '%{http_code}')"
exits "also in kvcli" 5 condition kvcli put c/huge x --if-absent
matches "all can be renewed" '"renewed":4' "$(http '/renew?prefix=c/&ttl=3600' -X PUT)"

ENTRIES='c/hole status corrupt c/huge status too_large c/list value [ c/plain value text'
entries() { grep -oE 'c/[a-z]+","[a-z]+":(\[|"[a-z_]+)' | tr -s '",:' ' ' | sort -u | xargs; }
equals "a listing has a value or a status for each key" "$ENTRIES" "$(http '/kv?prefix=c/&values=1' | entries)"
start_job curl -sSN "localhost:$(http_port 1)/follow?prefix=c/" >"$TMP/events"
await 30 grep -q '"ready"' "$TMP/events"
kill "$job"
equals "so has a watch" "$ENTRIES" "$(entries <"$TMP/events")"

# ---- kvcli ----

equals "kvcli lists the keys" 'c/hole c/huge c/list c/plain' "$(kvcli scan c/ | sort | xargs)"
start_job kvcli follow c/ >"$TMP/cli.events"
await 30 has_lines "$TMP/cli.events" 4
check "it sets a TTL" kvcli expire c/list 100
equals "which leaves the collection whole" "$(kvcli get copy)" "$(kvcli get c/list)"
must "$VALUES" store
check "it replaces and deletes collections" kvcli txn put c/hole x del c/huge
soon "its watch goes on" 30 grep -q 'deleted c/huge' "$TMP/cli.events"
kill "$job"
lacks "and shows no page" -v '^[a-z]* c/[a-z]*$' cat "$TMP/cli.events"

done_testing
