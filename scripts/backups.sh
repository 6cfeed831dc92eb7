#!/usr/bin/env bash
# `gureum backups`: nightly backups on a machine whose node is a service. gureum-backup.timer starts the command `run`.
#
#   DIR/.gureum-backups            shows that DIR is the directory that `enable` saw, and not an empty mount point
#   DIR/JOB-TIME/                  a complete backup, with data/, authority/ and the file `complete`; JOB is CLUSTER-NODE
#   DIR/JOB.inconsistent/          the last backup that only `restore --partial` accepts, until a complete one follows
#   DIR/.JOB.work/                 a backup that is being written or deleted
[ -n "${BASH_VERSION:-}" ] || exec bash "$0" "$@" # The user has typed `sh scripts/backups.sh`.
set -euo pipefail +o posix
export LC_ALL=C.UTF-8
umask 077
GUREUM=${GUREUM_NAME:-gureum}
TOP=$(dirname "$(readlink -f "$0")")/..
SERVICE_ETC=/etc/gureum
SETTINGS=$SERVICE_ETC/backups.settings # The name backups.conf would be that of a node's configuration.
LOCK=$SERVICE_ETC/backups.lock
UNIT=gureum-backup
ANCHOR=.gureum-backups
OVERDUE_S=$((2 * 86400))

usage() {
    cat <<TEXT
Usage: $GUREUM backups [status|enable|disable|run] [OPTIONS]
Takes a backup of the whole cluster every night, on a machine that
'host --service' or 'join --service' has set up. Every command needs root.

Commands:
  enable        start the nightly timer, or change its settings, and take a
                backup now
  disable       stop the timer; the backups and the settings stay
  status        show the settings and the backups (the default); fails if the
                last run failed, or the last backup is over two days old
  run           take one backup, as the timer does

Options of enable:
  --to DIR             directory for the backups, preferably on another disk
  --keep N             number of complete backups to keep, 1 to 9999
                       (default: the previous setting, or 7)

An old backup is deleted only after a new one has succeeded. On the machine that
has the certificate authority, each backup includes a copy of the authority.

Examples:
  sudo $GUREUM backups enable --to /srv/backups --keep 14
  sudo $GUREUM backups

Exit status: 0 success, 1 failure, 2 usage error.
TEXT
}

die() { printf '%s backups: %s\n' "$GUREUM" "$*" >&2; exit 1; }
wrong() { printf "%s backups: %s\nTry '%s backups --help'.\n" "$GUREUM" "$*" "$GUREUM" >&2; exit 2; }
is_count() { [[ $1 =~ ^[1-9][0-9]{0,3}$ ]]; }
is_enabled() { systemctl is-enabled --quiet $UNIT.timer 2>/dev/null; }
require_units() { systemctl cat $UNIT.timer >/dev/null 2>&1 || die "systemd is not running, or does not have $UNIT.timer; install the package"; }

# shellcheck disable=SC1090,SC1091,SC2153 # The files set the variables.
read_settings() {
    TO='' KEEP=7
    [ ! -e "$SETTINGS" ] || . "$SETTINGS"
    is_count "$KEEP" || die "KEEP in $SETTINGS is '$KEEP', but must be a number from 1 to 9999"
    [ -e "$SERVICE_ETC/machine.record" ] || die "this machine's node is not a service; set it up with 'host --service' or 'join --service'$(
        ! is_enabled || echo ", or run: sudo $GUREUM backups disable")"
    . "$SERVICE_ETC/machine.record"
    JOB=$CLUSTER-$NODE
}

# ---- the backups in the directory ----

# Prints the names of this job's complete backups, the oldest first. A backup that the operator has renamed is not among them.
own_backups() {
    local path
    for path in "$TO/$JOB"-????-??-??T??????Z; do
        [[ -d $path && ! -L $path ]] && grep -qsxF "job = $CLUSTER $NODE" "$path/complete" || continue
        echo "${path##*/}"
    done
}

recorded() { sed -n "s/^$2 = //p" "$TO/$1/complete"; } # BACKUP FIELD

# The renaming comes first, so that an interruption leaves no damaged backup that looks complete.
delete() { mv -T "$TO/$1" "$WORK" && rm -rf --one-file-system "$WORK"; }

# The new backup stays even if the clock was set back.
delete_old_backups() { # NEW
    local name
    [ ! -e "$TO/$JOB.inconsistent" ] || delete "$JOB.inconsistent"
    for name in $(own_backups | grep -vxF "$1" | head -n "-$((KEEP - 1))"); do
        delete "$name" || die "the backup $1 is complete, but $TO/$name could not be deleted"
        echo "deleted $TO/$name"
    done
}

# ---- run ----

kvcli() {
    env -u KV_TLS_DIR -u KV_KEYS -u KV_CLIENT_FILE -u KV_DATACENTER -u KV_LOCAL_QUORUM KV_CLUSTER="$CLUSTER" \
        KV_NODES="127.0.0.1:${PORTS%%,*}${SEEDS:+,$SEEDS}" ${SECURE:+"KV_TLS_DIR=$SERVICE_ETC/keys/$NODE" "KV_TLS_CRL=$SERVICE_ETC/crl.pem"} \
        "${KV_BIN:-$TOP/bin}/kvcli" "$@"
}

# A missed backup starts during the boot, when the volume and the nodes may still be on their way.
await_volume_and_cluster() {
    local deadline=$((SECONDS + ${KV_TIMEOUT:-120}))
    until [ -e "$TO/$ANCHOR" ] && kvcli status >/dev/null 2>&1 || [ $SECONDS -ge "$deadline" ]; do sleep 1; done
    [ -e "$TO/$ANCHOR" ] || die "$TO/$ANCHOR is missing; mount the volume, or for a new one run: sudo $GUREUM backups enable"
}

# Sets KEYS.
save_data() {
    local report status=0
    report=$(kvcli --json backup "$WORK/data") || status=$?
    if [[ $status = 3 && -e $WORK/data/part-000001 ]]; then
        rm -rf --one-file-system "$TO/$JOB.inconsistent"
        mv -T "$WORK" "$TO/$JOB.inconsistent"
        die "the backup is incomplete or inconsistent, so no old one was deleted; 'kvcli restore --partial' accepts $TO/$JOB.inconsistent/data"
    fi
    [[ $status = 0 && $report =~ \"keys\":([0-9]+) ]] || die "the backup failed (kvcli exited with $status), so no old one was deleted${report:+: $report}"
    KEYS=${BASH_REMATCH[1]}
    # `gureum host` writes this key, so a new cluster would not count as empty.
    if [ "$KEYS" != 0 ] && kvcli get dns//.upgraded >/dev/null 2>&1; then KEYS=$((KEYS - 1)); fi
}

# After a disaster, the backups of the rebuilt cluster must not displace the one that has yet to be restored.
refuse_lost_data() {
    local last
    last=$(own_backups | tail -n 1)
    [[ $KEYS != 0 || -z $last || $(recorded "$last" keys) = 0 ]] ||
        die "the cluster is empty, so no backup was made; restore $TO/$last/data, or move the old backups away if the keys were deleted on purpose"
}

# kvcerts locks the directory while it changes the files.
save_authority() {
    [ ! -d "$SERVICE_ETC/authority" ] || flock -w 60 "$SERVICE_ETC/authority" cp -RL --preserve=mode "$SERVICE_ETC/authority" "$WORK/authority" ||
        die "$SERVICE_ETC/authority could not be copied, so no backup was made"
}

cmd_run() {
    local name
    read_settings
    [ -n "$TO" ] || die "no directory is set; run: sudo $GUREUM backups enable --to DIR"
    exec 9<"$LOCK"
    flock -n 9 || die "another backup is running"
    await_volume_and_cluster
    WORK=$TO/.$JOB.work
    trap 'rm -rf --one-file-system "$WORK"' EXIT
    rm -rf --one-file-system "$WORK" # kvcli would resume an interrupted backup, and the result would be inconsistent.
    mkdir "$WORK"
    [[ $(stat -c %a "$WORK") = *700 ]] || die "the file system of $TO lets other users read the backups; mount it with the mode 700"
    save_data
    refuse_lost_data
    save_authority
    printf 'job = %s %s\nkeys = %s\ntime = %s\n' "$CLUSTER" "$NODE" "$KEYS" "$(date +%s)" >"$WORK/complete"
    sync -f "$WORK"
    while name=$JOB-$(date -u +%FT%H%M%SZ) && [ -e "$TO/$name" ]; do sleep 0.2; done
    mv -T "$WORK" "$TO/$name"
    sync -f "$TO"
    echo "saved $(describe "$name")"
    delete_old_backups "$name"
}

# ---- enable, disable and status ----

describe() {
    local count
    count=$(recorded "$1" keys)
    echo "$TO/$1: $count key$([ "$count" = 1 ] || echo s)$([ ! -d "$TO/$1/authority" ] || echo ' and the certificate authority')"
}

cmd_enable() {
    read_settings
    require_units
    [ -z "$NEW_TO" ] || TO=$(realpath -ms -- "$NEW_TO")
    KEEP=${NEW_KEEP:-$KEEP}
    [ -n "$TO" ] || wrong "enable needs the directory for the backups: --to DIR"
    [[ $(realpath -m "$TO")/ != @(/usr|/boot|/etc|"$SERVICE_ETC"|/var/lib/private/gureum)/* ]] ||
        wrong "--to '$TO': choose a directory outside the system's files and the node's data, such as /srv/backups"
    mkdir -p "$TO" || die "the directory $TO cannot be created"
    [ -z "$(find -H "$TO" -maxdepth 0 -perm -002)" ] || die "every user can write to $TO, and so could replace a backup; choose a directory that belongs to root"
    touch "$TO/$ANCHOR" || die "the directory $TO cannot be written"
    touch "$LOCK" # The unit cannot create it.
    printf 'TO=%q\nKEEP=%s\n' "$TO" "$KEEP" >"$SETTINGS.new"
    sync "$SETTINGS.new"
    mv "$SETTINGS.new" "$SETTINGS"
    systemctl enable --quiet --now $UNIT.timer || die "systemd could not enable $UNIT.timer"
    echo "taking a backup now ..."
    systemctl start $UNIT.service 2>/dev/null || die "the timer is enabled, but this backup failed:"$'\n'"$(last_words)"
    cmd_status
    [ -d "$SERVICE_ETC/authority" ] || echo "note: this machine does not have the certificate authority, so back that up on the machine that has it"
}

cmd_disable() {
    require_units
    systemctl disable --quiet --now $UNIT.timer || die "systemd could not disable $UNIT.timer"
    systemctl reset-failed $UNIT.service 2>/dev/null || true
    echo "nightly backups are disabled; the existing backups stay"
}

last_words() {
    local start
    start=$(TZ=UTC systemctl show --value -p InactiveExitTimestamp $UNIT.service)
    journalctl --sync 2>/dev/null || true
    journalctl --quiet --output cat --lines 5 --identifier $UNIT --since "${start:-today}" || true
    echo "See: sudo journalctl -u $UNIT"
}

cmd_status() {
    local name last=''
    read_settings
    if is_enabled; then
        echo "nightly backups go to $TO, which keeps the last $KEEP; next run: $(systemctl show --value -p NextElapseUSecRealtime $UNIT.timer)"
    else
        echo "nightly backups are disabled; enable them with: sudo $GUREUM backups enable --to ${TO:-DIR}"
    fi
    [ -z "$TO" ] || for name in $(own_backups); do echo "  $(describe "$name")" && last=$name; done
    is_enabled || return 0
    ! systemctl is-failed --quiet $UNIT.service || die "the last run failed:"$'\n'"$(last_words)"
    [ -n "$last" ] || die "$TO has no complete backup; see: sudo journalctl -u $UNIT"
    # systemd forgets a failure at a reboot.
    [ $(($(date +%s) - $(recorded "$last" time))) -le $OVERDUE_S ] || die "the last complete backup is over two days old; see: sudo journalctl -u $UNIT"
}

COMMAND='' NEW_TO='' NEW_KEEP='' TYPED=$*
while [ $# -gt 0 ]; do
    [[ $1 != @(--to|--keep)=* ]] || set -- "${1%%=*}" "${1#*=}" "${@:2}"
    [[ $1 != @(--to|--keep) || ${2:---} != --* ]] || wrong "$1 needs a value"
    case $1 in
    --to) NEW_TO=$2 && shift ;;
    --keep) NEW_KEEP=$2 && shift ;;
    --help | -h) usage && exit ;;
    status | enable | disable | run) [ -z "$COMMAND" ] && COMMAND=$1 || wrong "expected one command, but got $COMMAND and $1" ;;
    *) wrong "unknown argument '$1'" ;;
    esac
    shift
done
[[ $COMMAND = enable || -z $NEW_TO$NEW_KEEP ]] || wrong "--to and --keep apply only to enable"
is_count "${NEW_KEEP:-1}" || wrong "--keep '$NEW_KEEP': expected a number from 1 to 9999"
[[ $EUID = 0 || -O $SERVICE_ETC || ! -e $SERVICE_ETC ]] || die "only root can manage the backups; run: sudo $GUREUM backups $TYPED"
"cmd_${COMMAND:-status}"
