#!/usr/bin/env bash
# `gureum secret`: prints the Kubernetes secret that scripts/deploy/kubernetes.yaml mounts.
[ -n "${BASH_VERSION:-}" ] || exec bash "$0" "$@" # The user has typed `sh scripts/secret.sh`.
set -euo pipefail +o posix
shopt -s inherit_errexit
export LC_ALL=C.UTF-8
umask 077
GUREUM=${GUREUM_NAME:-gureum}
SCRIPTS=$(dirname "$(readlink -f "$0")")
FOUNDERS=5

usage() {
    cat <<TEXT
Usage: $GUREUM secret --namespace NAMESPACE [OPTIONS]
Prints the secret that the Kubernetes manifest needs: the certificates of the
nodes and gateways, the gateway users, and the revocation list.

Options:
  --namespace NAME     namespace in which Gureum runs
  --pods N             make sure that there are certificates for N pods, $FOUNDERS to 99
  --dir DIR            directory of the certificate authority (CA)
                       (default: ~/.gureum/NAMESPACE)
  --accept-open        the nodes also accept connections without TLS, while an
                       existing installation is switched to TLS

The first run creates the CA, and the user admin with the password in
DIR/password. Later runs keep all identities, and replace only revoked
certificates. The CA's private key is not in the secret, so back up DIR.

Examples:
  $GUREUM secret --namespace default | kubectl apply -f -
  $GUREUM certs user shop --role write --dir ~/.gureum/default
  $GUREUM secret --namespace default --pods 7 | kubectl apply -f -

Exit status: 0 success, 1 failure, 2 usage error.
TEXT
}

die() { printf '%s secret: %s\n' "$GUREUM" "$*" >&2; exit 1; }
wrong() { printf "%s secret: %s\nTry '%s secret --help'.\n" "$GUREUM" "$*" "$GUREUM" >&2; exit 2; }
certs() { KEYS_NAME="$GUREUM certs" "$SCRIPTS/keys.sh" "$@" --dir "$DIR"; }

NAMESPACE='' DIR='' PODS=$FOUNDERS ACCEPT_OPEN=''
while [ $# -gt 0 ]; do
    [[ $1 != @(--namespace|--pods|--dir)=* ]] || set -- "${1%%=*}" "${1#*=}" "${@:2}"
    [[ $1 != @(--namespace|--pods|--dir) || ${2:--} != -* ]] || wrong "$1 needs a value"
    case $1 in
    --namespace) NAMESPACE=$2 && shift ;;
    --pods) PODS=$2 && shift ;;
    --dir) DIR=$2 && shift ;;
    --accept-open) ACCEPT_OPEN=yes ;;
    --help | -h) usage && exit ;;
    *) wrong "unknown argument '$1'" ;;
    esac
    shift
done
[ -n "$NAMESPACE" ] || wrong "--namespace is missing; the gateways' certificate contains it"
[[ $NAMESPACE =~ ^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$ ]] || wrong "--namespace '$NAMESPACE': expected 1 to 63 lower-case letters, digits or inner '-'"
[[ $PODS =~ ^[1-9][0-9]?$ && $PODS -ge $FOUNDERS ]] || wrong "--pods '$PODS': expected a number from $FOUNDERS to 99"
[[ -n $DIR || -n ${HOME:-} ]] || wrong "HOME is not set; name the directory of the certificate authority with --dir"
DIR=${DIR:-$HOME/.gureum/$NAMESPACE}

prepare_authority() {
    if [ ! -e "$DIR/authority.key" ]; then
        [ -z "$(ls -A "$DIR" 2>/dev/null)" ] || die "$DIR has files, but no authority.key; restore that file, or name another directory with --dir"
        certs init >/dev/null
        echo "created a certificate authority in $DIR; back it up, because every later change needs it" >&2
    fi
    [ -s "$DIR/authority.namespace" ] || echo "$NAMESPACE" >"$DIR/authority.namespace"
    [ "$(<"$DIR/authority.namespace")" = "$NAMESPACE" ] ||
        die "$DIR belongs to the namespace $(<"$DIR/authority.namespace"); each installation needs its own directory"
    [ -e "$DIR/crl.pem" ] || certs crl >/dev/null
    [ ! -e "$DIR/users" ] || return 0
    [ ! -e "$DIR/gureum-gateway" ] || die "$DIR/users is missing, and a secret without it would remove every user; restore the file"
    { od -An -N16 -tx1 /dev/urandom | tr -d ' '; } >"$DIR/password"
    certs user admin --role admin <"$DIR/password" >/dev/null
    echo "the password of the user admin is in $DIR/password" >&2
}

is_usable() { [[ -e $DIR/$1/key.pem && -e $DIR/$1/cert.pem ]] && ! grep -q "^$1 .*(revoked)\$" <<<"$LISTING"; }

# The wildcards cover the pods, to which Cluster and Sentinel clients are redirected.
issue_certificates() {
    local i svc=$NAMESPACE.svc
    LISTING=
    [ ! -d "$DIR/gureum-0" ] || LISTING=$(certs list)
    # A running pod must keep its certificate, whatever --pods says.
    while [ -d "$DIR/gureum-$PODS" ]; do PODS=$((PODS + 1)); done
    for ((i = 0; i < PODS; i++)); do is_usable "gureum-$i" || certs node "gureum-$i" >&2; done
    is_usable gureum-gateway || certs client gureum-gateway --role write gureum-gateway{,".$NAMESPACE",".$svc",".$svc.cluster.local"} \
        "*.gureum.$svc"{,.cluster.local} >&2
}

entry() { # NAME FILE...
    local content
    content=$(cat "${@:2}" | base64 -w 0)
    echo "  $1: \"$content\""
}

# Kubernetes refuses to change a secret's type, so a secret from another CA cannot replace that of a running cluster.
print_secret() {
    local i fingerprint
    fingerprint=$(sed '/^-----END/q' "$DIR/authority.pem" | sha256sum)
    cat <<YAML
apiVersion: v1
kind: Secret
metadata:
  name: gureum
  namespace: "$NAMESPACE"
  labels: {app.kubernetes.io/name: gureum}
type: gureum/authority-${fingerprint:0:16}
data:
YAML
    entry authority.pem "$DIR/authority.pem"
    entry crl.pem "$DIR/crl.pem"
    entry users "$DIR/users"
    entry cert.pem "$DIR/gureum-gateway/cert.pem"
    entry key.pem "$DIR/gureum-gateway/key.pem"
    for ((i = 0; i < PODS; i++)); do entry "gureum-$i.pem" "$DIR/gureum-$i"/{cert,key}.pem "$DIR"/{authority,crl}.pem; done
    [ -z "$ACCEPT_OPEN" ] || entry accept-open - <<<yes
}

prepare_authority
issue_certificates
secret=$(print_secret) # A failure must not give kubectl a part of the secret.
echo "$secret"
