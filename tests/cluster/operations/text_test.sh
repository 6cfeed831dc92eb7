#!/usr/bin/env bash
# What people move, pipe and paste: output that does not get out, files as they are saved, keys and values that look like
# something else; what one command prints the next one takes.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
export HOME=$TMP

up text --nodes 1 --replicas 1 --sync none

# ---- output ----

must kvcli put k v
seq -f 'many/%g	value' 30 >"$TMP/many.tsv"
must kvcli load "$TMP/many.tsv"
full() { "$@" >/dev/full; }
for words in dump scan 'get k' status '--json scan' "load $TMP/many.tsv" "check $TMP/many.tsv" help --help --version; do
    # shellcheck disable=SC2086 # words
    exits "kvcli $words on a full disk" 6 'standard output: No space left on device' full kvcli $words
done
exits "a transaction that has written does not exit as if it had not" 4 'No space left' full kvcli txn get k put k v
exits "one that only reads exits like a get" 6 'No space left' full kvcli txn get k
exits "the prompt too" 6 'standard output: No space' bash -c 'echo scan | kvcli >/dev/full'
exits "and the other programs" 6 'kvbench: standard output: No space' full kvbench --version
exits "a standard output that is closed" 6 'standard output: Bad file' bash -c 'kvcli scan >&-'
exits "which who prints nothing does not need" 0 '^$' bash -c 'kvcli put k v >&-'
for words in dump scan '--json scan' help; do
    # shellcheck disable=SC2086 # words
    equals "kvcli $words | head ends quietly" '' "$( (kvcli $words | head -n 1 >/dev/null) 2>&1)"
done
exits "--failed on a full disk" 6 '/dev/full: not all' bash -c 'printf "%05000d\\tx\\n" 0 | kvcli load - --failed /dev/full'

# ---- keys ----

put_odd_keys() {
    local key
    for key in $'tab\there' $'two\nlines' $'end\n' 'back\slash\n' "it's" ' space ' '구름' $'\e[31m' $'\377' -V --json -5 "\$'x'"; do
        kvcli put -- "$key" "$key" || return
    done
    printf 'a\tb\0c' | kvcli put "\$'a\\x00NUL'" -
}
odd_keys() { kvcli scan | grep -vE '^(k|many/.*)$'; }
delete_lines() { while IFS= read -r key; do kvcli del "$key" || return; done; }
must put_odd_keys
equals "every key is one line" 14 "$(odd_keys | wc -l)"
equals "what scan prints get takes" "$(printf 'a\tb')c" "$(kvcli get "$(kvcli scan | grep NUL)" | tr -d '\0')"
equals "and the prompt" $'two\nlines' "$(echo "get \$'two\\nlines'" | kvcli)"
odd_keys >"$TMP/odd"
check "and del" delete_lines <"$TMP/odd"
lacks "then none is left" -vE '^(k|many/.*)$' kvcli scan
must put_odd_keys
kvcli scan -0 | LC_ALL=C grep -zvE '^(k|many/.*)$' | xargs -0 -n 1 kvcli del
lacks "scan -0 is for xargs -0" -vE '^(k|many/.*)$' kvcli scan

# ---- values ----

for value in -5 -Xmx1g -rw-r--r-- -noverify --limit -1e3 '-----BEGIN KEY-----' -0; do
    must kvcli put value "$value"
    equals "$value is a value" "$value" "$(kvcli get value)"
done
exits "put k --help asks what is meant" 2 'Nothing was done.*Usage: .* put KEY' kvcli put k --help
equals "and does nothing" v "$(kvcli get k)"
exits "a clock that goes behind" 0 '' kvcli fault skew -1000
exits "as fault list says" 0 'skew -1000 ms' kvcli fault list
must kvcli fault clear

# ---- files ----

loads() { # TEXT KEY VALUE OPTION...: the file just written gives the key this value
    local text=$1 key=$2 value=$3
    shift 3
    run kvcli load "$TMP/file" "$@"
    if [ "$status" = 0 ]; then equals "$text" "$value" "$(kvcli get "$key")"; else not_ok "$text" "$out" "$err"; fi
}
refuses() { # TEXT PATTERN OPTION...: it says why, and stores nothing
    local text=$1 pattern=$2
    shift 2
    must kvcli del name
    exits "$text" 2 "$pattern" kvcli load "$TMP/file" "$@"
    lacks "... and nothing was stored" '' kvcli scan name
}
lines() { printf 'name\t구름 %s\nport\t5432\n' "$1"; }
lines 1 | sed 's/$/\r/' >"$TMP/file"
loads "line ends of Windows" name '구름 1'
lines 2 | tr '\n' '\r' >"$TMP/file"
loads "of old spreadsheets on a Mac" name '구름 2'
for encoding in UTF-16 UTF-32; do
    lines "$encoding" | iconv -t "$encoding" >"$TMP/file"
    loads "$encoding" port 5432
done
lines 3 | sed '1s/^/\xef\xbb\xbf/' >"$TMP/file"
loads "a byte-order mark" name '구름 3'
lines 4 | iconv -t EUC-KR >"$TMP/file"
refuses "an encoding that nothing names" 'line 1: .*not UTF-8.*--encoding'
loads "and when it is named" name '구름 4' --encoding euc-kr
printf 'name\tC:\\new\\table\n' >"$TMP/file"
loads "backslashes are data" name 'C:\new\table'
loads "a dump of version 0.1" name "$(printf 'C:\new\table')" --format dump
printf 'name\t{"t":"x\\ny"}\n' >"$TMP/file"
loads "JSON as a value" name '{"t":"x\ny"}'
printf 'name\t"say ""hi"""\r\n' >"$TMP/file"
refuses "a spreadsheet's quotes" 'line 1: .*quotes.*--format csv'
loads "without them" name 'say "hi"' --format csv
printf 'key;value\r\nname;"a; b"\r\n' >"$TMP/file.csv"
exits "CSV by its name" 0 '^1 loaded' kvcli load "$TMP/file.csv"
equals "... with its separator" 'a; b' "$(kvcli get name)"
printf 'Names of all,\r\n\r\nkey,value\r\nname, a b \r\nnone,\r\n' >"$TMP/file.csv"
exits "CSV with a title above its heading" 0 '^2 loaded.*line 3 is a header row' kvcli load "$TMP/file.csv"
equals "... keeps the spaces in its fields" ' a b ' "$(kvcli get name)"
lacks "... and an empty one is an empty value" '' kvcli get none
exits "... check agrees" 0 '^2 equal' kvcli check "$TMP/file.csv"
must kvcli put name 'a b'
exits "... and sees a space that is missing" 1 'line 4: name: the stored value differs' kvcli check "$TMP/file.csv"
kvcli --json dump name | sed '1s/^/[/; $!s/$/,/; $s/$/]/' >"$TMP/file.json"
exits "an array of JSON" 0 '^1 loaded' kvcli load "$TMP/file.json"
printf 'name\t1\nno tab\nalso good\t2\n' >"$TMP/file"
refuses "a line that is no record" 'line 2: .*no tab'

printf 'value\tkey\nAnn\tname\nlong\t%05000d\n' 0 >"$TMP/file"
exits "a header row is reported" 6 '1 loaded, 1 failed.*line 1 is a header row' kvcli load "$TMP/file" --failed "$TMP/failed"
equals "... and selects the columns" Ann "$(kvcli get name)"
equals "... also in the file of failed rows" $'sep=\t\nvalue\tkey\nlong\t' "$(tr -d 0 <"$TMP/failed")"
exits "--failed does not overwrite the input" 2 'would overwrite the input' kvcli load "$TMP/failed" --failed "$TMP/failed"
must kvcli put key value
kvcli dump key >"$TMP/file"
must kvcli del key
loads "a dumped row that looks like a header is data" key value
echo '[{"key":"name","flags":7,"value":"aGVsbG8="}]' >"$TMP/file"
loads "an export of Consul" name hello
matches "... with a warning about its flags" 'export of Consul.*flags of 1 key' "$err"
echo '{"header":{"revision":2},"kvs":[{"key":"bmFtZQ==","value":"aGk="}],"more":true}' >"$TMP/file"
exits "an incomplete export of etcd" 3 'incomplete export' kvcli load "$TMP/file"
equals "... is loaded as far as it goes" hi "$(kvcli get name)"
exits "... and marked in JSON" 3 '"status":"failed".*"complete":false' kvcli --json check "$TMP/file"
echo '{"header":{},"kvs":[{"key":"bGVhc2Vk","value":"aGk=","lease":7},{"key":"bmFtZQ==","value":"aGk="}]}' >"$TMP/file"
exits "a key with an etcd lease does not become permanent" 6 '^1 loaded, 1 failed.*leased: .*etcd lease' \
    kvcli load --failed "$TMP/leased" "$TMP/file"
exits "... but is loaded with a TTL" 0 '^1 loaded' kvcli load --ttl 600 "$TMP/leased"
must kvcli del leased
echo '[{"key":"name","flags":"n/a","value":"aGVsbG8="}]' >"$TMP/file"
refuses "flags that are not a number leave a doubt" 'base64.*--format consul'
loads "... unless the format is named, in any letter case" name hello --format Consul
exits "renew refuses a quoted empty prefix" 2 'is empty' kvcli renew --prefix "\$''" --ttl 1

# ---- what dump writes load restores ----

must kvcli put 'session 1' $'two\nlines' --ttl 600
must kvcli put 'session 2' gone --ttl 1
all_bytes() { local i; for i in {0..255}; do printf '%b' "\\x$(printf %02x "$i")"; done; }
all_bytes | kvcli put bytes -
put_odd_keys
rows() { grep -ave '^#gureum' -e 'session 2' "$1" | sed 's/[0-9]\{13\}/time/'; }
for option in -v --json; do
    kvcli $option dump 2>/dev/null >"$TMP/dump"
    kvcli scan -0 | xargs -0 -n 1 kvcli del
    soon "session 2 is over" 5 eval '! kvcli get "session 2"'
    run kvcli load "$TMP/dump"
    matches "what kvcli $option dump wrote is loaded" ' loaded, 0 failed' "$out$err"
    kvcli $option dump 2>/dev/null >"$TMP/again"
    check "and is as it was" cmp <(rows "$TMP/dump") <(rows "$TMP/again")
    left=$(number_of "$(kvcli --json get 'session 1')" ttl_ms)
    between "with the time that it had left" 500000 "$left" 600000
    check "bytes of every kind among it" cmp <(all_bytes) <(kvcli get bytes)
done
equals "plain keys and values are dumped as they are" 'many/7	value' "$(kvcli dump many/7 | sed '1d;$d')"

# ---- settings and lines ----

printf 'get k\r\nput k -\nx\n\ny' | kvcli >"$TMP/out"
equals "commands with line ends of Windows" v "$(cat "$TMP/out")"
equals "and the rest of standard input is a value" $'x\n\ny' "$(kvcli get k)"
for encoding in UTF-8 UTF-16LE UTF-16BE; do
    printf '\xef\xbb\xbf\r\nname = n1\r\nweight = none\r\n' | iconv -f UTF-8 -t $encoding >"$TMP/kvd.conf"
    exits "a settings file of Windows, in $encoding" 2 "^kvd: --weight 'none': expected a number" kvd --config "$TMP/kvd.conf"
done
exits "commands in UTF-16 without its mark" 2 'line 1: .*save the file as UTF-8' kvcli < <(echo get k | iconv -t UTF-16BE)
printf 'users = ${HERE}/users\nhttp = none\n' >"$TMP/gate.conf"
exits "a variable and more is one value" 2 "^kvgate: --http 'none'" env HERE="$TMP" kvgate --config "$TMP/gate.conf"

done_testing
