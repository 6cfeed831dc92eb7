# shellcheck shell=bash
# The part of cluster.sh that writes, reads and installs an invitation; sourced by it.
#
# An invitation is text: lines of `name = value`, then each file below a line `[FILE]`, then `[end]`. It is never sourced,
# and only the names listed here are accepted, so an invitation can neither run a command nor choose a path.
# The checksum is a comment, and it is optional.
#
# Format 2 has a credential with which the machine asks the authority for its certificates, once. Format 1, of the releases up to
# 0.8.0, has the machine's certificates and the gateway users instead.

INVITATION_FILES=([1]='authority.pem crl.pem users node-cert.pem node-key.pem gate-cert.pem gate-key.pem' [2]='authority.pem crl.pem cert.pem key.pem')
INVITATION_BYTES_MAX=4000000
declare -A INVITED=() # The settings of the invitation that was read.

# plain_text FILE [NAME]: prints the file without indentation and the marks of a quotation.
plain_text() {
    [ "$(tr -cd '\0' <"$1" | wc -c)" = 0 ] || die "${2:-$1} is not UTF-8, because it has NUL bytes; save it as UTF-8"
    LC_ALL=C sed '1s/^\xef\xbb\xbf//; s/\r*$//; s/\r/\n/g' "$1" | LC_ALL=C sed 's/^[ \t>]*//'
}

# Reads the plain text of an invitation, joins the lines that mail has wrapped, and drops the comments and the text around it.
# The checksum covers the result. After a failure, the last line of the output is the reason.
unwrap_invitation() {
    LC_ALL=C awk -v sections=" ${INVITATION_FILES[*]} end " '
        function fail(reason) { print reason; failed = 1; exit 1 }
        function is_whole_user(text, n, field) {
            n = split(text, field, ":")
            return n >= 5 && text ~ /:[0-9A-Fa-f]+:[0-9A-Fa-f]+$/ && length(field[n - 1]) == 32 && length(field[n]) == 64
        }
        function flush() {
            if (section == "users" && held != "") fail("the entry of the gateway user " substr(held, 1, index(held, ":") - 1) " is incomplete")
            if (section ~ /pem$/ && in_block) fail(section " is incomplete")
            if (held != "") print held
            held = ""
        }
        { raw = $0; sub(/[ \t]+$/, "") }
        /^format = [0-9]+$/ { if (begun++) fail("it contains a second invitation"); print; next }
        !begun || section == "end" || $0 == "" { next }
        section == "users" && held != "" && !/^\[[a-z.-]+\]$/ && !/^[^:]+:(read|write|admin):/ {
            if (is_whole_user(held $0)) { print held $0; held = "" } else held = held raw
            next
        }
        /^#/ { next }
        /^\[/ {
            flush()
            section = substr($0, 2, length($0) - 2)
            if (!/^\[[a-z.-]+\]$/ || !index(sections, " " section " ")) fail("line " NR " is not understood")
            print
            next
        }
        section == "" && /^(cluster|name|host|ports|seeds|issued) =( |$)/ { flush(); held = $1 " = " substr($0, length($1) + 4); next }
        section == "" && held ~ /^(host|seeds) / && !/[ =]/ { held = held $0; next }
        section == "users" && /^[^:]+:(read|write|admin):/ { flush(); if (is_whole_user($0)) print; else held = raw; next }
        section ~ /pem$/ && /^-----(BEGIN|END) [A-Z0-9 ]+-----$/ {
            for (i = 1; i <= length(held); i += 64) print substr(held, i, 64)
            held = ""
            in_block = /BEGIN/
            print
            next
        }
        section ~ /pem$/ { if (in_block) { gsub(/[ \t]/, ""); held = held $0 } next }
        { fail("line " NR " is not understood") }
        END { if (!failed && section != "end") fail("its last line [end] is missing") }'
}

invitation_checksum() { sha256sum | cut -c 1-32; }

# write_invitation NAME HOST SEEDS: writes NAME.invite, with the files that `certs invite` has put into SCRATCH/NAME.
write_invitation() {
    local file text
    text=$(printf '%s = %s\n' format 2 cluster "$CLUSTER" name "$1" host "$2" ports "$PORTS" seeds "$3")
    for file in ${INVITATION_FILES[2]}; do text+=$'\n'"[$file]"$'\n'$(plain_text "$SCRATCH/$1/$file") || exit; done
    text=$(unwrap_invitation <<<"$text"$'\n[end]') || die "no invitation was written, because $DIR/authority/authority.pem is damaged: ${text##*$'\n'}"
    file=$(mktemp "$1.invite.XXXXXX")
    cat >"$file" <<EOT
# An invitation to a Gureum cluster. Keep it secret until it is used.
# On its machine, run: $(public_join) $1.invite
${text%$'\n[end]'}
# checksum $(invitation_checksum <<<"$text")
[end]
EOT
    [[ $EUID != 0 || -z ${SUDO_UID:-} ]] || chown "$SUDO_UID:${SUDO_GID:-}" "$file" # The caller must be able to copy the file.
    mv -T "$file" "$1.invite"
}

damaged() { die "$INVITATION is damaged: $*. Copy the file again, or write a new one with '$(public_name) invite'"; }

# read_invitation FILE: sets INVITED, and writes the files into SCRATCH.
read_invitation() {
    local text line file='' checksum
    INVITATION=$1
    [ -e "$1" ] || die "there is no file '$1'$(! is_host "${1%:*}" || [[ $1 = *.invite ]] || echo "; to join a cluster without TLS at that address, add --trust-network")"
    [[ -r $1 && ! -d $1 ]] || die "cannot read the file $1"
    head -c "$INVITATION_BYTES_MAX" -- "$1" >"$SCRATCH/received"
    plain_text "$SCRATCH/received" "$1" >"$SCRATCH/plain"
    line=$(LC_ALL=C sed -n '/^[^A-Za-z]*format[^A-Za-z]*=/,/^\[\(users\|end\)\]/ { /^[^#]*[^\t -~]/ { =; q; } }' "$SCRATCH/plain")
    [ -z "$line" ] || damaged "line $line has a character that is not ASCII, such as a no-break space; send it as an attachment"
    ! grep -aqE 'format = [0-9]+ +cluster =' "$SCRATCH/plain" || damaged "its line breaks were removed; send it as an attachment"
    line=$(grep -aoE -m 1 '^format =(3D)? [0-9]+' "$SCRATCH/plain") || die "$1 is not an invitation; '$(public_name) invite' on the first machine writes one"
    [[ $line != *3D* ]] || die "$1 is the source text of a mail (quoted-printable); save the attachment, or the text as your mail program shows it"
    [[ $line = 'format = '[12] ]] || die "$1 was written by a newer release of Gureum; upgrade this machine"
    text=$(unwrap_invitation <"$SCRATCH/plain") || damaged "${text##*$'\n'}"
    while IFS= read -r line; do
        if [[ $line = '['* ]]; then
            file=${line:1:-1}
            install -m 600 /dev/null "$SCRATCH/$file"
        elif [ -z "$file" ]; then
            INVITED[${line%% *}]=${line#* = }
        else
            printf '%s\n' "$line" >>"$SCRATCH/$file"
        fi
    done <<<"$text"
    check_invited_settings
    check_invited_files
    checksum=$(LC_ALL=C sed -n '/^# checksum/,/^\[end\]/p' "$SCRATCH/plain" | tr -d ' \t\n')
    [[ -z $checksum || $checksum = "#checksum$(invitation_checksum <<<"$text")"* ]] || damaged "its content does not match its checksum"
}

check_invited_settings() {
    local seed
    is_cluster_name "${INVITED[cluster]:-}" || damaged "it has no valid cluster"
    (check_node_name "${INVITED[name]:-}") 2>/dev/null || damaged "it has no valid name"
    is_host "${INVITED[host]:-}" || damaged "it has no valid host"
    (split_ports "${INVITED[ports]:-}") || damaged "it has no valid ports"
    while read -r seed; do is_address "$seed" || damaged "it has no valid seeds"; done < <(tr , '\n' <<<"${INVITED[seeds]:-}")
}

# The prefixes of the certificates and keys in SCRATCH. The first certificate identifies the invitation.
invited_pairs() { if [ "${INVITED[format]}" = 1 ]; then printf '%s\n' node- gate-; else echo; fi; }
invited_certificate() { echo "$SCRATCH/$(invited_pairs | sed -n 1p)cert.pem"; }

check_invited_files() {
    local file part said holder=${INVITED[name]}
    for file in ${INVITATION_FILES[${INVITED[format]}]}; do [ -e "$SCRATCH/$file" ] || damaged "$file is missing"; done
    while read -r part; do
        openssl verify -no_check_time -CAfile "$SCRATCH/authority.pem" "$SCRATCH/${part}cert.pem" >/dev/null 2>&1 || damaged "${part}cert.pem does not match its authority"
        said=$(openssl pkey -in "$SCRATCH/${part}key.pem" -passin pass: -pubout 2>/dev/null) || damaged "${part}key.pem is not a private key"
        [ "$said" = "$(openssl x509 -in "$SCRATCH/${part}cert.pem" -noout -pubkey)" ] || damaged "${part}key.pem does not match its certificate"
    done < <(invited_pairs)
    is_list_of "$SCRATCH/authority.pem" "$SCRATCH/crl.pem" || damaged "its revocation list does not match its authority"
    [ "${INVITED[format]}" = 1 ] || holder+=.invite
    said=$(openssl x509 -in "$(invited_certificate)" -noout -subject -nameopt RFC2253 -serial)
    [ "${said%$'\n'*}" = "subject=CN=$holder" ] || damaged "its certificate was not issued to ${INVITED[name]}"
    INVITED[serial]=${said##*=}
}

invitation_is_spent() { die "$INVITATION was used or revoked; write a new file on the first machine with: $(public_name) invite ${INVITED[name]}=${INVITED[host]}"; }

require_open_invitation() {
    keep_newer_crl
    [[ $(revoked_serials "$SCRATCH/crl.pem") != *"${INVITED[serial]}"* ]] || invitation_is_spent
    case $(openssl verify -CAfile "$SCRATCH/authority.pem" "$(invited_certificate)" 2>&1) in
    *'not yet valid'*) die "$INVITATION is not valid yet; check this machine's clock, which says $(date)" ;;
    *'has expired'*) die "$INVITATION has expired. If this machine's clock is right ($(date)), write a new file with: $(public_name) invite ${INVITED[name]}" ;;
    esac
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
