# shellcheck shell=bash
# The part of cluster.sh that writes, reads and installs an invitation; sourced by it.
#
# An invitation is text: lines of `name = value`, then each file below a line `[FILE]`, then `[end]`. It is never sourced,
# and only the names listed here are accepted, so an invitation can neither run a command nor choose a path.
# The checksum is a comment, and it is optional.

INVITATION_FILES=(authority.pem crl.pem users node-cert.pem node-key.pem gate-cert.pem gate-key.pem)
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

# Prints a time of issue in ms that is later than that of every earlier invitation, even if the clock was fast then. Release
# 0.7.0 kept no record of that time, but its certificates begin an hour before it.
time_of_issue() { # NAME
    local file=$DIR/authority/authority.invited issued time start
    issued=$(date +%s%3N)
    start=$(openssl x509 -in "$DIR/authority/$1-gate/cert.pem" -noout -startdate 2>/dev/null) && start=$(date -d "${start#*=} + 3610 seconds" +%s000)
    for time in "$ISSUED" "$start" "$(cat "$file" 2>/dev/null)"; do
        [[ ! $time =~ ^[1-9][0-9]{0,15}$ ]] || [ "$time" -lt "$issued" ] || issued=$((time + 1))
    done
    echo "$issued" | tee "$file"
}

# write_invitation NAME HOST SEEDS FILE
write_invitation() {
    local from=$DIR/authority file text issued
    issued=$(time_of_issue "$1")
    KEYS_SERIAL=$(next_serials "$1" 1) certs node "$1" ${GIVEN[days]:+--days "${GIVEN[days]}"}
    KEYS_SERIAL=$(next_serials "$1-gate" 1) certs client "$1-gate" --role write "$2" ${GIVEN[days]:+--days "${GIVEN[days]}"}
    text="format = 1
cluster = $CLUSTER
name = $1
host = $2
ports = $PORTS
seeds = $3
issued = $issued"
    for file in "${INVITATION_FILES[@]}"; do
        text+=$'\n'"[$file]"$'\n'
        case $file in
        node-*) text+=$(<"$from/$1/${file#*-}") ;;
        gate-*) text+=$(<"$from/$1-gate/${file#*-}") ;;
        *) text+=$(plain_text "$from/$file") || exit ;;
        esac
    done
    rm -f "$from/$1/key.pem" "$from/$1-gate/key.pem" # Only the invited machine needs its private keys.
    text=$(unwrap_invitation <<<"$text"$'\n[end]') || die "no invitation was written, because $from/users or $from/authority.pem is damaged: ${text##*$'\n'}"
    file=$(mktemp "$4.XXXXXX")
    cat >"$file" <<EOT
# An invitation to a Gureum cluster. It contains private keys.
# On its machine, run: $(public_join) ${4##*/}
${text%$'\n[end]'}
# checksum $(invitation_checksum <<<"$text")
[end]
EOT
    [[ $EUID != 0 || -z ${SUDO_UID:-} ]] || chown "$SUDO_UID:${SUDO_GID:-}" "$file" # The caller must be able to copy the file.
    mv -T "$file" "$4"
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
    line=$(LC_ALL=C sed -n '/^[^A-Za-z]*format[^A-Za-z]*=/,/^\[users\]/ { /^[^#]*[^\t -~]/ { =; q; } }' "$SCRATCH/plain")
    [ -z "$line" ] || damaged "line $line has a character that is not ASCII, such as a no-break space; send it as an attachment"
    ! grep -aqE 'format = 1 +cluster =' "$SCRATCH/plain" || damaged "its line breaks were removed; send it as an attachment"
    line=$(grep -aoE -m 1 '^format =(3D)? [0-9]+' "$SCRATCH/plain") || die "$1 is not an invitation; '$(public_name) invite' on the first machine writes one"
    [[ $line != *3D* ]] || die "$1 is the source text of a mail (quoted-printable); save the attachment, or the text as your mail program shows it"
    [ "$line" = 'format = 1' ] || die "$1 was written by a newer release of Gureum; upgrade this machine"
    text=$(unwrap_invitation <"$SCRATCH/plain") || damaged "${text##*$'\n'}"
    while IFS= read -r line; do
        if [[ $line = '['* ]]; then
            file=${line:1:-1}
            : >"$SCRATCH/$file"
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
    [[ ${INVITED[issued]:-} =~ ^[1-9][0-9]{0,15}$ ]] || damaged "it has no valid time of issue"
    while read -r seed; do is_address "$seed" || damaged "it has no valid seeds"; done < <(tr , '\n' <<<"${INVITED[seeds]:-}")
}

check_invited_files() {
    local file part said
    for file in "${INVITATION_FILES[@]}"; do [ -e "$SCRATCH/$file" ] || damaged "$file is missing"; done
    # A list that was copied to this machine may be newer than the invitation's list.
    [ "$(crl_number "$ETC/crl.pem")" -le "$(crl_number "$SCRATCH/crl.pem")" ] ||
        ! is_list_of "$SCRATCH/authority.pem" "$ETC/crl.pem" ||
        cp "$ETC/crl.pem" "$SCRATCH/crl.pem"
    for part in node gate; do
        said=$(openssl verify -crl_check -CAfile "$SCRATCH/authority.pem" -CRLfile "$SCRATCH/crl.pem" "$SCRATCH/$part-cert.pem" 2>&1) ||
            case $said in
            *'not yet valid'*) check_start "$part" ;;
            *'certificate has expired'*) die "the certificates in $INVITATION have expired. If this machine's clock is right ($(date)), write a new file with: $(public_name) invite ${INVITED[name]}" ;;
            *'certificate revoked'*) die "the certificates in $INVITATION were revoked; write a new file with: $(public_name) invite ${INVITED[name]}=${INVITED[host]}" ;;
            *'CRL has expired'*) ;; # An expired list still applies.
            *) damaged "$part-cert.pem does not match its authority or its revocation list" ;;
            esac
        said=$(openssl pkey -in "$SCRATCH/$part-key.pem" -passin pass: -pubout 2>/dev/null) || damaged "$part-key.pem is not a private key"
        [ "$said" = "$(openssl x509 -in "$SCRATCH/$part-cert.pem" -noout -pubkey)" ] || damaged "$part-key.pem does not match its certificate"
    done
    [ "$(openssl x509 -in "$SCRATCH/node-cert.pem" -noout -subject -nameopt RFC2253)" = "subject=CN=${INVITED[name]}" ] ||
        damaged "its certificate was not issued to ${INVITED[name]}"
}

# check_start PART: certificates are dated an hour back for slow clocks. The revocation list is not, and its date does not matter.
check_start() {
    openssl verify -CAfile "$SCRATCH/authority.pem" "$SCRATCH/$1-cert.pem" >/dev/null 2>&1 ||
        die "the certificates in $INVITATION are not valid yet; check this machine's clock, which says $(date)"
}

# is_list_of AUTHORITY LIST: some versions of openssl exit with 0 even if the signature is wrong.
is_list_of() { [[ $(openssl crl -in "$2" -CAfile "$1" -noout 2>&1) = *'verify OK'* ]]; }

crl_number() {
    local said
    said=$(openssl crl -in "$1" -noout -crlnumber 2>/dev/null) || true
    if [[ $said =~ ^crlNumber=(0x)?([0-9A-F]{1,15})$ ]]; then echo $((16#${BASH_REMATCH[2]})); else echo 0; fi
}

# put_file MODE FROM TO: a running program never sees half of the file.
put_file() { install -m "$1" "$2" "$3.new" && sync "$3.new" && mv "$3.new" "$3"; }

# unpack_keys node|gate DIRECTORY
unpack_keys() {
    install -d -m 700 "$2"
    put_file 644 "$SCRATCH/authority.pem" "$2/authority.pem"
    put_file 600 "$SCRATCH/$1-cert.pem" "$2/cert.pem"
    put_file 600 "$SCRATCH/$1-key.pem" "$2/key.pem"
}

install_invitation() {
    install -d -m 700 "$ETC/keys"
    unpack_keys node "$(keys_of_node)"
    unpack_keys gate "$(keys_of_node)-gate"
    put_file 600 "$SCRATCH/users" "$ETC/keys/users"
    put_file 644 "$SCRATCH/crl.pem" "$ETC/crl.pem"
    put_file 644 "$SCRATCH/authority.pem" "$ETC/authority.pem" # Clients need it, and cannot enter the directory of the keys.
    ln -sfn ../users "$(keys_of_node)-gate/users" # systemd, too, puts the users beside the gateway's certificate.
    # shellcheck disable=SC2034 # machine_save writes it.
    ISSUED=${INVITED[issued]}
}
