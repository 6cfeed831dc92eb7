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

# A backup of the authority lacks the certificates that were issued after it, and must still be able to revoke them. The serial
# numbers of a name therefore form a sequence, and a revocation also covers the numbers that would come next.
SERIALS_AHEAD=32

# next_serials NAME COUNT
next_serials() {
    local prefix last i
    prefix=4$({ cat "$DIR/authority/authority.key" && echo "$1"; } | sha256sum | cut -c 1-23 | tr a-f A-F)
    last=$(grep -so "^${prefix}[0-9A-F]\{8\}" "$DIR/authority/authority.issued" | sort | tail -n 1) || true
    last=${last#"$prefix"}
    for ((i = 1; i <= $2; i++)); do printf '%s%08X\n' "$prefix" $((16#${last:-0} + i)); done
}

# revoke_with NAME SERIALS: revokes the certificates of NAME, and counts these serial numbers among them.
revoke_with() {
    awk -v name="$1" '{ print $1, name }' <<<"$2" >>"$DIR/authority/authority.issued"
    certs revoke "$1"
}

make_authority() {
    certs init
    certs crl
    : >"$DIR/authority/authority.machines"
    (umask 077 && head -c 12 /dev/urandom | base64 | tr '+/' '-_' >"$DIR/password")
    certs user admin --role admin <"$DIR/password"
}

# Also sets VIEW to the members, or to nothing if no member answers.
require_authority() {
    [ -n "$SECURE" ] || die "this cluster has no TLS and needs no invitations; on the other machines, run: $(students_line)"
    [ -e "$DIR/authority/authority.key" ] ||
        die "this machine does not have the certificate authority. Run $COMMAND on the first machine, or restore the backup of its directory 'authority' to $DIR/authority"
    openssl verify -no_check_time -CAfile "$DIR/authority/authority.pem" "$(keys_of_node)/cert.pem" >/dev/null 2>&1 ||
        cmp -s "$DIR/authority/authority.pem" "$(trusted_authority)" ||
        die "$DIR/authority is the certificate authority of another cluster"
    lock_machine
    [ -e "$DIR/authority/authority.machines" ] || : >"$DIR/authority/authority.machines"
    VIEW=$(cluster_view) || true
    catch_up_authority
}

# An authority that was restored from a backup may lack later revocations, which new members would then never learn, and later machines.
catch_up_authority() {
    local serials name address users=$ETC/keys/users
    if serials=$(revoked_serials | grep -vxFf <(cut -f 4 "$DIR/authority/authority.revoked")); then
        revoke_with authority.restored "$serials" || die "the authority lacks revocations of this machine's list, which could not be added"
        say "note: the authority was older than this machine's revocation list; each certificate on that list is revoked again"
    fi
    while IFS=$'\t' read -r name _ address _; do
        [[ -z $name || -e $DIR/authority/$name-gate || -n $(invited_host "$name") ]] || record_machine "$name" "$(host_of "$address")"
    done <<<"$VIEW"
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
    local word name host before seeds view known=() names=()
    local -A hosts=()
    [ ${#ARGS[@]} -gt 0 ] || wrong "invite needs at least one machine, for example: invite n2=kv2.example.org n3=192.0.2.3"
    require_authority
    view=$VIEW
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
    local name others members=''
    [ ${#ARGS[@]} -gt 0 ] || wrong "revoke needs the name of an invited machine, for example: revoke n3"
    [ -n "$SECURE" ] || die "this cluster has no TLS, so there are no certificates to revoke"
    require_authority
    for name in "${ARGS[@]}"; do
        check_node_name "$name"
        [[ -e $DIR/authority/$name-gate/cert.pem || -n $(invited_host "$name") || -n $FORCE ]] ||
            die "no machine named $name was invited; nothing was revoked. If the authority is a backup from before that invitation, add --force"
        [[ $name != "$NODE" || -n $FORCE ]] || die "$name is this machine, whose node would be cut off; add --force to revoke it anyway"
    done
    for name in "${ARGS[@]}"; do
        revoke_with "$name" "$(next_serials "$name" "$SERIALS_AHEAD")"
        revoke_with "$name-gate" "$(next_serials "$name-gate" "$SERIALS_AHEAD")"
        mkdir -p "$DIR/authority/$name-gate" # catch_up_authority must not take a revoked member for a new one.
        [ -n "$VIEW" ] && [ -z "$(member_field "$name" 1 <<<"$VIEW")" ] || members+=" $name"
        record_machine "$name"
    done
    put_file 644 "$DIR/authority/crl.pem" "$ETC/crl.pem"
    say "revoked the certificates of ${ARGS[*]}"
    if [ "$RUNNER" = service ]; then
        others=$(cut -f 1 <<<"$VIEW" | grep -vxFf <(printf '%s\n' "$NODE" "${ARGS[@]}") | xargs) || true
        say_wrapped "The other machines accept these certificates until they have the new revocation list. Copy $ETC/crl.pem to the same place on each of them. Or renew them: run this command, and then join with each new file."
        say "  $(line invite "${others:-NAME...}")"
    else
        say_wrapped "The other machines accept these certificates until they have the new revocation list. Copy the list to each of them; no restart is needed:"
        say "  scp $(printf %q "$(shown "$DIR")/etc/crl.pem") HOST:.cluster/etc/"
        say "On every machine that uses systemd, including this one, also copy the list to /etc/gureum/."
    fi
    say "Then back up $(shown "$DIR")/authority again${members:+, and remove a revoked member with: kvcli node remove$members}"
}
