#!/usr/bin/env bash
# Keys for a cluster: an authority of its own, and certificates of nodes and clients. --help says how.
[ -n "${BASH_VERSION:-}" ] || exec bash "$0" "$@" # The user has typed `sh scripts/keys.sh`.
set -euo pipefail +o posix
export LC_ALL=C.UTF-8 # In other locales, [a-z] also matches letters such as ö.
ME=${KEYS_NAME:-$0}

usage() {
    cat <<EOT
Usage: $ME init|node|client|user|revoke|crl|list [OPTIONS]
Creates the TLS certificates that --tls-dir and \$KV_TLS_DIR refer to.

Commands:
  init          create a certificate authority (CA). Keep its private key,
                DIR/authority.key, off the nodes
  node NAME [HOST...]
                issue a certificate for node NAME
  client NAME --role ROLE [--prefix PREFIX] [HOST...]
                issue a certificate for a program or a person
  user NAME --role ROLE [--prefix PREFIX]
                add a gateway user to DIR/users (see kvgate --users), or change
                the user's password. Reads the password from standard input
  user NAME --remove
                remove a gateway user from DIR/users
  revoke NAME   revoke all certificates issued to NAME so far, and write the
                revocation list DIR/crl.pem
  revoke --serial HEX
                revoke only the certificate with this serial number
  crl           write DIR/crl.pem, even if no certificate is revoked, for
                servers that have --require-crl
  list          list the certificates and their expiry dates

If a gateway will use the certificate, give as HOST each name or IP address by
which browsers and Redis clients reach that gateway.

Options:
  --role ROLE       read; write (read and write); or admin (also manage the
                    cluster)
  --prefix PREFIX   allow access only to keys that begin with PREFIX
  --dir DIR         directory for the certificates (default: keys)
  --days N          days of validity (default: 365); ten times N for the CA

Each certificate gets a directory DIR/NAME with authority.pem, cert.pem and
key.pem. Copy that directory to the machine that uses it. Certificates from
another CA also work if their common name is NAME and they have the URI
gureum:member or gureum:client:ROLE:PREFIX as a subject alternative name.

Copy a new crl.pem into the certificate directory on every machine, or to
/etc/gureum/crl.pem for systemd services. Running programs notice it within a
second, and close the connections of revoked certificates.

Examples:
  $ME init
  $ME node n1
  $ME client billing --role write --prefix billing/
  kvcli --tls-dir keys/billing put billing/42 paid
  $ME client web --role write kv.example.org
  kvgate --tls-dir keys/web --http 0.0.0.0:8443

To rotate the CA without downtime, append the new authority.pem to the old one
on every node and client. Then issue new certificates, and finally remove the
old CA. After each step, send the nodes SIGHUP, or reload their systemd
services.
EOT
}

die() { printf '%s: %s\n' "$ME" "$*" >&2; exit 1; }
wrong() { printf '%s: %s\nTry: %s --help\n' "$ME" "$*" "$ME" >&2; exit 2; }
warn() { printf '%s: warning: %s\n' "$ME" "$*" >&2; }

declare -A GIVEN=()
DIR=keys DAYS=365 ROLE='' PREFIX='' REMOVE='' SERIAL='' WORDS=()
while [ $# -gt 0 ]; do
    case $1 in
    -h | --help) usage; exit ;;
    --remove) REMOVE=yes ;;
    --dir | --days | --role | --prefix | --serial)
        [ $# -ge 2 ] || wrong "$1 needs a value"
        [[ $1 = --dir || ${GIVEN[$1]-$2} = "$2" ]] || warn "$1 is repeated, so '${GIVEN[$1]}' is ignored; give it only once"
        GIVEN[$1]=$2
        case $1 in --dir) DIR=$2 ;; --days) DAYS=$2 ;; --role) ROLE=$2 ;; --prefix) PREFIX=$2 ;; --serial) SERIAL=$2 ;; esac
        [[ $1 != --prefix || -n $2 ]] || wrong "--prefix must not be empty; is a variable unset? To allow all keys, leave the option out"
        [[ $1 != --dir || -n $2 ]] || wrong "--dir must not be empty; is a variable unset?"
        [[ $1 != --serial || $2 =~ ^[0-9A-Fa-f]{1,40}$ ]] || wrong "--serial '$2': expected 1 to 40 hexadecimal digits"
        shift
        ;;
    -*) wrong "unknown option $1" ;;
    *) WORDS+=("$1") ;;
    esac
    shift
done
[[ $DAYS =~ ^[1-9][0-9]{0,4}$ ]] || wrong "--days '$DAYS': expected a number from 1 to 99999"
[ "${WORDS[0]:-user}" = user ] || command -v openssl >/dev/null || die "openssl is not installed, and is needed to create certificates"
[[ -z $REMOVE || ${WORDS[0]:-} = user ]] || wrong "--remove applies only to user; to withdraw a certificate, use: $ME revoke NAME"
[[ -z $SERIAL || ${WORDS[0]:-} = revoke ]] || wrong "--serial applies only to revoke"
[[ -z $ROLE$PREFIX || ! ${WORDS[0]:-} =~ ^(init|node|crl|list)$ ]] || warn "--role and --prefix are ignored; they apply only to client and user"
[[ -z ${GIVEN[--days]:-} || ${WORDS[0]:-} != user ]] || warn "--days is ignored, because a password does not expire"
umask 077

# Without a lock, a concurrent command could write back a user or drop a revocation.
lock() {
    exec 9<"$DIR"
    ! command -v flock >/dev/null || flock 9
}

need_authority() {
    [ -e "$DIR/authority.key" ] || die "there is no certificate authority in $DIR; create one with: $ME init"
}

# The machines of `gureum host` and `gureum join` get their users and their revocation list from invitations.
advise_renewal() {
    [ ! -s "$DIR/authority.machines" ] ||
        echo "next: A machine applies this change when you renew it: run 'gureum invite NAME', and 'gureum join' with the new file."
}

serial_of() { openssl x509 -in "$1" -noout -serial | cut -d= -f2; }

# record NAME: adds the current certificate of NAME to authority.issued, so that it can be revoked after its renewal.
record() {
    local serial
    [ -e "$DIR/$1/cert.pem" ] || return 0
    openssl verify -no_check_time -CAfile "$DIR/authority.pem" "$DIR/$1/cert.pem" >/dev/null 2>&1 || return 0
    serial=$(serial_of "$DIR/$1/cert.pem")
    grep -qsxF "$serial $1" "$DIR/authority.issued" || echo "$serial $1" >>"$DIR/authority.issued"
}

is_revoked() { grep -qs $'\t'"$1"$'\t' "$DIR/authority.revoked"; }

# quietly COMMAND...: what openssl says matters only when it fails.
quietly() {
    local said
    said=$("$@" 2>&1) || die "$said"
}

# quoted TEXT: for openssl's configuration, where '#', '$', '\' and spaces at the end would mean something.
quoted() {
    local text=${1//\\/\\\\}
    printf '"%s"' "${text//\"/\\\"}"
}

hosts() {
    local i=0 host
    for host; do
        i=$((i + 1))
        if [[ $host =~ ^([0-9]{1,3}\.){3}[0-9]{1,3}$ || $host =~ ^[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:.]*$ ]]; then
            echo "IP.$i=$host"
        elif [[ $host =~ ^(\*\.)?[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*$ && ! $host =~ ^[0-9.]+$ ]]; then
            echo "DNS.$i=$host"
        else
            wrong "'$host' is not a host name or an IP address (do not include a port)"
        fi
    done
}

# Where a key and its certificate are made. What is there already stays until both are.
begin() {
    mkdir -p "$DIR"
    NEW=$(mktemp -d "$DIR/.new.XXXXXX")
    trap 'rm -rf "$NEW"' EXIT
}

# issue NAME DAYS OPTION...: $NEW/key.pem and $NEW/cert.pem, with the extensions that standard input lists. It is good from
# an hour ago on, for machines whose clocks are slow. `gureum invite` chooses the serial number through $KEYS_SERIAL.
issue() {
    local serial=(-rand_serial)
    export NEW
    [ -z "${KEYS_SERIAL:-}" ] || { serial=() && echo "$KEYS_SERIAL" >"$NEW/serial"; }
    cat >"$NEW/config" <<'EOT'
[req]
distinguished_name=nothing
[nothing]
[ca]
default_ca=this
[this]
database=${ENV::NEW}/issued
serial=${ENV::NEW}/serial
default_md=sha256
policy=name
x509_extensions=extensions
[name]
commonName=supplied
[extensions]
subjectKeyIdentifier=hash
EOT
    cat >>"$NEW/config"
    : >"$NEW/issued"
    quietly openssl req -config "$NEW/config" -new -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj "/CN=$1" -keyout "$NEW/key.pem" -out "$NEW/request"
    quietly openssl ca -config "$NEW/config" -batch -notext -in "$NEW/request" -out "$NEW/cert.pem" -outdir "$NEW" "${serial[@]}" \
        -startdate "$(date -u -d '-1 hour' +%Y%m%d%H%M%SZ)" -enddate "$(date -u -d "+$2 days" +%Y%m%d%H%M%SZ)" "${@:3}"
}

# install_list FILE DIRECTORY: a running program never sees half of the file. The list is no secret.
install_list() {
    install -m 644 "$1" "$2/crl.pem.new"
    mv "$2/crl.pem.new" "$2/crl.pem"
}

# revoke [SERIAL...]: authority.revoked is an OpenSSL CA database of all revocations, from which each list is made anew.
revoke() {
    local serial cert
    [ -e "$DIR/authority.revoked" ] || [ ! -e "$DIR/crl.pem" ] ||
        die "$DIR/authority.revoked is missing, so a new list would omit the earlier revocations; restore that file"
    begin
    export NEW
    : >"$NEW/revoked"
    ! [ -e "$DIR/authority.revoked" ] || cp "$DIR/authority.revoked" "$NEW/revoked"
    for serial; do
        is_revoked "$serial" ||
            printf 'R\t99991231235959Z\t%s\t%s\tunknown\t/CN=%s\n' "$(date -u +%y%m%d%H%M%SZ)" "$serial" "$serial" >>"$NEW/revoked"
    done
    printf '%08X\n' "$(wc -l <"$NEW/revoked")" >"$NEW/number"
    cat >"$NEW/config" <<'EOT'
[ca]
default_ca=this
[this]
database=${ENV::NEW}/revoked
crlnumber=${ENV::NEW}/number
default_md=sha256
crl_extensions=extensions
[extensions]
authorityKeyIdentifier=keyid
EOT
    quietly openssl ca -config "$NEW/config" -gencrl -crldays $((DAYS * 10)) -cert "$DIR/authority.pem" \
        -keyfile "$DIR/authority.key" -out "$NEW/list"
    mv "$NEW/revoked" "$DIR/authority.revoked"
    install_list "$NEW/list" "$DIR"
    for cert in "$DIR"/*/cert.pem; do
        [ ! -e "$cert" ] || install_list "$NEW/list" "${cert%/*}"
    done
    [ $# = 0 ] || printf 'revoked the certificate with serial %s\n' "$@"
    echo "copy $DIR/crl.pem to every node, gateway and client"
    advise_renewal
}

# make NAME URI [HOST...]
make() {
    local to=$DIR/$1 names
    need_authority
    [[ $1 =~ ^[A-Za-z0-9._-]{1,31}$ && $1 != . && $1 != .. ]] || wrong "invalid name '$1': use 1 to 31 letters, digits, '.', '_' or '-'"
    [[ $1 != authority* ]] || wrong "invalid name '$1': names that begin with 'authority' are reserved"
    [ "$1" != crl.pem ] || wrong "invalid name '$1': it is reserved for the revocation list"
    [ ! -e "$to" ] || [ -d "$to" ] || wrong "cannot use the name '$1': $to exists and is not a directory"
    names=$(hosts "${@:3}") || exit
    begin
    issue "$1" "$DAYS" -cert "$DIR/authority.pem" -keyfile "$DIR/authority.key" <<EOT
authorityKeyIdentifier=keyid
basicConstraints=critical,CA:FALSE
keyUsage=critical,digitalSignature
subjectAltName=@names
[names]
URI=$(quoted "$2")
$names
EOT
    install -m 644 "$DIR/authority.pem" "$NEW/"
    mkdir -p "$to"
    lock
    record "$1"
    mv "$NEW"/{authority,cert,key}.pem "$to/"
    record "$1"
    [ ! -e "$DIR/crl.pem" ] || install_list "$DIR/crl.pem" "$to"
    echo "$to: $2, valid for $DAYS days"
}

# Prints the lines of the users file as a gateway reads them (src/app/typed.h).
user_lines() { LC_ALL=C sed '1s/^\xef\xbb\xbf//; s/\r$//; s/\r/\n/g' "$DIR/users" | LC_ALL=C sed 's/^[ \t]*//'; }

# An entry that is overlooked would keep an old password valid.
check_users_file() {
    local line
    [ ! -e "$DIR/users" ] || ! line=$(user_lines | tr '\0' '\377' | grep -anvxE '([ -~].*)?' | cut -d: -f1) ||
        die "$DIR/users, line ${line%%$'\n'*}: the text is not UTF-8, or begins with an invisible character; save the file as UTF-8, or retype the line"
}

# The empty strings keep awk from comparing names such as 1 and 01 as numbers.
other_users() { ! [ -e "$DIR/users" ] || user_lines | awk -F: -v name="$1" '$1 "" != name ""'; }

check_user_name() {
    [[ $1 =~ ^[A-Za-z0-9._@-]{1,63}$ ]] || wrong "invalid name '$1': use 1 to 63 letters, digits, '.', '_', '@' or '-'"
}

remove_user() {
    check_user_name "$1"
    [ -e "$DIR/users" ] || die "there is no users file in $DIR"
    lock
    check_users_file
    user_lines | cut -d: -f1 | grep -xF -e "$1" >/dev/null || die "there is no user '$1' in $DIR/users"
    other_users "$1" >"$DIR/users.new"
    mv "$DIR/users.new" "$DIR/users"
    echo "$DIR/users: user $1 is removed"
    advise_renewal
}

# A new password replaces the one before it.
new_user() {
    local kvgate line
    kvgate=$(command -v kvgate || echo "$(dirname "$(readlink -f "$0")")/../build/release/kvgate")
    check_user_name "$1"
    check_users_file
    [ ! -t 0 ] || { printf 'Password for %s: ' "$1" >&2; trap 'stty echo' EXIT; stty -echo; }
    line=$("$kvgate" --new-user "$1:$ROLE:$PREFIX") || exit
    mkdir -p "$DIR"
    lock
    { other_users "$1"; printf '%s\n' "$line"; } >"$DIR/users.new"
    mv "$DIR/users.new" "$DIR/users"
    echo "$DIR/users: user $1 has the role $ROLE${PREFIX:+ for keys that begin with $PREFIX}"
    advise_renewal
}

case ${WORDS[0]:-} in
init)
    [ ${#WORDS[@]} -eq 1 ] || wrong "init takes no arguments, but got '${WORDS[1]}'"
    [ ! -e "$DIR/authority.key" ] || die "a certificate authority already exists in $DIR"
    begin
    issue "Gureum authority $(date +%Y-%m-%d)" $((DAYS * 10)) -selfsign -keyfile "$NEW/key.pem" <<<$'basicConstraints=critical,CA:TRUE\nkeyUsage=critical,keyCertSign,cRLSign'
    chmod 644 "$NEW/cert.pem" # The certificate is public, and programs of other users need copies of it.
    mv "$NEW/cert.pem" "$DIR/authority.pem"
    mv "$NEW/key.pem" "$DIR/authority.key"
    echo "created the certificate authority $DIR/authority.pem; keep $DIR/authority.key off the nodes"
    ;;
node)
    [ ${#WORDS[@]} -ge 2 ] || wrong "node needs a name: node NAME [HOST...]"
    make "${WORDS[1]}" gureum:member localhost 127.0.0.1 "${WORDS[@]:2}"
    ;;
client | user)
    if [ -n "$REMOVE" ]; then
        [[ ${#WORDS[@]} -eq 2 && -z $ROLE$PREFIX ]] || wrong "expected: user NAME --remove"
        remove_user "${WORDS[1]}"
        exit
    fi
    [ ${#WORDS[@]} -ge 2 ] || wrong "${WORDS[0]} needs a name: ${WORDS[0]} NAME --role read|write|admin"
    case $ROLE in read | write | admin) ;; *) wrong "--role '$ROLE': expected read, write or admin" ;; esac
    [[ $PREFIX != *[$'\r\n']* ]] || wrong "--prefix must not contain line breaks"
    [ "$(printf %s "$PREFIX" | wc -c)" -le 255 ] || wrong "--prefix must be at most 255 bytes long"
    if [ "${WORDS[0]}" = user ]; then
        [ ${#WORDS[@]} -eq 2 ] || wrong "user takes one name, but also got '${WORDS[2]}'"
        new_user "${WORDS[1]}"
        exit
    fi
    [[ $ROLE != admin || -z $PREFIX ]] ||
        warn "the prefix limits only keys; this admin can still change the ring, start repairs and inject faults"
    make "${WORDS[1]}" "gureum:client:$ROLE:$PREFIX" ${WORDS[2]:+localhost 127.0.0.1} "${WORDS[@]:2}"
    ;;
revoke)
    [[ ${#WORDS[@]} -eq $((${#SERIAL} ? 1 : 2)) && -z $ROLE$PREFIX ]] || wrong "expected: revoke NAME, or revoke --serial HEX"
    need_authority
    lock
    if [ -n "$SERIAL" ]; then
        # OpenSSL writes a serial in upper case, as whole bytes and without leading zero bytes.
        SERIAL=$(sed 's/^0*\(.\)/\1/' <<<"${SERIAL^^}")
        [ $((${#SERIAL} % 2)) = 0 ] || SERIAL=0$SERIAL
        for cert in "$DIR"/*/cert.pem; do record "$(basename "${cert%/*}")"; done
        grep -qs "^$SERIAL " "$DIR/authority.issued" ||
            warn "$DIR has no record of serial $SERIAL; compare it with: openssl x509 -noout -serial -in cert.pem"
        revoke "$SERIAL"
        exit
    fi
    [[ ${WORDS[1]} =~ ^[A-Za-z0-9._-]+$ ]] || wrong "invalid name '${WORDS[1]}': give a name that '$ME list' shows"
    record "${WORDS[1]}"
    mapfile -t serials < <(awk -v name="${WORDS[1]}" '$2 "" == name "" { print $1 }' "$DIR/authority.issued" 2>/dev/null)
    [ ${#serials[@]} -gt 0 ] || die "the CA in $DIR has no record of a certificate for '${WORDS[1]}'; see: $ME list"
    revoke "${serials[@]}"
    ;;
crl)
    [ ${#WORDS[@]} -eq 1 ] || wrong "crl takes no arguments, but got '${WORDS[1]}'"
    need_authority
    lock
    revoke
    ;;
list)
    for cert in "$DIR"/*/cert.pem; do
        [ -e "$cert" ] || die "there are no certificates in $DIR"
        printf '%-20s %-40s until %s%s\n' "$(basename "$(dirname "$cert")")" \
            "$(openssl x509 -in "$cert" -noout -ext subjectAltName | sed -n 's/URI:/\n/; s/^.*\n//p')" \
            "$(openssl x509 -in "$cert" -noout -enddate | cut -d= -f2)" \
            "$(if is_revoked "$(serial_of "$cert")"; then echo ' (revoked)'
            elif ! openssl x509 -in "$cert" -noout -checkend $((30 * 86400)) >/dev/null; then echo ' (expired, or expires within 30 days)'; fi)"
    done
    ;;
'') usage >&2; exit 2 ;;
*) wrong "unknown command '${WORDS[0]}'" ;;
esac
