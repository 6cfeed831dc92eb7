#!/usr/bin/env bash
# No input is silently ignored: repeated options and lines, redundant fields, and values of a later release.
# modes: release
# shellcheck disable=SC2154 # lib.sh sets job
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up input --nodes 1 --replicas 1 --sync none
certs() { "$TOP/scripts/keys.sh" "$@" --dir "$TMP/keys"; }

# ---- options ----

# These servers lack a required option, so they exit after their warnings.
configured() { printf '%s\n' "${@:2}" >"$TMP/conf" && "$1" --config "$TMP/conf"; }
exits "a repeated list in a file" 2 "only 'c/' counts; to use all values, write crdt_prefix = 'a/,b/,c/'" \
    configured kvgate 'crdt_prefix = a/' 'Crdt-Prefix = "b/"' 'crdt_prefix = c/'
exits "the advised spelling, and a line that is merely doubled" 2 '^kvgate: give --redis' \
    configured kvgate "crdt_prefix = 'a/,b/,c/'" 'idle = 5' 'idle = 5'
exits "two names of one setting" 2 "tls_dir is repeated in .*only 'old' counts; give it only once" \
    configured kvd 'keys = old' 'tls_dir = new'
exits "a switch, in the log's format" 2 '^\{.*"lab is repeated.*false' configured kvd 'lab = yes' 'lab = no' 'log_format = json'
exits "a comment inside a value" 2 'starts a comment in the value of data' configured kvd 'data = /srv//n1'
exits "a space in a list" 2 "--crdt-prefix ' b/' includes the space" configured kvgate 'crdt_prefix = a/, b/'
exits "items that cannot match" 2 "'a/\*' is not a pattern.*' b' includes the space.*'c:80' has no effect" \
    kvgate --crdt-prefix 'a/*' --host 'a, b,c:80'
echo 'idle = 1' >"$TMP/conf"
exits "options that add up or override the file need no warning" 2 '^kvgate: give --redis' \
    kvgate --config "$TMP/conf" --idle 2 --host a --host b --crdt-prefix a --crdt-prefix b --request-max 1
exits "kvd" 2 "write --join '127.0.0.1:1,127.0.0.1:2'.*only '2' counts; give it only once" \
    kvd -j 127.0.0.1:1 --join=127.0.0.1:2 --replicas 3 --replicas 2
exits "kvdns" 2 "write --secondary '127.0.0.1:1,127.0.0.1:2'" kvdns --secondary 127.0.0.1:1 --secondary 127.0.0.1:2 --rate 1
exits "kvbench" 2 "warning: --nodes is repeated" kvbench -n 127.0.0.1:1 -n 127.0.0.1:2 --workload z
exits "kvcli" 0 "^kvcli: warning: --ttl is repeated, and only '900' counts" kvcli put k v --ttl 1 --ttl 900
exits "but a command may override a timeout" 0 '^v$' kvcli get k --timeout 59999
exits "certs" 0 "--prefix is repeated, and only 'b/' counts.*--days is ignored" \
    certs user anna --role read --prefix a/ --prefix b/ --days 3 <<<secret

# ---- long key prefixes ----

uses_whole_prefix() { # NUMBER WORD ARGUMENT...
    local prefix
    printf -v prefix %0200d "$1"
    kvbench "${@:3}" --key-prefix "$prefix" --records 2 --ops 2 --clients 1 --timeout "$DEADLINE_MS" &&
        kvcli scan "$2$prefix" | grep -x "$2${prefix}[01]"
}
check "kvbench uses all of a long key prefix" uses_whole_prefix 1 '' --load
check "also behind a workload's own prefix" uses_whole_prefix 2 sum- --workload add
check "in names" uses_whole_prefix 3 '' names
check "in follow" uses_whole_prefix 4 '' follow
check "and with --redis" uses_whole_prefix 5 '' --load --redis "127.0.0.1:$(redis_port 1)" --redis-wait none
exits "it refuses a longer prefix" 2 'has 201 bytes; the limit is 200' kvbench --load --records 1 --key-prefix "$(printf %0201d 0)"

# ---- files of credentials ----

line=$(cat "$TMP/keys/users")
printf '%s\n' "$line" "${line/:read:/:write:}" >"$TMP/users"
start_job kvgate --http $(($(http_port 1) + 50)) --redis $(($(redis_port 1) + 40)) --users "$TMP/users" 2>"$TMP/gate.log"
soon "a user's second line" 10 grep -q 'user anna has several lines' "$TMP/gate.log"
soon_exits "grants nothing" 0 'lacks permission' curl -s -u anna:secret -X PUT "127.0.0.1:$(($(http_port 1) + 50))/kv/b/1"
printf '%s\n' "$line" "$line" "ben${line#anna}" "ben:admin${line#anna:read}" >"$TMP/users"
soon "a reload reports it too" 10 grep -q 'user ben has several lines' "$TMP/gate.log"
users_file_is() { # STATUS METRIC
    redis-cli -p $(($(redis_port 1) + 40)) --user root --pass secret info | grep "^users_file_status:$1" &&
        curl -s -u root:secret "127.0.0.1:$(($(http_port 1) + 50))/metrics" | grep -x "gureum_gate_users_file_problem $2"
}
hashed=${line#anna:read:b/:}
echo "root:admin::$hashed" >"$TMP/users"
soon "a corrected users file has no problem" 10 users_file_is ok 0
mv "$TMP/users" "$TMP/moved"
check "INFO and the metrics report a missing file" users_file_is unreadable 2
mv "$TMP/moved" "$TMP/users"
echo "root:read::$hashed" >>"$TMP/users"
soon "an appended line that would demote a user" 10 users_file_is user_repeated 1
echo root:read >>"$TMP/users"
soon "and a damaged line" 10 users_file_is unreadable 2
kill "$job"
(umask 077 && printf 'key a { algorithm hmac-sha256; secret "%s"; };\n' AAAA BBBB >"$TMP/tsig")
start_job kvdns --listen $((KV_DNS + 50)) --update-keys "$TMP/tsig" 2>"$TMP/dns.log"
soon "a second TSIG key with the same name" 10 grep -q event=repeated_key "$TMP/dns.log"
kill "$job"

# ---- typed dumps ----

soon "mergeable keys are available" 30 kvcli set add t/set x
must kvcli counter add t/counter 42
must kvcli put t/plain 7
for sibling in old new; do must kvcli put --causal t/causal $sibling; done
kvcli dump --types t/ >"$TMP/typed"
edited() { sed "$2" "$TMP/typed" | kvcli "$1" -; }
exits "a dump equals its source" 0 '^4 equal[^:]*$' kvcli check "$TMP/typed"
exits "an edited value is refused" 2 'value disagrees' edited load 's/"value":"[^"]*"/"value":"7"/'
exits "also by check" 2 'value disagrees' edited check 's/"42"/"100"/'
exits "an edited type" 2 '"type" disagrees' edited load 's/"type":"set"/"type":"plain"/'
exits "a type without its state" 2 'needs the "mergeable_state"' edited load 's/,"mergeable_state.*/}/'
must kvcli put t/counter 42
must kvcli del t/plain
must kvcli counter add t/plain 7
must kvcli put --causal t/causal new --context "$(kvcli --json get t/causal | sed 's/.*"context":"\([^"]*\)".*/\1/')"
exits "check notices changed types and a lost sibling" 1 '^1 equal, 3 different.*siblings differ' kvcli check "$TMP/typed"
must kvcli load "$TMP/typed"
exits "and a load repairs them" 0 '^4 equal' kvcli check "$TMP/typed"
for option in --strict --json; do
    exits "dump $option needs no warning" 0 '' kvcli dump $option t/
    equals "so it prints none" '' "$err"
    cp "$TMP/out" "$TMP/plain$option"
    for key in set counter causal; do must kvcli put t/$key other; done
    exits "load restores that dump" 0 '^4 loaded[^:]*$' kvcli load "$TMP/plain$option"
    exits "with every type and sibling" 0 '^4 equal' kvcli check "$TMP/typed"
    equals "and the counter still counts" 43 "$(kvcli counter add t/counter 1)"
    exits "check compares the state too" 1 '^3 equal, 1 different' kvcli check "$TMP/plain$option"
    exits "a pipe is loaded too" 0 '^4 loaded[^:]*$' kvcli load - < <(cat "$TMP/plain$option")
done
plain=$TMP/plain--strict
equals "the second column is still the value" 42 "$(grep ^t/counter "$plain" | cut -f2)"
exits "an edited value is refused in a plain dump too" 2 'value disagrees' kvcli load <(sed 's/\t42\t/\t43\t/' "$plain")
exits "a state takes no TTL" 6 '^0 loaded, 1 failed' kvcli load --ttl 600 --failed "$TMP/failed" <(grep -e ^# -e ^t/counter "$plain")
exits "the file of failed lines keeps the state" 0 '^1 loaded[^:]*$' kvcli load "$TMP/failed"
for state in '' '!' AAAA; do
    exits "the state '$state' is refused" 2 'third column|state is damaged' kvcli load <(sed "s/\tstate .*/\tstate $state/" "$plain")
done
exits "a dump that ends before a state is refused" 2 '^0 loaded.*cut short' \
    kvcli load <(printf '#gureum-escapes\nt/counter\t42')
exits "none of this has changed a key" 0 '^4 equal' kvcli check "$TMP/typed"
exits "an old dump, which has no states, is loaded and names the keys that lose their type" 0 \
    '^4 loaded.*t/counter: .*plain value.* 3 keys have lost' kvcli load <(cut -f1,2 "$plain")
exits "and no others" 0 '^4 loaded[^:]*$' kvcli load <(cut -f1,2 "$plain")
must kvcli load <(printf 't/plain\t%s\n' first last)
equals "a record does not overtake one whose key is being read" last "$(kvcli get t/plain)"

# ---- further fields ----

for fields in '"ttl":60' '"type":"fruit"' '"expires_ms":0,"ttl_ms":1'; do
    exits "JSON with $fields" 0 '^1 loaded.*further fields, first in line 1' kvcli load - <<<"{\"key\":\"k\",\"value\":\"v\",$fields}"
done
exits "the output of get needs no warning" 0 '^1 loaded[^:]*$' kvcli load <(kvcli --json get k)
printf 'key,value,ttl\nk,v,60\n' | tee "$TMP/wide.csv" | tr , '\t' >"$TMP/wide.tsv"
for format in csv tsv; do
    exits "a third column in $format" 0 '^1 loaded.*further columns, first in line 2' kvcli load "$TMP/wide.$format"
done

# ---- collections that this release cannot read ----

must kvcli load - <<<'{"key":"u/later","value":"\u0000gureum~12345678item"} {"key":"u/damaged","value":"\u0000gureumh12345678item"}'
for key in later damaged; do exits "get prints the $key collection" 0 'item".*warning' kvcli get u/$key; done
exits "so does a listing" 0 'item".*item"' kvcli scan --values u/
start_job kvcli follow u/ --exec cat >"$TMP/listing"
soon "and a watch" 20 grep -q 'item"' "$TMP/listing"
kill "$job"

# ---- backups that may hold part of a transaction ----

must kvcli txn put pair/a 1 put pair/b 1
exits "--require-consistent is still accepted" 0 ' keys in ' kvcli backup --require-consistent "$TMP/good"
exits "an inconsistent backup fails" 3 '"status":"failed".*"complete":true,"consistent":false.*used local quorums.*needs --partial' \
    kvcli --json --local-quorum backup "$TMP/local"
must kvcli txn del pair/a put pair/b 2
exits "and is not restored" 2 'is not consistent.*used local quorums. --partial restores' kvcli restore "$TMP/local"
exits "--require-consistent overrules --partial" 2 'nothing was restored' kvcli restore --partial --require-consistent "$TMP/local"
exits "so the deleted key is still absent" 1 '' kvcli get pair/a
exits "--partial accepts its files" 0 '^1 restored.*may hold part of a transaction' kvcli restore --partial --prefix pair/a "$TMP/local"
must kvcli del pair/a
exits "a restore that mixes two states says so" 0 '"restored":1,.*"differing":1,.*only partly restored' \
    kvcli --json restore --require-consistent --prefix pair/ "$TMP/good"
must kvcli del pair/b
exits "equal keys are no reason for a warning" 0 '^1 restored, 1 already present[^:]*$' kvcli restore --prefix pair/ "$TMP/good"
done_testing
