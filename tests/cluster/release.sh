# shellcheck shell=bash
# Builds the programs of a released commit, for tests that mix releases. Source it after lib.sh.

# use_release CASE COMMIT PROGRAM...: sets OLD to the directory with these programs. In a clone without the commit, it skips CASE
# and ends the test. Tests that run in parallel share one build, which is not optimised because that compiles faster.
use_release() {
    local name=$1 commit=$2 tree=${KV_BIN%/*}/$2 lock
    shift 2
    if ! git -C "$TOP" cat-file -e "$commit^{commit}" 2>/dev/null; then
        skip "$name" "the commit $commit is not in this clone's history"
        done_testing
    fi
    mkdir -p "$tree"
    exec {lock}>"$tree.lock"
    flock "$lock"
    if [ ! -e "$tree/unpacked" ]; then
        git -C "$TOP" archive "$commit" | tar -x -C "$tree" || die "the release unpacks"
        [ ! -e "$TOP/.deps" ] || ln -sfn "$TOP/.deps" "$tree/.deps"
        touch "$tree/unpacked"
    fi
    must env -u MAKEFLAGS -u MAKELEVEL make -s -j2 -C "$tree" CFLAGS=-Og WERROR=0 CI= "${@/#/build/release/}"
    exec {lock}>&-
    # shellcheck disable=SC2034 # The test reads it.
    OLD=$tree/build/release
}

# restart_with BIN NODE
restart_with() {
    must cluster stop "$2"
    sed -i "s|^BIN=.*|BIN=$(printf %q "$1")|" "$DIR/cluster.conf"
    must cluster start "$2"
    sed -i "s|^BIN=.*|BIN=$(printf %q "$KV_BIN")|" "$DIR/cluster.conf"
}
