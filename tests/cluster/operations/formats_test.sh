#!/usr/bin/env bash
# kvcli load reads listings, spreadsheets, JSON objects and .env files, and refuses a file that has two readings.
# The gateway's JSON bodies may be saved in the same ways as files.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

up formats --nodes 1 --replicas 1 --sync none
cd "$TMP" || exit

# ---- listings ----

must kvcli load - <<'JSON'
{"key":"l/heap","value":"-Xmx1g"} {"key":"l/empty","value":""} {"key":"l/two\nlines","value":"a\tb\r\n"}
{"key":"l/bytes","value":{"base64":"AP8n"}} {"key":"l/quoted","value":"$'-x'"} {"key":"l/path","value":"C:\\new"}
JSON
kvcli dump l/ >before
kvcli scan --values l/ >listing
must kvcli put l/heap changed
exits "a listing is recognised" 0 '^6 loaded[^:]*$' kvcli load listing
exits "and loads back unchanged" 0 '^6 equal' kvcli check before
equals "without further keys" 6 "$(kvcli scan l/ | wc -l)"
exits "a dump protects a value that looks like a listing's" 0 '^1 equal[^:]*$' kvcli check <(kvcli dump l/quoted)
for pair in 'name value' 'PORT=1 #fff' 'say "a""b"'; do
    must kvcli put "${pair% *}" "${pair#* }"
    kvcli scan --values "${pair% *}" >doubtful
    exits "a listing of $pair is not taken for another format" 0 '^1 equal' kvcli check doubtful
    must kvcli del "${pair% *}"
done
seq -f 'p/%g	x' 60 | must kvcli load -
kvcli scan p/ | sed 's/$/\tC:\\new\\table/' >paths.tsv
must kvcli load paths.tsv
equals "Windows paths are stored as written, in whatever order" 'C:\new\table' "$(kvcli get p/1)"

# ---- dumps ----

kvcli dump p/ | sed s/^p/q/ >whole
head -n 30 whole >part
exits "a dump that ends early is refused" 2 'line 30: .*cut short.*Nothing was done' kvcli load part
lacks "before anything is stored" '' kvcli scan q/
exits "a pipe stops there" 2 '^29 loaded.*line 30: .*cut short' kvcli load <(cat part)
exits "the advice of that message works" 0 '^29 loaded' kvcli load <(cat part && tail -n 1 whole)
exits "a dump that says it is incomplete" 3 '^60 loaded.*incomplete' kvcli load <(sed 's/end of the/end of an incomplete/' whole)
must kvcli put timed 1 --ttl 600
kvcli dump timed | grep ^timed >filtered
exits "a line with an expiry but no mark is refused" 2 'third column.*--format dump' kvcli load filtered
must kvcli load --format dump filtered
exits "and keeps its TTL as a dump" 0 '"value":"1".*"ttl_ms"' kvcli --json get timed

must redis-cli -p "$(redis_port 1)" hset l/hash field 1
must kvcli counter add m/visits 7
exits "scan says what will not load back" 0 'warning: .*2 of its keys.*kvcli dump' kvcli scan --values
kvcli scan --values l/ >listing 2>/dev/null
exits "a listing does not replace a collection" 6 '^6 loaded, 1 failed.*l/hash: .*was kept' kvcli load listing
equals "which is intact" 1 "$(redis-cli -p "$(redis_port 1)" hget l/hash field)"
exits "plain text replaces it with a warning" 0 'l/hash: a plain value has replaced.*warning: 1 key has lost its type' kvcli load <(kvcli scan --values l/hash 2>/dev/null)

# ---- spreadsheets, JSON and .env ----

printf 'name,value\r\ntimeout,30\r\n' >settings.csv
exits "a usual header is not stored" 0 '^1 loaded.*line 1 is a header row' kvcli load settings.csv
printf 'flag\tstate\towner\r\nsearch\ton\tann\r\n' >flags.tsv
exits "a third column does not join the value" 2 'line 1: .*third column.*Nothing was done' kvcli load flags.tsv
exits "a piped .env file with tabs" 2 '^0 loaded.*--format env' kvcli load - <<<$'PORT=5432\t# database'
printf 'key\tvalue\ncity\t"Seoul\tKorea"\n' >cities.tsv
exits "a spreadsheet's quotes are removed" 0 '^1 loaded' kvcli load cities.tsv
equals "from a cell with a tab" $'Seoul\tKorea' "$(kvcli get city)"
exits "a value in quotes is literal" 0 '^1 loaded[^:]*$' kvcli load <(printf 'a\t"x, y"\n')
equals "and keeps them" '"x, y"' "$(kvcli get a)"
exits "a header below a row is refused" 2 'line 2: a header row.*--format tsv' kvcli load <(printf 'By\tKim\nkey\tvalue\n')
echo '{"version": 1.10, "debug": true, "db": {"port": 1}}' >flat.json
exits "a nested member" 2 '"db" is nested.*Nothing was done' kvcli load flat.json
sed -i 's/, "db.*/}/' flat.json
exits "a flat object" 0 '^2 loaded.*one JSON object' kvcli load flat.json
equals "keeps the text of its values" '1.10 true' "$(kvcli get version) $(kvcli get debug)"
must kvcli load - <<<'{"key":"ZW50cnk=","create_revision":2,"mod_revision":2,"version":1,"value":"aGk="}'
equals "an entry that jq has selected from an export is decoded" hi "$(kvcli get entry)"
must kvcli put entry aGk=
kvcli --json dump entry >encoded.json
exits "a dumped value that resembles base64" 0 '^1 loaded[^:]*$' kvcli load encoded.json
equals "loads unchanged" aGk= "$(kvcli get entry)"
printf 'DEBUG=false\nWORKERS=4\nDEBUG=true\n' >twice.env
must kvcli load twice.env
exits "check compares the last value of a key" 0 '^2 equal, 0 different.*1 record was not counted' kvcli check twice.env
exits "also in a pipe, and far apart" 0 '^2001 equal, 0 different' \
    kvcli check <(echo $'DEBUG\tfalse' && printf 'WORKERS\t4\n%.0s' {1..2000} && echo $'DEBUG\ttrue')
must kvcli put DEBUG false
exits "and does not accept an earlier value" 1 ' 1 different.*line 3: DEBUG' kvcli check twice.env
printf 'A=1\n%05000d=2\n' 0 >long.env
exits "a record that the cluster refuses" 6 '^1 loaded, 1 failed' kvcli load long.env --failed failed
exits "is read again as .env" 0 '^1 loaded' kvcli load <(sed 's/^0*=/B=/' failed)
# shellcheck disable=SC2016 # The variable is data.
printf '%s\n' '# settings' 'export PORT=80 # web' 'URL=http://$HOST/' 'PEM="a\nb"' >.env
exits "a .env file" 0 '^3 loaded[^:]*$' kvcli load .env
equals "is stored without comments, with its variables, and unescaped" $'80 http://$HOST/ a\nb' \
    "$(kvcli get PORT) $(kvcli get URL) $(kvcli get PEM)"
printf 'REDIS0009\xfe\x00\x00\x01k\x01v\xff\0\0\0\0\0\0\0\0' >snapshot
for command in load check import restore; do
    exits "$command names an RDB file" 2 'RDB file.*redis-server .*kvcli import redis://' kvcli $command snapshot
done

# ---- bodies ----

send() { curl -sS --fail-with-body -X "$1" --data-binary @body "127.0.0.1:$(http_port 1)$2"; }
save() { printf '%b%s\r\n' "$mark" "$1" | iconv -f UTF-8 -t "$encoding" >body; }
soon "mergeable keys are available" 30 kvcli set add ready x
for form in 'UTF-8 \xef\xbb\xbf' 'UTF-16LE \xef\xbb\xbf' 'UTF-16BE \xef\xbb\xbf' 'UTF-32LE \xef\xbb\xbf'; do
    encoding=${form% *} mark=${form#* }
    save '{"writes": [{"key": "구름", "value": 1.10, "ttl": 600}], "conditions": [{"key": "debug", "value": true}]}'
    exits "$encoding: a transaction" 0 committed send POST /txn
    save '["구름"]'
    exits "$encoding: a list of keys" 0 '"value":"1.10"' send POST /kv
    check "$encoding: a renewal" send PUT '/renew?ttl=600'
    save '{"add": 2}'
    exits "$encoding: a counter" 0 '"value":2' send PATCH "/counter/c$encoding"
    save '{"add": ["구름", 7]}'
    exits "$encoding: a set" 0 '"added":2' send PATCH "/set/s$encoding"
    must send PUT /kv/raw
    check "$encoding: a value stays byte for byte" cmp body <(curl -s "127.0.0.1:$(http_port 1)/kv/raw")
    save 'put 구름 2'
    exits "$encoding: kvcli txn" 0 '' kvcli txn @body
    equals "$encoding: its value has no line end" 2 "$(kvcli get 구름)"
done
printf '\xff\xfe[\0"\0\0\xdc"\0]\0' >body
exits "damaged UTF-16 is refused" 22 'send it in UTF-8' send POST /kv
echo '["k"]' | iconv -t UTF-16LE >body
exits "and UTF-16 without its mark" 22 'byte-order mark; send it in UTF-8' send POST /kv
echo '{"writes": [{"key": "k", "value": 01}]}' >body
exits "and so is a number that JSON forbids" 22 'not a valid JSON' send POST /txn
done_testing
