#!/usr/bin/env bash
# kvcli txn and POST /txn; what other readers and writers see of a lock; and the locks of a client that has crashed.
# KV_LONG=1 adds the largest rows, and backups under load.
# modes: asan
# shellcheck disable=SC2154 # lib.sh sets out, err and status
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up txn --nodes 3
URL=http://localhost:$(http_port 1)
TAB=$'\t'
post() { curl -sS --max-time $((30 * PATIENCE)) -w '%{http_code}' "$URL/txn" --data-binary "$@"; }

matches "POST /txn refuses If-Match" '400$' "$(post '{"reads":["path"]}' -H 'If-Match: *')"
printf '%s\n' 'put path "C:\temp\"x"' >"$TMP/quoted"
soon_exits "a file of clauses is read" 0 '' kvcli txn "@$TMP/quoted"
equals "double quotes keep a backslash, as in a shell" 'C:\temp"x' "$(kvcli get --strict path)"
must kvcli txn del path
stamp_of() { kvcli --json get "$1" | grep -Po '"stamp":"\K[^"]+'; }
# Prints the values of the keys in one line, with - for an absent key.
values() {
    local key clauses=()
    for key; do clauses+=(get "$key"); done
    kvcli --json txn "${clauses[@]}" | grep -Po '"value":"\K[^"]*|"exists":\Kfalse' | sed s/false/-/ | xargs
}
crash_after() {
    run kvcli txn --crash-after "$@"
    [ "$status" = 4 ] || die "a client abandons its transaction" "exit $status" "$err"
}
total_of() { echo $(($(stat_of 1 "$1") + $(stat_of 2 "$1") + $(stat_of 3 "$1"))); }
no_locks() { [ "$(total_of locks_held)" = 0 ]; }

# ---- kvcli txn ----

soon "transactions are available" 30 kvcli txn put a 100 put b 0
exits "a transaction prints what it read before its writes" 0 "^a${TAB}100\$" \
    kvcli txn if a = 100 if b stamp "$(stamp_of b)" if c absent get a put a 95 put b 105 ttl 1000
exits "a failed condition is named" 5 "the condition 'if b = 0' does not hold: b is 105 " \
    kvcli txn if a present if b = 0 del a del b
exits "and nothing was written" 0 "^a${TAB}95.b${TAB}105kvcli: not found: c\$" kvcli txn get a get b get c
exits "JSON has the TTL" 0 '"outcome":"committed".*"ttl_ms":[0-9]{6}' kvcli --json txn get a get b
printf '%s\n' '# a comment' 'del b' '' "put 'two words' \$'x\\x00y'" >"$TMP/clauses"
exits "the clauses may be in a file" 0 '^$' kvcli txn "@$TMP/clauses"
equals "with any bytes" "x-y" "$(kvcli get 'two words' | tr '\0' -)"
exits "a value may be negative" 0 '^$' kvcli txn put c -5 put d -6
exits "a hundred keys fit" 0 '^$' kvcli txn - < <(printf 'put many/%s 1\n' {1..100})
exits "5,001 writes do not" 6 'at most 5000 writes' kvcli txn - < <(printf 'del many/%s\n' {0..5000})
# shellcheck disable=SC2046 # Each clause is two words.
exits "a command line takes as many clauses as a transaction" 0 'not found: 100$' kvcli txn $(printf 'get %s ' {1..100})
exits "so does a line at the prompt" 0 'not found: 100$' kvcli <<<"txn $(printf 'get %s ' {1..100})"
exits "a set takes any number of members at once" 0 '^300$' kvcli set add long/set {1..300}
printf '\xef\xbb\xbf# debts\rput long/1 -5 \r\n\nput long/300 -0.5\rdel long/2\n' >"$TMP/clauses"
check "a file may mix its line ends" kvcli txn "@$TMP/clauses"
equals "a negative number is printed plainly" $'long/1\t-5' "$(kvcli txn get long/1)"
equals "get takes any number of keys" $'long/1\t-5\nlong/300\t-0.5' "$(kvcli get long/{1..300} 2>/dev/null)"
must kvcli <<<$'del long/1\ndel long/300\nset del long/set'
exits "an error names its line" 2 "line 2: 'put KEY' needs a value" kvcli txn - <<<$'del a\nput b\nput c 1'
exits "empty input is no transaction" 2 'no clauses' kvcli txn - </dev/null
exits "an empty key is refused" 2 'a key must have 1 to' kvcli txn put a 1 put '' 2
exits "so is a value from standard input" 2 'use @FILE' kvcli txn put a -
exits "so is a TTL of 0" 2 "ttl '0'" kvcli txn put a 1 ttl 0
exits "and a second write of a key" 6 'invalid' kvcli txn put a 1 del a
equals "none of them wrote anything" "95 - 1" "$(values a b many/1)"
must kvcli counter add likes 1 -w 3
exits "a counter cannot take part" 6 'wrong_type' kvcli txn put a 1 put likes 1

# ---- POST /txn ----

exits "HTTP commits" 0 '"reads":\[\{"key":"a","exists":true,"value":"95".*"stamps":\["[^"]+","[^"]+"\]\}.200$' post \
    '{"conditions":[{"key":"a","value":"95"}],"reads":["a"],
      "writes":[{"key":"a","delete":true},{"key":{"base64":"/w=="},"value":{"base64":"/gA="},"ttl":1000}]}'
exits "HTTP aborts" 0 '"failed":1,"actual":\{"key":\{"base64":"/w=="\},"exists":true,"value":\{"base64":"/gA="\}.*412$' post \
    '{"conditions":[{"key":"a","exists":false},{"key":{"base64":"/w=="},"exists":false}],"writes":[{"key":"a","value":""}]}'
for body in '' '{}' '{"condition":[],"reads":["a"]}' '{"reads":["a"],"reads":["b"]}' '{"reads":[""]}' '{"reads":[1]}' \
    '{"conditions":[{"key":"a"}]}' '{"conditions":[{"key":"a","stamp":""}]}' '{"writes":[{"key":"a","delete":false}]}' \
    '{"writes":[{"key":"a","value":"1","tll":1}]}' '{"writes":[{"key":"a","value":"1","ttl":0}]}'; do
    exits "HTTP refuses '$body'" 0 '"outcome":"not_applied".*400$' post "$body"
done
exits "a body with too many items is refused" 0 'too many items.*413$' post @- < <(printf '[%.0s' {1..300000})

# ---- collections ----

redis() { redis-cli -p "$(redis_port 1)" "$@" | xargs; }
copies_of() { redis hgetall "$1/hash"; redis lrange "$1/list" 0 -1; redis smembers "$1/set"; redis zrange "$1/zset" 0 -1 withscores; }
redis >/dev/null <<<$'hset c/hash base64 AA==\nrpush c/list b a\nsadd c/set x y\nzadd c/zset 1.5 m'
for type in hash list set zset; do
    run kvcli txn get "c/$type"
    matches "kvcli reports a $type" "c/$type is a $type" "$err"
    must kvcli txn if "c/$type" = "${out#*"$TAB"}" put "text/$type" "${out#*"$TAB"}"
    read=$(post "{\"reads\":[\"c/$type\"]}")
    matches "HTTP reports a $type" "\"type\":\"$type\"" "$read"
    value=$(grep -Po '"value":.*(?=,"stamp")' <<<"$read")
    matches "the value that was read is a condition that holds" '200$' \
        "$(post "{\"conditions\":[{\"key\":\"c/$type\",$value}],\"writes\":[{\"key\":\"json/$type\",$value}]}")"
done
for form in text json; do
    soon_exits "collections that were read as $form can be written back" 0 '^base64 AA==.b a.x y.m 1.5$' copies_of $form
done
exits "a failed condition names the type" 5 'c/list is a list, which is compared by its stored bytes' \
    kvcli txn if c/list = '["b","a"]' del c/list
must kvcli txn put c/json '["b","a"]' put c/at "\$'@file'" put c/header "\$'\\x00gureuml12345678'"
exits "a string that looks like JSON has no type" 0 '"exists":true,"value":"\[\\"b' kvcli --json txn get c/json
for key in c/{json,at,header}; do
    exits "the printed value of $key is the stored one" 0 '^$' kvcli txn if $key = "$(kvcli txn get $key 2>/dev/null | cut -f2)"
done
must kvcli txn - <<<"put c/copy \$'@file' put c/dash \$'-'"
exits "a quoted @ in a clause file is text, not a file" 0 '^@file$' kvcli get c/copy

# ---- readers ----

start_job kvcli follow k/ >"$TMP/events" 2>/dev/null
start_job redis-cli -p "$(redis_port 2)" psubscribe '__keyspace@0__:k/*' >"$TMP/notifications" 2>&1
must kvcli -w 3 put k/old old
must kvcli -w 3 put k/doomed doomed
must kvcli dns import "$TOP/scripts/example.zone"
is_notified() { kvcli put "$1" mark && grep -q "$1" "$TMP/events" && grep -q "$1" "$TMP/notifications"; }
soon "the watchers are ready" 30 is_notified k/begin
VERSION=$(stamp_of k/old)
mapfile -t zone < <(kvcli scan dns/ | sed 's/^/del\n/')

# The verdicts do not depend on whether the sweep discards the locks meanwhile.
listing() { "$@" | grep -v k/begin | sort | xargs; }
crash_after locks put k/old new put k/new new del k/doomed "${zone[@]}"
exits "a get returns the old value and version" 0 "\"value\":\"old\".*$VERSION" kvcli --json get k/old
exits "so does a local get" 0 "\"value\":\"old\".*$VERSION" kvcli --json --via n2 get --local k/old
exits "a locked absent key is absent" 1 '^kvcli: not found: k/new$' kvcli get k/new
exits "a scan has the old keys" 0 '^k/doomed k/old$' listing kvcli scan k/
exits "with their old size and version" 0 "\"size\":3,\"stamp\":\"$VERSION\"" kvcli --json scan k/old
exits "a dump has the old values" 0 '^k/doomed doomed k/old old$' listing eval 'kvcli dump k/ | grep -v ^#'
exits "a session reads the old value" 0 '^old$' kvcli --session "$TMP/session" get k/old
exits "a gateway's direct reads return it" 0 '^(old){12}$' curl -sS "$URL"/kv/k/old{,,,,,,,,,,,}
exits "Redis counts the old keys" 0 '^2$' redis-cli -p "$(redis_port 1)" exists k/old k/new k/doomed
exits "a new watcher lists them" 0 "^k/doomed${TAB}doomed" \
    bash -c 'kvcli follow k/d --exec "cat; kill \$PPID"; true'
equals "a trace shows only that version" "$VERSION" \
    "$(kvcli --json explain get k/old | grep -Po '"stamp":"\K[^"]+' | sort -u)"
exits "where finds the replicas" 0 'homes' kvcli where k/old
soon_exits "DNS answers" 0 '^10\.0\.0\.7$' dig @127.0.0.1 -p $((KV_DNS + 1)) www.example.lab +short
must kvcli backup "$TMP/backup"
exits "a strict get resolves the lock" 0 "\"value\":\"old\".*$VERSION" kvcli --json --strict get k/old
equals "the other keys are as before" "- doomed" "$(values k/new k/doomed)"
exits "a scan shows the same after the locks are discarded" 0 '^k/doomed k/old$' listing kvcli scan k/
must kvcli txn if k/old stamp "$VERSION" put k/old committed put k/new committed del k/doomed
must kvcli del k/begin
is_reported() {
    [ "$(grep -v k/begin "$TMP/events" | tail -n +3 | sort | xargs)" = "deleted k/doomed put k/new put k/old" ] &&
        [ "$(grep -c ':k/new$' "$TMP/notifications")" = 1 ] && grep -A1 ':k/doomed$' "$TMP/notifications" | grep -q del
}
soon "the watchers get one event for each write, and none for a lock" 30 is_reported
must kvcli restore "$TMP/backup" --replace --prefix k/
equals "the backup has the old values" "old doomed committed" "$(values k/old k/doomed k/new)"

# ---- writers ----

crash_after locks put w/1 txn put w/2 txn put w/3 txn put w/4 txn
must kvcli --strict put w/2 plain
must kvcli --strict del w/3
soon "a causal put succeeds once the lock is gone" 30 kvcli put --causal w/4 sibling
equals "plain writes follow an aborted transaction" "- plain - sibling" "$(values w/1 w/2 w/3) $(kvcli get w/4)"
must kvcli txn if w/2 = plain put w/1 txn
must kvcli put --causal w/2 other
exits "a causal put keeps the visible value as a sibling" 0 '^(plain.other|other.plain)' kvcli get w/2

# Puts reach only n3, and the other replicas then lock the keys without seeing them. There are so many keys that the watcher
# watches some of them on n3.
must kvcli -w 3 load - < <(printf 'late/%s\told\n' {10..39})
start_job kvcli --json follow late/ >"$TMP/late" 2>/dev/null
within 30 has_lines "$TMP/late" 30 || die "the watcher starts"
must cluster partition 3/1,2
must kvcli --via n3 -w 1 load - < <(printf 'late/%s\tlate\n' {10..39})
must kvcli --session "$TMP/session" --via n3 -w 1 put late/10 late
within 30 grep -q '"value":"late"' "$TMP/late" || die "the watcher reports a put on n3"
exits "a transaction locks the keys, and is then aborted" 5 'if other present' \
    kvcli --via n1 txn - < <(printf 'del late/%s\n' {10..39}; echo if other present)
must cluster heal
has_converged() { kvcli -r 3 get late/{10..39} && [ "$(kvcli --via n3 get --local late/{10..39} | cut -f2 | sort -u)" = late ]; }
soon "late puts survive the discarded locks" 30 has_converged
last_events() { grep -Po '"key":"\K[^"]+","value":"[^"]+' "$TMP/late" | tac | sort -s -u -t'"' -k1,1 | sed 's/.*"//' | uniq -c | xargs; }
soon_exits "the watcher ends with the values that survived" 0 '^30 late$' last_events
soon_exits "and the session can still read its key" 0 '^late$' kvcli --session "$TMP/session" get late/10

# ---- crashed clients ----

STEPS=(first-lock locks commit writes)
declare -A EXPECTED=([first-lock]='old old' [locks]='old old' [commit]='new new' [writes]='new new')
crash_at_each_step() {
    for step in "${STEPS[@]}"; do must kvcli txn put "$1/$step/1" old put "$1/$step/2" old; done
    for step in "${STEPS[@]}"; do crash_after "$step" put "$1/$step/1" new put "$1/$step/2" new; done
}
crash_at_each_step read
for step in "${STEPS[@]}"; do
    equals "a reader resolves a crash after $step" "${EXPECTED[$step]}" "$(values "read/$step/"{1,2})"
done

shows_locks() {
    crash_after locks put measured/1 1 put measured/2 2
    [ "$(total_of locks_held)" -ge 4 ] && [ "$(total_of lock_oldest_age_ms)" -gt 0 ]
}
soon "the metrics show locks and their age" 30 shows_locks

must kvcli txn put expiring/1 old ttl 1 put expiring/2 old
crash_after commit put expiring/1 new ttl 1 put expiring/2 new
crash_at_each_step swept
must cluster kill 1 2 3
must cluster start 1 2 3
plain_values() { kvcli get "$@" | cut -f2 | xargs; }
for step in "${STEPS[@]}"; do
    soon_exits "after a restart, the sweep resolves a crash after $step" 0 "^${EXPECTED[$step]}\$" plain_values "swept/$step/"{1,2}
done
soon_exits "a commit survives the expiry of its first key" 0 '^new$' kvcli get expiring/2
soon_exits "which does expire" 1 'not found' kvcli get expiring/1
soon "no lock remains" 30 no_locks
between "the sweeps are counted" 1 "$(total_of locks_swept)" 1000
equals "no lock has an age" 0 "$(total_of lock_oldest_age_ms)"

[ -n "${KV_LONG:-}" ] || done_testing

# ---- the largest rows ----

head -c $((8 << 20)) /dev/urandom >"$TMP/large1"
head -c $((8 << 20)) /dev/urandom >"$TMP/large2"
must kvcli txn put large/1 "@$TMP/large1" put large/2 "@$TMP/large1"
must cluster stop 3
crash_after commit put large/1 "@$TMP/large2" put large/2 "@$TMP/large2"
must cluster start 3
has_large() { kvcli --via n3 get --local "$1" | cmp - "$TMP/large2"; }
for key in large/{1,2}; do soon "a lock with two values of 8 MiB is resolved and replicated" 60 has_large "$key"; done

head -c $((8 << 20)) /dev/zero >"$TMP/zeros"
for key in huge/{1..9}; do must kvcli txn put "$key" "@$TMP/zeros"; done
exits "a transaction reads at most 64 MiB" 6 'limit of 64 MiB' kvcli txn - < <(printf 'get huge/%s\n' {1..9})
exits "a larger EXEC is refused, and does not run command by command" 0 'OVERLOADED .*64 MiB' \
    redis < <(echo multi; printf 'strlen huge/%s\n' {1..9}; echo exec)
exits "a strict EXISTS still counts such keys" 0 'strict 9$' redis < <(echo gureum.consistency strict; echo exists huge/{1..9})

# ---- a backup under load ----

must kvcli txn put bank/1 0 put bank/2 0
transfer_for_ever() {
    for ((i = 1; ; i++)); do
        kvcli txn put bank/1 "-$i" put bank/2 "$i"
        kvcli txn if bank/2 absent put bank/1 uncommitted put bank/2 uncommitted
    done
}
start_job transfer_for_ever 2>/dev/null
for i in {1..5}; do must kvcli backup "$TMP/load$i"; done
kill "$job"
for i in {1..5}; do
    must kvcli restore "$TMP/load$i" --replace --prefix bank/
    matches "a backup under load has a committed value of each key" '^-?[0-9]+ [0-9]+$' "$(values bank/1 bank/2)"
done
done_testing
