#!/usr/bin/env bash
# The servers report their readiness to a mock of systemd's socket.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../../../scripts/cluster/ports.sh
. "$TOP/scripts/cluster/ports.sh"

free_range 62000 all_free 1 2 3 4 || die "there are free ports"
tap python3 "$TOP/tests/cluster/notify_cases.py" "$KV_BIN" "$TMP" $((BASE + 1))

# Only systemd_test.sh shows the effect of these lines, and it is too long for CI. Without the second, a late volume loses writes.
for unit in "$TOP"/scripts/packaging/*@.service; do check "${unit##*/} waits for readiness" grep -qx Type=notify "$unit"; done
data=$(sed -n 's/^StateDirectory=//p' "$TOP/scripts/packaging/gureum@.service")
check "a node waits for the volume of its data" grep -qx "RequiresMountsFor=/var/lib/private/$data" "$TOP/scripts/packaging/gureum@.service"
done_testing
