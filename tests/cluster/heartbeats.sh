# shellcheck shell=bash
# Two services that renew their keys, and a `kvcli follow --exec` that records each listing. Sourced after lib.sh.
# shellcheck disable=SC2317 # functions are called by name
# shellcheck disable=SC2154 # lib.sh sets $job

# The heartbeat has the default timeout, as a real service does. It ends when its file is removed.
heartbeat() {
    while [ -e "$TMP/alive-$1" ]; do
        "$KV_BIN/kvcli" renew "svc/$1" --ttl 4 || "$KV_BIN/kvcli" put "svc/$1" up --ttl 4
        sleep 0.5
    done >/dev/null 2>&1
}
listed() { [ "$(tail -n 1 "$TMP/listings")" = "$1" ]; }
have_expired() { [ "$(grep '^expired ' "$TMP/events" | sort -u | wc -l)" = 2 ]; }
are_registered() { kvcli renew svc/a svc/b --ttl 4; }

start_services() {
    local name
    for name in a b; do
        touch "$TMP/alive-$name"
        start_job heartbeat "$name"
    done
    start_job kvcli follow svc/ --interval 0 --exec "cut -f1 | xargs >>'$TMP/listings'; echo \$KV_CONSISTENT >'$TMP/consistent'" 2>"$TMP/warnings"
    watchers=("$job")
    start_job kvcli follow svc/ >"$TMP/events" 2>/dev/null
    watchers+=("$job")
    soon "--exec lists both services" 30 listed 'svc/a svc/b'
    await 30 grep -qx 1 "$TMP/consistent" # Otherwise the command would run again with the same input.
    listings=$(lines_of "$TMP/listings")
}

services_expire() {
    soon "both keys expire, because their renewals fail" 30 have_expired
    soon "--exec warns that it keeps them" 30 grep -q 'expired keys stay in the listing' "$TMP/warnings"
}

services_recover() {
    soon "the services register again" 30 are_registered
    lacks "the command did not run during the outage" '' tail -n "+$((listings + 1))" "$TMP/listings"
    rm "$TMP/alive-a"
    soon "a service that dies afterwards is removed" 30 listed svc/b
    rm "$TMP/alive-b"
    soon "and so is the last one" 30 listed ''
    kill "${watchers[@]}"
    wait "${watchers[@]}" 2>/dev/null
}
