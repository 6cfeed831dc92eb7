#!/usr/bin/env bash
# The registry of services in docs/operating/service-discovery.md, as it stands there: a load balancer knows which of 40
# services live, while nodes are killed and across an outage of the whole cluster.
# long
# shellcheck disable=SC2317 # functions are called by name
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"
PATH=$PATH:/usr/sbin

if ! command -v haproxy >/dev/null; then
    skip "a load balancer knows which services live" "no haproxy"
    done_testing
fi

up services
cd "$TMP" || die "there is a folder"
FRONT=$(($(http_port 1) + 49))

# The script of the page that has this word.
script_with() {
    awk -v word="$1" '/^```/ { if (inside && text ~ word) { printf "%s", text; exit } inside = !inside; text = ""; next }
        inside { text = text $0 "\n" }' "$TOP/docs/operating/service-discovery.md"
}

# What runs a script has others to run its commands.
SCRIPTS=()
start_script() {
    set -m
    start_job bash -c "$1"
    set +m
    SCRIPTS+=("$job")
}
tear_down() {
    for job in "${SCRIPTS[@]}"; do kill -- "-$job"; done
    [ ! -f haproxy.pid ] || xargs kill <haproxy.pid
    rm -f haproxy.pid
} 2>/dev/null

# register PORT: the page's heartbeat loop, with shorter times.
register() {
    start_script "$(script_with 'kvcli renew' | sed "s/192.0.2.7:8080/127.0.0.1:$1/; s/--ttl 10/--ttl 5/g; s/sleep 3/sleep 1.5/")"
}

# serve NAME PORT: a service, and the script that registers it; their pids in $served.
serve() {
    start_job python3 -c "
import http.server, sys
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200); self.end_headers(); self.wfile.write(b'$1\n')
    def log_message(self, *a): pass
http.server.HTTPServer(('127.0.0.1', $2), Handler).serve_forever()"
    served="$job"
    register "$2"
    served+=" $job"
}

cat >haproxy.head <<CONFIG
defaults
    mode http
    timeout connect 1s
    timeout client 10s
    timeout server 10s
frontend front
    bind 127.0.0.1:$FRONT
    default_backend web
backend web
CONFIG

names() { for _ in 1 2 3 4 5 6; do curl -s --max-time 2 "http://127.0.0.1:$FRONT/"; done | sort -u | tr '\n' ' '; }
names_are() { [ "$(names)" = "$1" ]; }

# Each configuration is also recorded, as a count of servers, a checksum and its consistency.
script_with 'haproxy -D' >reload-haproxy
echo 'echo "$(grep -c " server .* check" haproxy.cfg) $(cksum <haproxy.cfg) $KV_CONSISTENT" >>runs' >>reload-haproxy
start_script "$(script_with "--exec")"
for i in 1 2 3; do
    serve "web$i" $((FRONT + i))
    pids[i]=$served
done
soon "the load balancer finds three services" 30 names_are 'web1 web2 web3 '
must cluster kill 1
# shellcheck disable=SC2086
kill ${pids[2]}
soon "one dies, and a node: requests go to the others" 30 names_are 'web1 web3 '
configured() { grep -q "server 127.0.0.1:$1 " haproxy.cfg; }
unconfigured() { ! configured "$1"; }
soon "it is no longer in the configuration" 30 unconfigured $((FRONT + 2))
must cluster kill 3
serve web4 $((FRONT + 4))
soon "a new one is found while two nodes are dead" 30 names_are 'web1 web3 web4 '

# ---- the recipe with SRV records ----

DNS=$((FRONT + 45))
{
    printf '%s\n' '@ 60 SOA ns admin 1 3600 600 604800 60' '@ NS ns' 'ns A 127.0.0.1'
    for i in $(seq 100); do printf '%s\n' "i$i A 127.0.1.$i" "_web._tcp SRV 1 1 $((FRONT + 46)) i$i"; done
} >svc.zone
must cluster start 1 3
must kvcli dns import svc.zone svc.lab
start_script "exec $(script_with 'kvdns --listen' | sed "s/192.0.2.1:53/127.0.0.1:$DNS/") 2>kvdns.log"
{
    printf '%s\n' defaults 'mode http' 'timeout connect 1s' 'timeout client 10s' 'timeout server 10s'
    printf '%s\n' 'frontend stats' "bind 127.0.0.1:$((FRONT + 47))" 'http-request return status 200 content-type text/plain lf-string %[nbsrv(web)]'
    script_with server-template | sed "s/192.0.2.1:53/127.0.0.1:$DNS/; s/ check$//" # Nothing listens at the instances.
} >srv.cfg
start_script 'exec haproxy -f srv.cfg >srv.log 2>&1'
instances_are() { [ "$(curl -s --max-time 2 "http://127.0.0.1:$((FRONT + 47))/")" = "$1" ]; }
soon "HAProxy finds 100 instances in SRV records" 30 instances_are 100
kill "${SCRIPTS[@]: -2}"

# ---- 40 services, and an outage that outlasts their TTL ----

servers_are() { [ "$(tail -n 1 runs | cut -d' ' -f1)" = "$1" ]; }
for i in $(seq 5 41); do register $((FRONT + i)); done
soon "40 services are configured although their heartbeats never pause" 30 servers_are 40

start_job kvcli follow service/web/ >events 2>/dev/null
has_events() { [ "$(grep "^$1 " events | sort -u | wc -l)" -ge 40 ]; }
soon "a second watch sees them" 30 has_events put
before=$(lines_of runs)
must cluster pause 1 2 3 4 5
sleep 6 # Every TTL ends meanwhile, which no client can observe.
refutes() { ! "$@"; }
check "a watch does not report expiries that it cannot confirm" refutes has_events expired
kill -- "-${SCRIPTS[-1]}"
must cluster resume 1 2 3 4 5
soon "the service that died during the outage is removed" 60 unconfigured $((FRONT + 41))
soon "the other 39 are configured" 30 servers_are 39
lacks "no configuration since the outage began was empty" '^0 ' tail -n "+$before" runs
lacks "no configuration was written twice in a row" '' uniq -d runs
note "servers in each configuration: $(cut -d' ' -f1 runs | xargs)"
tear_down
wait "${SCRIPTS[@]}" 2>/dev/null
SCRIPTS=()

done_testing
