#!/usr/bin/env bash
# Every assignment's reference solution scores 100, its starting file scores 0, and its typical mistakes are caught.
# Its lazy submissions stay within their bounds.
# Real nodes run on each reference solution. KV_LONG=1 grades with all seeds, public and secret.
# modes: none
# long
# time-limit: 7200
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

BUILD=$(realpath --relative-to="$TOP" "$KV_BIN/..")
lab() { "$TOP/scripts/lab.sh" "$@" --build "$BUILD"; }

verify() {
    local text=$1
    shift
    run lab verify --time-factor "$PATIENCE" "$@"
    if [ "$status" = 0 ]; then ok "$text"; else not_ok "$text" "$(grep -v '^ok' <<<"$out")" "$err"; fi
}

# start_nodes NAME FILE: ends the test on failure, because kvcli would otherwise try its default addresses.
start_nodes() {
    DIR=$TMP/$1
    CLUSTERS+=("$DIR")
    run lab run "$1" --file "$2" --dir "$DIR" --base-port auto
    [ "$status" = 0 ] || die "$1: real nodes start on ${2##*/}" "$out" "$err"
    matches "$1: real nodes start on ${2##*/}" 'Stop them all' "$out"
    use "$1"
    programs=$(. "$DIR/cluster.conf" && echo "$BIN")
}
student_kvcli() { "$programs/kvcli" --nodes "${KV_NODES:?}" --timeout "$DEADLINE_MS" "$@"; }

for manifest in "$TOP"/src/course/*/assignment.ini; do
    name=$(basename "$(dirname "$manifest")")
    start=${manifest%/*}/start.c language=--c
    [ -e "$start" ] || start=${manifest%/*}/python/start.py language=--python
    if [ -n "${KV_LONG:-}" ]; then
        verify "$name: the grader tells right from wrong" "$name"
        verify "$name: it does so with secret seeds" "$name" "$language" --secret 'a secret'
    else
        verify "$name: the grader tells right from wrong" "$name" --quick
    fi
    [ "$name" != dynamo ] || continue # dynamo_run_test.sh covers its nodes.
    if grep -qx 'programs *= *' "$manifest"; then
        exits "$name: it has no real nodes" 2 'only in the simulator' lab run "$name" --file "$start"
        continue
    fi

    start_nodes "$name" "$TOP/src/course/$name/python/solution.py"
    soon_exits "$name: a strict put succeeds in Python" 0 '' student_kvcli put key first --strict
    soon_exits "$name: a strict get returns it in Python" 0 '^first$' student_kvcli get key --strict

    start_nodes "$name" "$TOP/src/course/$name/solution.c"
    soon_exits "$name: a strict put succeeds" 0 '' student_kvcli put key value --strict
    soon_exits "$name: a strict get returns it" 0 '^value$' student_kvcli get key --strict
    lacks "$name: no node has logged an error" '' logged_errors
    case $name in
    paxos)
        check "paxos: the solution chooses a new ring" student_kvcli node weight n1 2
        start_nodes paxos "$TOP/src/course/paxos/start.c"
        run student_kvcli node weight n1 3
        soon "paxos: the empty file is called instead" 30 grep -q 'proposer_begin() returned' "$DIR"/n?/log
        ;;
    vectors)
        soon_exits "vectors: a causal put succeeds" 0 '' student_kvcli put --causal cart milk
        check "vectors: so does a concurrent one" student_kvcli put --causal cart eggs
        matches "vectors: both are siblings" 'milk.*eggs' "$(student_kvcli --json get cart)"
        ;;
    quorum)
        sed '1i #include <stdio.h>
             /^struct quorum_step coordinate_read/{n;s/$/ puts("my own line");/}' "$TOP/src/course/quorum/start.c" >"$TMP/prints.c"
        start_nodes quorum "$TMP/prints.c"
        soon_exits "quorum: the restarted nodes have kept their data" 0 '^value$' student_kvcli get key
        exits "quorum: the empty file answers no strict get" 3 'the coordinator asked none' \
            student_kvcli get key --strict --timeout 300
        soon "quorum: printf() reaches the log of a running node" 30 grep -q 'my own line' "$DIR"/n?/log
        ;;
    esac
    must cluster clean
    [[ $programs != */course/* ]] || rm -r "$programs"
done
done_testing
