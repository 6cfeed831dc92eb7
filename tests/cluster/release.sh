# shellcheck shell=bash
# Builds the programs of a released commit, for tests that mix releases. Source it after lib.sh.

# use_release CASE COMMIT PROGRAM...: sets OLD to the directory with these programs. In a clone without the commit, it skips CASE
# and ends the test.
use_release() {
    OLD=$("$TOP/scripts/check/build-release.sh" "${KV_BIN%/*}" "${@:2}" 2>"$TMP/release.log") ||
        die "the release builds" "$(tail "$TMP/release.log")"
    [ -z "$OLD" ] || return 0
    skip "$1" "the release '$2' is not in this clone's history"
    done_testing
}

# restart_with BIN NODE
restart_with() {
    must cluster stop "$2"
    sed -i "s|^BIN=.*|BIN=$(printf %q "$1")|" "$DIR/cluster.conf"
    must cluster start "$2"
    sed -i "s|^BIN=.*|BIN=$(printf %q "$KV_BIN")|" "$DIR/cluster.conf"
}
