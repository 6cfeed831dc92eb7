#!/usr/bin/env bash
# Conditional writes that only their proposer has accepted. A strict read never shows such a write if it is then refused, and the
# recipes of docs/guarantees.md, "After a timeout", settle its outcome.
# alone: each race has a window of about 100 ms
# shellcheck source=tests/cluster/lib.sh
. "$(dirname "$0")/../lib.sh"

at() { kvcli -n "$(addr_of "$1")" --via "$(addr_of "$1")" "${@:2}"; }
mute() { printf "fault drop --from n$1 --to n%s\n" "${@:2}" | kvcli >/dev/null; }
unmute() { printf 'fault clear --to n%s\n' "$@" | kvcli >/dev/null; }
redis() { redis-cli -p "$(redis_port 2)" "$@"; }
post() { curl -s -o /dev/null -w '%{http_code}' "127.0.0.1:$(http_port 2)/txn" -d "$1"; }
has_accepted() { [ "$(at 1 get "$1" --local)" = "$2" ]; }

# Sets $keys to so many unused keys whose replicas are n1, n2 and n3.
serial=0
choose_keys() {
    keys=()
    while [ ${#keys[@]} -lt "$1" ]; do
        serial=$((serial + 1))
        [[ $(kvcli where "k$serial" | grep '^homes') == *n4* ]] || keys+=("k$serial")
    done
}

# For about 100 ms after a round, n1 skips the next prepare, and so accepts a write that nobody else hears of. A slow machine can
# miss that period, so the callers try again.
prepare_round() { at 1 expire "${keys[0]}" 9000; }

stage_rivals() {
    unmute 1 2 3 4
    choose_keys 1
    prepare_round
    mute 1 2 3
    start_job at 1 txn if "${keys[0]}" absent put "${keys[0]}" first
    for _ in {1..50}; do has_accepted "${keys[0]}" first && return; done
    return 1
}

# On a busy machine, n4 may forward the read to n2 or n3. Those two then rightly decide that the key is absent, and the caller tries again.
read_undecided() {
    stage_rivals || return
    key=${keys[0]}
    mute 2 1
    run at 2 expire "$key" 9 # The promise of this round keeps read repair from spreading the first write.
    mute 3 4                 # The reader's majority must include n1.
    within 30 is_read "$key" && [ "$seen" = first ]
}
is_read() { seen=$(at 4 get "$1" --strict) || [ $? = 1 ]; }

# on_cue FIFO TEXT: prints the text when the FIFO has a line.
on_cue() { read -r _ <"$1" && echo "$2"; }
add_on_cue() { on_cue "$TMP/add" "add $1 1" | at 1 --timeout 150; }
mute_on_cue() { on_cue "$TMP/mute" "$(printf 'fault drop --from n1 --to n%s\n' 2 3 4)" | kvcli; }
mkfifo "$TMP/add" "$TMP/mute"
exec {add_cue}<>"$TMP/add" {mute_cue}<>"$TMP/mute"

# The first three keys have the value 100, and the other three are absent. The clients start in advance, because seven starts
# take longer than n1 skips the prepare.
stage_timeouts() {
    local i values adders=()
    unmute 1 2 3 4
    cluster wait alive 1
    choose_keys 6
    for i in {0..5}; do
        start_job add_on_cue "${keys[i]}"
        adders+=("$job")
    done
    start_job mute_on_cue
    values=$({ printf 'expire %s 9000\n' "${keys[@]:3}"; printf 'add %s 100\n' "${keys[@]:0:3}"; } | at 1)
    echo >&"$mute_cue"
    wait "$job"
    printf '\n%.0s' "${adders[@]}" >&"$add_cue"
    [ "$values" = $'100\n100\n100' ] || { wait "${adders[@]}"; return 1; }
    for i in {0..5}; do
        wait "${adders[i]}"
        [ $? = 4 ] && has_accepted "${keys[i]}" $((i < 3 ? 101 : 1)) || return
    done
}

# All replicas accept an addition, and a strict read returns it. n1 hears no acknowledgement, and so proposes it again.
stage_second_proposal() {
    choose_keys 1
    prepare_round
    mute 2 1
    mute 3 1
    start_job at 1 --json add "${keys[0]}" 1 >"$TMP/added"
    for _ in {1..50}; do has_accepted "${keys[0]}" 1 && break; done
    seen=$(at 2 --json get "${keys[0]}" --strict)
    unmute 1
    wait "$job" && [[ $seen = *'"value":"1"'* ]]
}
version_in() { grep -Po '"stamp":"\K[^"]+'; }

up undecided --nodes 4

within 30 stage_second_proposal || die "a strict read falls between two proposals of a write"
equals "the writer gets the version that was read" "$(version_in <<<"$seen")" "$(version_in <"$TMP/added")"
check "that version stays valid" kvcli put "${keys[0]}" 2 --if-stamp "$(version_in <<<"$seen")"

soon "a strict read returns the undecided write" 30 read_undecided
soon_exits "the read has decided that write, so its rival is refused" 5 'is first' at 2 txn if "$key" absent put "$key" second
unmute 1 2 3 4
wait "$job"
matches "the write that was read succeeds or times out" '^[04]$' $?

within 30 stage_timeouts || die "six additions time out, and n1 alone has them"
must cluster kill 1
unmute 2 3 4
soon "kvcli fences a value" 30 kvcli txn if "${keys[0]}" = 100 put "${keys[0]}" 100
soon "kvcli fences an absent key" 30 kvcli txn if "${keys[3]}" absent del "${keys[3]}"
printf -v body '{"conditions":[{"key":"%s","value":"100"}],"writes":[{"key":"%s","value":"100"}]}' "${keys[1]}" "${keys[1]}"
soon_exits "HTTP fences a value" 0 200 post "$body"
printf -v body '{"conditions":[{"key":"%s","exists":false}],"writes":[{"key":"%s","delete":true}]}' "${keys[4]}" "${keys[4]}"
soon_exits "HTTP fences an absent key" 0 200 post "$body"
soon_exits "Redis fences a value" 0 '^OK$' redis SET "${keys[2]}" 100 IFEQ 100 KEEPTTL
soon_exits "Redis fences an absent key" 0 '^1$' \
    redis EVAL "return redis.call('SET', KEYS[1], '', 'NX') and redis.call('DEL', KEYS[1])" 1 "${keys[5]}"
must cluster start 1
must cluster kill 3 # Every majority now includes n1.
for i in 0 1 2; do
    soon_exits "value $i is unchanged after n1 has returned" 0 '^100$' at 1 get "${keys[i]}" --strict
    soon_exits "absent key $i is still absent" 1 '' at 1 get "${keys[i + 3]}" --strict
done

exits "a transaction with a receipt times out after its commit" 4 abandoned \
    kvcli txn --crash-after commit if done/1 absent put done/1 1 put paid 10
soon_exits "its repetition finds the receipt" 5 done/1 kvcli txn if done/1 absent put done/1 1 put paid 10
soon_exits "a repetition over HTTP does too" 0 412 \
    post '{"conditions":[{"key":"done/1","exists":false}],"writes":[{"key":"done/1","value":"1"},{"key":"paid","value":"10"}]}'
soon_exits "a Redis script is repeated until it finds its receipt" 0 '^$' \
    redis EVAL "return redis.call('SET', KEYS[1], 1, 'NX') and redis.call('INCR', KEYS[2])" 2 done/2 paid
equals "each write was applied once" 11 "$(kvcli get paid --strict)"
done_testing
