#!/usr/bin/env bash
# Read-your-writes and monotonic reads on real nodes, with kvcli --session and the HTTP header Gureum-Session.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up session --nodes 3
FILE=$TMP/token
URL=http://localhost:$(http_port 2)
in_session() { kvcli --session "$FILE" --timeout "$DEADLINE_MS" "$@"; }

# http TOKEN CURL_ARGUMENT...: prints the body and the status, and keeps the response's headers.
http() {
    curl -sS --max-time $((10 * PATIENCE)) -D "$TMP/headers" -w ' %{http_code}' -H "Gureum-Session: $1" "${@:2}"
}
next_token() { sed -n 's/^Gureum-Session: \([A-Za-z0-9_-]*\)\r$/\1/p' "$TMP/headers"; }

# ---- the file ----

exits "a missing file begins a session" 0 '' in_session put name old -w 3
equals "the file is private" 600 "$(stat -c %a "$FILE")"
exits "a conditional write is covered" 0 '^5$' in_session add visits 5
exits "so are several keys" 0 'visits.5' in_session get name visits -r 1
exits "R is checked" 6 'above the replication factor' in_session get name -r 5
exits "a scan is refused" 2 'without --session' in_session scan
equals "one command can feed another" old "$(in_session get name | in_session put copy - && in_session get copy)"

must kvcli --session "$TMP/plain" put edited yes
printf '\r\n %s \r\n \r\n' "$(<"$TMP/plain")" | iconv -t UTF-16 >"$TMP/edited"
exits "a file that an editor has saved is read" 0 '^yes$' kvcli --session "$TMP/edited" get edited
head -c 40 "$FILE" >"$TMP/damaged"
exits "a damaged file is refused" 2 'does not hold a valid session token' kvcli --session "$TMP/damaged" put name bad
equals "it is left alone" "$(head -c 40 "$FILE")" "$(cat "$TMP/damaged")"
exits "so is a directory" 2 'cannot use the session file' kvcli --session "$TMP" get name
exits "and an empty name" 2 'must not be empty' kvcli --session '' get name

# ---- a network partition, with all writes on the side of n1 ----

soon "counters are available" 30 kvcli counter add likes 1 -w 3
must cluster partition 1/2,3
must cluster wait dead 1
writers=()
for i in {1..8}; do
    in_session put "parallel/$i" new --via n1 -w 1 &
    writers+=($!)
done
for pid in "${writers[@]}"; do wait "$pid" || die "concurrent processes share the file"; done
must in_session put name new --via n1 -w 1
must in_session del copy --via n1 -w 1
must in_session counter add likes 10 --via n1 -w 1
must kvcli counter add likes 100 --via n2

exits "without a session, the other side has the old value" 0 '^old$' kvcli get name --via n2 -r 1
exits "the session reads its write there" 0 '^new$' in_session get name --via n2 -r 1
exits "and its delete" 1 'not found' in_session get copy --via n2 -r 1
exits "and its addition, although the other side has a later one" 0 '^111$' in_session counter get likes --via n2 -r 1
equals "no process lost its write" 8 "$(in_session get parallel/{1..8} --via n2 -r 1 | grep -c new)"
exits "a local read cannot look elsewhere" 3 'this node does not have' in_session get name --via n2 --local

exits "HTTP takes the same token" 0 '^new 200$' http "$(cat "$FILE")" "$URL/kv/name?via=n2&r=1"
exits "a new session may read the old value" 0 '^old 200$' http new "$URL/kv/name?via=n2&r=1"
exits "and then the new one" 0 '^new 200$' http "$(next_token)" "$URL/kv/name?via=n1&r=1"
READER=$(next_token)
exits "but it never goes back" 0 '^new 200$' http "$READER" "$URL/kv/name?via=n2&r=1"
exits "a write returns a token" 0 '204$' http "$READER" -X PUT -d new "$URL/kv/web?via=n1&w=1"
exits "which finds the write" 0 '^new 200$' http "$(next_token)" "$URL/kv/web?via=n3&r=1"
exits "a damaged token is refused" 0 'unchanged token.*400$' http "${READER}x" "$URL/kv/name"
exits "a listing is refused" 0 'a session does not cover this route.*400$' http "$READER" "$URL/kv?prefix=n"

# ---- the only node with the writes dies ----

must cluster kill 1
exits "the read is an error" 3 'the version of the key that the session has seen' in_session get name -r 1
exits "a missing key is an error too" 3 'session has seen' in_session get parallel/1 -r 1
exits "a conditional write is not applied" 3 'nothing was written' in_session put parallel/1 other --if-absent
exits "HTTP answers 503" 0 'session has seen.*503$' http "$READER" "$URL/kv/name"
exits "other keys still work" 0 '^5$' in_session get visits
must cluster heal
must cluster start 1
soon_exits "the read succeeds when the node is back" 0 '^new$' in_session get name -r 1

# ---- another cluster with the same name ----

up other --nodes 1 --replicas 1
exits "a foreign token is refused" 6 'belongs to another cluster' in_session put name other
exits "nothing was written" 1 'not found' kvcli get name
done_testing
