#!/usr/bin/env bash
# The servers report their readiness to a mock of systemd's socket.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../../../scripts/cluster/ports.sh
. "$TOP/scripts/cluster/ports.sh"

free_range 62000 all_free 1 2 3 4 || die "there are free ports"
tap python3 "$TOP/tests/cluster/notify_cases.py" "$KV_BIN" "$TMP" $((BASE + 1))
done_testing
