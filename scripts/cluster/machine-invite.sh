# shellcheck shell=bash
# The part of cluster.sh that keeps the certificate authority, invites machines and revokes their certificates; sourced by it.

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
    local serial users=$ETC/keys/users
    for serial in $(revoked_serials | grep -vxFf <(cut -f 4 "$DIR/authority/authority.revoked")); do
        certs revoke --serial "$serial" 2>/dev/null || die "the authority lacks the revocation of serial $serial, which could not be added"
        say "note: the authority was older than this machine's revocation list; serial $serial is revoked again"
    done
    [[ ! $users -nt $DIR/authority/users ]] || cmp -s "$users" "$DIR/authority/users" ||
        say_wrapped "warning: the authority's gateway users are older than this machine's. To keep the newer ones, copy $users to $DIR/authority/, and repeat this command." >&2
}

revoked_serials() { openssl crl -in "$ETC/crl.pem" -noout -text | sed -n 's/^ *Serial Number: *//p'; }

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
    [ -w . ] || die "cannot write the invitations to $PWD; change to another directory$([ "$RUNNER" = service ] || echo ", and add --dir $DIR")"
    for name in "${names[@]}"; do
        before=$(invited_host "$name")
        [[ -z $before || $before = "${hosts[$name]}" ]] || say "note: $name was invited at $before before"
        [[ -z $before || -z $view || -n $(member_field "$name" 1 <<<"$view") ]] ||
            say_wrapped "warning: $name is not a member, but its earlier certificates are still valid. If they were on a lost machine, run '$(line revoke "$name")' before its successor joins, and invite the successor again." >&2
        resolve "${hosts[$name]}" >/dev/null || say "warning: the name ${hosts[$name]} cannot be resolved here; all machines must know it" >&2
        record_machine "$name" "${hosts[$name]}"
    done
    # The invited machines are seeds too, so that an invitation outlives the first machine.
    mapfile -t known < <(member_addresses "$view" && while read -r _ host; do with_port "$host" "${PORTS%%,*}"; done <"$DIR/authority/authority.machines")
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
    say "  $(public_join) $name.invite"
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
    put_file 644 "$DIR/authority/crl.pem" "$ETC/crl.pem"
    say "revoked the certificates of ${ARGS[*]}"
    if [ "$RUNNER" = service ]; then
        say_wrapped "The other machines accept these certificates until they have the new revocation list. Renew each of them, or copy $ETC/crl.pem to the same place there. To renew, run this command, and then join with each new file:"
        say "  $(line invite "$(awk -v own="$NODE" '$1 "" != own "" { printf "%s%s", n++ ? " " : "", $1 }' "$DIR/authority/authority.machines")")"
    else
        say_wrapped "The other machines accept these certificates until they have the new revocation list. Copy the list to each of them; no restart is needed:"
        say "  scp $(printf %q "$(shown "$DIR")/etc/crl.pem") HOST:.cluster/etc/"
        say "On every machine that uses systemd, including this one, also copy the list to /etc/gureum/."
    fi
    say "Then back up $(shown "$DIR")/authority again, and remove a revoked member with: kvcli node remove ${ARGS[*]}"
}
