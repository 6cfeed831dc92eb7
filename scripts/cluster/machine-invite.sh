# shellcheck shell=bash
# The part of cluster.sh that writes and reads invitations, and revokes their certificates; sourced by it.
#
# An invitation is text: lines of `name = value`, then each file below a line `[FILE]`, then `[end]`. It is never sourced,
# and only the names listed here are accepted, so an invitation can neither run a command nor choose a path.

INVITATION_FILES=(authority.pem crl.pem users node-cert.pem node-key.pem gate-cert.pem gate-key.pem)
INVITATION_BYTES_MAX=4000000
declare -A INVITED=() # The settings of the invitation that was read.

certs() { PATH=$BIN:$PATH KEYS_NAME="$ME certs" "$TOP/scripts/keys.sh" "$@" --dir "$DIR/authority" >/dev/null; }

# authority.machines has a line "NAME HOST" for each invited machine, so that a backup of the authority is complete.
invited_host() { awk -v name="$1" '$1 "" == name "" { print $2 }' "$DIR/authority/authority.machines"; }
record_machine() { # NAME [HOST]: without a host, the machine is forgotten.
    local file=$DIR/authority/authority.machines
    { awk -v name="$1" '$1 "" != name ""' "$file"; [ $# = 1 ] || echo "$1 $2"; } >"$file.new"
    mv "$file.new" "$file"
}

make_authority() {
    certs init
    certs crl
    : >"$DIR/authority/authority.machines"
    (umask 077 && head -c 12 /dev/urandom | base64 | tr '+/' '-_' >"$DIR/password")
    certs user admin --role admin <"$DIR/password"
}

require_authority() {
    [ -n "$SECURE" ] || die "this cluster has no TLS and needs no invitations; on the other machines, run: $(students_line)"
    [ -e "$DIR/authority/authority.key" ] ||
        die "this machine does not have the certificate authority. Run $COMMAND on the first machine, or restore the backup of its directory 'authority' to $DIR/authority"
    openssl verify -no_check_time -CAfile "$DIR/authority/authority.pem" "$(keys_of_node)/cert.pem" >/dev/null 2>&1 ||
        die "$DIR/authority is the certificate authority of another cluster"
    lock_machine
    [ -e "$DIR/authority/authority.machines" ] || : >"$DIR/authority/authority.machines"
    catch_up_authority
}

# An authority that was restored from a backup may lack later revocations, which new members would then never learn.
catch_up_authority() {
    local serial users=$DIR/etc/keys/users
    for serial in $(revoked_serials | grep -vxFf <(cut -f 4 "$DIR/authority/authority.revoked")); do
        certs revoke --serial "$serial" 2>/dev/null || die "the authority lacks the revocation of serial $serial, which could not be added"
        say "note: the authority was older than this machine's revocation list; serial $serial is revoked again"
    done
    [[ ! $users -nt $DIR/authority/users ]] || cmp -s "$users" "$DIR/authority/users" ||
        say_wrapped "warning: the authority's gateway users are older than this machine's. To keep the newer ones, copy $users to $DIR/authority/, and repeat this command." >&2
}

revoked_serials() { openssl crl -in "$DIR/etc/crl.pem" -noout -text | sed -n 's/^ *Serial Number: *//p'; }

# write_invitation NAME HOST SEEDS FILE
write_invitation() {
    local from=$DIR/authority file text
    certs node "$1" ${GIVEN[days]:+--days "${GIVEN[days]}"}
    certs client "$1-gate" --role write "$2" ${GIVEN[days]:+--days "${GIVEN[days]}"}
    text="# An invitation to a Gureum cluster. It contains private keys. On $2, run: gureum join ${4##*/}
format = 1
cluster = $CLUSTER
name = $1
host = $2
ports = $PORTS
seeds = $3
issued = $(date +%s%3N)"
    for file in "${INVITATION_FILES[@]}"; do
        text+=$'\n'"[$file]"$'\n'
        case $file in
        node-*) text+=$(<"$from/$1/${file#*-}") ;;
        gate-*) text+=$(<"$from/$1-gate/${file#*-}") ;;
        *) text+=$(tr -d '\r' <"$from/$file") ;;
        esac
    done
    rm -f "$from/$1/key.pem" "$from/$1-gate/key.pem" # Only the invited machine needs its private keys.
    file=$(mktemp "$4.XXXXXX")
    printf '%s\n[end]\n' "$text" >"$file"
    mv -T "$file" "$4"
}

damaged() { die "$INVITATION is damaged: $*. Copy the file again, or write a new one with '$ME invite'"; }

# read_invitation FILE: sets INVITED, and writes the files into SCRATCH.
read_invitation() {
    local text line file='' number=0
    INVITATION=$1
    [ -e "$1" ] || die "there is no file '$1'$(! is_host "${1%:*}" || [[ $1 = *.invite ]] || echo "; to join a cluster without TLS at that address, add --trust-network")"
    [[ -r $1 && ! -d $1 ]] || die "cannot read the file $1"
    text=$(head -c "$INVITATION_BYTES_MAX" -- "$1" | tr -d '\r\0')
    text=${text#$'\xef\xbb\xbf'}
    grep -qE '^format = [0-9]+ *$' <<<"$text" || die "$1 is not an invitation; '$ME invite' on the first machine writes one"
    while read -r line; do
        number=$((number + 1))
        if [[ -z $line || $line = '#'* ]]; then
            continue
        elif [[ -z $file && $line = 'format = '* ]]; then
            [ "$line" = 'format = 1' ] || die "$1 was written by a newer release of Gureum; upgrade this machine"
        elif [[ -z $file && $line =~ ^(cluster|name|host|ports|seeds|issued)\ =\ (.*)$ ]]; then
            INVITED[${BASH_REMATCH[1]}]=${BASH_REMATCH[2]}
        elif [[ $file != end && $line =~ ^\[([a-z.-]+)\]$ && " ${INVITATION_FILES[*]} end " = *" ${BASH_REMATCH[1]} "* ]]; then
            file=${BASH_REMATCH[1]}
            : >"$SCRATCH/$file"
        elif [[ -n $file && $file != end && $line != '['* ]]; then
            printf '%s\n' "$line" >>"$SCRATCH/$file"
        else
            damaged "line $number is not understood"
        fi
    done <<<"$text"
    [ "$file" = end ] || damaged "its last line [end] is missing"
    check_invited_settings
    check_invited_files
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
    [ "$(crl_number "$DIR/etc/crl.pem")" -le "$(crl_number "$SCRATCH/crl.pem")" ] ||
        ! openssl crl -in "$DIR/etc/crl.pem" -CAfile "$SCRATCH/authority.pem" -noout 2>&1 | grep -q 'verify OK' ||
        cp "$DIR/etc/crl.pem" "$SCRATCH/crl.pem"
    for part in node gate; do
        said=$(openssl verify -crl_check -CAfile "$SCRATCH/authority.pem" -CRLfile "$SCRATCH/crl.pem" "$SCRATCH/$part-cert.pem" 2>&1) ||
            case $said in
            *'not yet valid'*) check_start "$part" ;;
            *'certificate has expired'*) die "the certificates in $INVITATION have expired. If this machine's clock is right ($(date)), write a new file with: $ME invite ${INVITED[name]}" ;;
            *'certificate revoked'*) die "the certificates in $INVITATION were revoked; write a new file with: $ME invite ${INVITED[name]}=${INVITED[host]}" ;;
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

crl_number() {
    local said
    said=$(openssl crl -in "$1" -noout -crlnumber 2>/dev/null) || true
    if [[ $said =~ ^crlNumber=(0x)?([0-9A-F]{1,15})$ ]]; then echo $((16#${BASH_REMATCH[2]})); else echo 0; fi
}

# put_file MODE FROM TO: a running program never sees half of the file.
put_file() { install -m "$1" "$2" "$3.new" && mv "$3.new" "$3"; }

# unpack_keys node|gate DIRECTORY
unpack_keys() {
    install -d -m 700 "$2"
    put_file 600 "$SCRATCH/authority.pem" "$2/authority.pem"
    put_file 600 "$SCRATCH/$1-cert.pem" "$2/cert.pem"
    put_file 600 "$SCRATCH/$1-key.pem" "$2/key.pem"
}

install_invitation() {
    install -d -m 700 "$DIR/etc/keys"
    unpack_keys node "$(keys_of_node)"
    unpack_keys gate "$(keys_of_node)-gate"
    put_file 600 "$SCRATCH/users" "$DIR/etc/keys/users"
    put_file 644 "$SCRATCH/crl.pem" "$DIR/etc/crl.pem"
    ln -sfn ../users "$(keys_of_node)-gate/users" # systemd, too, puts the users beside the gateway's certificate.
    # shellcheck disable=SC2034 # machine_save writes it.
    ISSUED=${INVITED[issued]}
}

# current_host NAME VIEW: a member may have received another address since its last invitation.
current_host() {
    local host address
    host=$(invited_host "$1") address=$(member_field "$1" 3 <<<"$2")
    if [[ -e $DIR/authority/$1-gate && -n $address ]]; then host_of "$address"; else echo "$host"; fi
}

machine_invite() {
    local word name host before seeds view='' known=() names=()
    local -A hosts=()
    [ ${#ARGS[@]} -gt 0 ] || wrong "invite needs at least one machine, for example: invite n2=kv2.example.org n3=192.0.2.3"
    require_authority
    view=$(cluster_view) || true
    for word in "${ARGS[@]}"; do
        name=${word%%=*}
        check_node_name "$name"
        [ -z "${hosts[$name]:-}" ] || wrong "the name $name is given twice"
        if [[ $word = *=* ]]; then host=${word#*=}; else host=$(current_host "$name" "$view"); fi
        [[ -n $host || $word = *=* ]] || wrong "the address of $name is not known; give its host name or IP address, as in $name=HOST"
        host=${host#[} && host=${host%]}
        check_host "$word" "$host"
        hosts[$name]=$host names+=("$name")
    done
    [ -w . ] || die "cannot write the invitations to $PWD; change to another directory, and add --dir $DIR"
    for name in "${names[@]}"; do
        before=$(invited_host "$name")
        [[ -z $before || $before = "${hosts[$name]}" ]] || say "note: $name was invited at $before before"
        resolve "${hosts[$name]}" >/dev/null || say "warning: the name ${hosts[$name]} cannot be resolved here; all machines must know it" >&2
        record_machine "$name" "${hosts[$name]}"
    done
    # The invited machines are seeds too, so that an invitation outlives the first machine.
    mapfile -t known < <(member_addresses "$view" && while read -r _ host; do with_port "$host" "$NODE_PORT"; done <"$DIR/authority/authority.machines")
    seeds=$(address_list "${known[@]}")
    for name in "${names[@]}"; do
        write_invitation "$name" "${hosts[$name]}" "$seeds" "$name.invite"
        say "wrote $name.invite for ${hosts[$name]}$([ -z "$(member_field "$name" 1 <<<"$view")" ] || echo "; $name is a member, so joining with this file renews its certificates")"
    done
    add_seeds "$seeds"
    name=${names[0]}
    say
    say_wrapped "Keep these files secret. Until $(date -d "+${GIVEN[days]:-365} days" +%F), whoever has one can join under its name, read and write all data, and change the ring. A file also has the gateway users' password hashes. It cannot invite others. To withdraw one, run: $(line revoke NAME)"
    say
    say "Copy each file to its machine, and run there:"
    say "  $(public_name) join $name.invite"
}

machine_revoke() {
    local name
    [ ${#ARGS[@]} -gt 0 ] || wrong "revoke needs the name of an invited machine, for example: revoke n3"
    [ -n "$SECURE" ] || die "this cluster has no TLS, so there are no certificates to revoke"
    require_authority
    for name in "${ARGS[@]}"; do
        check_node_name "$name"
        [ -e "$DIR/authority/$name-gate/cert.pem" ] || die "no machine named $name was invited; nothing was revoked"
        [[ $name != "$NODE" || -n $FORCE ]] || die "$name is this machine, whose node would be cut off; add --force to revoke it anyway"
    done
    for name in "${ARGS[@]}"; do
        certs revoke "$name"
        certs revoke "$name-gate"
        record_machine "$name"
    done
    put_file 644 "$DIR/authority/crl.pem" "$DIR/etc/crl.pem"
    say "revoked the certificates of ${ARGS[*]}"
    say_wrapped "The other machines accept these certificates until they have the new revocation list. Copy the list to each of them; no restart is needed:"
    say "  scp $(printf %q "$(shown "$DIR")/etc/crl.pem") HOST:.cluster/etc/"
    say "On every machine that uses systemd, including this one, also copy the list to /etc/gureum/."
    say "Then back up $(shown "$DIR")/authority again, and remove a revoked member with: kvcli node remove ${ARGS[*]}"
}
