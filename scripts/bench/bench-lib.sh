# shellcheck shell=bash
# The options and the temporary cluster of growth-check.sh. Sourced.

die() { echo "${0##*/}: $*" >&2; exit 1; }

# take_options ARG...: into the variables that VALUES and FLAGS give for them, and BIN.
take_options() {
    while [ $# -gt 0 ]; do
        if [ -n "${VALUES[$1]:-}" ]; then
            [ $# -ge 2 ] || die "$1 needs a value"
            printf -v "${VALUES[$1]}" %s "$2"
            shift
        elif [ -n "${FLAGS[$1]:-}" ]; then
            printf -v "${FLAGS[$1]}" 1
        else
            case $1 in
            --help) usage; exit 0 ;;
            -*) usage >&2; exit 2 ;;
            *) BIN=$1 ;;
            esac
        fi
        shift
    done
    [ -n "$BIN" ] || { usage >&2; exit 2; }
}

# make_ready PROGRAM...: they are there, in $BIN; a directory for data is, $DIR, and one for results; all by full names.
make_ready() {
    local program
    for program; do [ -x "$BIN/$program" ] || die "$BIN/$program is not built"; done
    BIN=$(cd "$BIN" && pwd)
    mkdir -p "$DIR"
    DIR=$(cd "$DIR" && pwd)
    RESULTS=$(mktemp -d)
}

# need_nodes PROGRAM...: the same, for nodes of our own that are gone in the end.
need_nodes() {
    [ ! -e "$DIR/cluster.conf" ] || die "$DIR holds a cluster already"
    make_ready "$@"
    trap 'scripts/cluster.sh clean --dir "$DIR" >/dev/null 2>&1 || true; rm -rf "$RESULTS"' EXIT
}

# number_of JSON NAME: the first number of that name, 0 when there is none.
number_of() {
    local n
    n=$(grep -oE "\"$2\":[0-9.]+" <<<"$1" | head -n 1 | cut -d: -f2)
    echo "${n:-0}"
}

# nodes_up BIN DIR [OPTION...]: starts them, five without --nodes; sets KV_NODES, NODE_COUNT, NODE_PIDS, NODE_BASE.
nodes_up() {
    local bin=$1 dir=$2
    shift 2
    scripts/cluster.sh up --dir "$dir" --base-port auto --bin "$bin" "$@" >"$RESULTS/.up" || die "the nodes did not start: $(tail -n 1 "$RESULTS/.up")"
    NODE_BASE=$(sed -n 's/^BASE=//p' "$dir/cluster.conf")
    NODE_PIDS=$(cat "$dir"/n[1-9]*/pid | paste -sd' ')
    NODE_COUNT=$(wc -w <<<"$NODE_PIDS")
    KV_NODES=$(seq -s, -f "127.0.0.1:%g" $((NODE_BASE + 1)) $((NODE_BASE + NODE_COUNT)))
    export KV_NODES
}

# stats_of_all: each node's counters, one node after the other.
stats_of_all() {
    local i
    for ((i = 1; i <= NODE_COUNT; i++)); do "$BIN/kvcli" --via "127.0.0.1:$((NODE_BASE + i))" stats --tsv; done
}

# The machine and the moment, without which no figure means anything.
machine_line() {
    printf '%s processors, load %s, a synced write takes %s us, commit %s, %s\n' "$(nproc)" "$(cut -d' ' -f1 /proc/loadavg)" \
        "$(sed -n 's/.*, \([0-9]*\) us for a synced write/\1/p' "$RESULTS/.up")" \
        "$(git rev-parse --short HEAD 2>/dev/null || echo unknown)" "$(date -u +%Y-%m-%dT%H:%MZ)"
}
