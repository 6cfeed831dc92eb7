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

# up_released NAME [OPTION...]: like `up`, but with the programs in $OLD and their own cluster.sh.
up_released() {
    use "$1"
    CLUSTERS+=("$DIR")
    must "$OLD/../../scripts/cluster.sh" up --bin "$OLD" --base-port auto --timeout "$KV_TIMEOUT" --dir "$DIR" "${@:2}"
    use "$1"
}

# install_programs BIN: cluster.sh runs these programs from now on. As with a new package, nothing restarts.
install_programs() { sed -i "s|^BIN=.*|BIN=$(printf %q "$1")|" "$DIR/cluster.conf"; }

# restart_with BIN NODE
restart_with() {
    must cluster stop "$2"
    install_programs "$1"
    must cluster start "$2"
}

# start_node_with_tls BIN: runs the node of tests/release/access in the current directory. It needs a private network.
start_node_with_tls() {
    start_job "$1/kvd" --name n1 --listen 127.0.0.1:7600 --initial n1=127.0.0.1:7600 --replicas 1 --data data --tls-dir n1 2>log
}
