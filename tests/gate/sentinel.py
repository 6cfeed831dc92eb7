"""The cases of sentinel_test.sh. Usage: sentinel.py plain|secure|idle TOP CLUSTER_DIR FIRST_REDIS_PORT"""
import contextlib
import os
import shutil
import signal
import socket
import ssl
import struct
import subprocess
import sys
import time
import urllib.request

from resp_client import CLOSED, PATIENCE_S, Redis, equals, soon

MODE, TOP, DIR, FIRST = sys.argv[1], sys.argv[2], sys.argv[3], int(sys.argv[4])
KEYS = DIR + "/keys"
PORTS = [FIRST, FIRST + 1] if MODE == "secure" else [FIRST, FIRST + 1, FIRST + 2]
EXTRA = FIRST + 20
TO_SENTINEL = -50  # From a Redis port to the Sentinel port of the same gateway.
PREAMBLE = b"\xc7gureum1"
CHALLENGE, RESPONSE, HELLO = 1, 2, 3
BLOCKING = ["BRPOP jobs 0", "BZPOPMIN ranks 1000", "BLMPOP 0 1 jobs LEFT"]


def cluster(*words, directory=DIR):
    subprocess.run([TOP + "/scripts/cluster.sh", *map(str, words), "--dir", directory], check=True, capture_output=True)


def node_of(port):
    return port - FIRST + 1


def connect(port):
    client = Redis(port)
    if MODE == "secure":
        with open(KEYS + "/password") as file:
            client("AUTH", "admin", file.read().strip())
    return client


def ask(port, *words):
    try:
        return connect(port)(*words)
    except ConnectionError:
        return CLOSED


def fields(reply):
    return dict(zip(reply[::2], reply[1::2]))


def master(port):
    reply = ask(port, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "gureum")
    return int(reply[1]) if isinstance(reply, list) else None


def fellows(port):
    reply = ask(port, "SENTINEL", "SENTINELS", "gureum")
    return sorted(int(fields(one)["port"]) for one in reply) if isinstance(reply, list) else None


def agree(text, ports):
    """Waits until these gateways see exactly each other and name one of them, and returns that one."""
    found = {}

    def converged():
        found.update({port: (master(port), fellows(port)) for port in ports})
        named = found[ports[0]][0]
        return named in ports and all(found[port] == (named, sorted(set(ports) - {port})) for port in ports)
    equals(text, True, soon(converged) or found)
    return found[ports[0]][0]


def without(port):
    return [other for other in PORTS if other != port]


def metric(port, name):
    with urllib.request.urlopen(f"http://127.0.0.1:{port + 200}/metrics", timeout=PATIENCE_S) as page:
        lines = page.read().decode().splitlines()
    return next(float(line.split()[1]) for line in lines if line.startswith(name + " "))


def is_ready(port):
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port + 200}/readyz", timeout=PATIENCE_S):
            return True
    except OSError:
        return False


def logged(path, text):
    with open(path) as file:
        return text in file.read()


@contextlib.contextmanager
def gateway(port, *options, nodes=os.environ["KV_NODES"]):
    with open(f"{DIR}/gateway-{port}.log", "w") as log:
        process = subprocess.Popen(["kvgate", f"--redis={port}", "--nodes", nodes, *options], stderr=log)
    try:
        soon(lambda: ask(port, "PING") != CLOSED)
        yield process
    finally:
        process.terminate()
        equals(f"the extra gateway {port - EXTRA + 1} stops cleanly", 0, process.wait())


def subscribe(port):
    client = connect(port)
    client("SUBSCRIBE", "+sdown")
    client("SUBSCRIBE", "+switch-master")
    return client


def check_events(text, subscriber, old, new):
    equals(text, [["message", "+sdown", f"master gureum 127.0.0.1 {old}"],
                  ["message", "+switch-master", f"gureum 127.0.0.1 {old} 127.0.0.1 {new}"]],
           [subscriber(), subscriber()])


def first_byte(client, command):
    client.socket.sendall(command + b"\r\n")
    kind = client.file.peek(1)[:1]
    client.read()
    return kind


def test_commands():
    named = agree("all gateways name the same master", PORTS)
    client = connect(FIRST)
    details = client("SENTINEL", "MASTER", "gureum")
    wanted = {"name": "gureum", "ip": "127.0.0.1", "port": str(named), "flags": "master", "num-slaves": "0",
              "num-other-sentinels": "2", "runid": ask(named, "SENTINEL", "MYID")}
    equals("MASTER has the fields that clients read", wanted, {name: fields(details).get(name) for name in wanted})
    equals("MASTERS lists that master", [str(named)], [fields(one)["port"] for one in client("SENTINEL", "MASTERS")])
    for line, newer in [("MASTER gureum", "PRIMARY gureum"), ("MASTERS", "PRIMARIES"),
                        ("GET-MASTER-ADDR-BY-NAME gureum", "GET-PRIMARY-ADDR-BY-NAME gureum")]:
        equals(f"Valkey's {newer} is a synonym", True,
               soon(lambda: client("SENTINEL", line) == client("SENTINEL", newer)))
    equals("there are no replicas", [[], []], [client("SENTINEL", word, "gureum") for word in ("REPLICAS", "slaves")])
    equals("every gateway is a master by ROLE", [["master", 0, []]] * 3, [ask(port, "ROLE") for port in PORTS])
    equals("ids are unique", 3, len({ask(port, "SENTINEL", "MYID") for port in PORTS}))
    equals("CKQUORUM counts the gateways", "OK 3 usable", client("SENTINEL", "CKQUORUM", "gureum")[:11])
    equals("an unknown service has no address", b"*", first_byte(client, b"SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"))
    for words, error in [("MASTER mymaster", "ERR No such master"), ("MASTER", "ERR wrong number"),
                         ("MONITOR a b c d", "ERR unknown subcommand"), ("FAILOVER gureum", "UNSUPPORTED")]:
        equals(f"SENTINEL {words} is refused", error, client("SENTINEL", words)[:len(error)])
    equals("the Cluster port is no sentinel", "ERR SENTINEL is not", ask(FIRST + 50, "SENTINEL", "MASTERS")[:19])
    equals("the registrations are not keys", 0, client("DBSIZE"))
    equals("MASTER is an array in RESP2", b"*", first_byte(client, b"SENTINEL MASTER gureum"))
    client("HELLO", 3)
    equals("MASTER is a map in RESP3", b"%", first_byte(client, b"SENTINEL MASTER gureum"))


def test_sentinel_port():
    port = FIRST + TO_SENTINEL
    client = connect(port)
    equals("the Sentinel port reports its mode", (True, "sentinel", ["sentinel", ["gureum"]], ""),
           ("redis_mode:sentinel" in client("INFO server"), fields(client("HELLO"))["mode"], client("ROLE"),
            client("INFO replication")))
    equals("it names the master's Redis port and the other Sentinel ports", (master(FIRST), [port + 1, port + 2]),
           (master(port), fellows(port)))
    equals("it serves no keys", "ERR unknown command", client("SET a 1")[:19])
    client("PSUBSCRIBE *")
    listener = connect(FIRST)
    listener("SUBSCRIBE __keyevent@0__:expired")
    ask(FIRST, "SET brief 1 PX 3000")
    listener()
    equals("its subscribers get neither notifications nor messages", (0, ["pong", ""]),
           (ask(FIRST, "PUBLISH news hello"), client("PING")))


def test_service_name():
    def named(port):
        return gateway(port, "-w1", "--sentinel-name=mymaster", f"--sentinel={port + 2}",
                       f"--announce-sentinel-port={port + 4}")

    def others():
        return [int(fields(one)["port"]) for one in ask(EXTRA + 3, "SENTINEL SENTINELS mymaster")]
    with named(EXTRA) as first, named(EXTRA + 1):
        equals("a renamed service has a master and announced Sentinel ports", True,
               soon(lambda: others() == [EXTRA + 4]
                    and ask(EXTRA + 3, "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster")[1] == str(EXTRA)))
        client = connect(EXTRA + 3)
        client("PSUBSCRIBE *")
        first.terminate()
        first.wait()
        equals("its events carry the name",
               [f"master mymaster 127.0.0.1 {EXTRA}", f"mymaster 127.0.0.1 {EXTRA} 127.0.0.1 {EXTRA + 1}"],
               [client()[-1], client()[-1]])


def test_quiet_wildcards():
    def quiet(port):
        return gateway(port, "-w1", "--quiet-wildcards", f"--sentinel={port + 2}")

    def listen(port, pattern):
        client = connect(port)
        client("PSUBSCRIBE", pattern)
        return client
    with quiet(EXTRA) as first, quiet(EXTRA + 1):
        equals("gateways with --quiet-wildcards agree", True, soon(lambda: master(EXTRA + 1) == EXTRA))
        broker, keys, events = (listen(EXTRA + 1, pattern) for pattern in ("*", "__key*:hushed", "[-+]sdown"))
        sentinel = listen(EXTRA + 3, "*")
        ask(FIRST, "SET hushed 1")
        first.terminate()
        first.wait()
        equals("other patterns and the Sentinel port still get events", ["__keyspace@0__:hushed", "+sdown", "+sdown"],
               [client()[2] for client in (keys, events, sentinel)])
        ask(EXTRA + 1, "PUBLISH news hello")
        equals("the pattern * receives only published messages", ["pmessage", "*", "news", "hello"], broker())


def test_failover(title, fail, repair):
    old = agree(f"before a master is {title}, the gateways agree", PORTS)
    identity = ask(old, "SENTINEL", "MYID")
    subscribers = [subscribe(port + offset) for port in without(old) for offset in (0, TO_SENTINEL)]
    cluster(fail, node_of(old))
    new = agree(f"the others replace a master that is {title}", without(old))
    for subscriber in subscribers:
        check_events("each publishes +sdown and +switch-master", subscriber, old, new)
    cluster(repair, node_of(old))
    if repair == "start":
        equals("a restarted gateway's first answer names the new master", new, master(old))
    equals("the old master does not take its role back", new, agree("the old master is reachable again", PORTS))
    equals("it has kept its id", identity, ask(old, "SENTINEL", "MYID"))


def test_drain():
    old = agree("before a master stops, the gateways agree", PORTS)
    subscriber, workers = subscribe(old), [connect(old) for _ in BLOCKING]
    for worker, line in zip(workers, BLOCKING):
        worker.socket.sendall(line.encode() + b"\r\nPING\r\n")
    soon(lambda: f"blocked_clients:{len(workers)}" in ask(old, "INFO clients"))
    with open(f"{DIR}/n{node_of(old)}/gate.pid") as file:
        os.kill(int(file.read()), signal.SIGTERM)
    first_event = subscriber()
    equals("a draining gateway is not ready", False, is_ready(old))
    equals("blocked clients are disconnected without a reply", [CLOSED] * len(workers), [one() for one in workers])
    cluster("stop", node_of(old))
    new = agree("the others take over", without(old))
    check_events("a stopping master notifies its own subscribers", iter([first_event, subscriber()]).__next__, old, new)
    cluster("start", node_of(old))


def test_partition():
    old = agree("before a network partition, the gateways agree", PORTS)
    cluster("partition", node_of(old))
    new = agree("the larger side names its own master", without(old))
    agree("and so does the smaller side", [old])
    cluster("heal")
    equals("the larger side wins", new, agree("after healing, the gateways agree", PORTS))


def check_stranded():
    clients = [subscribe(FIRST), connect(FIRST + 50)]
    clients[0]("PSUBSCRIBE", "[-+]odown")
    listeners = [connect(port) for port in (FIRST, FIRST, FIRST + 50)]
    for listener, line in zip(listeners, ["SUBSCRIBE news", "PSUBSCRIBE n*", "SSUBSCRIBE news"]):
        listener(line)
    cluster("pause", 2, 3)
    equals("a gateway without a quorum that has lost the others refuses to name a master", True,
           soon(lambda: ask(FIRST, "SENTINEL MASTERS")[:7] == "LOADING"))
    while clients[0]() != CLOSED:  # The master may have changed first.
        pass
    equals("it disconnects its clients", CLOSED, clients[1]())
    ask(FIRST, "PUBLISH news hello")
    ask(FIRST + 50, "SPUBLISH news hello")
    equals("but it serves the subscribers of application channels", ["hello"] * 3, [one()[-1] for one in listeners])
    lines = ["CLUSTER SLOTS", "CLUSTER SHARDS", "CLUSTER NODES"]
    equals("it refuses in Cluster mode too", ["LOADING"] * 3, [ask(FIRST + 50, line)[:7] for line in lines])
    client = connect(FIRST + 50)
    replies = [client("GET a") for _ in range(3)]
    equals("it redirects only every second key, which ends a chain of redirects",
           ["CLUSTERDOWN", "MOVED", "CLUSTERDOWN"], [reply.split()[0] for reply in replies])
    equals("and names a gateway that it has lost", True,
           replies[1] in [f"MOVED 15495 127.0.0.1:{port + 50}" for port in without(FIRST)])
    equals("and reports its state", ("NOQUORUM", "cluster_state:fail"),
           (ask(FIRST, "SENTINEL CKQUORUM gureum").split()[0], ask(FIRST + 50, "CLUSTER INFO").split()[0]))


def test_stranded():
    agree("before two of three nodes are paused, the gateways agree", PORTS)
    strict = gateway(EXTRA + 2, "--strict", "-r1", "-w1")
    with strict, gateway(EXTRA, "-r1", "-w3"), gateway(EXTRA + 1, "-r1", "-w3") as silent:
        agree("so do two gateways that read from one node", [EXTRA, EXTRA + 1])
        silent.send_signal(signal.SIGSTOP)
        try:
            check_stranded()
            events = [f"port={EXTRA} state=isolated", f"port={EXTRA + 1} state=unreachable"]
            equals("an isolated gateway that can still serve reads is not stranded", True,
                   soon(lambda: all(logged(f"{DIR}/gateway-{EXTRA}.log", event) for event in events)
                        and master(EXTRA) == EXTRA))
            equals("a strict gateway is isolated if keys lack a majority, even though R and W nodes are up", True,
                   soon(lambda: logged(f"{DIR}/gateway-{EXTRA + 2}.log", f"port={EXTRA + 2} state=isolated")))
        finally:
            silent.send_signal(signal.SIGCONT)
            cluster("resume", 2, 3)


def redirected_to(asked):
    client = connect(asked + 50)
    endings = {str(client(f"GET key-{i}")).rpartition(":")[2] for i in range(60)}
    return [port for port in PORTS if str(port + 50) in endings]


def check_messages(text, sender, receiver):
    """The messages exceed the bytes that a detour may have unacknowledged."""
    channel = f"cable-{time.monotonic_ns()}"
    publisher, subscriber = connect(sender), connect(receiver)
    subscriber("SUBSCRIBE", channel)
    equals(f"{text}, a subscriber is counted", True, soon(lambda: publisher("PUBSUB NUMSUB", channel)[1] == 1))
    messages = [f"{i}-" + "x" * 10000 for i in range(200)]
    for message in messages:
        publisher("PUBLISH", channel, message)
    equals("and gets each message once, in order", True, messages == [subscriber()[-1] for _ in messages])


def test_cut_cable():
    named = agree("before a cable is cut, the gateways agree", PORTS)
    other = without(named)[0]
    rule = ["kvcli", "fault", "drop", "--from", f"n{node_of(named)}", "--to", f"n{node_of(other)}", "--percent"]
    subprocess.run(rule + ["100"], check=True, capture_output=True)
    equals("a cut cable closes one link", True, soon(lambda: metric(other, "gureum_gate_peer_links") == 1))
    equals("a gateway redirects only over its remaining link", True,
           soon(lambda: redirected_to(other) == without(named)[1:]))
    equals("the master stays", named, agree("the third gateway vouches for both", PORTS))
    check_messages("without a link", named, other)
    check_messages("in the other direction", other, named)
    equals("the missing link is logged and counted", (True, 1),
           (soon(lambda: logged(f"{DIR}/n{node_of(other)}/gate.log", f"peer_link_missing host=127.0.0.1 port={named}")),
            metric(other, "gureum_gate_peer_links_missing")))
    subprocess.run(rule + ["0"], check=True, capture_output=True)
    equals("the link returns", True, soon(lambda: metric(other, "gureum_gate_peer_links") == 2))
    check_messages("over the new link", named, other)


def test_extra_gateways():
    named = agree("before gateways are added, the others agree", PORTS)
    with gateway(EXTRA), gateway(EXTRA + 1, "--strict"):
        equals("a gateway apart from any node keeps the master", named, agree("it joins the others", PORTS + [EXTRA]))
        equals("a strict gateway is linked", True, soon(lambda: metric(FIRST, "gureum_gate_peer_links") == 4))
        agree("but its clients are not sent to sloppy gateways", [EXTRA + 1])
    with gateway(EXTRA, "--announce", "localhost", "--announce-port", str(EXTRA + 2)):
        equals("a gateway behind a port mapping is offered at its announced port", True,
               soon(lambda: fellows(FIRST) == without(FIRST) + [EXTRA + 2]))


def test_duplicate_addresses():
    address = f"127.0.0.1:{FIRST + 50}"
    with gateway(EXTRA, f"--redis-cluster={EXTRA + 1}", f"--announce-cluster-port={FIRST + 50}"):
        agree("a gateway with another's Cluster port joins", PORTS + [EXTRA])
        equals("the duplicate is logged", True,
               logged(DIR + "/n2/gate.log", f"event=peer_duplicate host=127.0.0.1 port={FIRST + 50}"))
        equals("the address is listed once", 1, ask(FIRST + 51, "CLUSTER NODES").count(address))
        client = connect(FIRST + 50)
        equals("and never redirects to itself", [], [i for i in range(100) if address in str(client("GET", i))])
    with gateway(EXTRA + 3), gateway(EXTRA + 4, f"--announce-port={EXTRA + 3}"):
        logs = [f"{DIR}/gateway-{EXTRA + 3}.log"] + [f"{DIR}/n{node_of(port)}/gate.log" for port in PORTS]
        equals("a duplicate Redis port is logged", True,
               soon(lambda: any(logged(log, f"peer_duplicate host=127.0.0.1 port={EXTRA + 3}") for log in logs)))


def test_isolated_master():
    """The gateways use copies of their certificates and get no revocation list, so only the nodes refuse the master."""
    ports, names = [EXTRA, EXTRA + 1], ["first", "second"]
    with contextlib.ExitStack() as stack:
        for port, name in zip(ports, names):
            cluster("certs", "client", name, "--role", "write", "localhost", directory=KEYS)
            copy = shutil.copytree(f"{KEYS}/{name}", f"{DIR}/{name}")
            stack.enter_context(gateway(port, "--strict", "--tls-dir", copy, "--users", KEYS + "/users"))
        old = agree("two strict gateways agree", ports)
        client = connect(old)
        cluster("certs", "revoke", names[ports.index(old)], directory=KEYS)
        equals("a master that reaches no node is replaced", True, soon(lambda: old not in map(master, ports)))
        equals("and it disconnects its clients", CLOSED, client())


def frame(kind, body):
    return struct.pack(">IB", len(body), kind) + body


def open_link(port):
    link = socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S)
    link.sendall(PREAMBLE)
    assert link.recv(len(PREAMBLE), socket.MSG_WAITALL) == PREAMBLE
    return link


def rest_of(link):
    try:
        return link.makefile("rb").read()
    except (ConnectionError, ssl.SSLError):
        return b""


def check_wrong_proof(text, link):
    link.sendall(frame(CHALLENGE, bytes(16)))
    response = link.makefile("rb").read(5 + 16 + 32)
    link.sendall(frame(HELLO, response[-32:]))
    equals(text, (RESPONSE, b""), (response[4], rest_of(link)))


def test_link_guards():
    check_wrong_proof("a link without the gateway's token is closed", open_link(FIRST))
    for text, data in [("a message before the handshake", frame(16, b"x")), ("an oversized frame", b"\xff" * 5)]:
        link = open_link(FIRST)
        link.sendall(data)
        equals(text + " closes the link", b"", rest_of(link))
    equals("the rejections are counted", True,
           soon(lambda: metric(FIRST, "gureum_gate_peer_links_rejected_total") == 3))


def tls_link(certificate):
    context = ssl.create_default_context(cafile=KEYS + "/authority.pem")
    context.load_cert_chain(f"{KEYS}/{certificate}/cert.pem", f"{KEYS}/{certificate}/key.pem")
    return context.wrap_socket(open_link(FIRST), server_hostname="localhost")


def test_secure():
    agree("gateways with TLS and users agree", PORTS)
    equals("SENTINEL needs a login", "NOAUTH", Redis(FIRST)("SENTINEL", "MASTERS")[:6])
    equals("also on the Sentinel port", "NOAUTH", Redis(FIRST + TO_SENTINEL)("SENTINEL", "MASTERS")[:6])
    cluster("certs", "client", "app", "--role", "admin", directory=KEYS)
    cluster("certs", "client", "gate", "--role", "write", "localhost", directory=KEYS)
    cluster("certs", "client", "tenant", "--role", "write", "--prefix", "a/", "localhost", directory=KEYS)
    equals("an application's certificate opens no link", b"", rest_of(tls_link("app")))
    check_wrong_proof("a gateway's certificate does not replace the token", tls_link("gate"))

    def with_certificate(port, name):
        return gateway(port, "--tls-dir", f"{KEYS}/{name}", "--users", KEYS + "/users")
    with with_certificate(EXTRA, "gate"), with_certificate(EXTRA + 1, "tenant"), with_certificate(EXTRA + 2, "app"):
        equals("a gateway with a prefix is linked", True,
               soon(lambda: logged(DIR + "/n1/gate.log", f"port={EXTRA + 1} state=live role=other")))
        agree("only the gateway with the same rights is a substitute", PORTS + [EXTRA])
        agree("the gateway with a prefix names itself", [EXTRA + 1])
        agree("a gateway with an application's certificate works alone", [EXTRA + 2])
        equals("and it logs why", True, logged(f"{DIR}/gateway-{EXTRA + 2}.log", "event=peers_disabled"))
        cluster("certs", "revoke", "gate", directory=KEYS)
        agree("a revoked gateway is no longer offered", PORTS)


def test_last_gateway():
    old = agree("before the master is killed, the gateways agree", PORTS)
    cluster("kill", node_of(old))
    agree("the last gateway takes over", without(old))


def test_idle():
    agree("the gateways agree", PORTS)
    names = ["gureum_gate_master_changes_total", "gureum_gate_peer_links_lost_total",
             "gureum_gate_connections_accepted_total"]
    time.sleep(5)  # Links that were dialled from both ends at once are still being closed.
    before = [metric(port, name) for port in PORTS for name in names]
    time.sleep(600)
    equals("ten idle minutes bring no switch and no reconnect", before,
           [metric(port, name) for port in PORTS for name in names])


if MODE == "plain":
    test_commands()
    test_sentinel_port()
    test_link_guards()
    test_failover("killed", "kill", "start")
    test_failover("paused", "pause", "resume")
    test_drain()
    test_partition()
    test_cut_cable()
    test_extra_gateways()
    test_service_name()
    test_quiet_wildcards()
    test_duplicate_addresses()
    test_stranded()
    agree("after the pause, the gateways agree", PORTS)
elif MODE == "secure":
    test_secure()
    test_isolated_master()
    test_last_gateway()
else:
    test_idle()
