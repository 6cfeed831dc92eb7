#!/usr/bin/env bash
# What scripts do with locks and registries: conditional renewals, sorted listings, the types in a watch, and deleting a prefix.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up prefix --sync none
redis() { redis-cli -p "$(redis_port 1)" "$@"; }
web() { curl -s --max-time $((20 * PATIENCE)) "localhost:$(http_port 1)$1" "${@:2}"; }
field() { grep -Po "\"$1\":\"?\\K[^\",}]+"; }
await 30 web /readyz -f

# ---- renew ----

old=$(kvcli --json put lease a --ttl 1000 | field stamp)
new=$(kvcli --json put lease b --ttl 1000 | field stamp)
exits "a former holder cannot renew" 5 condition kvcli renew lease --ttl 9000 --if-stamp "$old"
between "and the TTL stays" 1 "$(kvcli --json get lease --strict | field ttl_ms)" 1000000
next=$(kvcli --json renew lease --ttl 5000 --if-stamp "$new" | field stamp)
between "the holder can renew" 4000000 "$(kvcli --json get lease --strict | field ttl_ms)" 5000000
exits "and again with the version that it was given" 0 '^$' kvcli renew lease --ttl 5000 --if-stamp "$next"
exits "an absent key fails the condition" 5 condition kvcli renew absent --ttl 10 --if-stamp "$old"
exits "a condition is for one key" 2 'exactly one key' kvcli renew lease other --ttl 10 --if-stamp "$old"
exits "and not for a prefix" 2 'exactly one key' kvcli renew --prefix lea --ttl 10 --if-stamp "$old"
exits "an empty version is refused" 2 'not a version' kvcli renew lease --ttl 10 --if-stamp ''

renew() { web "/renew?ttl=7000${3:-}" -X PUT -H "$1" -d "$2" -D "$TMP/headers" -o /dev/null -w '%{http_code}'; }
etag() { grep -Poi '^etag: \K"[^"]+"' "$TMP/headers"; }
equals "HTTP refuses a former holder" 412 "$(renew "If-Match: \"$old\"" '["lease"]')"
between "and leaves the TTL" 1 "$(kvcli --json get lease --strict | field ttl_ms)" 5000000
equals "HTTP renews the current version" 200 "$(renew "If-Match: $(etag)" '["lease"]')"
between "for the new TTL" 6000000 "$(kvcli --json get lease --strict | field ttl_ms)" 7000000
equals "any ETag of a list may match" 200 "$(renew "If-Match: \"$old\", $(etag)" '["lease"]')"
equals "If-None-Match excludes a version" 412 "$(renew "If-None-Match: $(etag)" '["lease"]')"
equals "If-Match: * needs the key" '200 412' "$(renew 'If-Match: *' '["lease"]') $(renew 'If-Match: *' '["absent"]')"
equals "an absent key that the condition allows is gone" 404 "$(renew 'If-None-Match: *' '["absent"]')"
equals "a condition needs one key and a valid tag" '400 400 400' \
    "$(renew 'If-Match: *' '["a", "b"]') $(renew 'If-Match: *' '' '&prefix=lea') $(renew "If-Match: $old" '["lease"]')"

# ---- the types in a watch ----

must kvcli put --causal app/cart milk
must kvcli put --causal app/cart eggs
must kvcli put app/db/host h
start_job kvcli --json follow app/ >"$TMP/cli.events"
start_job curl -sN "localhost:$(http_port 1)/follow?prefix=app/" >"$TMP/http.events"
start_job kvcli --json follow app/ --interval 0 --exec "cat >'$TMP/exec.events'"
for watcher in cli http; do await 30 grep -q '"ready"' "$TMP/$watcher.events"; done
must kvcli counter add app/count 3
must kvcli set add app/db/tags x y
must kvcli put app/db/port 5432
has_types() { [ "$(sed -nE 's/.*"key":"([^"]*)"(,"type":("[a-z]*"))?.*/\1\3/p' "$1" | LC_ALL=C sort -u | tr '\n' ' ')" = "$2" ]; }
for watcher in cli http exec; do
    soon "the $watcher watcher gets the types of listed and changed keys" 30 has_types "$TMP/$watcher.events" \
        'app/cart"causal" app/count"counter" app/db/host app/db/port app/db/tags"set" '
done
kill "${JOBS[@]}"

# ---- scan in byte order ----

must kvcli put apple v
must kvcli put app/z v
equals "--sort lists in byte order" 'app/cart app/count app/db/host app/db/port app/db/tags app/z apple' "$(kvcli scan app --sort | xargs)"
equals "--separator lists one level" 'app/cart app/count app/db/ app/z' "$(kvcli scan app/ --separator / | xargs)"
equals "and counts only after the prefix" 'app/ apple' "$(kvcli scan ap --separator / | xargs)"
equals "JSON marks a level" '{"prefix":"app/db/"}' "$(kvcli --json scan app/d --separator /)"
equals "mergeable values keep the order" 'app/cart milk app/cart eggs app/count 3 app/db/ app/z v' "$(kvcli scan app/ --separator / --values | xargs)"
exits "--limit names the next page" 0 $'^app/cart\napp/countkvcli: more follows: --after app/count$' kvcli scan app --sort --limit 2
exits "but not after the last key" 0 $'^app/z\napple$' kvcli scan app --after app/db/tags --limit 2
equals "JSON names it too" '{"prefix":"app/db/"} {"after":"app/db/"}' \
    "$(kvcli --json scan app/ --separator / --after app/count --limit 1 | paste -sd ' ')"
equals "a level is a cursor" app/z "$(kvcli scan app/ --separator / --after app/db/)"
equals "also in reverse" 'app/count app/cart' "$(kvcli scan app/ --separator / --after app/db/ --reverse | xargs)"
equals "--first and --last are inclusive" 'app/count app/db/host' "$(kvcli scan --first app/count --last app/db/host | xargs)"
equals "and keep their meaning in reverse" 'app/db/host h app/count 3' \
    "$(kvcli scan --first app/count --last app/db/host --reverse --values | xargs)"
exits "swapped bounds are refused" 2 'larger than --last' kvcli scan --first b --last a --reverse
for empty in '' "\$''"; do exits "the cursor [$empty] is refused" 2 'empty|1 to 4096 bytes' kvcli scan --after "$empty"; done
for key in "odd/\$HOME *" "odd/it's" "\$'odd/n\\x00l\\n'" odd/z; do must kvcli put "$key" v; done
paged() {
    local more=--sort
    while [ -n "$more" ]; do
        eval "kvcli scan odd/ --limit 1 $more" 2>"$TMP/more"
        more=$(sed 's/^kvcli: more follows: //' "$TMP/more")
    done | head
}
equals "a shell reads every cursor back" "$(kvcli scan odd/ --sort)" "$(paged)"
exits "a sorted scan has no cursor" 2 'cannot be combined' kvcli scan --sort --cursor 0
exits "a separator must not be empty" 2 'must not be empty' kvcli scan --separator ''
seq -f $'app/many/%04g\tv' 3500 >"$TMP/many.tsv"
must kvcli load "$TMP/many.tsv"
check "several pages are sorted with their values" cmp "$TMP/many.tsv" <(kvcli scan app/many/ --sort --values)
check "and in reverse" cmp <(cut -f1 "$TMP/many.tsv" | tac) <(kvcli scan app/many/ --reverse)
exits "a limit may end with a page" 0 'app/many/2000kvcli: more follows: --after app/many/2000$' kvcli scan app/many/ --sort --limit 2000

# ---- scan --consistent ----

equals "a consistent listing is sorted" "$(kvcli scan odd/ --sort)" "$(kvcli scan odd/ --consistent)"
check "and has the values" cmp <(grep many/1 "$TMP/many.tsv") <(kvcli scan app/many/1 --consistent --values)
exits "check reads its JSON" 0 '^4 equal, 0 different[^:]*$' kvcli check <(kvcli --json scan odd/ --consistent --values)
exits "mergeable keys are refused" 6 'wrong_type' kvcli scan app/c --consistent
exits "and so is a part of the prefix" 2 'cannot be combined with --limit' kvcli scan app/ --consistent --limit 2

# ---- del --prefix ----

if command -v redis-cli >/dev/null; then
    must redis eval "for i = 1, 300 do redis.call('rpush', KEYS[1], string.rep('x', 10000)) end" 1 app/list
else
    must kvcli put app/list v
fi
for empty in '' "\$''"; do exits "the empty prefix [$empty] is refused" 2 'empty' kvcli del --prefix "$empty"; done
exits "a missing prefix is refused" 2 'requires an argument' kvcli del --prefix
exits "a key and a prefix are refused" 2 'either a key or --prefix' kvcli del apple --prefix app/
exits "a condition and a prefix are refused" 2 'cannot be combined' kvcli del --prefix app/ --if-stamp "$old"
exits "a pattern deletes nothing" 0 '^0 deleted.*not a pattern' kvcli del --prefix 'app/*'
exits "keys of all types are deleted and counted" 0 '^3507 deleted, 0 failed$' kvcli del --prefix app/
equals "only their neighbour is left" apple "$(kvcli scan app)"
equals "a deleted counter starts from zero" 1 "$(kvcli counter add app/count 1)"
equals "JSON has the count" '{"status":"ok","deleted":1,"failed":0,"complete":true}' "$(kvcli --json del --prefix app/)"

must kvcli load "$TMP/many.tsv" -w 3
matches "a terminal shows the progress" '%.*keys.*1000 deleted' "$(script -qec 'kvcli del --prefix app/many/1' /dev/null </dev/null)"
must cluster kill 5
must cluster wait dead 5
exits "failed deletes fail the command" 3 '^[0-9]+ deleted, [1-9][0-9]* failed.*app/many/2' kvcli del --prefix app/many/2 --strict -w 3
must cluster kill 3 4
must cluster wait dead 3 4
exits "an incomplete scan fails the command" 3 '^0 deleted, 0 failed.*incomplete' kvcli del --prefix none/
exits "and a sorted listing" 3 'incomplete' kvcli scan app/many/3 --sort
exits "a consistent listing prints no key" 3 '^kvcli: unavailable' kvcli scan app/many/3 --consistent
done_testing
