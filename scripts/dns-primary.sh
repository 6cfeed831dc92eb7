#!/usr/bin/env bash
# For an exercise: names kept in the classic way, by one primary that alone can change them, and two secondaries that copy
# it. All three are Knot DNS, on this machine's loopback.
set -euo pipefail

usage() {
    cat <<'TEXT'
usage: scripts/dns-primary.sh up | stop | start | clean

Runs classic primary/secondary DNS on loopback, to compare with kvdns in a lab.

  up      start a primary for example.lab on port 7851, and secondaries on
          ports 7852 and 7853
  stop    kill the primary
  start   restart the primary
  clean   stop all three servers and delete their data (.cluster-primary)

The servers are Knot DNS. On Debian, 'apt install knot' also starts a service on
port 53, which 'systemctl disable --now knot' turns off.
The ports are $KV_DNS + 51 to 53; 'scripts/cluster.sh env' sets KV_DNS. If it is
not set, they are $KV_BASE_PORT + 251 to 253.

example:
  scripts/dns-primary.sh up && dig @127.0.0.1 -p 7852 www.example.lab +short
TEXT
}

DIR=$(cd "$(dirname "$0")/.." && pwd)/.cluster-primary
# shellcheck source-path=SCRIPTDIR source=cluster/ports.sh
. "$(dirname "$0")/cluster/ports.sh"
BASE=${KV_BASE_PORT:-7600}
[ "$BASE" != auto ] || BASE=$(own_base)
BASE=$((${KV_DNS:-$((BASE + 200))} + 50))
PATH=$PATH:/usr/sbin

die() { echo "dns-primary.sh: $*" >&2; exit 1; }

pid_of() {
    local pid
    { read -r pid <"$DIR/$1/pid" && grep -qzxF "$DIR/$1/conf" "/proc/$pid/cmdline"; } 2>/dev/null && echo "$pid"
}

# launch I: 1 is the primary.
launch() {
    local dir=$DIR/$1 remotes='' i
    mkdir -p "$dir"
    for i in 1 2 3; do remotes+=$'\n'"  - id: s$i"$'\n'"    address: 127.0.0.1@$((BASE + i))"; done
    cat >"$dir/conf" <<CONF
server:
    rundir: "$dir"
    listen: 127.0.0.1@$((BASE + $1))
database:
    storage: "$dir"
remote:$remotes
acl:
  - id: here
    address: 127.0.0.1
    action: [transfer, notify, update]
zone:
  - domain: example.lab
    storage: "$dir"
    acl: here
    $([ "$1" = 1 ] && echo "notify: [s2, s3]" || echo "master: s1")
CONF
    [ "$1" != 1 ] || [ -e "$dir/example.lab.zone" ] || cat >"$dir/example.lab.zone" <<'ZONE'
example.lab.     60 SOA ns.example.lab. hostmaster.example.lab. 1 60 5 3600 5
example.lab.     60 NS  ns.example.lab.
ns.example.lab.  60 A   127.0.0.1
www.example.lab. 60 A   10.0.0.7
ZONE
    setsid nohup knotd -c "$dir/conf" >>"$dir/log" 2>&1 </dev/null &
    echo $! >"$dir/pid"
}

answers() { dig @127.0.0.1 -p $((BASE + $1)) +tries=1 +time=1 +short example.lab SOA | grep -q '^ns'; }

await() {
    local i tries
    for i; do
        for ((tries = 0; tries < 150; tries++)); do
            ! answers "$i" || continue 2
            sleep 0.1
        done
        tail -n 3 "$DIR/$i/log" >&2
        die "no answer on port $((BASE + i)); see $DIR/$i/log"
    done
}

end() {
    local pid i
    for i; do
        ! pid=$(pid_of "$i") || kill -KILL "$pid"
        while pid_of "$i" >/dev/null; do sleep 0.05; done
    done
}

case ${1:-} in
up)
    for program in knotd dig; do command -v $program >/dev/null || die "$program is not installed; see --help"; done
    for i in 1 2 3; do pid_of "$i" >/dev/null || launch "$i"; done
    await 1 2 3
    echo "the primary answers on port $((BASE + 1)), its secondaries on $((BASE + 2)) and $((BASE + 3))"
    ;;
stop) end 1 && echo "killed the primary" ;;
start)
    [ -d "$DIR/1" ] || die "no servers have been set up; run: scripts/dns-primary.sh up"
    pid_of 1 >/dev/null || launch 1
    await 1
    echo "restarted the primary"
    ;;
clean)
    end 1 2 3
    rm -rf "$DIR"
    echo "deleted"
    ;;
--help | -h) usage ;;
*) usage >&2; exit 2 ;;
esac
