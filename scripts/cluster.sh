#!/usr/bin/env bash
# A Gureum cluster on this machine: starts, stops, kills and shows its nodes. cluster/machine.sh has the commands for several machines.
[ -n "${BASH_VERSION:-}" ] || exec bash "$0" "$@" # The user has typed `sh scripts/cluster.sh`.
set -euo pipefail +o posix
export LC_ALL=C.UTF-8 # In other locales, [a-z] also matches letters such as ö.

TOP=$(readlink -f "${BASH_SOURCE[0]}")
TOP=${TOP%/*/*}
TOP=${TOP:-/}
ME=$0 # as it was typed, so that what is suggested can be typed too
NAME=${ME##*/}
! hash -- "$NAME" 2>/dev/null || [ "${BASH_CMDS[$NAME]:-}" != "$ME" ] || ME=$NAME # found on the PATH
# `make install` puts this below share/gureum, with a link to the programs, and a link to it, `gureum`, beside the programs.
INSTALLED=
[ -f "$TOP/Makefile" ] || INSTALLED=$(readlink -f "$TOP/bin")
[ ! -d "$TOP/.deps/run" ] || PATH=$TOP/.deps/run:$PATH # `deps.sh --user` may have unpacked make, ps and ss there.

usage() {
    cat <<EOF
Usage: $ME COMMAND [OPTIONS]
Runs a Gureum cluster, on this machine or on several. In a local cluster, each
node gets its own gateway (Redis and HTTP) and DNS server.

Cluster:
  up            start every process that is not running and wait until the
                cluster is ready; in a source tree, build first
  down          stop the cluster gracefully and keep its data and options
  clean         stop the cluster and delete its data
  status        show each node's pid, address, state, partitions and keys,
                the health of the data, and the command to type next
  logs I        follow the log of node I
  env           print the cluster's shell variables: PATH, KV_NODES, KV_CLUSTER,
                KV_DNS (node I serves DNS on port KV_DNS + I) and, with TLS,
                the TLS credentials. Python gets PYTHONPATH, KV_GATEWAYS and,
                with TLS, KV_TLS_CA and KV_PASSWORD_FILE. Use it as:
                eval "\$($ME env)"

Several machines, with one node on each (host --help has the options):
  host          start a cluster with TLS on this machine's network address; with
                --service, systemd runs the node and starts it at boot
  invite NAME=HOST...
                write an invitation file for each further machine
  join FILE     join that cluster; status, env, down and up then work there
  leave         hand this machine's data over, and leave the cluster
  grant NAME --role read|write|admin [--prefix PREFIX]
                write the client file NAME.client for an application
  revoke NAME...
                take the access of a client file, a machine or a user away
  backups       set up nightly backups (see backups --help)

Failures:
  kill I...     crash nodes (SIGKILL)
  stop I...     stop nodes gracefully (SIGTERM)
  start I...    restart nodes and wait until they serve requests; a node whose
                data is gone rejoins the ring empty
  pause I...    freeze nodes (SIGSTOP)
  resume I...   unfreeze nodes (SIGCONT)
  partition 1,2/3,4,5
                partition the network; unlisted nodes form one more group
  heal [--all]  end the network partition, and wait until the running nodes
                reach each other again; --all ends every injected fault
  wait alive|dead I...
                wait until every running node sees these nodes in that state;
                in a network partition, only the other sides must see them dead

Data centres (after up --datacenters, or add --datacenter):
  partition eu/us
                cut the links between data centres, also for the clients and
                gateways that name theirs; heal restores the links
  latency MS    change the one-way delay between data centres
  kill us       crash a whole data centre; stop, start, pause, resume, wait
                and remove also accept the name of a data centre
  env us        print the shell variables of a client in that data centre

Scaling:
  add [--datacenter NAME] [--nodes N] [--no-wait]
                add a node, or N nodes; --no-wait returns before rebalancing
                has finished. A new NAME creates an empty data centre. If the
                cluster had none, its gateways use all nodes until they restart
  remove I... [--dead] [--force]
                remove nodes from the ring and stop them. Use --dead if they
                are down or paused, and name all dead nodes at once. Use
                --force to go below the replication factor

TLS:
  certs         create certificates and gateway users (see certs --help);
                also available as keys
  secret        print the Kubernetes secret with a new cluster's certificates
                and passwords (see secret --help)
  secure [--open]
                enable TLS by a rolling restart. With --open, clients without a
                certificate are accepted until you run secure without --open

Comparison with a centralised design:
  centre [--force]
                start a small second cluster with a hub, as the web page does.
                It stops with this cluster; --force skips the memory check
  contrast      measure both designs; needs the source tree (contrast --help)

Options of up:
  --nodes N            number of nodes, 1 to 99 (default: 5)
  --replicas N         replication factor, 1 to 7 (default: 3); with data
                       centres, the factor of each, or a list: eu=2,us=2,ap=1.
                       The default is lower where a data centre has fewer
                       nodes, or where the total would exceed 7
  --datacenters LIST   data centres and their numbers of nodes: eu:3,us:3
  --latency MS         one-way delay between sites, 0 to $LATENCY_MAX (default: 0)
  --local-quorum       the gateways and DNS servers use local quorums
  --topology T         ring (default), or central or directory with n1 as hub
  --sync MODE          when to fsync writes: always (default), interval or none
  --secure             require TLS and client certificates
  --slow               detect failures $SLOW_MOTION times more slowly, for demonstrations
  --no-slow            return to the normal speed after --slow
  --base-port P|auto   node I listens on port P + I (default: \$KV_BASE_PORT or
                       7600); auto searches for free ports in steps of 400
  --bin DIR            use the programs in DIR, do not build (default: \$KV_BIN,
                       or else the cluster's previous DIR; '' forgets that)

Options of every command:
  --dir DIR            directory for data, logs and pids (default: .cluster)
  --timeout S          seconds to wait; for add and remove, seconds without
                       progress (default: \$KV_TIMEOUT or 30)

Environment:
  KVD_ARGS, KVGATE_ARGS
                further options of the nodes and of the gateways. Those of up
                hold until down; with start or add, they apply to that start

Name a node by its number (2) or its name (n2).

Examples:
  $ME up --nodes 7 --replicas 5
  $ME kill 2 n3 && $ME wait dead 2 3
  $ME up --dir /tmp/second --base-port 8600   # a second cluster
  $ME up --datacenters eu:3,us:3 --latency 60
  $ME partition eu/us
  $ME add && $ME remove 2     # replace n2 with n6

Exit status: 0 success, 1 failure, 2 usage error.
EOF
}

die() { printf '%s: %s\n' "$NAME" "$*" >&2; exit 1; }
wrong() { printf '%s: %s\nTry: %s --help\n' "$NAME" "$*" "$ME${HELP_TOPIC:+ $HELP_TOPIC}" >&2; exit 2; }
say() { printf '%s\n' "$*"; }
names() { echo "${@/#/n}"; }

# include/kv.h defines the version. An installation may lack the headers, so there kvd reports it.
version() {
    if [ -n "$INSTALLED" ]; then "$INSTALLED/kvd" --version | sed 's/.* //'
    else sed -n 's/^#define KV_VERSION "\(.*\)"/\1/p' "$TOP/include/kv.h"; fi
}

# ---- options ----

COMMAND=
ARGS=()
DIR=.cluster
NODES=5
REPLICAS=3
TOPOLOGY=ring
SYNC=always
BASE=7600
BIN=${KV_BIN:-}
TIMEOUT=30
SECURE=
SLOW=
SLOW_MOTION=4 # what --slow means: a killed node is dead to the others after about five seconds
DEAD=
LOCAL_QUORUM=
LATENCY=0
LATENCY_MAX=1000
FORCE=
ALL=
NO_WAIT=
OPEN=
REQUEST_MS= # of each request: as long as --timeout says, where it is given
declare -A GIVEN=() # options of the line, by name: what a cluster that is there must not contradict

is_number() { [[ $1 =~ ^[0-9]+$ ]] && [ "${#1}" -le 9 ]; }

parse() {
    while [ $# -gt 0 ]; do
        case $1 in
        -h | --help | help) if is_machine_command; then machine_usage; else usage; fi; exit 0 ;;
        --version) say "$NAME (Gureum) $(version)"; exit 0 ;;
        --nodes | --replicas | --datacenters | --datacenter | --latency | --topology | --sync | --base-port | --bin | --dir | --timeout | \
            --name | --address | --ports | --days | --cluster)
            [ $# -ge 2 ] || wrong "$1 needs a value"
            set_option "$1" "$2"
            shift
            ;;
        --dead) DEAD=yes ;;
        --force) FORCE=yes ;;
        --all) ALL=yes ;;
        --slow) SLOW=yes GIVEN[slow]=yes ;;
        --no-slow) SLOW='' GIVEN[slow]='' ;;
        --secure) SECURE=yes ;;
        --no-wait) NO_WAIT=yes ;;
        --open) OPEN=yes ;;
        --local-quorum) LOCAL_QUORUM=yes GIVEN[local-quorum]=yes ;;
        --trust-network | --service) GIVEN[${1#--}]=yes ;;
        --*=*) set_option "${1%%=*}" "${1#*=}" ;;
        -*) wrong "unknown option $1" ;;
        *) if [ -z "$COMMAND" ]; then COMMAND=$1; else ARGS+=("$1"); fi ;;
        esac
        shift
    done
}

set_option() {
    GIVEN[${1#--}]=$2
    case $1 in
    --nodes) { is_number "$2" && [ "$2" -ge 1 ] && [ "$2" -le 99 ]; } || wrong "--nodes '$2': expected a number from 1 to 99"; NODES=$((10#$2)) ;;
    --datacenters | --datacenter | --name | --address | --ports | --days | --cluster) ;; # The commands check these values.
    --latency) set_latency --latency "$2" ;;
    --replicas) [[ $2 != *=* ]] || return 0; { is_number "$2" && [ "$2" -ge 1 ] && [ "$2" -le 7 ]; } || wrong "--replicas '$2': expected a number from 1 to 7"; REPLICAS=$((10#$2)) ;;
    --topology) case $2 in ring | central | directory) TOPOLOGY=$2 ;; *) wrong "--topology '$2': expected ring, central or directory" ;; esac ;;
    --sync) case $2 in always | interval | none) SYNC=$2 ;; *) wrong "--sync '$2': expected always, interval or none" ;; esac ;;
    --base-port) { [ "$2" = auto ] || { is_number "$2" && [ "$2" -ge 1024 ] && [ "$2" -le 65100 ]; }; } || wrong "--base-port '$2': expected a port from 1024 to 65100, or auto"; BASE=$2 ;;
    --bin) BIN=$2 ;;
    --dir) [ -n "$2" ] || wrong "--dir must not be empty; is a variable unset?"; DIR=$2 ;;
    --timeout) { is_number "$2" && [ "$2" -ge 1 ]; } || wrong "--timeout '$2': expected a positive number of seconds"; TIMEOUT=$((10#$2)) REQUEST_MS=$((TIMEOUT < 600 ? TIMEOUT * 1000 : 600000)) ;;
    *) wrong "unknown option $1" ;;
    esac
}

# line WORDS...: a command for this cluster, to be typed.
line() { if [ "$RUNNER" = service ]; then service_line "$@"; else printf '%s%s' "$ME $*" "$(dir_option)"; fi; }
dir_option() { [ "$(readlink -f "$DIR")" = "$(readlink -f .cluster)" ] || printf ' --dir %q' "$DIR"; }

# "2" or "n2" to 2; the node must be one of this cluster's.
index() {
    local i=${1#n}
    { is_number "$i" && [ "$i" -ge 1 ] && [ "$i" -le "$NODES" ]; } || wrong "'$1' is not a node of this cluster (1 to $NODES)"
    i=$((10#$i))
    [[ " $GONE " != *" $i "* ]] || wrong "n$i has left the cluster; '$(line add)' starts a new node"
    echo "$i"
}

# ---- what a cluster remembers: $DIR/cluster.conf ----
# Nodes 1 to FOUNDERS founded it, those up to NODES were added, those in GONE have left; a number is never used
# again.

HUB=1 # unless the topology is a ring
FOUNDERS=
GONE=
DEPARTED= # Nodes that have left through kvcli and are not in GONE yet. It is found anew by each command.
CUT= # "1,2/3,4,5": how the network is partitioned
SITES= # The data centre of each node, in the order of the node numbers; empty in a cluster without data centres.
CUT_SITES= # "eu/us", if CUT separates whole data centres.
KEEP_BIN= # yes if the user chose BIN, so that the next `up` does not build.
UP_KVD_ARGS='' UP_KVGATE_ARGS='' # The further options that `up` was given. A process that starts later must get the same.
GATES=yes # no: it is beside another one, whose page shows it
CLUSTER=gureum # its name, which clients and nodes check

# Other commands and the web page may read the file at any moment.
conf_save() {
    local new=$DIR/cluster.conf.$$
    [ -d "$DIR" ] || mkdir -p "$DIR"
    printf 'NODES=%s\nFOUNDERS=%s\nGONE=%q\nREPLICAS=%s\nTOPOLOGY=%s\nSYNC=%s\nSLOW=%s\nSECURE=%s\nBASE=%s\nBIN=%q\nCUT=%q\nGATES=%s\nCLUSTER=%s\nKEEP_BIN=%s\n' \
        "$NODES" "${FOUNDERS:=$NODES}" "$GONE" "$REPLICAS" "$TOPOLOGY" "$SYNC" "$SLOW" "$SECURE" "$BASE" "$BIN" "$CUT" "$GATES" "$CLUSTER" "$KEEP_BIN" >"$new"
    [ -z "$SITES" ] || printf 'LATENCY=%s\nCUT_SITES=%q\nLOCAL_QUORUM=%s\nSITES=%q\n' \
        "$LATENCY" "$CUT_SITES" "$LOCAL_QUORUM" "$SITES" >>"$new"
    printf 'UP_KVD_ARGS=%q\nUP_KVGATE_ARGS=%q\n' "$UP_KVD_ARGS" "$UP_KVGATE_ARGS" >>"$new"
    mv "$new" "$DIR/cluster.conf"
}

conf_load() {
    [ -f "$DIR/cluster.conf" ] || no_cluster
    # shellcheck disable=SC1091
    . "$DIR/cluster.conf"
    FOUNDERS=${FOUNDERS:-$NODES}
    restore_pid_files
}

is_former() { [[ " $GONE $DEPARTED " == *" $1 "* ]]; }

# The numbers of all nodes that have not left.
nodes() {
    local i
    for ((i = 1; i <= NODES; i++)); do is_former "$i" || echo "$i"; done
}
node_count() { nodes | wc -l; }

node_dir() { echo "$DIR/n$1"; }
addr() { echo "127.0.0.1:$((BASE + $1))"; }
initial() {
    local list='' i
    for ((i = 1; i <= FOUNDERS; i++)); do list+="${list:+,}n$i=127.0.0.1:$((BASE + i))"; done
    echo "$list"
}
all_addrs() { other_addrs 0; }
# Those of all but node I.
other_addrs() {
    local list='' i
    for ((i = 1; i <= NODES; i++)); do [ "$i" = "$1" ] || is_former "$i" || list+="${list:+,}127.0.0.1:$((BASE + i))"; done
    echo "$list"
}

# What is asked many times while others wait for their answers starts no programs: these read /proc themselves.

# Sets PID to that of running node I.
find_pid() { find_process "$DIR/n$1/pid" "$DIR/n$1/data"; }

awake() { find_pid "$1" && [ "$STATE" != T ]; }
paused() { find_pid "$1" && find_state && [ "$STATE" = T ]; }

running() {
    local i
    for ((i = 1; i <= NODES; i++)); do is_former "$i" || ! find_pid "$i" || echo "$i"; done
}

# The functions named exec_ replace the shell, which saves a process in a pipeline or a command substitution.
exec_kvcli() {
    [ "$SECURE" != yes ] || export KV_TLS_DIR=$DIR/keys/admin KV_KEYS=$DIR/keys/admin
    exec "$BIN/kvcli" ${REQUEST_MS:+--timeout="$REQUEST_MS"} "$@"
}
kvcli() (exec_kvcli "$@")

# ask I WORDS...: kvcli, of this node alone. What waits for a condition asks again.
ask() (exec_ask "$@")
exec_ask() {
    local at=127.0.0.1:$((BASE + $1))
    exec_kvcli --timeout "${ASK_MS:-1000}" -n "$at" --via "$at" "${@:2}" 2>/dev/null
}

# The running nodes that report on others: all of them in a ring, else the hub. A paused one says nothing.
observers() {
    local i
    for ((i = 1; i <= NODES; i++)); do
        [ "$TOPOLOGY" = ring ] || [ "$i" = "$HUB" ] || continue
        is_former "$i" || ! awake "$i" || echo "$i"
    done
}

# shellcheck source-path=SCRIPTDIR source=cluster/ports.sh
. "$TOP/scripts/cluster/ports.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/cluster-start.sh
. "$TOP/scripts/cluster/cluster-start.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/cluster-gate.sh
. "$TOP/scripts/cluster/cluster-gate.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/cluster-centre.sh
. "$TOP/scripts/cluster/cluster-centre.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/cluster-process.sh
. "$TOP/scripts/cluster/cluster-process.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/cluster-copy.sh
. "$TOP/scripts/cluster/cluster-copy.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/cluster-ring.sh
. "$TOP/scripts/cluster/cluster-ring.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/cluster-sites.sh
. "$TOP/scripts/cluster/cluster-sites.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/cluster-view.sh
. "$TOP/scripts/cluster/cluster-view.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/cluster-network.sh
. "$TOP/scripts/cluster/cluster-network.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/cluster-status.sh
. "$TOP/scripts/cluster/cluster-status.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/cluster-guess.sh
. "$TOP/scripts/cluster/cluster-guess.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/machine.sh
. "$TOP/scripts/cluster/machine.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/machine-address.sh
. "$TOP/scripts/cluster/machine-address.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/machine-config.sh
. "$TOP/scripts/cluster/machine-config.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/machine-process.sh
. "$TOP/scripts/cluster/machine-process.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/machine-service.sh
. "$TOP/scripts/cluster/machine-service.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/machine-convert.sh
. "$TOP/scripts/cluster/machine-convert.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/machine-invitation.sh
. "$TOP/scripts/cluster/machine-invitation.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/machine-invite.sh
. "$TOP/scripts/cluster/machine-invite.sh"
# shellcheck source-path=SCRIPTDIR source=cluster/machine-join.sh
. "$TOP/scripts/cluster/machine-join.sh"

# ---- the rest ----

# signal NAME I...: to those that run; sets DONE to their names.
signal() {
    local sig=$1 i
    DONE=
    shift
    for i in "$@"; do
        if find_pid "$i" && send_signal "$sig"; then
            signal_gates "$sig" "$i"
            DONE+="${DONE:+ }n$i"
        else
            say "n$i is not running"
            [ "$sig" = STOP ] || signal_gates "$sig" "$i" # they outlive a node that has exited by itself
        fi
    done
}

# told WORD: what was done, unless it was nothing.
told() { [ -z "$DONE" ] || say "$1 $DONE"; }

gone() {
    local i
    for i in "$@"; do ! find_pid "$i" && gates_gone "$i" || return 1; done
}

cmd_kill() {
    signal KILL "$@"
    wait_until "the processes to exit" gone "$@"
    told killed
}

cmd_stop() {
    signal TERM "$@"
    wait_until "the nodes to stop" gone "$@"
    told stopped
}

# start_nodes I...: sets REFUSED to the nodes that turn out to have left the cluster.
start_nodes() {
    local i started=() present=() members=()
    REFUSED=()
    keys_for "$@" || die "no node was started, because the certificates could not be created"
    for i in "$@"; do
        if paused "$i"; then
            say "n$i is paused; resume it with: $(line resume "$i")"
        elif find_pid "$i"; then
            say "n$i is running already"
            present+=("$i")
        else
            launch "$i"
            started+=("$i")
        fi
    done
    restart_servers "${present[@]}"
    [ ${#started[@]} -gt 0 ] || return 0
    sleep 0.05
    wait_for_cluster "the nodes to start" serving "${started[@]}"
    update_rules "${started[@]}"
    [ -e "$DIR/founded" ] || [ -n "$CUT" ] || [ "$(running)" != "$(nodes)" ] || found
    for i in "${started[@]}"; do
        if has_departed "$i"; then REFUSED+=("$i"); else members+=("$i"); fi
    done
    signal_gates TERM "${REFUSED[@]}"
    [ ${#members[@]} = 0 ] || say "started $(names "${members[@]}")"
}

cmd_start() {
    start_nodes "$@"
    [ ${#REFUSED[@]} = 0 ] || die "$(names "${REFUSED[@]}") did not start, having left the cluster; '$(line add)' starts a new node"
}

# announce_wait I: the node will not come alive by itself, but another terminal may bring it back.
announce_wait() {
    if paused "$1"; then
        say "note: n$1 is paused; waiting up to $TIMEOUT s for '$(line resume "$1")'"
    elif ! find_pid "$1" && ! ask "$1" stats --tsv >/dev/null; then
        say "note: n$1 is not running; waiting up to $TIMEOUT s for '$(line start "$1")'"
    fi
}

cmd_wait() {
    local state=${ARGS[0]:-} i list
    [[ $state = alive || $state = dead ]] || wrong "wait needs a state and nodes, for example: wait dead 2 3"
    [ ${#ARGS[@]} -ge 2 ] || wrong "wait $state needs at least one node, such as 2 or n2"
    list=$(distinct_nodes "${ARGS[@]:1}") || exit 2
    for i in $list; do
        if [[ " $DEPARTED " == *" $i "* ]]; then
            [ "$state" = dead ] || die "n$i has left the cluster; '$(line add)' starts a new node"
            continue
        fi
        [ "$state" = dead ] || announce_wait "$i" >&2
        wait_for_cluster "all nodes to see n$i as $state" seen_as "$i" "$state"
    done
}

# Runs a function on the numbers of the nodes named on the line.
with_nodes() {
    local f=$1 list
    [ ${#ARGS[@]} -gt 0 ] || wrong "$COMMAND needs at least one node, such as 2 or n2"
    list=$(distinct_nodes "${ARGS[@]}") || exit 2
    # shellcheck disable=SC2086 # The list holds only numbers.
    "$f" $list
}

none_awake() {
    local i name
    for i; do
        ! awake "$i" || return 1
        for name in "${BESIDE[@]}"; do ! find_pid "$i" || ! find_gate "$i" "$name" || [ "$STATE" = T ] || return 1; done
    done
}

cmd_pause() {
    signal STOP "$@"
    wait_until "the nodes to freeze" none_awake "$@"
    told paused
}

cmd_resume() {
    local i list=()
    for i in "$@"; do
        if find_pid "$i" && ! paused "$i"; then say "n$i is not paused"; else list+=("$i"); fi
    done
    signal CONT "${list[@]}"
    signal_gates CONT "$@" # An interrupted command may have left a server paused without its node.
    update_rules "${list[@]}"
    told resumed
}

# `secure` may have been interrupted in its second round.
accepts_plain_text() {
    local i
    [ "$SECURE" = yes ] || return 0
    for i in $(running); do ! { find_pid "$i" && grep -qszxF -e --accept-open "/proc/$PID/cmdline"; } || return 0; done
    return 1
}

# Twice around: while some nodes have keys and others have none, those that have take both.
cmd_secure() {
    local i list rounds=(open yes)
    accepts_plain_text || die "this cluster already requires TLS"
    [ "$SECURE" != yes ] || rounds=(yes) OPEN=''
    [ -z "$CUT" ] || die "a rolling restart needs the whole network; first run: $(line heal)"
    mapfile -t list < <(running)
    [ ${#list[@]} = "$(node_count)" ] || die "all nodes must be running; start them with: $(line up)"
    for i in "${list[@]}"; do ! paused "$i" || die "n$i is paused; resume it with: $(line resume "$i")"; done
    SECURE=open keys_for "${list[@]}" || die "nothing was changed, because the certificates could not be created"
    for SECURE in "${rounds[@]}"; do
        [ "$SECURE" = open ] || end_gates TERM
        conf_save
        for i in "${list[@]}"; do
            cmd_stop "$i" >/dev/null
            cmd_start "$i" >/dev/null
            wait_for_cluster "all nodes to see n$i as alive" seen_as "$i" alive
            say "n$i $([ "$SECURE" = open ] && echo accepts || echo requires) TLS"
        done
        [ -z "$OPEN" ] || { say "clients can now use TLS: export KV_TLS_DIR=$(printf %q "$DIR/keys/admin")"$'\n'"when all of them do, require it with: $(line secure)"; return; }
    done
    say "clients now need a certificate: eval \"\$($(line env))\""
}

cmd_down() {
    local list
    end_centre
    mapfile -t list < <(running)
    cmd_stop "${list[@]}" >/dev/null
    end_gates TERM
    CUT='' CUT_SITES='' # the orders are gone with the processes
    conf_save
    [ ${#list[@]} -gt 0 ] || { say "no node is running"; return; }
    say "stopped ${#list[@]} node$([ ${#list[@]} -eq 1 ] || echo s); data is kept in ${DIR#"$PWD"/}"
}

cmd_clean() {
    local list i folders=()
    trap '' INT # half a cluster would be of no use
    end_centre
    mapfile -t list < <(running)
    [ ${#list[@]} -eq 0 ] || cmd_kill "${list[@]}" >/dev/null
    end_gates KILL
    for ((i = 1; i <= NODES; i++)); do folders+=("$DIR/n$i"); done
    rm -rf "${folders[@]}" "$DIR/keys" "$DIR/n0"
    rm -f "$DIR"/cluster.conf.[0-9]* "$DIR/cluster.conf" "$DIR/founded" "$DIR/centre.lock" "$DIR/place"
    rm -f "$DIR"/{upgrade-zones,page-collections} # A directory of 0.8.0 has these files.
    rmdir "$DIR" 2>/dev/null || say "$DIR was not removed, because it contains other files"
    say "deleted"
}

# Ctrl-C would else end just the program that is asked at that moment.
interrupted() {
    local remains="running nodes were not stopped"
    case $COMMAND in
    up) [ ! -f "$DIR/cluster.conf" ] || remains+=$'\n'"run '$(line up)' again to start the rest" ;;
    convert) remains="repeat the command to finish the conversion" ;;
    host | join | leave)
        remains+=$'\n'"a ring change that has begun continues; '$(line status)' shows it"
        [[ $COMMAND = leave || -e $RECORD ]] || remains="nothing was set up; repeat the command"
        ;;
    add | remove) remains+=$'\n'"a ring change that has begun continues; '$(line status)' shows it$UNTOUCHED" ;;
    partition | heal) remains="some links may be cut; repeat the command, or run: $(line heal)" ;;
    kill | stop | start | pause | resume | down | secure) remains="$COMMAND may have reached only some nodes; repeat the command to finish it" ;;
    esac
    printf '\n%s: interrupted; %s\n' "$NAME" "$remains" >&"$ERRORS"
    exit 130
}

if [ "${1:-}" = contrast ]; then
    [ -z "$INSTALLED" ] || die "contrast needs the source tree; run scripts/cluster.sh contrast there"
    exec "$TOP/scripts/contrast.sh" "${@:2}"
fi
if [[ ${1:-} = certs || ${1:-} = keys ]]; then
    KEYS_NAME="$ME $1" exec "$TOP/scripts/keys.sh" "${@:2}"
fi
# kvcerts puts the first name into its advice, and the second before its errors.
name_caller() { export KEYS_NAME="$ME certs" KEYS_CALLER=$NAME; }
[ "${1:-}" != grant ] || { name_caller && exec "$TOP/scripts/keys.sh" "$@"; }
# The terminal may hold the credentials of another cluster. Each process is given its own.
unset KV_TLS_DIR KV_KEYS KV_CLIENT_FILE
[[ ${1:-} != @(backups|secret) ]] || GUREUM_NAME=$ME exec "$TOP/scripts/$1.sh" "${@:2}"
# This script stands outside all data centres, so that it reaches both sides of a cut link.
OUTER_DATACENTER=${KV_DATACENTER:-}
unset KV_DATACENTER KV_LOCAL_QUORUM KV_ALLOW_REMOTE
TYPED="$*"
[ -z "${KV_BASE_PORT:-}" ] || { set_option --base-port "$KV_BASE_PORT" && unset 'GIVEN[base-port]'; }
[ -z "${KV_TIMEOUT:-}" ] || set_option --timeout "$KV_TIMEOUT"
parse "$@"
exec {ERRORS}>&2 # Ctrl-C may arrive while a function has redirected the standard error.
trap interrupted INT
[ "$COMMAND" != convert ] || wrong "unknown command 'convert'; to make this machine a service, run: $(conversion_line)"
[ -z "$ALL" ] || [ "$COMMAND" = heal ] || wrong "--all applies only to heal"
[ -z "$COMMAND" ] || choose_runner
locate_machine
check_machine_options
if is_machine_command || [[ -n $COMMAND && (-e $RECORD || -n ${GIVEN[service]:-}) ]]; then machine_main; exit; fi
[[ $COMMAND/$FORCE != clean/yes || -e $DIR/cluster.conf ]] || { say "there is nothing to delete in $DIR$(service_hint)"; exit; }
[ -z "$DEAD" ] || [ "$COMMAND" = remove ] || wrong "--dead applies only to remove"
[ -z "$FORCE" ] || [[ $COMMAND = remove || $COMMAND = centre ]] || wrong "--force applies only to remove and centre"
[ -z "$SECURE" ] || [ "$COMMAND" = up ] || wrong "--secure applies only to up"
[ -z "$OPEN" ] || [ "$COMMAND" = secure ] || wrong "--open applies only to secure"
[ -z "$NO_WAIT" ] || [ "$COMMAND" = add ] || wrong "--no-wait applies only to add"
[ "$COMMAND" = up ] || for i in datacenters local-quorum slow; do [ -z "${GIVEN[$i]+given}" ] || wrong "--$i applies only to up"; done
[ "$COMMAND" = up ] || [ -z "${GIVEN[latency]:-}" ] || wrong "--latency applies only to up; change it later with: $(line latency "$LATENCY")"
[ "$COMMAND" = up ] || [ -z "${GIVEN[bin]+given}" ] ||
    wrong "--bin applies only to up; to change the programs, run: $(line down) && $(line up --bin "$(printf %q "${GIVEN[bin]}")")"
[ "$COMMAND" = add ] || [ -z "${GIVEN[datacenter]+given}" ] || wrong "--datacenter applies only to add; up takes --datacenters eu:3,us:3"
[ "$COMMAND" = up ] || for i in nodes replicas topology sync; do
    [[ -z ${GIVEN[$i]:-} || $COMMAND/$i = add/nodes ]] || say "warning: $COMMAND ignores --$i, which is an option of up" >&2
done
case $COMMAND in
up | down | clean | status | heal | secure | centre) [ ${#ARGS[@]} -eq 0 ] || wrong "$COMMAND takes no arguments, but got '${ARGS[0]}'" ;;
esac
[[ -z $COMMAND || ! -f $DIR/cluster.conf ]] || refuse_copy
case $COMMAND in
up) cmd_up ;;
status | env | secure) conf_load; DIR=$(readlink -f "$DIR"); refresh_members; "cmd_$COMMAND" ;;
down | clean | centre) conf_load; DIR=$(readlink -f "$DIR"); "cmd_$COMMAND" ;;
kill | stop | start | pause | resume) conf_load; DIR=$(readlink -f "$DIR"); [[ ${ARGS[*]} =~ ^[n0-9,\ ]*$ ]] || refresh_members; with_nodes "cmd_$COMMAND" ;;
wait | partition | heal | latency | add | remove) conf_load; DIR=$(readlink -f "$DIR"); refresh_members; "cmd_$COMMAND" ;;
logs)
    conf_load
    [ ${#ARGS[@]} -eq 1 ] || wrong "logs needs one node, such as 2 or n2"
    i=$(index "${ARGS[0]}")
    exec tail -n 50 -f "$(node_dir "$i")/log"
    ;;
'') usage >&2; exit 2 ;;
*) unknown_command ;;
esac
