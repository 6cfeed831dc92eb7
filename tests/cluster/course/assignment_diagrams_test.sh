#!/usr/bin/env bash
# The counterexamples of checks without a simulated cluster are short, and are drawn.
# modes: none
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

BUILD=$(realpath --relative-to="$TOP" "$KV_BIN/..")

# drawn NAME CHECK EDIT STEPS PATTERN: after the sed script EDIT, the check fails within so many steps.
drawn() {
    sed "$3" "$TOP/src/course/$1/solution.c" >"$TMP/$1.c"
    run "$TOP/scripts/lab.sh" grade "$1" --build "$BUILD" --file "$TMP/$1.c" --only "$2" --seed 1 --time-factor "$PATIENCE"
    matches "$2 is drawn" "Sequence diagram.*$5" "$(cat "$TMP/$1-failure.html")"
    between "$2 has at most $4 steps" 0 "$(grep -cE '^ +[0-9]+\. ' <<<"$out")" "$4"
}

drawn paxos random_schedules 's/if (proposer->replied\[from\])/if (false)/' 12 'duplicates.*Safety is violated: agreement'
drawn paxos acceptor_keeps_promise 's/compare_ballots(acceptor->promised, ballot) > 0/false/' 3 'PROMISE\(2,2\).*ACCEPTED\(1,1\)'
drawn quorum random_requests 's/done >= needed/done == needed/' 6 'replica 1.*The check random_requests fails'
drawn vectors random_histories 's/vv_covers(context,/vv_covers(\&key->seen,/' 4 'put with context.*Safety is violated: causality'
drawn merkle one_leaf 's/= index - leaf_count/= index/' 0 'remote_hash\(1\).*reports leaf 8'
drawn clocks counter_overflow 's/clock->counter == UINT16_MAX/false/' 0 'Expected: \(101, 0\).*Your result: \(100, 0\)'
drawn clocks causality 's/clock->counter == UINT16_MAX/false/' 0 '>Alice<.*>Bob<'
drawn merkle lost_leaves 's/i < local_count || k </i < local_count \&\& k </' 0 'loses.*Merkle roots.*In <b>anti-entropy'
lacks "that page does not explain Paxos" Paxos cat "$TMP/merkle-failure.html"
drawn merkle missed_write 's/local\[i\].version != remote\[k\].version/0/' 0 'of the key "key".*Merkle roots'
done_testing
