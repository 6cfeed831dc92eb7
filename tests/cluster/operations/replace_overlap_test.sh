#!/usr/bin/env bash
# A deployment (load --replace) that is stalled at a chosen step, while other clients write to its prefix. The client of the inner
# prefix may use no other keys.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

${CC:-cc} -shared -fPIC -O1 -o "$TMP/pause.so" "$TOP/tests/cluster/preload/pause.c" || die "the preloaded library builds"
nodes_only
up overlap --secure --nodes 3 --sync none
cd "$TMP" || exit
must "$TOP/scripts/keys.sh" client outer --role write --dir "$DIR/keys"
must "$TOP/scripts/keys.sh" client inner --role write --prefix app/db/ --dir "$DIR/keys"
must "$TOP/scripts/keys.sh" client reader --role read --dir "$DIR/keys"
as() { kvcli --tls-dir "$DIR/keys/$1" "${@:2}"; }
state() { as outer scan app/ --consistent | xargs; }

declare -A PREFIX=([outer]=app/ [inner]=app/db/) pid
round=0

# Both files only add a key, so neither deployment names a key of the other. The names are new, because a listing reads tombstones.
reset() {
    local client
    round=$((round + 1))
    must as outer load - --replace --within app/ <<<$'app/db/base\t1'
    for client in outer inner; do printf 'app/db/base\t1\napp/db/%s\t%s-value\n' $client$round $client >$client.tsv; done
}
deploy() { as "$1" load "$1.tsv" --replace --within "${PREFIX[$1]}"; }

# stall CLIENT lock|commit: starts a deployment, and stalls it before that step. The new key is first sent with its lock, and the
# value with the commit.
stall() {
    local text=app/db/$1$round
    [ "$2" = lock ] || text=$1-value
    PAUSE_BEFORE=$text PAUSE_FILE=$TMP/$1.stalled LD_PRELOAD=$TMP/pause.so ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 \
        start_job deploy "$1" >"$1.out" 2>&1
    pid[$1]=$job
    await 30 test -e "$1.stalled"
}
resume() {
    rm "$1.stalled"
    wait "${pid[$1]}" || not_ok "the $1 deployment succeeds" "$(cat "$1.out")"
}

# ---- two deployments ----

for order in "outer inner" "inner outer"; do
    read -r slow fast <<<"$order"
    for step in lock commit; do
        reset
        stall "$slow" $step
        must deploy "$fast"
        resume "$slow"
        equals "the $slow deployment, overtaken before its $step, leaves only its file" "app/db/base app/db/$slow$round" "$(state)"
    done

    reset
    stall "$fast" lock
    stall "$slow" commit
    resume "$fast"
    resume "$slow"
    equals "the $fast deployment notices a key that the $slow one has only locked" "app/db/base app/db/$slow$round" "$(state)"
done

# ---- other writers ----

reset
stall outer lock
must as outer put app/db/base 2
resume outer
equals "a key that needed no write is restored if it changes meanwhile" 1 "$(as outer get app/db/base --strict)"

reset
stall outer lock
must as outer del app/db/base
resume outer
equals "and if it is deleted" "app/db/base app/db/outer$round" "$(state)"

# A second attempt would list the lock, and report that it has spared it.
reset
stall outer lock
must as outer lock app/mutex -- true
resume outer
equals "a new lock causes no second attempt" '1 added, 0 changed, 0 deleted, 1 unchanged' "$(cat outer.out)"
exits "and stays" 0 '^state=released' as outer get app/mutex

# ---- a read-only client ----

exits "a reader can make a dry run" 0 '^add app/db/inner' as reader load inner.tsv --replace --within app/ --dry-run
exits "but its role forbids the deployment" 6 'not_permitted.*cannot write to the prefix: .*role.*nothing was changed' \
    as reader load inner.tsv --replace --within app/
done_testing
