# shellcheck shell=bash
# The part of cluster.sh that uses the certificate authority, which is the program kvcerts; sourced by it.

certs() { KV_BIN=$BIN "$TOP/scripts/keys.sh" "$@" --dir "$DIR/authority" 8>&-; }
invited_addresses() { local host; while read -r _ host; do with_port "$host" "${PORTS%%,*}"; done <"$DIR/authority/authority.machines"; }

# `certs serve` issues the certificates of the machines that join. It ends by itself when no invitation is open.
serving_file() { if [ "$RUNNER" = service ]; then echo "$SERVICE_SERVING.$1"; else echo "$DIR/authority.$1"; fi; }
has_stopped_serving() { ! find_process "$(serving_file pid)" "$DIR/authority"; }
stop_serving() {
    has_stopped_serving || { send_signal TERM || true; wait_until "the certificate authority to stop" has_stopped_serving; }
    rm -f "$(serving_file pid)"{,.born}
}

start_serving() {
    [ -e "$DIR/authority/authority.list" ] && has_stopped_serving || return 0
    spawn "$(serving_file pid)" "$(serving_file log)" env -C / KV_BIN="$BIN" "$TOP/scripts/keys.sh" serve --dir "$DIR/authority"
}

require_authority() {
    local users=$ETC/keys/users
    [ -e "$DIR/authority/authority.key" ] ||
        die "this machine does not have the certificate authority. Run this command on the first machine, or restore the backup of its directory 'authority' to $DIR/authority"
    openssl verify -no_check_time -CAfile "$DIR/authority/authority.pem" "$(keys_of_node)/cert.pem" >/dev/null 2>&1 ||
        cmp -s "$DIR/authority/authority.pem" "$(trusted_authority)" ||
        die "$DIR/authority is the certificate authority of another cluster"
    [[ -e $DIR/authority/authority.list || ! -s $users || ! $users -nt $DIR/authority/users ]] || cmp -s "$users" "$DIR/authority/users" ||
        say_wrapped "warning: the authority's gateway users are older than this machine's. To keep the newer ones, copy $users to $DIR/authority/, and repeat this command." >&2
}

# split_hosts WHAT LIST: sets HOSTS to the names of a machine, of which the first is its address.
split_hosts() {
    local host
    mapfile -t HOSTS < <(tr , '\n' <<<"${2//[][]/}")
    for host in "${HOSTS[@]}"; do check_host "$1" "$host"; done
}

machine_invite() {
    local word name seeds view status=0 known=() names=()
    local -A hosts=()
    [ ${#ARGS[@]} -gt 0 ] || wrong "invite needs at least one machine, for example: invite n2=kv2.example.org n3=192.0.2.3"
    [ -n "$SECURE" ] || die "this cluster has no TLS and needs no invitations; on the other machines, run: $(students_line)"
    for word in "${ARGS[@]}"; do
        name=${word%%=*} HOSTS=()
        check_node_name "$name"
        [ -z "${hosts[$name]+given}" ] || wrong "the name $name is given twice"
        [[ $word != *=* ]] || split_hosts "$word" "${word#*=}"
        hosts[$name]=${HOSTS[*]}
    done
    require_authority
    [ -w . ] || die "cannot write the invitations to $PWD; change to another directory$([ "$RUNNER" = service ] || echo ", and add --dir $DIR")"
    lock_machine
    make_scratch
    view=$(cluster_view) || true
    for name in "${ARGS[@]%%=*}"; do
        [[ -z $view || -n $(member_field "$name" 1 <<<"$view") || ! -e $DIR/authority/$name/cert.pem ]] ||
            ! cut -d' ' -f 1 "$DIR/authority/authority.machines" | grep -xF "$name" >/dev/null ||
            say_wrapped "warning: $name is not a member, but its earlier certificates are still valid. If they were on a lost machine, run '$(line revoke "$name")' before its successor joins, and invite the successor again." >&2
        # shellcheck disable=SC2086 # The hosts contain no spaces.
        hosts[$name]=$(certs invite "$name" ${hosts[$name]} --out "$SCRATCH/$name" ${GIVEN[days]:+--days "${GIVEN[days]}"}) || { status=$? && break; }
        names+=("$name")
    done
    [ ${#names[@]} -gt 0 ] || exit $status
    stop_serving # It may be about to end.
    start_serving
    # The invited machines are seeds too, so that a machine finds the cluster after the first machine has gone.
    mapfile -t known < <(member_addresses "$view" && invited_addresses)
    seeds=$(address_list "${known[@]}")
    for name in "${names[@]}"; do
        word=${hosts[$name]%% *}
        resolve "$word" >/dev/null || say "warning: the name $word cannot be resolved here; all machines must know it" >&2
        write_invitation "$name" "$word" "$seeds"
        say "wrote $name.invite for ${hosts[$name]// /, }$([ -z "$(member_field "$name" 1 <<<"$view")" ] || echo "; $name is a member, so joining with this file renews its certificates")"
    done
    add_seeds "$seeds"
    [ $status = 0 ] || exit $status
    say
    say_wrapped "Keep these files secret. Each works once, within a day, and while this machine is up. Whoever uses one first can join under its name, read and write all data, and change the ring. To withdraw one, run: $(line revoke NAME.invite)"
    say
    say "Copy each file to its machine, and run there:"
    say "  $(public_join) ${names[0]}.invite"
}

machine_revoke() {
    local name
    [ ${#ARGS[@]} -gt 0 ] || wrong "revoke needs the name of a client file, a machine, a certificate or a user, for example: revoke n3"
    [[ -e $RECORD || $RUNNER = service ]] || KV_BIN=$BIN exec "$TOP/scripts/keys.sh" revoke "${ARGS[@]}" ${FORCE:+--force} ${GIVEN[dir]:+--dir "$DIR"}
    machine_load
    [ -n "$SECURE" ] || die "this cluster has no TLS, so there are no certificates to revoke"
    require_authority
    for name in "${ARGS[@]}"; do
        [[ ${name%-gate} != "$NODE" || -n $FORCE ]] || die "$name is this machine, which would be cut off; add --force to revoke it anyway"
    done
    certs revoke "${ARGS[@]}" ${FORCE:+--force}
}

# ---- the caller's client file ----

# as_caller COMMAND...: root must not follow a link that the user of sudo has put into the home directory.
is_sudo() { [[ $RUNNER = service && $EUID = 0 && ${SUDO_USER:-root} != root ]]; }
as_caller() { if is_sudo; then setpriv --reuid "$SUDO_USER" --regid "$(id -g "$SUDO_USER")" --init-groups "$@"; else "$@"; fi; }

client_file() {
    local home=${HOME:-}
    [ "$RUNNER" = service ] || { echo "$DIR/admin.client" && return; }
    if is_sudo; then home=$(getent passwd "$SUDO_USER" | cut -d: -f 6); elif [ -z "$home" ]; then home=$(getent passwd "$EUID" | cut -d: -f 6); fi
    echo "$home/.config/gureum/$CLUSTER.client"
}

has_place_for_client_file() {
    local place
    place=$(dirname "$(client_file)")
    (umask 077 && as_caller mkdir -p "$place" && as_caller test -w "$place") 2>/dev/null && return
    say_wrapped "warning: you get no client file, because you cannot write to $place. '$(public_name) grant' on the first machine writes one elsewhere." >&2
    return 1
}

# A new file revokes the old one and its copies, so a renewal replaces only a file that is refused, or that ends before the CA.
has_lasting_client_file() {
    [ "$(as_caller openssl x509 -in "$(client_file)" -noout -enddate 2>/dev/null)" = "$(openssl x509 -in "$SCRATCH/authority.pem" -noout -enddate)" ] &&
        [[ $(revoked_serials "$SCRATCH/crl.pem") != *"$(as_caller openssl x509 -in "$(client_file)" -noout -serial | cut -d= -f 2)"* ]] &&
        [[ $(KV_NODES=$(own_node),$SEEDS as_caller "$BIN/kvcli" --tls-dir "$(client_file)" --timeout 3000 status --records 2>/dev/null | record error) != certificate_revoked ]]
}

put_client_file() { # FROM
    # shellcheck disable=SC2016 # The inner shell expands the variables.
    as_caller sh -ec 'umask 077; rm -f "$1.new"; cat >"$1.new"; sync "$1.new"; mv -T "$1.new" "$1"' - "$(client_file)" <"$1" ||
        die "cannot write the client file $(client_file); repeat the command"
    say "wrote your client file $(shown "$(client_file)"), with the identity $NODE-admin"
}
