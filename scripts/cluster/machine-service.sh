# shellcheck shell=bash
# The part of cluster.sh for a machine whose node and gateway are systemd services; sourced by it. DIR and ETC are then both
# SERVICE_ETC, and the units keep the data below SERVICE_DATA.

SERVICE_ETC=/etc/gureum
SERVICE_DATA=/var/lib/private/gureum
# shellcheck disable=SC2034 # serving_file reads it.
SERVICE_SERVING=/run/gureum-authority
SERVICE_RECORD=$SERVICE_ETC/machine.record # The name machine.conf would be that of a node's configuration.

unit_of() { if [ "$1" = node ]; then echo "gureum@$NODE"; else echo "gureum-gate@$NODE-gate"; fi; }
service_names() { echo "$(unit_of node) $(unit_of gateway)"; }
on_units() { systemctl "$@" "$(unit_of node).service" "$(unit_of gateway).service"; }
unit_property() { systemctl show --value --property "$2" "$(unit_of "$1").service"; } # PART NAME
has_systemd() { [ -d /run/systemd/system ]; }

# ---- choosing the service ----

holds_cluster() { [[ -e $1/cluster.conf || -e $1/machine.conf ]] || is_converting "$1"; }

# Another installation on this machine, such as one below a test's prefix, must not take the service for its own.
has_service() { [ -n "$INSTALLED" ] && grep -qsxF "$(printf 'BIN=%q' "$INSTALLED")" "$SERVICE_RECORD"; }

# Whether a command without --service means the service. Options of a local cluster, --dir and .cluster take precedence.
means_service() {
    local option
    [[ $COMMAND = @(join|invite|revoke|up|down|status|env|logs) && -z $SECURE ]] && has_service && ! holds_cluster "$DIR" || return 1
    for option in "${!GIVEN[@]}"; do [[ $option = @(timeout|name|address|ports|days|trust-network) ]] || return 1; done
}

# Sets RUNNER. `up --service` in the directory of a machine keeps DIR, because it converts that machine.
choose_runner() {
    if [ -z "${GIVEN[service]:-}" ]; then
        ! is_converting "$DIR" || die "the conversion of $DIR to a service was interrupted; finish it with: $(conversion_line)"
        ! means_service || use_service
        [[ $RUNNER = service || $COMMAND != @(up|down|status) || -n ${GIVEN[dir]:-} ]] || ! has_service ||
            say "note: this command uses $DIR; for this machine's service, run it in another directory" >&2
        return 0
    fi
    [[ $COMMAND = @(host|join|invite|revoke|up|down|status|env|logs|leave|clean) ]] ||
        HELP_TOPIC=host wrong "--service applies only to the commands for a cluster on several machines"
    [ -z "${GIVEN[bin]+given}" ] || wrong "--bin does not apply with --service, because the units run the installed programs"
    [ -n "$INSTALLED" ] || die "--service needs the installed programs and units; install the package (docs/operating/deploy.md), and then run: sudo gureum $TYPED"
    has_systemd || die "--service needs systemd, which is not running on this machine; leave the option out"
    if [ -e "$DIR/machine.conf" ] || is_converting "$DIR"; then
        [[ $COMMAND != @(host|join) || -e $SERVICE_RECORD ]] ||
            die "$DIR already holds this machine's node. To make that node a service, run: $(conversion_line)"
        [ "$COMMAND" != up ] || { COMMAND=convert && require_root && return; }
    fi
    [[ -z ${GIVEN[dir]:-} || $COMMAND != up ]] || die "$DIR holds no member of a cluster on several machines, so there is nothing to convert"
    [ -z "${GIVEN[dir]:-}" ] || wrong "--dir does not apply with --service, whose files are in $SERVICE_ETC and $SERVICE_DATA"
    use_service
}

use_service() {
    [ "$COMMAND" = env ] || require_root
    # shellcheck disable=SC2034 # The other parts read these variables.
    RUNNER=service DIR=$SERVICE_ETC BIN=$INSTALLED
}

require_root() { [ "$EUID" = 0 ] || die "only root can manage the service; run: sudo $ME $TYPED"; }

# service_line WORDS...: a command for the service, to be typed.
service_line() {
    local sudo='' option=''
    [[ $1 = env || ($EUID = 0 && -z ${SUDO_USER:-}) ]] || sudo='sudo '
    [[ $1 != @(host|clean|leave) ]] && { [ "$1" != join ] || [ -e "$SERVICE_RECORD" ]; } && ! holds_cluster .cluster || option=' --service'
    printf '%s' "$sudo$ME $1$option${2:+ ${*:2}}"
}

# clean and leave never choose the service by themselves.
service_hint() {
    [[ $COMMAND != @(clean|leave) ]] || ! has_service || printf '\n%s' "This machine also has a service. If you mean that service, run: $(service_line "$COMMAND" ${FORCE:+--force})"
}

conversion_line() { printf 'sudo gureum up --service%s' "$(dir_option)"; }

mention_service() {
    [ "$RUNNER" != service ] || return 0
    say "A reboot ends the processes. To start them at boot, $([ -n "$INSTALLED" ] || echo "install Gureum and ")run:"
    say "  $(conversion_line)"
}

# ---- the units ----

# systemd restarts a failed program within a second, so the process must also be the one that is watched.
service_find() {
    PID=$(unit_property "$1" MainPID) && [ "$PID" != 0 ] &&
        { [ -z "${WATCHED[$1]:-}" ] || [ "$(unit_property "$1" InvocationID)" = "${WATCHED[$1]}" ]; }
}

service_watch() { WATCHED[$1]=$(unit_property "$1" InvocationID); }
service_log_place() { echo "'journalctl -u $(unit_of "$1")'"; }

service_log() {
    local run=${WATCHED[$1]:-$(unit_property "$1" InvocationID)}
    [ -n "$run" ] || return 0
    journalctl --sync 2>/dev/null || true
    journalctl --quiet --output cat --lines 8 "_SYSTEMD_INVOCATION_ID=$run" || true
}

# systemd starts a refused node again every second, and only the end of an attempt shows the reason.
await_attempt() {
    local deadline=$((SECONDS + 5))
    service_watch node
    while [[ $(unit_property node ActiveState) = activating && $SECONDS -lt $deadline ]] && service_find node; do sleep 0.1; done
}

service_launch() {
    local said status=0
    said=$(systemctl start "$(unit_of "$1").service" 2>&1) || status=$?
    service_watch "$1"
    [ "$status" = 0 ] || [ -n "$(service_log "$1")" ] || die "systemd could not start the $1: $said"
}

service_stop() {
    on_units stop || die "systemd could not stop $(service_names)"
    WATCHED=()
}

# A service that cannot take the new credentials in a reload gets them at its next start.
service_reload() {
    local part
    for part in "${PARTS[@]}"; do
        ! service_find "$part" || systemctl reload "$(unit_of "$part").service" || systemctl stop "$(unit_of "$part").service"
    done
}

# Fails unless a running service has older settings than its file.
advise_restart() {
    local part started
    [ "$RUNNER" = service ] || return 1
    for part in "${PARTS[@]}"; do
        service_find "$part" && started=$(TZ=UTC unit_property "$part" ExecMainStartTimestamp) || continue
        [ "$(stat -c %Y "$(conf_of "$part")")" -gt "$(date -d "$started" +%s)" ] || continue
        echo "$(conf_of "$part") has changed since the $part started. To apply the change, run: $(line down) && $(line up)"
        return
    done
    return 1
}

# The files must be on disk before the cluster counts on this machine to return after a power failure.
enable_units() {
    on_units enable --quiet || die "systemd could not enable $(service_names); is the package installed completely?"
    sync -f "$SERVICE_ETC" /etc/systemd/system
}

disable_units() {
    on_units disable --quiet --now || die "systemd could not disable $(service_names)"
    on_units reset-failed 2>/dev/null || true
}

# ---- the files ----

# Without its volume, the directory would look empty, and files that are put there would later be hidden.
mount_data_volume() {
    systemd-run --quiet --collect --service-type=oneshot --property="RequiresMountsFor=$SERVICE_DATA/$NODE" true 2>/dev/null ||
        die "the volume of $SERVICE_DATA cannot be mounted; see: systemctl list-units --type=mount --all"
}

is_empty() { [ -z "$(ls -A "$1" 2>/dev/null)" ]; }

# require_vacant_service [ETC]: a file that equals its original in ETC is no obstacle.
require_vacant_service() {
    local file found=() files=("$NODE.conf" "$NODE-gate.conf" ${SECURE:+"keys/$NODE" "keys/$NODE-gate"})
    # Other services on this machine share these two files, which may be replaced only within the same cluster.
    [ -z "$SECURE" ] || is_list_of "${1:-$SCRATCH}/authority.pem" "$SERVICE_ETC/crl.pem" || files+=(crl.pem keys/users)
    mount_data_volume
    is_empty "$SERVICE_DATA/$NODE" || found+=("$SERVICE_DATA/$NODE")
    for file in "${files[@]}"; do
        [ ! -e "$SERVICE_ETC/$file" ] || { [ -n "${1:-}" ] && diff -r "$1/$file" "$SERVICE_ETC/$file" >/dev/null 2>&1; } ||
            found+=("$SERVICE_ETC/$file")
    done
    [ ${#found[@]} = 0 ] || die "nothing was changed, because these files belong to another or an earlier service:
$(printf '  %s\n' "${found[@]}")
If that service is no longer needed, run 'sudo systemctl disable --now $(service_names)', and move the files away or delete them."
    install -d -m 700 "${SERVICE_DATA%/*}"
    [ -d "$SERVICE_DATA" ] || install -d -m 755 "$SERVICE_DATA"
}

own_service_files() { printf '%s\n' "$ETC/$NODE"{,-gate}.conf "$ETC/keys/$NODE"{,-gate}; }

erase_service() {
    local files
    disable_units
    mapfile -t files < <(own_service_files)
    rm -rf "${SERVICE_DATA:?}/$NODE" "/var/lib/gureum/${NODE:?}" "${files[@]}"
    compgen -G "$ETC/*.conf" >/dev/null || rm -f "$ETC"/{crl.pem,authority.pem,keys/users{,.invited}}
    rmdir "$ETC/keys" 2>/dev/null || true
}

follow_journal() { exec journalctl --lines 50 --follow --unit "$(unit_of node).service" --unit "$(unit_of gateway).service"; }
