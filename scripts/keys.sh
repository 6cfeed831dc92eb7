#!/usr/bin/env bash
# `gureum certs`: finds the certificate authority and its cluster, and runs kvcerts on them. --help lists the commands.
[ -n "${BASH_VERSION:-}" ] || exec bash "$0" "$@" # The user has typed `sh scripts/keys.sh`.
set -euo pipefail +o posix
export KEYS_NAME=${KEYS_NAME:-$0}
TOP=$(dirname "$(readlink -f "$0")")/..
SERVICE_ETC=/etc/gureum

die() { printf '%s: %s\n' "${KEYS_CALLER:-$KEYS_NAME}" "$*" >&2; exit 1; }

for PROGRAM in "${KV_BIN:-$TOP/bin}/kvcerts" "$TOP/bin/kvcerts" "$TOP/build/release/kvcerts"; do [ ! -x "$PROGRAM" ] || break; done
if [ ! -x "$PROGRAM" ]; then
    echo "building kvcerts ..." >&2
    { "$TOP/scripts/deps.sh" && MAKEFLAGS='' make -C "$TOP" -j"$(nproc)" MODE=release build/release/kvcerts; } >/dev/null || die "the build failed"
fi

DIR='' COMMAND='' previous=''
for word; do
    case $previous/$word in
    --dir/*) DIR=$word ;;
    */--dir=*) DIR=${word#--dir=} ;;
    */--help | */-h | */-\? | */--usage | */--version) exec "$PROGRAM" "${word/#-h/--help}" ;;
    --role/* | --prefix/* | --days/* | --serial/* | --out/* | --nodes/* | --ports/* | --cluster/* | --crl/* | --timeout/* | */-*) ;;
    *) COMMAND=${COMMAND:-$word} ;;
    esac
    previous=$word
done
[[ -n $COMMAND && $COMMAND != init ]] || exec "$PROGRAM" "$@"

record_in() { local file; for file in "$1"/machine.{conf,record}; do [ ! -e "$file" ] || { echo "$file" && return; }; done; return 1; }

# A users file in the working directory must not hide the cluster, where a change would then have no effect.
if [ -z "$DIR" ]; then
    if [ -e keys/authority.key ]; then DIR=keys
    elif record_in .cluster >/dev/null || [ -e .cluster/keys ]; then DIR=.cluster
    elif record_in "$SERVICE_ETC" >/dev/null; then DIR=$SERVICE_ETC
    elif [ -e keys/users ]; then DIR=keys
    else die "there is no cluster or certificate authority here; name its directory with --dir, or create an authority with: $KEYS_NAME init"
    fi
    [[ " $* " = *' --dir'[\ =]* ]] || set -- "$@" --dir "$DIR"
fi
[ ! -e "$DIR/cluster.conf" ] || set -- "$@" --dir "$DIR/keys"
! record_in "$DIR" >/dev/null || { DIR=$DIR/authority && set -- "$@" --dir "$DIR"; }

# The authority of a machine uses that machine's view of the cluster.
home=$(dirname "$DIR")
if [[ ${DIR%/} = *authority ]] && record=$(record_in "$home"); then
    # shellcheck disable=SC1090
    . "$record"
    [ -n "$SECURE" ] || die "this cluster has no TLS, and so has neither certificates nor users"
    [ -d "$DIR" ] || die "this machine does not have the certificate authority. Run this command on the first machine, or restore the backup of its directory 'authority' to $DIR"
    [ -w "$DIR" ] || die "$DIR belongs to the user $(stat -c %U "$DIR"); run the command with sudo"
    [ "${record##*.}" = record ] || home+=/etc
    # The operator may have moved the node's listener.
    own=$(sed -En 's/^\s*listen\s*=\s*["\x27]?([^ "\x27#]+:[0-9]+).*/\1/; T; s/^(0\.0\.0\.0|\[::\]):/127.0.0.1:/; p' "$home/$NODE.conf" | tail -n 1) || true
    # shellcheck disable=SC2153 # The record sets the variables.
    set -- --cluster "$CLUSTER" --nodes "${own:-127.0.0.1:${PORTS%%,*}},$SEEDS" --ports "$PORTS" --crl "$home/crl.pem" "$@"
fi
exec "$PROGRAM" "$@"
