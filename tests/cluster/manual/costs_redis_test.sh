#!/usr/bin/env bash
# No Redis command costs more instructions than the manual says. A starved server splits its batches, which adds
# instructions, so no other test may run meanwhile.
# modes: none
# alone
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

# Other work on the machine only adds instructions. A regression therefore fails every attempt.
for _ in 1 2 3; do
    TMPDIR=$TMP run "$TOP/scripts/costs/main.py" "$KV_BIN" --only commands
    [ "$status" != 0 ] || break
done
if [[ $status = 0 && $out = *'not compared'* ]]; then
    skip "the instructions" "they were not recorded for this compiler on $(uname -m)"
elif [ "$status" = 0 ]; then
    ok "no Redis command costs more than recorded"
else
    not_ok "no Redis command costs more than recorded" "$out$err"
fi
done_testing
