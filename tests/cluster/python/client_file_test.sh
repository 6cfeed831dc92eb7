#!/usr/bin/env bash
# One client file serves kvcli, kvbench, cron, libkv, Python, redis-cli and curl, as docs/operating/clients.md says, until it is revoked.
# shellcheck disable=SC2317 # The page and `exits` call the functions.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=python.sh
. "$(dirname "$0")/python.sh"
# shellcheck source-path=SCRIPTDIR source=../pages.sh
. "$(dirname "$0")/../pages.sh"

PAGE=$TOP/docs/operating/clients.md
export KV_BIN
cluster_programs kvd kvgate
up secure --nodes 3 --secure
NODE=$(addr_of 1) REDIS=$(redis_port 1) HTTP=$(http_port 1)
gureum() { cluster "$@"; }

# This gateway never hears from a node, because the cluster does not use these ports. It opens its listener after five seconds.
UNHEARD=127.0.0.1:$((HTTP + 8))
must gureum certs client unheard --role write 127.0.0.1
: >"$TMP/no-users"
start_job kvgate --http "$UNHEARD" --nodes "127.0.0.1:$((${NODE##*:} + 8))" --tls-dir "$DIR/keys/unheard" --users "$TMP/no-users" 2>"$TMP/unheard.log"
unheard=$job

exits "grant does not guess the gateways' ports" 2 'no member.*7600.*--ports' gureum grant early --role read --nodes "$KV_NODES"
must gureum certs sync --nodes "$KV_NODES" --ports "${NODE##*:},$REDIS,$HTTP"
LOCAL_ENV=$(cluster env | grep -v '^export PATH=')
unset KV_NODES KV_CLUSTER KV_TLS_DIR KV_KEYS KV_TLS_CRL KV_GATEWAYS KV_TLS_CA KV_PASSWORD_FILE PYTHONPATH

# ---- the page ----

# Two directories stand for the machines kv1 and app1.
mkdir "$TMP"/{kv1,app1}
sudo() { "$@"; }
scp() { local words=("${@/#app1:/$TMP/app1/}"); cp "${words[@]/#kv1:\/usr\/share\/gureum/$TOP}"; }
# Python starts a dozen times, so it skips the launcher of a version manager, and keeps the bytecode of the copied package.
PYTHON=$("$PYTHON" -c 'import sys; print(sys.executable)')
python3() { PYTHONDONTWRITEBYTECODE='' "$PYTHON" "$@"; }

# typed MACHINE TEXT: runs the page's block that contains the text.
typed() {
    local line lines
    mapfile -t lines < <(block_with "$PAGE" "$2" | sed "s/-h kv1 -p 6379/-h 127.0.0.1 -p $REDIS/; s/kv1:8080/127.0.0.1:$HTTP/")
    cd "$TMP/$1" && [ ${#lines[@]} -gt 0 ] || return
    for line in "${lines[@]}"; do HOME=$TMP/$1 eval "$line" || return; done
}

exits "one command grants access" 0 'wrote shop.client' typed kv1 'grant shop '
typed app1 'export KV_CLIENT_FILE' || die "the page names the variable"
exits "kvcli writes and reads" 0 '^paid$' typed app1 'kvcli put'
exits "the prefix applies" 6 not_permitted kvcli put other 1
exits "kvbench uses the file" 0 '"ops":20' kvbench --workload put --key-prefix shop/bench/ --ops 20 --clients 1 --json
exits "Python reads, and does not warn" 0 '^paid$' typed app1 'import gureum'
exits "redis-cli logs in with the password" 0 '^paid$' typed app1 redis-cli
exits "or with the certificate" 0 '^paid$' env -u REDISCLI_AUTH redis-cli -p "$REDIS" --tls --cacert shop.client --cert shop.client --key shop.client get shop/42
exits "curl reads" 0 '^paid$' typed app1 curl

printf '#!/bin/sh\necho the job ran\n' | install /dev/stdin nightly
mapfile -t crontab < <(block_with "$PAGE" '* * *' | sed "s|/srv/shop|$PWD|; s/^0 3 \* \* \* //")
exits "the cron job needs no other variable" 0 '^the job ran$' env -i PATH="$PATH" "${crontab[0]}" sh -c "${crontab[1]}"

block_with "$TOP/docs/reference/c-api.md" kv_connect | sed 's|"greeting", 8|"shop/hello", 10|; s|"visits", 6|"shop/visits", 11|' >app.c
case $KV_MODE in asan) sanitize=-fsanitize=address,undefined ;; tsan) sanitize=-fsanitize=thread ;; *) sanitize='' ;; esac
for library in kv kvkeys; do
    must "${CC:-gcc}" ${sanitize:+"$sanitize"} -I"$TOP/include" -o "app-$library" app.c "$KV_BIN/lib$library.a" -luv -lprotobuf-c -llz4 -lssl -lcrypto -lm
done
exits "the C example uses the file with libkvkeys" 0 'visits = 1' ./app-kvkeys
exits "plain libkv names the library to link" 1 'link the program with libkvkeys' ./app-kv

# ---- files as people save them ----

saved() { (umask 077 && cat >"$1"); }
sed '1s/^/\xef\xbb\xbf/; s/$/\r/' shop.client | saved windows.client
iconv -t UTF-16 shop.client | saved utf16.client
head -n 12 shop.client | saved cut.client
sed '/BEGIN X509 CRL/,$ d' shop.client | saved listless.client
saved empty.client </dev/null
install -m 644 shop.client public.client
python_get() { KV_CLIENT_FILE=$1 python3 -c 'import gureum; print(gureum.connect(timeout=60).get("shop/42").text)'; }
kvcli_get() { KV_CLIENT_FILE=$1 kvcli get shop/42; }
for get in kvcli_get python_get; do
    exits "$get: a BOM and CRLF work" 0 '^paid$' "$get" windows.client
    while read -r file cause; do
        run "$get" "$file"
        matches "$get: $file is refused with the cause" "^[1-9].*$file.*($cause)" "$status $err"
    done <<'CASES'
absent.client : No such file
empty.client not a client file
nightly not a client file
utf16.client UTF-8
cut.client damaged or incomplete.*copy it again
listless.client revocation list
public.client chmod 600
CASES
done

must gureum grant soon --role read --days 5
exits "kvcli warns of the expiry" 0 '^paid.*warning: soon.client expires in [45] days' kvcli_get soon.client
exits "so does Python" 0 "^paid.*Warning: .*soon.client expires at $(sed -n 's/^expires = //p' soon.client)" python_get soon.client

# ---- what overrides the file in Python, and revoked gateways ----

await 30 curl --cacert shop.client "https://$UNHEARD/status"
tap env -u KV_CLIENT_FILE CLUSTER_DIR="$DIR" UNHEARD="$UNHEARD" bash -c "$LOCAL_ENV"$'\nexec "$@"' - "$PYTHON" "$HERE/client_file.py"
kill "$unheard"
wait "$unheard"

# ---- replacing and revoking ----

exits "a second name is granted" 0 'wrote shop2.client' typed kv1 'grant shop2'
exits "the old file still works" 0 '^paid$' kvcli get shop/42
exits "one command revokes it" 0 'revoked' typed kv1 'gureum revoke'
cd "$TMP/app1" || die "there is a folder"
for get in kvcli_get python_get; do
    exits "$get: the new file works" 0 '^paid$' "$get" shop2.client
done
exits "kvcli is refused" 7 revoked kvcli get shop/42
exits "libkv is refused" 1 revoked ./app-kvkeys
exits "Python is refused" 1 NotPermitted python_get shop.client
run typed app1 redis-cli
matches "redis-cli is refused" 'WRONGPASS.*NOAUTH' "$err$out"
exits "curl is refused" 0 not_permitted typed app1 curl
done_testing
