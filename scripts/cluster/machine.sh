# shellcheck shell=bash
# The part of cluster.sh for a machine that is one member of a cluster on several machines; sourced by it. DIR then holds:
#
#   machine.conf   what this script remembers        etc/        the configuration and the certificates, as in /etc/gureum
#   data/          the node's data                   authority/  the certificate authority, on the first machine
#   node.log, node.pid, gateway.log, gateway.pid     password    that of the gateway user admin, on the first machine
#   admin.client   the operator's client file        enrolled/   the new certificates, until a join is complete
#
# machine-service.sh says where a service keeps these files.

DEFAULT_PORTS=7600,6379,8080
# shellcheck disable=SC2034 # machine_save and the other parts read these variables.
NODE='' HOST='' ANY='' PORTS='' SEEDS='' FORWARDED='' HOSTS=()
# shellcheck disable=SC2034
NAMES='' # The host names in the gateway's certificate.
USED=''  # The serial number of the invitation that was used last.
SAVED='' # yes if host has found the authority in place.
STAGE='' # founding, joining or member
OWN_HOST=127.0.0.1

machine_usage() {
    cat <<EOF
Usage: $ME host|invite|join|leave|grant|revoke [OPTIONS]
Runs a cluster on several machines, with one node and one gateway on each.

Commands:
  host          start a new cluster with TLS on this machine. With a saved
                authority in the directory, rebuild its cluster: keep the name,
                the users and the revocations, and revoke the old machines
  invite NAME=HOST[,HOST...]...
                write the file NAME.invite for each further machine. The first
                HOST is the name or IP address at which the others reach that
                machine; clients may also reach its gateway by the further ones.
                For a machine that was invited before, NAME is enough
  join FILE     join the cluster with an invitation, which works once and within
                a day. On a member, renew the certificates without a restart
  leave         hand this machine's data over to the other members, stop, and
                delete the data and the certificates here
  grant NAME --role read|write|admin [--prefix PREFIX]
                write the client file NAME.client for an application
                (see grant --help)
  revoke NAME...
                take the access of client files, machines, certificates or
                gateway users away, on all members at once

For a computer lab, without TLS and passwords:
  host --trust-network
                start a new cluster, and print the line that the students type
  join --trust-network HOST[:PORT]
                join the cluster that has a member at this address

On a member:
  status        show this machine's processes, the members and their health;
                scripts should test 'kvcli health' instead
  env           print the shell variables for kvcli and Python, with the client
                file that host or join has given you: eval "\$($ME env)"
  backups       set up nightly backups (see backups --help)
  down, up      stop and start this machine's node and gateway
  up --service  convert the machine in .cluster, or in --dir, to a service.
                After an interruption, repeat the command
  logs          follow their logs
  clean         delete the data of a machine that is no longer a member

Options:
  --service            let systemd run the node and the gateway, and start them
                       at boot. Give this option to host, to a machine's first
                       join, to leave and to clean. The other commands find the
                       service in $SERVICE_ETC, unless there is a .cluster or
                       --dir. On a service, all commands except env need root
  --name NAME          name of this machine's node (default: the invitation's,
                       or the machine's host name)
  --trust-network      use neither TLS nor passwords
  --address HOST       name or IP address at which the others reach this machine
                       (default: the invitation's, or the machine's IP address);
                       up also accepts it, after the address has changed.
                       host accepts further names of the gateway, after commas
  --cluster NAME       name of the cluster that host starts (default: that of a
                       saved authority, or a random one)
  --ports N,R,H        ports of the node (TCP and UDP), of Redis and of HTTP
                       (default: the invitation's, or $DEFAULT_PORTS)
  --days N             validity of the certificates that host and invite issue
                       (default: as long as the authority, at most ten years)
  --force              let leave go below the replication factor, let clean
                       delete a member's data, or let revoke name this machine
                       or a machine that a restored authority does not know
  --dir DIR            directory for the configuration, the data and the logs
                       (default: .cluster)
  --bin DIR            use the programs in DIR, do not build (default: \$KV_BIN)
  --timeout S          seconds to wait without progress (default: \$KV_TIMEOUT
                       or 30)

Examples:
  sudo gureum host --service --name n1 --address kv1.example.org
  sudo gureum invite n2=kv2.example.org n3=192.0.2.3
  sudo gureum join --service n2.invite   # on kv2.example.org
  sudo gureum grant shop --role write --prefix shop/
  $ME host   # without root; the processes end with a reboot

Exit status: 0 success, 1 failure, 2 usage error.
EOF
}

is_machine_command() { [[ $COMMAND = @(host|invite|join|leave|revoke) ]]; }

# Sets the paths of the machine's record and configuration.
locate_machine() {
    if [ "$RUNNER" = service ]; then RECORD=$SERVICE_RECORD ETC=$DIR; else RECORD=$DIR/machine.conf ETC=$DIR/etc; fi
}

resolve_directory() {
    DIR=$(readlink -f "$DIR")
    RECORD=$DIR/${RECORD##*/}
    if [ "$RUNNER" = service ]; then ETC=$DIR; else ETC=$DIR/etc; fi
}

machine_save() {
    local name
    for name in NODE HOST NAMES FORWARDED ANY CLUSTER SECURE SEEDS USED SAVED STAGE BIN; do printf '%s=%q\n' "$name" "${!name}"; done >"$RECORD.$$"
    echo "PORTS=$PORTS" >>"$RECORD.$$"
    chmod 644 "$RECORD.$$"
    sync "$RECORD.$$"
    mv "$RECORD.$$" "$RECORD"
}

machine_load() {
    [ ! -e "$DIR/cluster.conf" ] || [ "$RUNNER" = service ] ||
        die "$COMMAND is for a cluster on several machines, but $DIR holds a local cluster; see: $ME host --help"
    if [ ! -e "$RECORD" ]; then
        [ "$RUNNER" = service ] || ADVISED="run '$(line host)' or '$(line join FILE)' first" no_cluster
        [ "$COMMAND/$FORCE" != clean/yes ] || { say "this machine has no service to delete"; exit; }
        die "this machine has no service. Run '$(line host)' or '$(line join FILE)', or run '$(line up --service)' where the machine's .cluster is"
    fi
    # shellcheck disable=SC1090
    . "$RECORD"
    resolve_directory
    [ "$RUNNER" = service ] || refuse_copy
    [ -z "${GIVEN[bin]+given}" ] || { BIN=${GIVEN[bin]} && build; }
    [ "$RUNNER" != service ] || BIN=$INSTALLED
    split_ports "$PORTS"
    read_machine_ports
    [ "$COMMAND" = env ] || require_owner
}

# `sudo gureum join` without --service leaves a directory of root.
require_owner() {
    [[ -n $SECURE && -e $ETC/keys && ! -x $ETC/keys ]] || [[ ! -w $DIR && $COMMAND != @(status|logs) ]] || return 0
    die "$(shown "$DIR") belongs to the user $(stat -c %U "$DIR"); run: sudo $ME $TYPED"
}

# Two commands must not set up or start the same machine at once.
lock_machine() {
    [ -z "${LOCKED:-}" ] || return 0
    exec 8<"$DIR"
    flock -w "$TIMEOUT" 8 || die "another command is still working in $DIR"
    LOCKED=yes
}

unlock_machine() {
    exec 8>&-
    LOCKED=
}

shown() { echo "${1#"$PWD"/}"; }
keys_of_node() { echo "$ETC/keys/$NODE"; }

# The clients' copy still identifies the cluster's authority after the node's certificates are lost.
trusted_authority() { if [ -f "$(keys_of_node)/authority.pem" ]; then echo "$(keys_of_node)/authority.pem"; else echo "$ETC/authority.pem"; fi; }
has_certificates() { local file; for file in "$(keys_of_node)"{,-gate}/{authority,cert,key}.pem; do [ -f "$file" ] || return 1; done; }
data_of_node() { if [ "$RUNNER" = service ]; then echo "$SERVICE_DATA/$NODE"; else echo "$DIR/data"; fi; }
own_node() { with_port "$OWN_HOST" "$NODE_PORT"; }
has_left() { [ -e "$(data_of_node)/DEPARTED" ]; }

# ---- asking the cluster ----

machine_cli() (
    unset KV_TLS_CRL KV_CLUSTER
    [ -z "$CLUSTER" ] || export KV_CLUSTER=$CLUSTER
    [ -z "$SECURE" ] || export KV_TLS_DIR=${KV_CLIENT_FILE:-$ETC/keys/$NODE}
    unset KV_CLIENT_FILE # Only `env` sets it, which needs no root.
    [[ -z $SECURE || -e $RECORD ]] || KV_TLS_DIR=$SCRATCH/keys # An invitation is tried before it is installed.
    [[ -z $SECURE || ! -e $RECORD || ! -e $ETC/crl.pem ]] || export KV_TLS_CRL=$ETC/crl.pem
    KV_NODES=${ASKED:-$(own_node),$SEEDS} exec ${LIMIT_S:+timeout "$LIMIT_S"} "$BIN/kvcli" --timeout "${ASK_MS:-${REQUEST_MS:-3000}}" "$@" 8>&-
)

# ask_at ADDRESS WORDS...: kvcli, of that node alone.
ask_at() { ASKED=$1 machine_cli --via "$1" "${@:2}"; }

# Prints `kvcli status --tsv` of this machine's node, or else of any member.
cluster_view() { ask_at "$(own_node)" status --tsv 2>/dev/null || machine_cli status --tsv 2>/dev/null; }

# record TYPE [FIELD]: prints a field (by default the second) of such a record of `kvcli status --records`, from standard input.
record() { awk -F'\t' -v type="$1" -v field="${2:-2}" '$1 == type && !found++ { print $field }'; }

# member_field NAME COLUMN: reads a view from standard input.
member_field() { awk -F'\t' -v name="$1" -v column="$2" '$1 "" == name "" && !found++ { print $column }'; }
member_addresses() { awk -F'\t' '$5 == "alive" { print $3 }' <<<"$1"; }
members_down() { awk -F'\t' -v own="$NODE" 'NF && $1 "" != own "" && ($5 == "dead" || $5 == "left") { print $1 }' <<<"$1" | xargs; }

# ---- starting ----

# Deletes what host and join have written, except for a certificate authority that other machines need.
erase_machine() {
    stop_serving
    if [ "$RUNNER" = service ]; then erase_service; else rm -rf "${DIR:?}"/{data,etc,place} "$DIR"/{node,gateway}.{log,pid,pid.born}; fi
    ! as_caller grep -qsxF "user = $NODE-admin" "$(client_file)" || as_caller rm -f "$(client_file)"
    [[ $COMMAND = @(join|up) ]] || rm -rf "$DIR/enrolled"
    rm -f "$RECORD".[0-9]* "$RECORD" "$(serving_file log)"
    if [[ -e $DIR/authority && -z $SAVED ]] && awk -v own="$NODE" '$1 "" != own "" { exit 1 }' "$DIR/authority/authority.machines"; then
        rm -rf "$DIR/authority" "$DIR/password"
    fi
    [ ! -e "$DIR/authority" ] ||
        say_wrapped "note: $(shown "$DIR")/authority was kept, because other machines or clients depend on this certificate authority. Move it to a member, or delete it if the cluster is gone. The same holds for $(shown "$DIR")/password, if it exists."
    [ "$RUNNER" = service ] || rmdir "$DIR" 2>/dev/null || true
}

no_longer_member() { die "$NODE is no longer a member of the cluster; run '$(line clean)', and then join again"; }

# part_ended PART: exits. A node that the cluster has refused or given up is erased, so that join can be repeated.
part_ended() {
    local CODE REASON
    last_error "$1"
    [ "$1" = node ] || die "the gateway has ended${REASON:+: $REASON}; see $(log_place gateway)"
    [ "$RUNNER" = service ] || stop_parts TERM # systemd tries again, and the gateway serves through the other nodes meanwhile.
    if [[ $STAGE = joining && $CODE = name_taken ]]; then
        erase_machine
        name_is_taken
    elif [ "$STAGE" = joining ] && has_left; then
        erase_machine
        die "the cluster has undone the join of $NODE. $(inbound_advice). Then run join again"
    fi
    ! has_left || no_longer_member
    die "the node has ended${REASON:+: $REASON}; see $(log_place node)$(! is_refusal || { echo && refusal_advice; })"
}

# The node's own advice names options of kvd. This is the same in the commands of this script.
refusal_advice() {
    local data
    data=$(printf %q "$(data_of_node)")
    echo "The data of $NODE was refused. If you can put the right files into $data, do so and run: $(line up)"
    if [ "$RUNNER" = service ]; then
        echo "If the other members have its keys, run '$(line down)', move $data away, run 'kvcli node remove $NODE', and then: $(line up)"
    else
        echo "If the other members have its keys, run 'kvcli node remove $NODE' on one of them, then '$(line clean)' here, and join again"
    fi
    ! is_rollback ||
        echo "Otherwise accept the old data: on every machine, run '$(line down)' and add 'from_snapshots = LABEL' to the node's file (here $(conf_of node)), and then run: $(line up)"
}

inbound_advice() {
    echo "Check that the other machines $(is_ip "${HOST:-::}" || echo "can resolve $HOST, and ")can reach this machine on port $NODE_PORT, by TCP and UDP"
}

# A node can join through its own connections alone, but clients and members must also be able to connect to it.
is_reached() {
    ! command -v ss >/dev/null || ss -Htn state established "sport = :$NODE_PORT" |
        awk '{ sub(/:[0-9]+$/, "", $3); sub(/:[0-9]+$/, "", $4) } $3 != $4 && $4 !~ /(^|:)127\./ { found = 1 } END { exit !found }'
}

unreached() { WHY="the members cannot reach this node. $(inbound_advice)" STEP=unreached; }

# Succeeds when the members count this node as a full member. Otherwise sets WHY to the current step or obstacle, and STEP to
# `unreached`, `far_back` or nothing.
is_admitted() {
    local view down position
    WHY="no member answers" STEP=''
    view=$(ASKED=$SEEDS machine_cli status --tsv 2>/dev/null || cluster_view) || return 1
    down=$(members_down "$view")
    case $(member_field "$NODE" 5 <<<"$view")/$(member_field "$NODE" 6 <<<"$view") in
    alive/normal)
        is_reached || { unreached && return 1; }
        WHY="the node does not serve requests yet"
        [ "$(ask_at "$(own_node)" status --tsv 2>/dev/null | member_field "$NODE" 6)" != normal ] || return 0
        ;;
    alive/joining)
        WHY="receiving data$(awk -F'\t' -v own="$NODE" '$1 "" == own "" && $10 { print ": " $9 " of " $10 " partitions" }' <<<"$view")"
        is_reached || { unreached && down=''; }
        ;;
    suspect/* | dead/*) unreached && down='' ;;
    *)
        position=$(ASKED=$SEEDS machine_cli status --records 2>/dev/null |
            awk -F'\t' -v own="$NODE" '$1 == "change" && $3 == "join" && $4 "" == own "" && !found++ { print $2 }') || true
        WHY="waiting to be admitted"
        [ "${position:-1}" = 1 ] || WHY="waiting in the queue of ring changes, at position $position"
        [ "${position:-1}" -le 3 ] || STEP=far_back
        [ -n "$position" ] || WHY+=$(part_log node | tail -n 3 | as_logfmt | sed -En 's/.* event="?join_refused.* text="(.*)".*/: \1/p' | tail -n 1)
        ;;
    esac
    [ -z "$down" ] || WHY+="; these members are down, and may hold up the join until they are started or removed: $down"
    return 1
}

# A member's node has started when it answers, even if all other machines are off.
is_started() {
    find_part node || part_ended node
    [ "$STAGE" != joining ] || { is_admitted; return; }
    WHY=$(ask_at "$(own_node)" status --tsv 2>&1 >/dev/null) && return
    WHY="the node does not answer yet: ${WHY#kvcli: }"
    return 1
}

# await_progress CONDITION: prints each new WHY. The timeout counts from the last one, so a long queue or a large transfer does
# not fail the command. Other numbers, such as the time in an error, are no progress.
await_progress() {
    local step seen=$'\n' deadline=$((SECONDS + TIMEOUT)) quiet_until=$((SECONDS + 3)) pause=0.2
    until "$1"; do
        if [[ $WHY = @(receiving|handing|waiting\ in)* ]]; then step=$WHY; else step=${WHY//[0-9]/}; fi
        if [[ $seen != *$'\n'"$step"$'\n'* && $SECONDS -ge $quiet_until ]]; then
            say_wrapped "  $WHY"
            seen+=$step$'\n' deadline=$((SECONDS + TIMEOUT)) quiet_until=$((SECONDS + 2)) pause=1
            [ "${STEP:-}" != far_back ] || pause=3 # A whole class may be asking.
        fi
        [[ $SECONDS -lt $deadline || $SECONDS -lt $quiet_until ]] || return 1
        sleep "$pause"
    done
}

# ask_other_member VIEW WORDS...
ask_other_member() {
    local address
    address=$(awk -F'\t' -v own="$NODE" '$1 "" != own "" && $5 == "alive" && $6 == "normal" && !found++ { print $3 }' <<<"$1")
    [ -n "$address" ] && ask_at "$address" "${@:2}"
}

# Takes back a join that cannot finish, because it would hold up all other ring changes. Fails if the cluster keeps the node.
withdraw_join() {
    local view verb=cancel
    view=$(cluster_view) || return 1
    [ "$(member_field "$NODE" 6 <<<"$view")" != normal ] || verb=leave
    LIMIT_S=$((TIMEOUT + 10)) ask_other_member "$view" node "$verb" "$NODE" >/dev/null 2>&1 || return 1
    stop_parts TERM
    erase_machine
}

await_node() {
    local WHY='' STEP=''
    ! await_progress is_started || return 0
    if [[ $STAGE = joining && $STEP = unreached ]] && ! is_reached && withdraw_join; then
        die "no progress for $TIMEOUT s: $WHY
The join was withdrawn, so the cluster is as it was. Run join again when the port is open."
    fi
    die "no progress for $TIMEOUT s: $WHY
The node keeps trying, and logs to $(log_place node). '$(line up)' waits again, and '$(line down)' stops it."
}

other_seeds() {
    local host
    lines_of_list "$SEEDS" | grep -vxFf <(for host in "$HOST" $(own_ips); do with_port "$host" "$NODE_PORT"; done) || true
}

gateway_listens() {
    local host
    find_part gateway || part_ended gateway
    [ "$RUNNER" != service ] || return 0 # systemd has waited for that.
    ! { listens "$REDIS_PORT" && listens "$HTTP_PORT"; } || return 0
    WHY="it does not listen yet; see $(log_place gateway)"
    host=$(host_of "$(other_seeds | sed -n 1p)")
    [ -z "$host" ] || resolve "$host" >/dev/null || WHY="the name $host cannot be resolved. The node and the gateway keep trying"
    return 1
}

# Without this mark, a kvdns of 0.8.0 would keep the whole history of a zone.
upgrade_zones() { WHY=$(ask_at "$(own_node)" dns upgrade 2>&1); }

# This precedes the first gateway, which would otherwise refuse valid passwords.
publish_access_list() { WHY=$(certs sync 2>&1); }

start_part() { # PART PORT...
    if find_part "$1"; then watch_part "$1" && return; fi
    # systemd may be about to restart a program that has failed, and that program may hold its port for a moment.
    [ "$RUNNER" != service ] || systemctl stop "$(unit_of "$1").service"
    check_machine_ports "Stop that program, and then run: $(line up)" "${@:2}"
    launch_part "$1"
}

start_machine() {
    local view count
    lock_machine
    [ "$RUNNER" != service ] || enable_units
    start_part node "$NODE_PORT"
    [ "$STAGE/$SECURE" != founding/yes ] || { await_node; wait_until "the node to take the access list" publish_access_list; }
    start_part gateway "$REDIS_PORT" "$HTTP_PORT"
    start_serving
    unlock_machine
    await_node
    [ "$STAGE" != founding ] || wait_until "the first write" upgrade_zones
    if [ "$STAGE" != member ]; then
        STAGE=member
        save_machine_and_settings
        rm -rf "$DIR/enrolled"
    fi
    wait_until "the gateway" gateway_listens
    settle_invited_users
    view=$(cluster_view) || true
    count=$(grep -c . <<<"$view") || true
    say "$NODE is running at $(member_field "$NODE" 3 <<<"$view"); the cluster has $count member$([ "$count" = 1 ] || echo s)"
}

# ---- the commands of a member ----

# A service without its data starts on an empty directory, and the cluster refuses it until the old member is removed.
lacks_data() {
    local CODE REASON view
    [ "$STAGE" = member ] || return 1
    if [ "$RUNNER" = process ]; then
        is_empty "$DIR/data" && ! find_part node && ! is_handed_over
        return
    fi
    last_error node
    [ "$CODE" = name_taken ] || is_empty "$(data_of_node)" || return 1
    ! view=$(ASKED=$SEEDS machine_cli status --tsv 2>/dev/null) || [[ $(member_field "$NODE" 2 <<<"$view") = [1-9]* ]]
}

# Prints what keeps this machine from working as a member, with the remedy. Fails if nothing does.
obstacle() {
    if has_expired; then
        echo "The certificates of $NODE have expired. $(renewal_advice)"
    elif [ "$RUNNER" = service ] && lacks_data; then
        echo "The data of $NODE is not in $(data_of_node). If it is on a volume, mount that volume, and run: $(line up)"
        echo "If the data is lost, run 'kvcli node remove $NODE', and then: $(line up)"
    elif [ "$RUNNER" = process ] && lacks_data; then
        echo "$DIR/data is missing or empty. If systemd has the data, run: systemctl start $(service_names)"
        echo "If the data is lost, run 'kvcli node remove $NODE' on another member, then '$(line clean)' here, and join again"
    elif is_revoked; then
        echo "The certificates of $NODE are revoked. $(renewal_advice)"
    elif [ -z "$FORWARDED" ] && is_ip "$HOST" && [ -n "$(own_ips)" ] && ! is_own_ip "$HOST"; then
        echo "$HOST is no longer an address of this machine, which has $(own_ips | xargs). Run: $(line up --address ADDRESS)"
    else
        return 1
    fi
}

change_address() {
    refuse_handed_over restart
    HOST=${GIVEN[address]}
    note_forwarding
    stop_parts TERM
    save_machine_and_settings
    note_old_certificate
}

note_old_certificate() { [ -z "$SECURE" ] || say_wrapped "note: The gateway's certificate still names the old address. $(renewal_advice)"; }

machine_up() {
    local why
    [ "${GIVEN[address]:-$HOST}" = "$HOST" ] || change_address
    ! is_handed_over || { start_serving && say "systemd runs this machine's node already"; return; }
    [ "$RUNNER" != service ] || mount_data_volume
    ! has_left || no_longer_member
    ! why=$(obstacle) || die "$why"
    [[ -z ${GIVEN[bin]+given} && -z ${GIVEN[service]:-} ]] || machine_save
    if address_is_stale; then
        say "restarting, because this machine's address has changed"
        note_old_certificate
        stop_parts TERM
    fi
    start_machine
    ! why=$(advise_restart) || say "next: $why"
}

# A revoked machine does not get the list that names it, and a member that was down may lack it too. Each member is therefore asked.
is_revoked() {
    local serial seed
    [ -n "$SECURE" ] && serial=$(openssl x509 -in "$(keys_of_node)/cert.pem" -noout -serial) || return 1
    [[ $(revoked_serials "$ETC/crl.pem") != *"${serial#*=}"* ]] || return 0
    [[ $(while read -r seed; do
        LIMIT_S=$LOOKUP_S ASK_MS=1000 ask_at "$seed" status --records 2>/dev/null | record error &
    done < <(other_seeds)) = *certificate_revoked* ]]
}

valid_until() { openssl x509 -in "$(keys_of_node)/cert.pem" -noout -enddate | cut -d= -f2; }

has_expired() {
    local end
    [ -n "$SECURE" ] && end=$(valid_until 2>/dev/null) && [ "$(date -d "$end" +%s)" -le "$(date +%s)" ]
}

renewal_advice() { echo "Run '$(public_name) invite $NODE' on the first machine, and then here: $(line join "$NODE.invite")"; }

# The node found its address when it started, and the machine may have received another one since.
address_is_stale() {
    local address
    [ -z "$HOST" ] && find_part node || return 1
    address=$(ask_at "$(own_node)" status --tsv 2>/dev/null | member_field "$NODE" 3) || true
    [[ -n $address && -n $(own_ips) ]] && { is_loopback "$(host_of "$address")" || ! is_own_ip "$(host_of "$address")"; }
}

machine_down() {
    refuse_handed_over stop
    stop_serving
    if parts_gone; then
        [ "$RUNNER" != service ] || stop_parts TERM # systemd may be between two attempts.
        say "$NODE is not running"
        return
    fi
    stop_parts TERM
    if [ "$RUNNER" = service ]; then
        say "stopped $NODE; its data is kept, and '$(line up)' or a reboot starts it again"
    else
        say "stopped $NODE; its data is kept in $(shown "$DIR"), and '$(line up)' starts it again"
    fi
}

# Prints a line for each process. Fails unless both run, and sets REMEDY if the node's data was refused.
print_parts() {
    local part CODE REASON status=0
    for part in "${PARTS[@]}"; do
        if ! find_part "$part"; then
            last_error "$part"
            say_wrapped "$part: not running${REASON:+: $REASON}"
            status=1
            [ "$part" != node ] || ! is_refusal || is_empty "$(data_of_node)" || REMEDY=$(refusal_advice)
        elif [ "$part" = node ]; then
            say "node: pid $PID, port $NODE_PORT"
        else
            say "gateway: pid $PID, Redis port $REDIS_PORT, HTTP port $HTTP_PORT"
        fi
    done
    return $status
}

# Prints the members and their health, and sets ADVICE to the cluster's next step.
print_members() {
    local via=() report text
    ! ask_at "$(own_node)" status --tsv >/dev/null 2>&1 || via=(--via "$(own_node)")
    report=$(machine_cli "${via[@]}" status --brief 2>&1) || { say_wrapped "no member answers: ${report#kvcli: }"; return; }
    say "$report"
    while IFS= read -r text; do say_wrapped "$text"; done < <(machine_cli "${via[@]}" health 2>/dev/null)
    report=$(machine_cli "${via[@]}" health --tsv 2>/dev/null) || true
    ADVICE=$(record advice <<<"$report")$(record command <<<"$report")
    [ "$(record action <<<"$report")" != renew ] ||
        ADVICE="Renew the certificates. Run '$(public_name) invite $(record nodes <<<"$report")' on the first machine, and then join with each new file."
    [ "$(record action <<<"$report")" != add ] ||
        ADVICE="To add a machine, run$(if [ -n "$SECURE" ]; then echo " on the first one: $(public_name) invite NAME=HOST"; else echo " there: $(students_line)"; fi)"
}

machine_status() {
    local next='' ADVICE='' REMEDY='' WHY STEP why
    say "this machine is $NODE, $([ -n "$SECURE" ] && echo with || echo without) TLS, in $(shown "$DIR")"
    if is_handed_over; then
        if holder "$REDIS_PORT" >/dev/null; then
            say "systemd runs the node and the gateway: $(service_names)"
        else
            say "systemd runs the node: $(unit_of node)"$'\n'"gateway: not running"
        fi
        next="systemd uses a second copy of the configuration. To keep only one, run: $(conversion_line)"
    elif has_left; then
        say "$NODE is no longer a member"
        say "next: To delete its data, so that this machine can join again, run: $(line clean)"
        return
    else
        if [ "$RUNNER" = service ]; then
            say "services: $(service_names)"
            [ "$(on_units is-enabled | sort -u)" = enabled ] || next="The services do not start at boot. To enable them, run: $(line up)"
            await_attempt
        fi
        print_parts || next="To start this machine's processes, run: $(line up)"
    fi
    ! why=$(advise_restart) || next=$why
    ! address_is_stale || next="This machine's address has changed. To announce the new one, run: $(line up)"
    next=${REMEDY:-$next}
    ! why=$(obstacle) || next=$why
    print_members
    [[ $STAGE != joining || -n $next ]] || is_admitted || say_wrapped "the join of $NODE is not complete: $WHY"
    [ -z "$next$ADVICE" ] || say "next: ${next:-$ADVICE}"
}

# Prints the credentials of `env`: the caller's client file, or else the node's own, as on a machine that 0.8.0 has set up.
print_credentials() {
    local advice
    if [ -r "$(client_file)" ]; then
        printf 'unset KV_USER KV_PASSWORD\nexport KV_CLIENT_FILE=%q\n' "$(client_file)"
    elif [ -r "$(keys_of_node)/key.pem" ]; then
        # As in `cmd_env`, KV_TLS_DIR is not exported, because it would take precedence over a KV_KEYS of one command.
        printf 'KV_TLS_DIR=%q\nexport KV_KEYS=%q KV_TLS_CRL=%q\n' "$(keys_of_node)" "$(keys_of_node)" "$ETC/crl.pem"
    else
        advice="To get one, run '$(public_name) grant $(id -un) --role admin' on the first machine, and move the file there."
        [ -n "$USED" ] || advice="A renewal of this machine gives you one. $(renewal_advice)"
        echo false # Otherwise `eval` would succeed.
        die "you have no client file $(client_file). $advice"
    fi
}

# shellcheck disable=SC2016 # The user's shell expands PATH.
machine_env() {
    local known credentials=''
    [ -z "$SECURE" ] || credentials=$(print_credentials) || { echo "$credentials" && exit 1; }
    mapfile -t known < <(own_node && member_addresses "$(eval "$credentials" && ASK_MS=1000 ask_at "$(own_node)" status --tsv 2>/dev/null)" && lines_of_list "$SEEDS")
    { [ -n "$INSTALLED" ] && [ "$(type -P kvcli)" -ef "$BIN/kvcli" ]; } || printf 'export PATH=%q:"$PATH"\n' "$BIN"
    printf 'export KV_NODES=%q\nexport KV_CLUSTER=%q\n' "$(address_list "${known[@]}")" "$CLUSTER"
    printf '%s\n' 'unset KV_CLIENT_FILE KV_TLS_DIR KV_KEYS KV_TLS_CRL KV_DNS KV_DATACENTER' ${credentials:+"$credentials"}
    # The members know each other's hosts, but not their HTTP ports, which an invitation makes equal by default.
    local node gateways=()
    for node in $(lines_of_list "$(address_list "${known[@]}")"); do gateways+=("${node%:*}:$HTTP_PORT"); done
    mapfile -t gateways < <(lines_of_list "$(address_list "${gateways[@]}")")
    print_python_env "$([[ $credentials = *KV_CLIENT_FILE=* ]] || echo "$ETC/authority.pem")" "$DIR/password" "${gateways[@]}"
}

is_out() {
    local view down
    [ ! -e "$(data_of_node)" ] || find_part node || return 0
    WHY="no member answers"
    view=$(cluster_view) || return 1
    [[ -e $(data_of_node) || -n $(member_field "$NODE" 1 <<<"$view") ]] || return 0
    down=$(members_down "$view")
    WHY="handing over$(awk -F'\t' '{ done += $9; all += $10 } END { if (all) print ": " done " of " all " partitions" }' <<<"$view")"
    WHY+=${down:+; these members are down, and may hold up the change: $down}
    return 1
}

hand_over() {
    local view count factor role WHY
    find_part node || is_handed_over || die "the node must be running to hand its data over; run '$(line up)' first"
    view=$(cluster_view) || die "no member answers; see: $(line status)"
    role=$(member_field "$NODE" 6 <<<"$view")
    [[ $STAGE != joining || $role = normal ]] || die "$NODE has not joined yet; run 'kvcli node cancel $NODE', and then: $(line clean)"
    [ "$(grep -c . <<<"$view")" -gt 1 ] || die "$NODE is the last member; to delete the cluster and its data, run: $(line clean)$([ "$RUNNER" != service ] || echo ' --force')"
    count=$(awk -F'\t' '$6 != "leaving" { n++ } END { print n + 0 }' <<<"$view")
    factor=$(machine_cli status --records | record replicas) || die "no member answers; see: $(line status)"
    [[ $count -gt $factor || -n $FORCE || $role = leaving ]] ||
        die "only $((count - 1)) member$([ "$count" = 2 ] || echo s) would remain for $factor replicas; add a machine first, or add --force"
    machine_cli node leave "$NODE" --no-wait >/dev/null || die "$NODE has not left, and its data is kept; see: $(line status)"
    await_progress is_out || die "no progress for $TIMEOUT s: $WHY
The change stays queued. '$(line leave)' waits again, and 'kvcli node cancel $NODE' withdraws it."
    [ -e "$(data_of_node)" ] || { say_wrapped "next: Run 'systemctl disable --now $(service_names)', and delete $SERVICE_DATA/$NODE and this machine's files in $SERVICE_ETC"; return; }
    has_left || die "the node has ended before it had left, and its data is kept; see: $(line status)"
}

machine_leave() {
    has_left || hand_over
    stop_parts TERM
    say "$NODE has left the cluster$([ ! -e "$(data_of_node)" ] || echo ", and its data on this machine is deleted")"
    erase_machine
    [ -z "$SECURE" ] || say "next: Its certificates are still valid. To withdraw them, run on the first machine: $(public_name) revoke $NODE"
}

machine_clean() {
    local view
    refuse_handed_over 'disable --now'
    [ "$RUNNER" != service ] || mount_data_volume
    if [[ -z $FORCE && $STAGE != founding ]] && ! has_left; then
        view=$(cluster_view) || die "no member answers, so $NODE may still hold the cluster's data; add --force to delete it anyway"
        if [ "$(grep -c . <<<"$view")" = 1 ]; then
            [[ $RUNNER != service || -z $(member_field "$NODE" 1 <<<"$view") ]] ||
                die "$NODE is the last member, and has the only copy of the data; add --force to delete it"
        elif [ -n "$(member_field "$NODE" 1 <<<"$view")" ]; then
            die "$NODE is still a member; '$(line leave)' hands its data over first. Add --force to delete the data anyway"
        fi
    fi
    trap '' INT # Half of the files would be of no use.
    stop_parts KILL
    erase_machine
    say "deleted"
}

machine_logs() {
    [ "$RUNNER" != service ] || follow_journal
    is_handed_over || [[ ! -e $DIR/data && -e $SERVICE_ETC/$NODE.conf ]] || exec tail -n 25 -F "$DIR/node.log" "$DIR/gateway.log"
    has_systemd || die "the node was not started from $(shown "$DIR"), so its log is not there"
    follow_journal
}

# ---- the command line ----

# Exits unless the options that were given belong to the command.
check_machine_options() {
    local option command=${COMMAND/#convert/up}
    local -A of=([name]='host join' [address]='host join up' [ports]='host join' [trust-network]='host join' [days]='host invite' [cluster]=host)
    [[ -z ${GIVEN[address]+given} || $COMMAND != up || -e $RECORD ]] || wrong "--address applies only to a cluster on several machines"
    for option in "${!of[@]}"; do
        [[ -z ${GIVEN[$option]+given} || " ${of[$option]} " = *" $command "* ]] || wrong "--$option applies only to ${of[$option]// / and }"
    done
}

machine_main() {
    local option
    # shellcheck disable=SC2034 # `wrong` reads it.
    HELP_TOPIC=host
    name_caller
    for option in "${!GIVEN[@]}" ${DEAD:+dead} ${SLOW:+slow} ${SECURE:+secure} ${OPEN:+open} ${NO_WAIT:+no-wait}; do
        [[ $option = @(dir|bin|timeout|name|address|ports|days|cluster|trust-network|service) ]] ||
            wrong "--$option applies only to a local cluster$(is_machine_command || echo ", but $DIR holds a member of a cluster on several machines")"
    done
    [[ -z $FORCE || $COMMAND = @(leave|clean|revoke) ]] || wrong "--force applies only to leave, clean and revoke"
    [[ ${GIVEN[days]-1} =~ ^[1-9][0-9]{0,3}$ ]] || wrong "--days '${GIVEN[days]}': expected a number from 1 to 9999"
    [[ -z ${GIVEN[address]+given} || $COMMAND != host ]] || { split_hosts --address "${GIVEN[address]}" && GIVEN[address]=${HOSTS[0]}; }
    [ -z "${GIVEN[address]+given}" ] || check_host --address "${GIVEN[address]}"
    case $COMMAND in
    host | join) [ -n "${GIVEN[trust-network]:-}" ] || SECURE=yes ;;
    invite) machine_load ;;
    revoke) ;;
    convert) [ ${#ARGS[@]} = 0 ] || wrong "up takes no arguments here, but got '${ARGS[0]}'" ;;
    up | down | status | env | leave | clean | logs)
        [ ${#ARGS[@]} = 0 ] || wrong "$COMMAND takes no arguments here, but got '${ARGS[0]}'"
        machine_load
        ;;
    kill | stop | start | pause | resume | partition | heal | wait | latency | add | remove | secure | centre)
        wrong "$COMMAND is for a local cluster, but $DIR holds a member of a cluster on several machines; '$ME host --help' lists its commands"
        ;;
    *) unknown_command ;;
    esac
    "machine_$COMMAND"
}
