#!/usr/bin/env bash
# Commands on many keys spare the locks that are in use, never lower a token, and revive no hold: FLUSHDB, FLUSHALL, del --prefix,
# renew --prefix, restore, load and import.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

command -v redis-cli >/dev/null || { skip "bulk commands and locks" "redis-tools is not installed"; done_testing; }
up spare --nodes 3
cd "$TMP" || die "there is a folder"
BUSY=121
TEXT=$(printf '%080d' 0) # An ordinary value that is as long as a lock.

redis() { redis-cli -p "$(redis_port 1)" "$@"; }
# lock_value STATE TOKEN LEASE_MS
lock_value() { echo "state=$1 token=$2 lease_ms=$3 id=5f0c2a91d3b47e68 holder=web1"; }
field() { kvcli get "$1" | grep -oE "\b$2=[^ ]+" | head -n 1 | cut -d= -f2; }
versions() { for key in l/held l/dead l/hold; do kvcli get --strict --json "$key" | grep -oE '"stamp":"[^"]+"'; done; }
keys() { kvcli scan --sort | xargs; }
free_keys() { must kvcli put l/free "$(lock_value released 7 0)"; must kvcli put l/text "$TEXT"; must kvcli put l/short 1; }
# spares TEXT PATTERN COMMAND...: the command succeeds, says so, and leaves the three locks that are in use untouched.
spares() {
    exits "$1 reports what it did" 0 "${@:2}"
    equals "$1 has not written to a lock in use" "$untouched" "$(versions)"
}

# ---- a backup of free locks, and one of other values with the same names ----

for key in l/held l/dead l/hold; do must kvcli put "$key" "$(lock_value released 7 0)"; done
must kvcli backup free
must kvcli del --prefix l/
must kvcli put l/held "$TEXT"
must kvcli counter add l/dead 5
must kvcli set add l/hold member
must kvcli backup other
kvcli dump >other.dump || die "there is a dump"
must kvcli del --prefix l/

# The lease of l/dead has long ended by its timestamp, which proves nothing about its holder.
start_job kvcli lock --ttl 600 l/held -- sh -c 'touch working; until [ -e finish ]; do sleep 0.1; done'
holder=$job
must kvcli put l/dead "$(lock_value held 7 0)"
must kvcli lock --hold 600 l/hold -- true
await 30 test -e working
untouched=$(versions)
equals "the three locks have versions" 3 "$(wc -l <<<"$untouched")"

# ---- deletes and renewals ----

for flush in flushdb flushall; do
    free_keys
    spares "$flush" '^OK$' redis "$flush"
    equals "$flush deletes the free lock and the other keys" "l/dead l/held l/hold" "$(keys)"
    soon "$flush names the locks in the log" 5 \
        grep -qE "command=$flush database=0 keys=3 status=ok spared=3 locks=\"(l/(dead|held|hold) ?){3}\"" "$DIR/n1/gate.log"
done
free_keys
spares "renew --prefix" '4 locks were spared' kvcli renew --prefix l/ --ttl 600
spares "PUT /renew" '"renewed":2,"complete":true,"spared":4' curl -fsS -X PUT "http://127.0.0.1:$(http_port 1)/renew?prefix=l/&ttl=600"
equals "only the other keys have a TTL" "-1 1" "$(redis ttl l/free) $(($(redis ttl l/text) > 0))"
exits "a renewal of nothing but locks fails" 1 'only locks' kvcli renew --prefix l/h --ttl 600
spares "del --prefix" '^3 deleted, 0 failed.*3 locks were spared' kvcli del --prefix l/
matches "it names a holder" 'spared the lock l/dead, because it is held by web1' "$err"
matches "and a hold" 'spared the lock l/hold, because its hold is still running' "$err"
equals "it deletes the free lock and the other keys" "l/dead l/held l/hold" "$(keys)"
spares "del --prefix --json" '"deleted":0,.*"spared":3' kvcli --json del --prefix l/

# ---- overwrites ----

spares "restore" '^0 restored, 3 already present' kvcli restore free
spares "restore --replace of locks" '^0 restored, 0 already present.*3 locks were spared' kvcli restore free --replace
spares "restore --replace of other types" '"restored":0,.*"spared":3' kvcli --json restore other --replace
spares "load of a dump" '^0 loaded, 0 failed.*3 locks were spared' kvcli load other.dump
printf 'key,value\nl/held,1\nl/hold,2\nl/dead,3\nl/new,4\nl/new,5\n' >plain.csv
spares "load of CSV" '"loaded":2,.*"spared":3' kvcli --json load plain.csv
equals "the last record of a key wins" 5 "$(kvcli get l/new)"
seq 3000 | awk '{ printf "d/%d\t%d\nd/all\t%d\n", $1 / 3, $1, $1 }' >repeated.tsv
printf 'd/lock\t%s\n' 1 2 "$(lock_value released 9 0)" "$(lock_value released 8 0)" >>repeated.tsv
exits "records that repeat their keys are loaded" 0 '^6003 loaded, 0 failed.*1 lock was spared' kvcli load repeated.tsv
equals "in their order" "2999 3000 9" "$(kvcli get d/999) $(kvcli get d/all) $(field d/lock token)"
must kvcli del --prefix d/

source=$(($(http_port 1) + 50))
start_job redis_server --port "$source" >redis.log
await 10 redis-cli -p "$source" ping
must redis-cli -p "$source" mset l/held "$TEXT" l/dead "$(lock_value released 9 0)" l/copied "$(lock_value held 9 600000)"
must redis-cli -p "$source" hset l/hold field value
spares "import" '^1 imported, 0 failed.*3 locks were spared' kvcli import "redis://127.0.0.1:$source"
equals "an imported lock has no holder, and keeps its token" "released 9 0" \
    "$(field l/copied state) $(field l/copied token) $(field l/copied lease_ms)"

exits "the lock still excludes others" $BUSY '' kvcli lock --wait 0 l/held -- true
touch finish
status=0
wait "$holder" || status=$?
equals "its holder has kept it to the end" 0 "$status"
must kvcli del l/hold
check "a delete that names a lock breaks it" kvcli lock --wait 0 l/hold -- true
must kvcli put l/dead "$(lock_value released 7 0)"

# ---- free locks and their tokens ----

token=$(field l/held token)
exits "a restore spares a free lock with a higher token" 0 'l/held, because its fencing token would go down' kvcli restore free --replace
equals "that token stays" "$token" "$(field l/held token)"
exits "other values replace free locks" 0 '^3 restored' kvcli restore other --replace
equals "with their types" "$TEXT 5 member" "$(for key in held dead hold; do kvcli get "l/$key"; echo; done | xargs)"
exits "and saved locks replace other values" 0 '^3 restored' kvcli restore free --replace
ahead=$(($(now_ms) + 86400000))
printf 'l/dead\t%s\n' "$(lock_value released $ahead 600000)" >ahead.tsv
exits "a load raises a token" 0 '^1 loaded' kvcli load ahead.tsv
exits "a token that is ahead of the clock is not deleted" 0 '^0 deleted.*would go down' kvcli del --prefix l/dead
equals "the next token is higher" $((ahead + 1)) "$(kvcli lock --wait 0 l/dead -- printenv KV_LOCK_TOKEN)"

# ---- holds in a backup and a dump ----

# These tokens are ancient, as after a long job, so only the saved time tells how much of a hold is left.
must kvcli put h/ended "$(lock_value released 7 1500)"
must kvcli put h/crashed "$(lock_value held 7 1500)"
must kvcli put h/running "$(lock_value released 7 600000)"
must kvcli put h/working "$(lock_value held 7 600000)"
must kvcli backup holds
kvcli dump h/ >holds.dump || die "there is a dump"
exits "a dump of locks equals the cluster" 0 '^4 equal' kvcli check holds.dump
await 30 kvcli lock --wait 0 h/ended -- true
for command in "restore holds" "restore holds --replace" "load holds.dump"; do
    for key in ended crashed running working; do must kvcli del "h/$key"; done
    # shellcheck disable=SC2086 # The command has several words.
    must kvcli $command
    for key in ended crashed; do check "$command: h/$key is free" kvcli lock --wait 0 "h/$key" -- true; done
    for key in running working; do
        exits "$command: h/$key keeps others out" $BUSY '' kvcli lock --wait 0 "h/$key" -- true
        between "$command: for the rest of its time" 300000 "$(field "h/$key" lease_ms)" 598500
    done
done
must kvcli del h/running
must kvcli load --ttl 1 holds.dump
between "a lock that is loaded with a TTL outlives its hold" 300 "$(redis ttl h/running)" 601

# ---- locks that are taken meanwhile ----

take_turns() {
    until [ -e stop ]; do
        kvcli lock --ttl 600 r/lock -- sh -c 'mkdir inside && sleep 0.02 && rmdir inside' 2>>race.err
        echo $? >>turns
    done
}
must kvcli lock r/lock -- true
must kvcli backup race
start_job take_turns
first=$job
start_job take_turns
rounds=0 failures=0
until [ $rounds -ge "$(sized 15 500)" ] && has_lines turns "$(sized 15 500)"; do
    redis flushdb >/dev/null &
    kvcli del --prefix r/ >/dev/null 2>>race.err || failures=$((failures + 1))
    wait $!
    kvcli restore race --replace --prefix r/ >/dev/null 2>>race.err || failures=$((failures + 1))
    rounds=$((rounds + 1))
done
touch stop
wait "$first" "$job"
equals "beside flushes, deletes and restores, every holder is alone and keeps its lock" 0 "$(sort -u turns | xargs)"
equals "and those commands succeed" 0 "$failures"

done_testing
