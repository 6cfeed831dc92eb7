#!/usr/bin/env bash
# On real nodes, the student's code decides placement, the order of writes, refutation and repair. Each case runs code
# whose behaviour differs from that of the production code. It starts five clusters, so it needs KV_LONG=1.
# modes: none
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

if [ -z "${KV_LONG:-}" ]; then
    skip "the student's code decides on real nodes" "it starts five clusters; set KV_LONG=1"
    done_testing
    exit
fi

BUILD=$(realpath --relative-to="$TOP" "$KV_BIN/..")
COURSE=$TOP/src/course
ROWS=$KV_BIN/tests/cluster/rows

# start_nodes NAME FILE: starts or restarts the assignment's cluster, and keeps its data.
start_nodes() {
    DIR=$TMP/$1
    CLUSTERS+=("$DIR")
    must "$TOP/scripts/lab.sh" run "$1" --file "$2" --build "$BUILD" --dir "$DIR" --base-port auto
    use "$1"
}

remove_nodes() {
    local programs
    programs=$(. "$DIR/cluster.conf" && echo "$BIN")
    must cluster clean
    [[ $programs != */course/* ]] || rm -r "$programs"
}

student_kvcli() { (eval "$(cluster env)" && kvcli --timeout "$DEADLINE_MS" "$@"); }

# variant NAME SED_SCRIPT: prints the path of an edited copy of the reference solution.
variant() { sed "$2" "$COURSE/$1/solution.c" >"$TMP/$1.c" && echo "$TMP/$1.c"; }

# ---- ring ----

replicas_by() { "$1" where key | sed -n 's/^homes *//p' | tr ' ' '\n' | sort | xargs; }
stored_on() {
    local i
    for i in 1 2 3 4 5; do
        [ -z "$("$ROWS" list "$DIR/n$i/data")" ] || echo "n$i"
    done | xargs
}

start_nodes ring "$COURSE/ring/solution.c"
must student_kvcli put key value -w 3
replicas=$(replicas_by student_kvcli)
check "ring: the student's replicas are not those of the production code" test "$replicas" != "$(replicas_by kvcli)"
must cluster down
equals "ring: the key is stored on the student's replicas" "$replicas" "$(stored_on)"
remove_nodes

# ---- clocks ----

start_nodes clocks "$(variant clocks 's/return order > 0 ?/return order < 0 ?/')"
must student_kvcli put key first -w 3
must student_kvcli put key second -w 3
equals "clocks: with a reversed merge, the first write wins" first "$(student_kvcli get key)"
remove_nodes

# ---- gossip ----

start_nodes gossip "$(variant gossip 's/claim.incarnation + 1;/claim.incarnation + 1000;/')"
must cluster pause 2
check "gossip: a paused node is declared dead" cluster wait dead 2
must cluster resume 2
check "gossip: the node refutes its death" cluster wait alive 2
soon "gossip: the refutation has the student's incarnation" 30 \
    grep -qE 'event=denied .* incarnation=[0-9]+000 ' "$(log_of 2)"
remove_nodes

# ---- merkle ----

start_nodes merkle "$COURSE/merkle/start.c"
for i in $(seq 40); do must student_kvcli put "key$i" value -w 3; done
must cluster stop 2
read -r lost _ <<<"$("$ROWS" lose "$DIR/n2/data" 2)"
between "merkle: n2 loses some rows" 1 "$lost" 20
must cluster start 2
must cluster wait alive 2
must student_kvcli repair
equals "merkle: the empty file repairs nothing" 0 "$(stat_of 2 entropy_rows_received)"

is_repaired() { student_kvcli repair n2 && [ "$(stat_of 2 entropy_rows_received)" -ge "$lost" ]; }
start_nodes merkle "$COURSE/merkle/solution.c"
soon "merkle: the reference solution restores the lost rows" 60 is_repaired
remove_nodes

done_testing
