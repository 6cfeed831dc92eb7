#!/usr/bin/env bash
# A stalled transaction that sees the second of two strict puts also sees the first, although only one replica has accepted a step
# of the resolver.
# long
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
nodes_only

stage() { cluster wait alive 1 2 3 4 5 && seen=$(python3 "$TOP/tests/cluster/stalled_txn.py" "$@"); }

# Only an attempt in which a request has failed is repeated.
sees_both_puts() { # TEXT read|write seal|abort
    within 90 stage "${@:2}" || die "$1: the case is staged"
    equals "$1" "new new" "$seen"
}

up seal
for kind in read write; do
    for step in seal abort; do
        sees_both_puts "a $kind follows the puts, with the $step on one replica" $kind $step
    done
done
done_testing
