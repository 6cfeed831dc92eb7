# shellcheck shell=bash
# The part of cluster.sh that writes, reads and installs an invitation; sourced by it. src/cmd/kvcerts/invitation_text.h has the format.

declare -A INVITED=() # The settings of the invitation that was read.

# write_invitation NAME HOST SEEDS: writes NAME.invite, with the files that `certs invite` has put into SCRATCH/NAME.
write_invitation() {
    local file text
    text=$("$BIN/kvcerts" pack "$SCRATCH/$1" "cluster = $CLUSTER" "name = $1" "host = $2" "ports = $PORTS" "seeds = $3") || exit
    file=$(mktemp "$1.invite.XXXXXX")
    printf '%s\n' '# An invitation to a Gureum cluster. Keep it secret until it is used.' "# On its machine, run: $(public_join) $1.invite" "$text" >"$file"
    [[ $EUID != 0 || -z ${SUDO_UID:-} ]] || chown "$SUDO_UID:${SUDO_GID:-}" "$file" # The caller must be able to copy the file.
    mv -T "$file" "$1.invite"
}

damaged() { die "$INVITATION is damaged: $*. Copy the file again, or write a new one with '$(public_name) invite'"; }

# read_invitation FILE: sets INVITED, and writes the files into SCRATCH.
read_invitation() {
    local settings name value seed
    INVITATION=$1
    [ -e "$1" ] || die "there is no file '$1'$(! is_host "${1%:*}" || [[ $1 = *.invite ]] || echo "; to join a cluster without TLS at that address, add --trust-network")"
    settings=$("$BIN/kvcerts" unpack --out "$SCRATCH" -- "$1") || exit
    while read -r name _ value; do INVITED[$name]=$value; done <<<"$settings"
    is_cluster_name "${INVITED[cluster]:-}" || damaged "it has no valid cluster"
    (check_node_name "${INVITED[name]:-}") 2>/dev/null || damaged "it has no valid name"
    is_host "${INVITED[host]:-}" || damaged "it has no valid host"
    (split_ports "${INVITED[ports]:-}") || damaged "it has no valid ports"
    while read -r seed; do is_address "$seed" || damaged "it has no valid seeds"; done < <(tr , '\n' <<<"${INVITED[seeds]:-}")
}

invited_certificate() { echo "$SCRATCH/${INVITED[prefix]}cert.pem"; }
invitation_is_spent() { die "$INVITATION was used or revoked; write a new file on the first machine with: $(public_name) invite ${INVITED[name]}=${INVITED[host]}"; }

require_open_invitation() {
    keep_newer_crl
    [[ $(revoked_serials "$SCRATCH/crl.pem") != *"${INVITED[serial]}"* ]] || invitation_is_spent
    [ "$(date +%s)" -ge "${INVITED[begin]}" ] || die "$INVITATION is not valid yet; check this machine's clock, which says $(date)"
    [ "$(date +%s)" -lt "${INVITED[end]}" ] ||
        die "$INVITATION has expired. If this machine's clock is right ($(date)), write a new file with: $(public_name) invite ${INVITED[name]}"
}

keep_newer_crl() {
    [ "$(crl_number "$ETC/crl.pem")" -le "$(crl_number "$SCRATCH/crl.pem")" ] || ! is_list_of "$SCRATCH/authority.pem" "$ETC/crl.pem" ||
        cp "$ETC/crl.pem" "$SCRATCH/crl.pem"
}

revoked_serials() { openssl crl -in "$1" -noout -text | sed -n 's/^ *Serial Number: *//p'; }

# is_list_of AUTHORITY LIST: some versions of openssl exit with 0 even if the signature is wrong.
is_list_of() { [[ $(openssl crl -in "$2" -CAfile "$1" -noout 2>&1) = *'verify OK'* ]]; }

crl_number() {
    local said
    said=$(openssl crl -in "$1" -noout -crlnumber 2>/dev/null) || true
    if [[ $said =~ ^crlNumber=(0x)?([0-9A-F]{1,15})$ ]]; then echo $((16#${BASH_REMATCH[2]})); else echo 0; fi
}

# put_file MODE FROM TO: a running program never sees half of the file.
put_file() { install -m "$1" "$2" "$3.new" && sync "$3.new" && mv "$3.new" "$3"; }

# copy_keys PREFIX DIRECTORY: installs the files PREFIXcert.pem and PREFIXkey.pem.
copy_keys() {
    install -d -m 700 "$2"
    put_file 644 "$SCRATCH/authority.pem" "$2/authority.pem"
    put_file 600 "$1cert.pem" "$2/cert.pem"
    put_file 600 "$1key.pem" "$2/key.pem"
}

# An enrolment uses the invitation up. Its result stays in DIR/enrolled until the join is complete, so that join can be repeated.
is_enrolled() { [ "$(cat "$DIR/enrolled/serial" 2>/dev/null)" = "${INVITED[serial]}" ]; }
keys_from() { if [ "${INVITED[format]:-}" = 1 ]; then echo "$SCRATCH/$1-"; else echo "$DIR/enrolled/$1/"; fi; }

# enrol MEMBERS [OPTION...]: creates this machine's keys, and gets their certificates from the authority.
enrol() {
    local options=("$SCRATCH" --out "$DIR/enrolled" --nodes "$1" --cluster "$CLUSTER" --timeout "$TIMEOUT" "${@:2}")
    [ "${INVITED[format]:-}" != 1 ] && ! is_enrolled || return 0
    rm -rf "$DIR/enrolled"
    { [ -e "$RECORD" ] && has_lasting_client_file; } || ! has_place_for_client_file || options+=(--admin)
    if [ -e "$DIR/authority/authority.key" ] && is_list_of "$DIR/authority/authority.pem" "$SCRATCH/crl.pem"; then
        certs enrol --local "${options[@]}"
    else
        "$BIN/kvcerts" enrol "${options[@]}"
    fi || { rm -rf "$DIR/enrolled" && exit 1; }
    echo "${INVITED[serial]}" >"$DIR/enrolled/serial"
}

install_invitation() {
    install -d -m 700 "$ETC/keys"
    copy_keys "$(keys_from node)" "$(keys_of_node)"
    copy_keys "$(keys_from gate)" "$(keys_of_node)-gate"
    [ -e "$ETC/keys/users" ] || put_file 600 /dev/null "$ETC/keys/users"
    [ "${INVITED[format]:-}" != 1 ] || put_file 600 "$SCRATCH/users" "$ETC/keys/users.invited"
    keep_newer_crl
    put_file 644 "$SCRATCH/crl.pem" "$ETC/crl.pem"
    put_file 644 "$SCRATCH/authority.pem" "$ETC/authority.pem" # Clients need it, and cannot enter the directory of the keys.
    ln -sfn ../users "$(keys_of_node)-gate/users" # systemd, too, puts the users beside the gateway's certificate.
    ! is_enrolled || [ ! -e "$DIR/enrolled/admin.client" ] || put_client_file "$DIR/enrolled/admin.client"
    # shellcheck disable=SC2034 # machine_save writes them.
    USED=${INVITED[serial]} NAMES=$(gateway_names | sed -n '/^DNS:localhost$/d; s/^DNS://p' | paste -sd ,)
}

gateway_names() { openssl x509 -in "$(keys_of_node)-gate/cert.pem" -noout -ext subjectAltName | tr -s ', ' '\n'; }

# The users of an invitation of format 1 may have been removed since, so they count only in a cluster without an access list.
# The node knows that when it serves requests.
has_access_list() { [ -s "$(data_of_node)/ACCESS" ]; }
settle_invited_users() {
    [ -e "$ETC/keys/users.invited" ] || return 0
    if has_access_list; then rm "$ETC/keys/users.invited"; else mv "$ETC/keys/users"{.invited,} && reload_parts; fi
}

# The access list replaces the file, except for a gateway that has not been restarted since an upgrade.
empty_users_file() {
    [ -s "$ETC/keys/users" ] && has_access_list && find_part gateway && [ "/proc/$PID/exe" -ef "$BIN/kvgate" ] || return 0
    put_file 600 /dev/null "$ETC/keys/users"
    reload_parts
}
