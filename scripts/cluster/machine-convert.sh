# shellcheck shell=bash
# The part of cluster.sh that turns the machine in a directory into a service; sourced by it.
#
# The name of the machine's record in that directory is the state of the conversion, so a repeated command continues there:
#
#   machine.conf     Nothing has changed, and `up` starts the old store.
#   machine.moving   No store can start. The old one is complete, and is being copied beside its new place.
#   machine.moved    The copy is on disk. It takes its place, and the old store is deleted.
#
# The units are disabled in between, and get their configuration only when the old store is gone.

is_converting() { [[ -e $1/machine.moving || -e $1/machine.moved ]]; }

enter_state() { # NAME
    mv "$RECORD" "$DIR/machine.$1"
    RECORD=$DIR/machine.$1
    sync "$DIR"
}

incoming_store() { echo "$SERVICE_DATA/.$NODE.incoming"; }

check_handed_over_store() {
    local store=$SERVICE_DATA/$NODE
    mount_data_volume
    ! is_empty "$store" || die "nothing was changed, because neither $DIR/data nor $store has the data of $NODE; see: $(line status)"
    [ ! -d "$store/data" ] ||
        die "nothing was changed, because $store holds an earlier store, with the current one in its subdirectory 'data'. Stop the services, move that subdirectory to $DIR/data, and repeat this command"
    [ ! -e "$SERVICE_ETC/$NODE.conf" ] || [ "$(ETC=$SERVICE_ETC setting node cluster)" = "$CLUSTER" ] ||
        die "nothing was changed, because $SERVICE_ETC/$NODE.conf does not belong to the cluster $CLUSTER"
}

check_convertible() {
    local key=$SERVICE_ETC/authority/authority.key
    [ ! -e "$SERVICE_RECORD" ] ||
        die "this machine already has a service, and $DIR holds a further node. To start the service, run this command in another directory"
    ! has_left || no_longer_member
    [ "$STAGE" = member ] || die "$NODE has not finished $STAGE; run '$(line up)' first"
    [[ ! -e $DIR/authority || ! -e $key ]] || cmp -s "$DIR/authority/authority.key" "$key" ||
        die "$SERVICE_ETC/authority is the certificate authority of another cluster; move or delete it first"
    [ -z "$SECURE" ] || put_file 644 "$(keys_of_node)/authority.pem" "$ETC/authority.pem" # Release 0.7.0 did not write this file.
    if [ -e "$DIR/data" ]; then
        ! is_empty "$DIR/data" || die "$DIR/data is empty; see: $(line status)"
        require_vacant_service "$ETC"
    else
        check_handed_over_store
    fi
}

# Hard links spare the time and the space of a copy within one file system.
copy_store() {
    local to=$1 needed free
    rm -rf "$to"
    ! cp -al "$DIR/data/." "$to" 2>/dev/null || return 0
    rm -rf "$to"
    needed=$(du -sm "$DIR/data/." | cut -f 1) free=$(df -m --output=avail "$SERVICE_DATA" | awk 'END { print $1 }')
    [ "$needed" -lt "$free" ] || { say "$NAME: the data needs $needed MiB in $SERVICE_DATA, where only $free MiB are free" >&2; return 1; }
    say "copying $needed MiB to $SERVICE_DATA"
    cp -a "$DIR/data/." "$to"
}

stage_store() {
    local who
    stop_parts TERM
    disable_units
    [ -e "$DIR/data" ] || return 0
    ! who=$(holder "$NODE_PORT") || die "port $NODE_PORT is still held by $who, which may be using the data; stop it, and repeat this command"
    require_vacant_service "$ETC"
    copy_store "$(incoming_store)" && sync -f "$SERVICE_DATA" && return
    rm -rf "$(incoming_store)"
    enter_state conf
    die "the data could not be copied, so $NODE stays in $(shown "$DIR"). It is stopped, and '$(line up)' starts it"
}

place_store() {
    local store=$SERVICE_DATA/$NODE
    mount_data_volume
    [ ! -e "$(incoming_store)" ] || mv -T "$(incoming_store)" "$store"
    ! is_empty "$store" || die "the copy of the data is missing in $SERVICE_DATA; mount its volume, and repeat this command"
    sync "$SERVICE_DATA"
    [ -e "$DIR/data" ] || return 0
    find "$DIR/data/" -mindepth 1 -delete # The directory may be a symbolic link or a mount point.
    rm -d "$DIR/data" 2>/dev/null || true
    sync -f "$DIR"
}

# After a handover by hand, both directories have the file. The settings that systemd has been using stay in force, and of
# two credentials the newer one does.
merge_file() {
    local from=$ETC/$1 to=$SERVICE_ETC/$1
    if [ -e "$to" ]; then
        ! cmp -s "$from" "$to" || return 0
        if [[ $1 = *.conf ]]; then
            say_wrapped "note: $to stays in force. $(shown "$from") differs from it, and is kept as $to.unused"
            to+=.unused
        elif [ ! "$from" -nt "$to" ]; then
            return 0
        fi
    fi
    cp -P --preserve=mode,timestamps --remove-destination "$from" "$to.new"
    [[ $1 != *.conf ]] || chmod 644 "$to.new" # The services do not run as root.
    mv -T "$to.new" "$to"
}

place_configuration() {
    local file
    install -d -m 755 "$SERVICE_ETC"
    while IFS= read -r -d '' file; do
        [ -d "$SERVICE_ETC/$file" ] || install -d -m "$(stat -c %a "$ETC/$file")" "$SERVICE_ETC/$file"
    done < <(find "$ETC" -mindepth 1 -type d -printf '%P\0')
    while IFS= read -r -d '' file; do merge_file "$file"; done < <(find "$ETC" ! -type d -printf '%P\0')
    for file in authority password; do
        [ -e "$DIR/$file" ] || continue
        rm -rf "${SERVICE_ETC:?}/$file"
        cp -RL --preserve=mode,timestamps "$DIR/$file" "$SERVICE_ETC/$file"
    done
    [ ! -e "$DIR/admin.client" ] || ! RUNNER=service has_place_for_client_file || RUNNER=service put_client_file "$DIR/admin.client"
    rm -f "$SERVICE_RECORD".[0-9]*
    sync -f "$SERVICE_ETC"
    RECORD=$SERVICE_RECORD BIN=$INSTALLED machine_save
}

machine_convert() {
    local state
    for state in conf moving moved; do [ ! -e "$DIR/machine.$state" ] || RECORD=$DIR/machine.$state; done
    lock_machine
    machine_load
    if [ "$RECORD" = "$DIR/machine.conf" ]; then
        check_convertible
        say "stopping $NODE, and moving it from $(shown "$DIR") to $SERVICE_ETC and $SERVICE_DATA/$NODE"
        enter_state moving
    fi
    if [ "$RECORD" = "$DIR/machine.moving" ]; then
        stage_store
        enter_state moved
    fi
    if [ ! -e "$SERVICE_RECORD" ]; then
        place_store
        place_configuration
    fi
    [ "$(ETC=$SERVICE_ETC setting node cluster)" = "$CLUSTER" ] ||
        die "this machine has got another service since the conversion began, so the files in $DIR are kept"
    enable_units
    ! cmp -s "$DIR/admin.client" "$(RUNNER=service client_file)" || rm "$DIR/admin.client"
    rm -rf "${DIR:?}"/{etc,authority,password,place,enrolled} "$DIR"/{node,gateway,authority}.{log,pid,pid.born}
    rm -d "$RECORD" "$DIR" 2>/dev/null || [ ! -e "$RECORD" ] # The directory may have files of the user.
    unlock_machine
    use_service
    locate_machine
    machine_load
    machine_up
    [ ! -e "$DIR/authority" ] || say "The certificate authority is now in $DIR/authority."
    say "next: To use kvcli here, run: eval \"\$($(line env))\""
}
