#!/usr/bin/env bash
# Stands in for systemctl and journalctl, under whose names it is linked. It runs what the real units in $UNITS describe, with the
# files below $ROOT, and has neither their sandbox nor their restarts.
set -euo pipefail

is_running() { [ -e "$state.pid" ] && grep -qs '^State:.[^Z]' "/proc/$(<"$state.pid")/status"; }

is_ready() { grep -qs event=listening "$ROOT/run/journal.$(<"$state.run")"; }

load_credentials() {
    local id path
    mkdir -p "$state.credentials"
    while IFS=: read -r id path; do
        install -m 400 "$ROOT${path//%i/$name}" "$state.credentials/$id"
    done < <(sed -n 's/^LoadCredential=//p' "$file")
}

start() {
    local fd command
    load_credentials
    [[ $file != */gureum@.service ]] || mkdir -p "$ROOT/var/lib/private/gureum/$name"
    command=$(sed -n "s|%i|$name|g; s|^ExecStart=@BINDIR@|$KV_BIN|p" "$file")
    for fd in {3..20}; do exec {fd}>&-; done
    setsid env -i CONFIGURATION_DIRECTORY="$ROOT/etc/gureum" CREDENTIALS_DIRECTORY="$state.credentials" \
        STATE_DIRECTORY="$ROOT/var/lib/private/gureum/$name" KV_TLS_CRL="$ROOT/etc/gureum/crl.pem" \
        bash -c "exec $command" >"$ROOT/run/journal.$$" 2>&1 </dev/null &
    echo $! >"$state.pid"
    echo $$ >"$state.run"
}

stop() {
    ! is_running || kill "$(<"$state.pid")"
    while is_running; do sleep 0.05; done
}

if [ "${0##*/}" = journalctl ]; then
    last=${!#}
    [[ $last != *=* ]] || tail -n 8 "$ROOT/run/journal.${last#*=}"
    exit
fi

for unit; do
    [[ $unit = *@*.service ]] || continue
    state=$ROOT/run/$unit file=$UNITS/${unit%@*}@.service name=${unit#*@}
    name=${name%.service}
    case $* in
    start*) is_running || start ;;
    stop*) stop ;;
    reload*) load_credentials && kill -HUP "$(<"$state.pid")" ;;
    enable*) : >"$state.enabled" ;;
    disable*--now*) rm -f "$state.enabled" && stop ;;
    is-enabled*) if [ -e "$state.enabled" ]; then echo enabled; else echo disabled; fi ;;
    reset-failed*) ;;
    show*MainPID*) if is_running; then cat "$state.pid"; else echo 0; fi ;;
    show*ActiveState*) if ! is_running; then echo inactive; elif is_ready; then echo active; else echo activating; fi ;;
    show*StartTimestamp*) date -r "$state.pid" ;;
    show*InvocationID*) cat "$state.run" 2>/dev/null || true ;;
    *) echo "systemctl $*: not known to the stand-in" >&2 && exit 1 ;;
    esac
done
