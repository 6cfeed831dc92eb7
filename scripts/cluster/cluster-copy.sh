# shellcheck shell=bash
# The part of cluster.sh that keeps a copy of a cluster's directory away from the original; sourced by it.
#
# The nodes of a copy have the identities of the original's nodes and know their addresses, so the two would merge. The file `place`
# has the directory's id, and the path at which its nodes were last started. A directory elsewhere is a copy while that path still has
# the same id, and has been moved otherwise. If both were moved, neither starts while the other runs.

# read_place DIRECTORY: sets PLACE_ID and PLACE. Until this release has started a node there, the id is that of the first store.
read_place() {
    local file
    PLACE_ID='' PLACE=''
    { IFS= read -r PLACE_ID && IFS= read -r PLACE; } <"$1/place" && return
    for file in "$1"/{,n[0-9]*/}data/IDENTITY; do
        read -r PLACE_ID <"$file" || true
        [ -z "$PLACE_ID" ] || break
    done
} 2>/dev/null

# Records that this directory's nodes run here.
claim_place() {
    local PLACE_ID PLACE
    read_place "$DIR"
    [ "$PLACE" != "$DIR" ] || return 0
    printf '%s\n' "${PLACE_ID:-$(date +%s%N)-$$-$RANDOM}" "$DIR" >"$DIR/place"
}

# is_twin DIRECTORY ID: it is another directory than ours, with this id.
is_twin() {
    local PLACE_ID PLACE
    [[ -e $1/cluster.conf || -e $1/machine.conf ]] && [[ ! $1 -ef $DIR ]] && read_place "$1" && [ "$PLACE_ID" = "$2" ]
}

# running_twin ID: prints the directory of a running node that has this id.
running_twin() {
    local file word dir
    while read -r file; do
        while IFS= read -r -d '' word; do
            [[ $word = /*/data ]] || continue
            for dir in "${word%/data}" "${word%/*/data}"; do ! is_twin "$dir" "$1" || { echo "$dir" && return; }; done
        done <"$file" || true
    done < <(grep -lszxE -e '--data' /proc/[0-9]*/cmdline)
    return 1
} 2>/dev/null

# Exits if the command could reach the original's nodes. The others only end or show the directory's own processes.
refuse_copy() {
    local PLACE_ID PLACE twin problem
    [[ $COMMAND != @(down|clean|logs|invite|revoke) ]] || return 0
    read_place "$DIR"
    [ -n "$PLACE_ID" ] || return 0
    if [ -n "$PLACE" ] && is_twin "$PLACE" "$PLACE_ID"; then
        problem="$DIR is a copy of $PLACE, and its nodes would merge with that cluster.
To go on with the copy instead, run '$(DIR=$PLACE && line down)', and move that directory away."
    elif [[ $COMMAND = @(up|start|add|secure|join|convert) || ! $PLACE -ef $DIR ]] && twin=$(running_twin "$PLACE_ID"); then
        problem="$DIR and $twin are copies of one cluster, and their nodes would merge.
To use this one, first run: $(DIR=$twin && line down)"
    else
        return 0
    fi
    [ "$COMMAND" != env ] || echo false # Otherwise `eval` would succeed, and leave the terminal with the original.
    die "$problem"$'\n'"For a second cluster with the same keys, start a new one, and use 'kvcli backup' and 'kvcli restore'."
}
