# shellcheck shell=bash
# The part of cluster.sh that writes and reads the configuration files of a machine's node and gateway; sourced by it.

conf_of() { if [ "$1" = node ]; then echo "$ETC/$NODE.conf"; else echo "$ETC/$NODE-gate.conf"; fi; }

# setting PART NAME: prints the value without quotation marks, or nothing.
setting() {
    awk -v name="$2" '$0 ~ "^[ \t]*" name "[ \t]*=" { sub(/^[^=]*=/, ""); sub(/#.*/, ""); gsub(/[ \t\r"\047]/, ""); value = $0 }
        END { print value }' "$(conf_of "$1")" 2>/dev/null || true
}

# set_setting PART NAME VALUE: keeps the lines that the user has added. An empty value deletes the setting.
set_setting() {
    local file
    file=$(conf_of "$1")
    awk -v name="$2" -v line="${3:+$2 = \"$3\"}" '
        $0 ~ "^[ \t]*" name "[ \t]*=" { if (line != "") print line; line = ""; next }
        { print }
        END { if (line != "") print line }' "$file" >"$file.new"
    chmod 644 "$file.new"
    touch -r "$file" "$file.new" # Only the edits of the operator call for a restart.
    sync "$file.new"
    mv "$file.new" "$file"
}

# The operator may have moved a listener. Sets the three ports, and the address at which this machine reaches its node.
# shellcheck disable=SC2034 # own_node reads OWN_HOST.
read_machine_ports() {
    local address
    address=$(setting node listen)
    ! is_port "${address##*:}" || NODE_PORT=${address##*:}
    ! is_address "$address" || [[ $address = @(0.0.0.0|\[::\]):* ]] || OWN_HOST=$(host_of "$address")
    address=$(setting gateway redis)
    ! is_port "${address##*:}" || REDIS_PORT=${address##*:}
    address=$(setting gateway http)
    ! is_port "${address##*:}" || HTTP_PORT=${address##*:}
}

# Prints "PART NAME VALUE" for each setting that follows from the machine's record.
derived_settings() {
    local seeds
    mapfile -t seeds < <(lines_of_list "$SEEDS")
    echo "node advertise ${HOST:+$(with_port "$HOST" "$NODE_PORT")}"
    echo "node join $([ "$STAGE" = founding ] || echo "$SEEDS")"
    # A later start with `initial` would found a second cluster after the loss of the disk.
    echo "node initial $([ "$RUNNER/$STAGE" != service/founding ] || echo "$NODE=${SEEDS%%,*}")"
    echo "gateway nodes $(address_list "$(own_node)" "${seeds[@]}")" # The gateway exports the first node's metrics.
    echo "gateway announce $HOST"
    echo "gateway host $({ is_ip "$HOST" || echo "$HOST"; lines_of_list "$NAMES"; } | awk 'NF && !seen[$0]++' | paste -sd ,)"
}

# Writes the derived settings that have changed, and then the record. A value that the operator has chosen stays, except that
# the node must advertise a new address.
save_machine_and_settings() {
    local part name value current
    local -A before=()
    # shellcheck disable=SC1090
    [ ! -e "$RECORD" ] || while read -r part name value; do before[$name]=$value; done < <(NAMES= && . "$RECORD" && derived_settings)
    while read -r part name value; do
        current=$(setting "$part" "$name")
        [[ $value != "${before[$name]:-}" && $value != "$current" ]] || continue
        if [[ $current = "${before[$name]:-}" || $name = @(advertise|initial) ]]; then
            set_setting "$part" "$name" "$value"
        elif [[ $name = @(announce|host) ]]; then
            say_wrapped "note: '$name' in $(shown "$(conf_of "$part")") was changed by hand, and is kept. Its default is now ${value:-empty}." >&2
        fi
    done < <(derived_settings)
    machine_save
}

# add_seeds LIST: the new seeds go first, because the list has a limit.
add_seeds() {
    local seeds
    mapfile -t seeds < <(lines_of_list "$1,$SEEDS")
    SEEDS=$(address_list "${seeds[@]}")
    save_machine_and_settings
}

write_configuration() {
    local security='trust_network = true'
    # shellcheck disable=SC2016 # The programs expand the variable.
    [ -z "$SECURE" ] || security=$'tls_dir = ${CREDENTIALS_DIRECTORY}\nrequire_crl = true'
    install -d -m 755 "$ETC"
    [ "$RUNNER" = service ] || install -d -m 700 "$DIR/data"
    cat >"$(conf_of node)" <<EOT
# The node of this machine, for 'gureum up' or the service gureum@$NODE. 'kvd --help' lists the settings.
name = "$NODE"
cluster = "$CLUSTER"
listen = "$(with_port "$ANY" "$NODE_PORT")"
$security
EOT
    # shellcheck disable=SC2016
    [ -z "$SECURE" ] || security+=$'\nusers = ${CREDENTIALS_DIRECTORY}/users'
    cat >"$(conf_of gateway)" <<EOT
# The gateway of this machine, for 'gureum up' or the service gureum-gate@$NODE-gate. 'kvgate --help' lists the settings.
cluster = "$CLUSTER"
redis = "$(with_port "$ANY" "$REDIS_PORT")"
http = "$(with_port "$ANY" "$HTTP_PORT")"
$security
EOT
    chmod 644 "$(conf_of node)" "$(conf_of gateway)"
    [ -z "$SECURE" ] || install_invitation
    save_machine_and_settings
}
