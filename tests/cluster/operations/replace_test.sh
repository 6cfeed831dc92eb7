#!/usr/bin/env bash
# A prefix changes as one: deployments and rollbacks with load --replace, and the keys that restore --replace leaves.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

nodes_only
up replace --nodes 3 --sync none
cd "$TMP" || exit
state() { kvcli scan "${1:-cfg/}" --consistent --values | tr '\t' = | xargs; }
version() { kvcli --json get "$1" --strict | grep -Po '"stamp":"\K[^"]+'; }
printf 'a=1\nb=1\nc=1\n' >one.env
printf 'a=1\nb=2\nd=2\n' >two.env

# ---- --prefix ----

exits "load puts the prefix before each key" 0 '^3 loaded[^:]*$' kvcli load one.env --prefix cfg/
equals "as a scan shows" 'cfg/a=1 cfg/b=1 cfg/c=1' "$(state)"
exits "check does the same" 0 '^3 equal' kvcli check one.env --prefix cfg/
exits "a doubled prefix is reported" 0 'warning: .* 1 key that already began' kvcli load - --prefix x/ <<<$'x/a\t1'

# ---- a deployment and its rollback ----

must kvcli put cfg/t 1 --ttl 1000
must kvcli put cfg-neighbour 1
kvcli dump cfg/ >before.dump
kvcli --json dump cfg/ >before.json
before=$(state)
first=$(version cfg/a)
exits "a dry run lists the changes" 0 $'^change cfg/b\ndelete cfg/c\nadd cfg/d\ndelete cfg/t\n1 added, 1 changed, 2 deleted, 1 unchanged .dry' \
    kvcli load two.env --replace --prefix cfg/ --dry-run
exits "also as JSON" 0 '^\{"action":"change","key":"cfg/b"\}.*"deleted":2,.*"dry_run":true' kvcli --json load two.env --replace --prefix cfg/ --dry-run
equals "and writes nothing" "$before" "$(state)"
for saved in before.dump before.json; do
    exits "a deployment counts its changes" 0 '^1 added, 1 changed, 2 deleted, 1 unchanged$' kvcli load two.env --replace --prefix cfg/
    equals "the prefix equals the file" 'cfg/a=1 cfg/b=2 cfg/d=2' "$(state)"
    exits "$saved does not get the prefix twice" 2 'already begins.*--within.*Nothing was done' kvcli load "$saved" --replace --prefix cfg/
    exits "$saved rolls back" 0 '^2 added, 1 changed, 1 deleted, 1 unchanged$' kvcli load "$saved" --replace --within cfg/
    check "with the same values and expiry times" diff before.dump <(kvcli dump cfg/)
done
equals "an unchanged key has kept its version" "$first" "$(version cfg/a)"
exits "a repetition finds no change" 0 '^0 added, 0 changed, 0 deleted, 4 unchanged$' kvcli load before.dump --replace --within cfg/
equals "a neighbour of the prefix stays" 1 "$(kvcli get cfg-neighbour)"

# ---- refusals ----

exits "--replace needs a prefix" 2 'needs either --prefix' kvcli load one.env --replace
exits "only one" 2 'needs either --prefix' kvcli load one.env --replace --prefix cfg/ --within cfg/
for empty in '' "\$''"; do exits "which is not [$empty]" 2 'empty|1 to 4096 bytes' kvcli load before.dump --replace --within "$empty"; done
exits "a dry run needs --replace" 2 'only to --replace' kvcli load two.env --prefix cfg/ --dry-run
for option in --prefix --within; do
    exits "$option without a separator would take the neighbours" 2 'ends with a letter or a digit.*cfg/' kvcli load before.dump --replace $option cfg
done
exits "a key outside the prefix is refused" 2 'line 1: the key does not begin' kvcli load two.env --replace --within cfg/
exits "so is an empty file" 2 'no key to store' kvcli load /dev/null --replace --prefix cfg/
exits "and the dump of a misspelt prefix" 2 'no key to store' kvcli load <(kvcli dump cgf/) --replace --within cfg/
exits "and a pipe that ends early" 2 'cut short' kvcli load <(head -n 3 before.dump) --replace --within cfg/
exits "and an incomplete dump" 3 'nothing was changed' kvcli load <(sed 's/end of the/end of an incomplete/' before.dump) --replace --within cfg/
exits "and too many changes" 6 'at most 5000 writes' kvcli load <(seq -f $'%g\tv' 5001) --replace --prefix cfg/
must kvcli counter add mixed/n 1
exits "and a counter in the file" 2 'cannot write a causal key, a counter' kvcli load <(kvcli dump mixed/) --replace --within mixed/
exits "or under the prefix" 6 'wrong_type.*mixed/.*nothing was changed' kvcli load one.env --replace --prefix mixed/
equals "none of them has changed a key" "$before" "$(state)"

# ---- locks ----

exits "a deployment spares the lock that it runs under" 0 '^0 added, 0 changed, 1 deleted.*spared the lock cfg/lock' \
    kvcli lock cfg/lock -- kvcli load one.env --replace --prefix cfg/
exits "which was released as usual" 0 '^state=released' kvcli get cfg/lock

# ---- concurrent deployments ----

must kvcli lock taken/a -- true
must kvcli put taken/other 1
exits "a setting is not dropped for a lock of its name" 6 'taken/a is a lock.*nothing was changed' kvcli load one.env --replace --prefix taken/
equals "and the other keys stay" 1 "$(kvcli get taken/other)"

# Each file only adds a key, so no condition of one deployment names the key of another. The first round has an empty prefix.
observe() { until [ -e raced ]; do state race/ 2>/dev/null || true; done; }
must kvcli fault delay 10
start_job observe >states
observer=$job
for round in 1 2 3; do
    rivals=()
    [ $round = 1 ] || must kvcli load - --replace --prefix race/ <<<$'base\t1'
    for name in x y z; do
        { [ $round = 1 ] || printf 'base\t1\n'; printf '%s\t1\n' $name; } >$name.tsv
        start_job kvcli load $name.tsv --replace --prefix race/ >/dev/null
        rivals+=("$job")
    done
    for rival in "${rivals[@]}"; do wait "$rival" || not_ok "a concurrent deployment succeeds"; done
    matches "three deployments leave one of their files" '^(race/base=1 )?race/[xyz]=1$' "$(state race/)"
done
await 60 grep -q 'race/[xyz]' states
touch raced
wait "$observer"
equals "no reader has seen two files at once" 0 "$(grep -c '[xyz]=1.*[xyz]=1' states)"

printf 'sub/a\t1\nx\t1\n' >outer.tsv
printf 'b\t1\n' >inner.tsv
for round in 1 2 3 4; do
    start_job kvcli load outer.tsv --replace --prefix nest$round/ >/dev/null
    must kvcli load inner.tsv --replace --prefix nest$round/sub/
    wait "$job" || not_ok "the outer deployment succeeds"
    matches "of two nested prefixes, the inner one has one file" "^nest$round/sub/[ab]=1 nest$round/x=1\$" "$(state nest$round/)"
done
rivals=()
for host in $(seq 12); do
    start_job kvcli --timeout "$DEADLINE_MS" load inner.tsv --replace --prefix "hosts/$host/" >/dev/null
    rivals+=("$job")
done
for rival in "${rivals[@]}"; do wait "$rival" || not_ok "a deployment beside its siblings succeeds"; done
equals "sibling prefixes all get their files" 12 "$(state hosts/ | wc -w)"
must kvcli fault clear

# ---- restore --replace ----

must kvcli load <(seq -f $'many/%g\tv' 1200)
must kvcli dns zone add example.lab
must kvcli backup backup
must kvcli dns add www.example.lab A 192.0.2.1
exits "a restore that leaves no other key is silent" 0 '"remaining":0\}$' kvcli --json restore backup --replace
must kvcli txn put cfg/a 0 put cfg/maintenance on put other 1
exits "a key that the backup lacks is named" 0 'warning: 1 key remains that the backup lacks: cfg/maintenance.kvcli: .*kvcli del' \
    kvcli restore backup --replace --prefix cfg/
equals "and stays" 'cfg/a 1 cfg/maintenance on' "$(kvcli get cfg/a cfg/maintenance | xargs)"
must kvcli load <(seq -f $'many/new%g\tv' 20)
exits "many such keys are counted" 0 '"remaining":22\}.*lacks: ([^ ]+, ){5}\.\.\.' kvcli --json restore backup --replace
done_testing
