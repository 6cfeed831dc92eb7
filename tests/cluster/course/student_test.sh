#!/usr/bin/env bash
# Random commands of cluster.sh end in time and tell the truth, and their advice leads back to a healthy cluster (student.py).
# KV_SEEDS='7 8' chooses the sequences, and KV_KEEP=1 keeps their transcripts.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

EXPECTED_ERRORS='event=takeover_loss|is out of the ring'
seeds=(1)
[ -z "${KV_LONG:-}" ] || seeds=({1..30})
[ -z "${KV_SEEDS:-}" ] || read -ra seeds <<<"$KV_SEEDS"
CLUSTERS+=("${seeds[@]/#/$TMP/}")

# Without gateways and DNS servers, a cluster costs much less.
mkdir "$TMP/bin"
ln -s "$KV_BIN"/{kvd,kvcli} "$TMP/bin"

# The sequences reach this state only with a rare timing.
up behind --bin "$TMP/bin" --nodes 3
must cluster partition 3
must cluster wait dead 3
await 30 kvcli --via n1 node remove n3
soon_exits "status knows a node that was removed behind a partition" 0 'n3 +[0-9]+ +[0-9.:]+ +removed' cluster status
must cluster heal
soon "after heal, the node learns that it has left" 30 test -e "$DIR/n3/data/DEPARTED"
must cluster down

tap env -u KV_BIN python3 "$TOP/tests/cluster/student.py" "$TOP/scripts/cluster.sh" "$TMP/bin" "$TMP" 25 "${seeds[@]}"
done_testing
