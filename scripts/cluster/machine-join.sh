# shellcheck shell=bash
# The part of cluster.sh that makes this machine the first member of a cluster, or a further one; sourced by it.

# The command as the user of another machine types it.
public_name() {
    if [ "$RUNNER" = service ]; then echo sudo gureum; elif [ -n "$INSTALLED" ]; then echo gureum; else echo scripts/cluster.sh; fi
}
public_join() { echo "$(public_name) join$([ "$RUNNER" != service ] || echo ' --service')"; }

students_line() {
    local at=${HOST:-$(main_ip)}
    [ "$NODE_PORT" = "${DEFAULT_PORTS%%,*}" ] || at=$(with_port "$at" "$NODE_PORT")
    [[ $at != '['* ]] || at="'$at'"
    echo "$(public_join) --trust-network $at"
}

warn_of_exposure() {
    local ending
    ending=", and stop it afterwards with: $(line down)"
    [ "$RUNNER" != service ] || ending=". The services start again at each boot, so remove them afterwards with: $(line leave)"
    say_wrapped "warning: this cluster has no TLS and no passwords. Anyone who can reach this machine on port $NODE_PORT, $REDIS_PORT or $HTTP_PORT can read, change and delete all data, fill this machine's disk, and add or remove nodes. Use it only on a network that you trust$ending"
}

choose_name() {
    NODE=$(uname -n)
    NODE=${NODE%%.*}
    NODE=${GIVEN[name]-${NODE:0:26}}
    [ -n "${GIVEN[name]+given}" ] || (check_node_name "$NODE") 2>/dev/null || wrong "the host name '$NODE' cannot be a node's name; choose one with --name"
    check_node_name "$NODE"
}

choose_ports() { # DEFAULT
    PORTS=${GIVEN[ports]-$1}
    split_ports "$PORTS" || wrong "--ports '$PORTS': expected three different ports for the node, Redis and HTTP, such as $DEFAULT_PORTS"
}

# Checks the tools, builds the programs, and takes the directory. Until the machine's record exists, a failure leaves nothing behind.
prepare_machine() {
    local why tool
    [[ ! -e $DIR/cluster.conf || $RUNNER = service ]] || die "$DIR holds a local cluster; delete it with '$(line clean)', or choose another directory with --dir"
    if [ -e "$RECORD" ]; then machine_load; else build; fi
    for tool in ip ${SECURE:+openssl}; do
        command -v "$tool" >/dev/null || die "the program $tool is missing; install the package ${tool/#ip/iproute2}"
    done
    for tool in kvgate ${SECURE:+kvcerts}; do [ -x "$BIN/$tool" ] || die "there is no $tool in $BIN"; done
    why=$(mkdir -p "$DIR" 2>&1) || die "${why#mkdir: }"
    resolve_directory
    lock_machine
    make_scratch
}

make_scratch() {
    SCRATCH=$(mktemp -d "$DIR/.new.XXXXXX")
    UNFINISHED=()
    trap '[ -e "$RECORD" ] || rm -rf "${UNFINISHED[@]}"; rm -rf "$SCRATCH"; [ "$RUNNER" = service ] || rmdir "$DIR" 2>/dev/null || true' EXIT
}

require_vacant() {
    local name
    if [ "$RUNNER" = service ]; then
        require_vacant_service
        mapfile -t UNFINISHED < <(own_service_files && for name in crl.pem authority.pem keys/users; do [ -e "$ETC/$name" ] || echo "$ETC/$name"; done)
    else
        for name in data etc; do
            [ ! -e "$DIR/$name" ] || die "$DIR/$name exists, but machine.conf is missing; move it away, or choose another directory with --dir"
        done
        UNFINISHED=("$DIR/data" "$DIR/etc")
    fi
    check_machine_ports "Stop that program, or choose other ports, as in: --ports $((NODE_PORT + 10)),$((REDIS_PORT + 10)),$((HTTP_PORT + 10))" \
        "$NODE_PORT" "$REDIS_PORT" "$HTTP_PORT"
}

# choose_host WANTED IP: IP is the address that leads to the cluster. If the two agree, HOST stays empty, and the node looks
# its address up at every start, so that a new lease from DHCP needs no new configuration.
# shellcheck disable=SC2034 # write_configuration reads ANY.
choose_host() {
    HOST=${GIVEN[address]:-$1}
    [[ $HOST != "$2" || -n ${GIVEN[address]:-} ]] || HOST=
    # The other machines may use either family, and a socket on :: accepts both.
    if [[ $(own_ips) = *:* ]]; then ANY=::; else ANY=0.0.0.0; fi
    note_forwarding
}

# An address that was never this machine's own is forwarded to it, and its absence here is no sign of a move.
# shellcheck disable=SC2034 # machine_save writes FORWARDED.
note_forwarding() {
    FORWARDED=
    ! is_ip "$HOST" || is_own_ip "$HOST" || FORWARDED=yes
}

warn_of_other_address() {
    [[ ${GIVEN[address]:-${INVITED[host]}} = "${INVITED[host]}" || $(gateway_names)$'\n' = *":${GIVEN[address]}"$'\n'* ]] ||
        say_wrapped "warning: the gateway's certificate names ${INVITED[host]}, so its clients cannot verify it as ${GIVEN[address]}. Run '$(public_name) invite $NODE=${GIVEN[address]}' on the first machine, and join here with the new file." >&2
}

# Only the warnings matter here, not the measured speed.
check_machine_disk() {
    local data
    data=$(data_of_node)
    DIR=${data%/*} check_disk | sed '/^disk: /d'
}

# ---- host ----

# Sets CLUSTER to the name of the cluster that a saved authority belongs to, and exits if a member of that cluster answers.
check_saved_authority() {
    local saved=$DIR/authority addresses address
    [[ -n $SECURE && -e $saved/authority.key ]] || die "$saved is in the way, because it has no authority.key, or the new cluster has no TLS; move or delete it first"
    mkdir "$SCRATCH/probe"
    cp "$saved"/authority.{pem,key} "$SCRATCH/probe/"
    "$BIN/kvcerts" client probe --role read --days 1 --dir "$SCRATCH/probe" >/dev/null
    mv "$SCRATCH/probe/probe" "$SCRATCH/keys"
    addresses=$({ sed -n 's/^nodes = //p' "$saved/authority.cluster" | tr , '\n'; invited_addresses || true; } 2>/dev/null | sort -u) || true
    address=$(for address in $addresses; do CLUSTER='' LIMIT_S=5 ask_at "$address" status --tsv &>/dev/null && echo "$address" & done)
    [ -z "$address" ] || die "the cluster of $saved still answers at ${address%%$'\n'*}, so nothing was changed. To add this machine to it, use invite and join. To rebuild it, stop its machines first"
    CLUSTER=$(sed -n 's/^cluster = //p' "$saved/authority.cluster" 2>/dev/null) || true
    [[ -z $CLUSTER || ${GIVEN[cluster]:-$CLUSTER} = "$CLUSTER" ]] || die "$saved belongs to the cluster $CLUSTER; leave --cluster out"
    [ -n "$CLUSTER${GIVEN[cluster]:-}" ] || say_wrapped "note: $saved does not record its cluster's name, so the cluster gets a new one. Clients that check the name need the new one, unless you give the old one with --cluster." >&2
    cp "$saved/authority.pem" "$SCRATCH/"
    SAVED=yes
}

# found_authority HOST...: no member runs yet, so the authority works offline, and start_machine publishes its list.
found_authority() {
    local offline=(--offline --cluster "$CLUSTER" --nodes "$SEEDS" --ports "$PORTS")
    UNFINISHED+=("$DIR/enrolled")
    if [ -n "$SAVED" ]; then
        certs revoke --rebuild "${offline[@]}"
    else
        UNFINISHED+=("$DIR/authority" "$DIR/password")
        certs init >/dev/null
        (umask 077 && head -c 12 /dev/urandom | base64 | tr '+/' '-_' >"$DIR/password")
        certs user admin --role admin <"$DIR/password" >/dev/null
    fi
    certs invite "$NODE" "$@" --out "$SCRATCH" "${offline[@]}" ${GIVEN[days]:+--days "${GIVEN[days]}"} >/dev/null
    INVITED["serial"]=host
    rm -rf "$DIR/enrolled"
    enrol "$SEEDS" --offline
}

machine_host() {
    local ip why
    [ ${#ARGS[@]} = 0 ] || wrong "host takes no arguments, but got '${ARGS[0]}'; use --name and --address"
    [ ! -e "$RECORD" ] || { machine_load; die "this machine is already $NODE of the cluster $CLUSTER; '$(line up)' starts it, and '$(line status)' shows it"; }
    is_cluster_name "${GIVEN[cluster]-gureum}" || wrong "--cluster '${GIVEN[cluster]}': use 1 to 31 letters, digits, '.', '_' or '-'"
    choose_name
    choose_ports "$DEFAULT_PORTS"
    prepare_machine
    if [ -z "${GIVEN[address]:-}" ]; then
        ip=$(main_ip)
    else
        ! why=$(why_foreign "${GIVEN[address]}") || say_wrapped "warning: $why. The cluster works only if that address leads here." >&2
        ip=${GIVEN[address]}
    fi
    choose_host "$ip" "$ip"
    CLUSTER=
    [ ! -e "$DIR/authority" ] || check_saved_authority
    require_vacant
    check_machine_disk
    # Machines that belonged to an earlier cluster at this address must not take this one for theirs.
    CLUSTER=${CLUSTER:-${GIVEN[cluster]:-gureum-$(od -An -N3 -tx1 /dev/urandom | tr -d ' ')}}
    SEEDS=$(with_port "${HOST:-$ip}" "$NODE_PORT") STAGE=founding
    [ -z "$SECURE" ] || found_authority "${HOST:-$ip}" "${HOSTS[@]:1}"
    write_configuration
    start_machine
    mention_service
    say
    if [ -z "$SECURE" ]; then
        warn_of_exposure
        printf '\nEvery student types this line:\n\n  %s\n\n' "$(students_line)"
        say "For the projector: $(page_address "$ip")"
        return
    fi
    say_wrapped "Back up $(shown "$DIR")/authority, and keep it secret. It has the private key of the certificate authority, without which you can neither invite a machine nor change who has access."
    say
    say "Web page: $(page_address "$ip") ($(if [ -n "$SAVED" ]; then echo "the saved users keep their passwords"; else echo "user admin; the password is in $(shown "$DIR")/password"; fi))"
    say "To use kvcli here, run: eval \"\$($(line env))\""
    say "next: To add machines, run: $(line invite n2=HOST n3=HOST)"
    [ -z "$SAVED" ] || say "Then repeat the changes of access since the backup of the authority, and restore the data with: kvcli restore BACKUP"
}

page_address() { echo "http${SECURE:+s}://$(with_port "${HOST:-$1}" "$HTTP_PORT")/"; }

# ---- join ----

# Asks all seeds at once. Sets SEED and VIEW, the records of the first seed that answers, or exits with the reason for each.
reach_cluster() {
    local seeds i why codes=' '
    mapfile -t seeds < <(lines_of_list "$SEEDS" | awk -v own="$(with_port "${INVITED[host]:-}" "$NODE_PORT")" '$0 != own { print; n++ } END { if (!n) print own }')
    say "contacting the cluster"
    for i in "${!seeds[@]}"; do
        if why=$(why_unreachable "${seeds[i]}"); then printf 'error\tunreachable\t%s\n' "$why"; else
            ASK_MS=$((TIMEOUT * 500)) ask_at "${seeds[i]}" status --records 2>/dev/null
        fi >"$SCRATCH/answer$i" 8>&- &
    done
    wait
    for i in "${!seeds[@]}"; do codes+="$(record error <"$SCRATCH/answer$i") "; done
    [[ $codes != *' certificate_revoked '* ]] || invitation_is_spent # A member that has missed the revocation would let the join begin.
    for i in "${!seeds[@]}"; do
        [ -n "$(record cluster <"$SCRATCH/answer$i")" ] || continue
        VIEW=$(<"$SCRATCH/answer$i") SEED=${seeds[i]}
        return
    done
    say "$NAME: cannot join, because no member of the cluster answers:" >&2
    for i in "${!seeds[@]}"; do say_wrapped "  ${seeds[i]}: $(record error 3 <"$SCRATCH/answer$i")" >&2; done
    if [[ $codes = *' tls_required '* ]]; then
        say "next: The cluster requires TLS. Ask for an invitation, and run: $(line join FILE)" >&2
    elif [[ $codes = *' '@(certificate_rejected|peer_untrusted|tls_refused|not_permitted)' '* ]]; then
        say "next: The invitation may be revoked, or belong to an earlier cluster. Ask for a new one." >&2
    fi
    exit 1
}

# name_is_taken [DETAIL]
name_is_taken() {
    local advice="Choose another name with --name"
    [ -z "$SECURE" ] || advice="An invitation is for one machine, so ask for one with another name"
    die "the name $NODE is taken${1:-}. $advice. If that member is lost for good, first run 'kvcli node remove $NODE' on another member"
}

# The node would refuse too. This check can name the other machine, and starts nothing.
check_name_is_free() {
    local holder
    holder=$(awk -F'\t' -v name="$NODE" '$1 == "member" && $2 "" == name "" { print "the member at " $4 ", which is " ($6 == "left" ? "stopped" : $6) }
        $1 == "change" && $3 == "join" && $4 "" == name "" { print "the machine at " $5 ", which is joining" }' <<<"$VIEW")
    [ -z "$holder" ] || name_is_taken " by ${holder%%$'\n'*}"
}

# Prints the address from which this machine reaches SEED.
ip_towards_seed() {
    local ip
    for ip in $(resolve "$(host_of "$SEED")" | awk '!/:/ { print; next } { six = six " " $0 } END { print six }'); do
        ip=$(source_ip "$ip") && ! is_loopback "$ip" && echo "$ip" && return
    done
    main_ip
}

check_invited_host() {
    local why
    [ -z "${GIVEN[address]:-}" ] && why=$(why_foreign "${INVITED[host]}") || return 0
    die "$INVITATION was written for ${INVITED[host]}, but $why. Use this machine's own invitation. If the other machines do reach this one there, for example through NAT, add: --address ${INVITED[host]}"
}

join_cluster() { # HOST
    local ip known
    reach_cluster
    CLUSTER=$(record cluster <<<"$VIEW")
    is_cluster_name "$CLUSTER" || die "$SEED did not report the name of its cluster"
    check_name_is_free
    [ -z "$SECURE" ] || check_invited_host
    ip=$(ip_towards_seed)
    choose_host "${1:-$ip}" "$ip"
    require_vacant
    check_machine_disk
    mapfile -t known < <(echo "$SEED" && awk -F'\t' '$1 == "member" && $6 == "alive" { print $4 }' <<<"$VIEW")
    [ -z "$SECURE" ] || enrol "$(address_list "${known[@]}")"
    mapfile -t -O ${#known[@]} known < <(lines_of_list "$SEEDS")
    # shellcheck disable=SC2034 # start_machine reads STAGE.
    SEEDS=$(address_list "${known[@]}") STAGE=joining
    write_configuration
    if [ -n "$SECURE" ]; then warn_of_other_address; else warn_of_exposure; fi
    say "joining the cluster $CLUSTER as $NODE, at $(with_port "${HOST:-$ip}" "$NODE_PORT")"
    start_machine
    mention_service
    say "Web page: $(page_address "$ip")"
    [ -z "$SECURE" ] || finish_invitation
    say "next: To use kvcli here, run: eval \"\$($(line env))\""
}

already_member() {
    die "this machine is already $NODE of the cluster $CLUSTER$1; run '$(line leave)' first, or choose another directory with --dir"
}

finish_invitation() {
    empty_users_file
    [ "${INVITED[format]}" != 1 ] || say "$INVITATION contains this machine's private keys, so delete it and its copies."
}

# Prints a text that sorts like the time of issue of a certificate.
issue_order() { echo "$(date -d "$(openssl x509 -in "$1" -noout -startdate | cut -d= -f 2)" +%s) $(openssl x509 -in "$1" -noout -serial)"; }

# A member takes new certificates and seeds from an invitation, without a restart.
renew_machine() {
    local before=$HOST known names
    names=$(setting gateway host)
    [ "${INVITED[cluster]}" = "$CLUSTER" ] || already_member ", and $INVITATION is for the cluster ${INVITED[cluster]}"
    [ "${INVITED[name]}" = "$NODE" ] ||
        die "this machine is already $NODE of the cluster $CLUSTER, and $INVITATION is for ${INVITED[name]}; to renew this machine, use $NODE.invite"
    if [ "${INVITED[serial]}" = "$USED" ] && has_certificates; then
        say "this machine already uses $INVITATION, so there is nothing to renew"
    else
        openssl verify -no_check_time -CAfile "$(trusted_authority)" "$(invited_certificate)" >/dev/null 2>&1 ||
            die "$INVITATION comes from a certificate authority that this machine does not trust; nothing was changed"
        is_enrolled || require_open_invitation
        [ "${INVITED[format]}" != 1 ] || ! has_certificates || [[ ! $(issue_order "$(invited_certificate)") < $(issue_order "$(keys_of_node)/cert.pem") ]] ||
            die "$INVITATION is older than the certificates that this machine uses; nothing was changed"
        [ "${INVITED[host]}" = "$HOST" ] || check_invited_host
        mapfile -t known < <(own_node && lines_of_list "${INVITED[seeds]},$SEEDS")
        enrol "$(address_list "${known[@]}")" "$(keys_of_node)/cert.pem"
        HOST=${GIVEN[address]:-${INVITED[host]}}
        [[ -n $before || $HOST != "$(source_ip "$(resolve "$(host_of "${SEEDS%%,*}")" | head -n 1)")" ]] || HOST=
        note_forwarding
        install_invitation
        warn_of_other_address
        add_seeds "${INVITED[seeds]}"
        [ "$STAGE" != member ] || rm -rf "$DIR/enrolled"
        say "installed the new certificates of $NODE, valid until $(valid_until)"
        if is_handed_over; then
            settle_invited_users
            say "next: Copy $(shown "$DIR")/etc/ to /etc/gureum/, and run: systemctl $([ "$HOST" = "$before" ] && echo reload || echo restart) $(service_names)"
            say_wrapped "That copy undoes any changes that you have made in /etc/gureum. To keep them, and to need no copy again, run instead:"
            say "  $(conversion_line)"
            return
        fi
        [ "$HOST" = "$before" ] || stop_parts TERM
        [ "$(setting gateway host)" = "$names" ] || stop_gateway # It reads the names that it accepts only when it starts.
        unset 'GIVEN[address]'
    fi
    reload_parts # An interrupted renewal may have installed the files.
    machine_up
    finish_invitation
}

join_by_invitation() {
    [ -z "${GIVEN[name]+given}" ] || wrong "--name applies only with --trust-network, because an invitation has its name"
    prepare_machine
    [ -n "$SECURE" ] || already_member ", which has no TLS"
    read_invitation "${ARGS[0]}"
    [[ ! -f $INVITATION || $(stat -L -c %a -- "$INVITATION") = ?00 ]] || say "warning: other users can read $INVITATION, which contains a private key" >&2
    [ ! -e "$RECORD" ] || { renew_machine; return; }
    NODE=${INVITED[name]} CLUSTER=${INVITED[cluster]} SEEDS=${INVITED[seeds]}
    choose_ports "${INVITED[ports]}"
    if is_enrolled; then
        copy_keys "$(keys_from node)" "$SCRATCH/keys"
    else
        require_open_invitation
        copy_keys "$SCRATCH/${INVITED[prefix]}" "$SCRATCH/keys"
    fi
    join_cluster "${INVITED[host]}"
}

join_by_address() {
    local seed=${ARGS[0]}
    [ ! -f "$seed" ] || wrong "--trust-network takes the address of a member; to use the invitation $seed, leave the option out"
    is_address "$seed" || seed=$(with_port "$(host_of "$seed:")" "${DEFAULT_PORTS%%,*}")
    is_address "$seed" || wrong "'${ARGS[0]}' is not of the form HOST or HOST:PORT"
    if [ -e "$RECORD" ]; then
        prepare_machine
        [[ -z $SECURE && ${GIVEN[name]:-$NODE} = "$NODE" ]] || already_member
        local own=$CLUSTER
        SEEDS=$seed CLUSTER='' reach_cluster
        [ "$(record cluster <<<"$VIEW")" = "$own" ] ||
            die "$seed belongs to another cluster than $own, in which this machine is $NODE. To delete this machine's data and start afresh, run: $(line clean --force)"
        say "this machine is already $NODE of that cluster"
        add_seeds "$seed"
        machine_up
        return
    fi
    choose_name
    choose_ports "$DEFAULT_PORTS"
    prepare_machine
    SEEDS=$seed CLUSTER=''
    join_cluster ''
}

machine_join() {
    [[ ${#ARGS[@]} = 1 && -n ${ARGS[0]} ]] || wrong "join needs one invitation file, or --trust-network and the address of a member"
    [[ ! -e $RECORD || -z ${GIVEN[ports]:-} ]] || grep -qxF "PORTS=${GIVEN[ports]}" "$RECORD" ||
        wrong "--ports applies only to the first join of a machine"
    if [ -n "$SECURE" ]; then join_by_invitation; else join_by_address; fi
}
