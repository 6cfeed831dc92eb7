# shellcheck shell=bash
# The part of cluster.sh that checks names, addresses and ports, and finds this machine's address; sourced by it.

LOOKUP_S=3 # A resolver or a filtered port may never answer.

is_ipv4() { [[ $1 =~ ^((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])\.){3}(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])$ ]]; }
is_ipv6() { [[ $1 =~ ^[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:.]*$ ]]; }
is_ip() { is_ipv4 "$1" || is_ipv6 "$1"; }
is_host() { is_ip "$1" || [[ ${#1} -le 253 && $1 =~ ^[A-Za-z0-9_][A-Za-z0-9_-]*(\.[A-Za-z0-9_-]+)*$ && ! $1 =~ ^[0-9.]+$ ]]; }
is_loopback() { [[ $1 = localhost || $1 = ::1 ]] || { is_ipv4 "$1" && [[ $1 = 127.* ]]; }; }
is_port() { [[ $1 =~ ^[1-9][0-9]{0,4}$ ]] && [ "$1" -le 65535 ]; }
is_cluster_name() { [[ $1 =~ ^[A-Za-z0-9._-]{1,31}$ ]]; }

# The name is also that of a certificate and a file, and NAME-gate must fit into 31 bytes.
NODE_NAME_RULE="use 1 to 26 letters, digits, '.', '_' or '-', and begin with a letter or digit"
check_node_name() {
    [[ $1 =~ ^[A-Za-z0-9][A-Za-z0-9._-]{0,25}$ ]] || wrong "invalid name '$1': $NODE_NAME_RULE"
    [[ $1 != @(*-gate|authority*|users|users.new|crl.pem*) ]] || wrong "the name '$1' is reserved for another file; choose another name"
}

# check_host WHAT HOST: other machines must be able to connect to HOST.
check_host() {
    is_host "$2" || wrong "$1: '$2' is not a host name or an IP address (do not include a port)"
    { ! is_loopback "$2" && [[ $2 != 0.0.0.0 && $2 != :: ]]; } || wrong "$1: other machines cannot connect to $2; give this machine's network address, or use 'up' for a cluster on one machine"
}

with_port() { if [[ $1 = *:* ]]; then echo "[$1]:$2"; else echo "$1:$2"; fi; }
host_of() { local host=${1%:*}; host=${host#[}; echo "${host%]}"; }
is_address() { is_host "$(host_of "$1")" && is_port "${1##*:}" && [ "$(with_port "$(host_of "$1")" "${1##*:}")" = "$1" ]; }

# address_list ADDRESS...: prints the valid addresses, each once, with commas. A few seeds are enough to find a cluster.
SEEDS_MAX=16
address_list() {
    local address list=, count=0
    for address; do
        [[ $count -lt $SEEDS_MAX && $list != *",$address,"* ]] && is_address "$address" || continue
        list+=$address, count=$((count + 1))
    done
    list=${list#,}
    echo "${list%,}"
}
lines_of_list() { [ -z "$1" ] || tr , '\n' <<<"$1"; }

# split_ports NODE,REDIS,HTTP: sets the three variables, or fails.
split_ports() {
    local rest
    IFS=, read -r NODE_PORT REDIS_PORT HTTP_PORT rest <<<"$1"
    is_port "$NODE_PORT" && is_port "$REDIS_PORT" && is_port "$HTTP_PORT" &&
        [[ -z $rest && $NODE_PORT != "$REDIS_PORT" && $NODE_PORT != "$HTTP_PORT" && $REDIS_PORT != "$HTTP_PORT" ]]
}

check_machine_ports() { # ADVICE PORT...
    local port who
    for port in "${@:2}"; do
        ! who=$(holder "$port") || die "port $port is held by $who. $1"
    done
}

# resolve HOST: prints the IP addresses, one per line. Fails with 124 if the resolver does not answer.
resolve() {
    local found
    ! is_ip "$1" || { echo "$1"; return; }
    found=$(timeout "$LOOKUP_S" getent ahosts "$1") || return
    awk '!seen[$1]++ { print $1 }' <<<"$found"
}

own_ips() { ip -o address show up scope global | awk '{ sub(/\/.*/, "", $4); print $4 }'; }

# The kernel compares the addresses, because an IPv6 address has many spellings.
is_own_ip() { [[ $(ip -o route get "$1" 2>/dev/null) = local\ * ]]; }

# source_ip IP: the address from which this machine would connect to IP. No packet is sent.
source_ip() { ip -o route get "$1" 2>/dev/null | sed -n 's/.* src \([^ ]*\).*/\1/p' | grep .; }

# Prints the address of the interface that has the default route, or else this machine's only address.
main_ip() {
    local family device found
    for family in -4 -6; do
        device=$(ip -o "$family" route show default | sed -n '1s/.* dev \([^ ]*\).*/\1/p')
        mapfile -t found < <(ip -o "$family" address show ${device:+dev "$device"} up scope global | awk '!/ temporary / { sub(/\/.*/, "", $4); print $4 }')
        [ ${#found[@]} -gt 0 ] || continue
        [[ -n $device || ${#found[@]} = 1 ]] || die "this machine has several addresses (${found[*]}); choose one with --address"
        echo "${found[0]}"
        return
    done
    die "this machine has no network address; connect it to a network first"
}

# why_foreign HOST: prints why HOST does not lead to this machine, and fails if it does. Debian maps a machine's own name to
# 127.0.1.1, which counts as this machine, because the node listens on all interfaces.
why_foreign() {
    local ips ip own
    own=$(own_ips | xargs)
    ips=$(resolve "$1") || { echo "the name $1 cannot be resolved on this machine"; return; }
    for ip in $ips; do ! is_own_ip "$ip" || return 1; done
    is_ip "$1" || set -- "$1 (${ips//$'\n'/ })"
    echo "$1 is not an address of this machine, which has ${own:-none}"
}

# why_unreachable ADDRESS: prints what keeps a TCP connection from opening, and fails if it opens.
why_unreachable() {
    local host port=${1##*:} ips ip said status=0
    host=$(host_of "$1")
    ips=$(resolve "$host") || status=$?
    [ "$status" != 124 ] || { echo "the DNS resolver does not answer for the name $host"; return; }
    [ "$status" = 0 ] || { echo "the name $host is unknown here; check DNS or /etc/hosts"; return; }
    for ip in $ips; do
        # shellcheck disable=SC2016 # The inner shell expands the arguments.
        ! said=$(timeout "$LOOKUP_S" bash -c 'exec 3<>"/dev/tcp/$1/$2"' - "$ip" "$port" 2>&1) || return 1
    done
    case $said in
    *refused*) echo "the connection was refused; no node runs there, or a firewall rejects TCP port $port" ;;
    '') echo "no answer; the machine is off, or a firewall drops TCP port $port" ;;
    *) echo "${said##*: }; the machine is off, or on another network" ;;
    esac
}
