#!/usr/bin/env bash
# Every named scenario, with a few seeds each.
# long
set -euo pipefail
KVSIM=${KV_BIN:?}/kvsim
LOG=$(mktemp)
trap 'rm -f "$LOG"' EXIT
mapfile -t names < <("$KVSIM" list | sed -n '/^scenarios/,/^$/s/^  \([a-z_0-9]*\) .*/\1/p')
echo "1..${#names[@]}"
number=0
for name in "${names[@]}"; do
    number=$((number + 1))
    seeds=10
    [ "$name:${KV_LONG:-}" = killed_at_message:1 ] && seeds=400 # every message
    [[ $name = bound_@(link_repair|many_tombstones) ]] && seeds=2 # They have 4,096 partitions.
    [ "$name" = large_puts_level_off ] && seeds=1 # It moves 200 MiB.
    [ "$name" = large_txn_loses_client ] && seeds=217 # Each seed is one step.
    [ "$name" = large_txn_loses_resolvers ] && seeds=104
    size=()
    if [ "$name" = metadata_stays_bounded ]; then
        seeds=1
        [ -n "${KV_LONG:-}" ] && size=(--ops 10000) || size=(--ops 600)
    fi
    if "$KVSIM" --scenario "$name" --seeds "$seeds" "${size[@]}" ${KV_LONG:+--twice} --quiet >"$LOG" 2>&1; then
        echo "ok $number - $name"
    else
        echo "not ok $number - $name"
        sed 's/^/# /' "$LOG"
    fi
done
[ "$number" -gt 0 ]
