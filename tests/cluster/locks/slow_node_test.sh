#!/usr/bin/env bash
# Holders keep their locks while the locks' first replica receives its peers' messages three seconds late.
# modes: release
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source-path=SCRIPTDIR source=../python/python.sh
. "$TOP/tests/cluster/python/python.sh"

up slow_node
use_python
cd "$TMP" || die "there is a folder"

names=()
for ((i = 0; ${#names[@]} < 5; i++)); do
    if kvcli where "leader$i" | grep -qE '^homes +n3\>'; then names+=("leader$i"); fi
done

cat >holder.py <<'END'
import gureum, os, sys, time
with gureum.connect().lock(sys.argv[1], ttl=5):
    open(sys.argv[1] + ".held", "w").close()
    while not os.path.exists("done"):
        time.sleep(0.1)
END
holders=()
for name in "${names[@]:0:2}"; do
    start_job kvcli lock --ttl 5 "$name" -- sh -c ': >"$0.held"; until [ -e done ]; do sleep 0.1; done' "$name"
    holders+=("$job")
done
for name in "${names[@]:2:2}"; do
    start_job "$PYTHON" holder.py "$name"
    holders+=("$job")
done
for name in "${names[@]:0:4}"; do await 30 test -e "$name.held"; done

must kvcli fault delay 3000 --to n3
delayed_ms=$(now_ms)
# The late messages begin to arrive after three seconds, and a lease that was not renewed ends within five more.
has_outlasted_leases() { (($(now_ms) - delayed_ms > 8000)); }
await 30 has_outlasted_leases
seed=$(addr_of 3)
equals "a client whose only seed is the slow node increments a key" 1 "$(kvcli -n "$seed" add "${names[4]}" 1)"
equals "such a client reads the key strictly" 1 "$(kvcli -n "$seed" --strict get "${names[4]}")"
touch "done"
for i in "${!holders[@]}"; do
    status=0
    wait "${holders[i]}" || status=$?
    equals "the holder of ${names[i]} ($( ((i < 2)) && echo kvcli || echo Python)) has kept its lock" 0 "$status"
done
must kvcli fault clear
done_testing
