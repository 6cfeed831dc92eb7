#!/usr/bin/env python3
"""PUBLISH and SUBSCRIBE through one or several gateways. Prints TAP.

usage: pubsub.py commands PUBLISHER_PORT SUBSCRIBER_PORT
       pubsub.py compare PORT REDIS_PORT
       pubsub.py counts PORT PORT CLUSTER_PORT CLUSTER_PORT
       pubsub.py bursts PUBLISHER_PORT SUBSCRIBER_PORT PUBLISHER_HTTP_PORT
       pubsub.py turns PORT GATEWAY_PID
       pubsub.py fanout PORT PASSWORD [TLS_AUTHORITY]
       pubsub.py slow SMALL_PORT HTTP_PORT
       pubsub.py faults CLUSTER_SH DIR PORT,PORT,PORT HTTP_PORT,HTTP_PORT,HTTP_PORT
       pubsub.py access PORT LIMITED_PORT READ_ONLY_PORT PASSWORD

`slow` needs a gateway with little --memory. In `access`, the second gateway's certificate and the user `app` are
limited to app/, and the third gateway's certificate and the user `viewer` may only read.
"""
import os
import signal
import ssl
import subprocess
import sys
import threading
import urllib.request
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../../scripts/bench/careless"))
from resp_client import soon  # noqa: E402
from wire import Redis, Refusal, encode  # noqa: E402


def check(text, found, wanted):
    print("%sok - %s" % ("" if found == wanted else "not ", text), flush=True)
    if found != wanted:
        print("#     expected: %.300r\n#     found:    %.300r" % (wanted, found))


def first_word(reply):
    return str(reply).split()[0]


def connect(port, *login):
    conn = Redis(int(port))
    if login:
        conn.require([("AUTH", *login)])
    return conn


def subscriber(port, command, *names, login=()):
    conn = connect(port, *login)
    conn.send(command, *names)
    for _ in names:
        reply = conn.read()
        assert not isinstance(reply, Refusal), reply
    return conn


def pipeline(conn, *commands):
    conn.socket.sendall(b"".join(encode(*words) for words in commands))
    return [conn.read() for _ in commands]


def drain(conn, publisher, channel):
    """Returns the payloads that arrive before a marker, which is published now."""
    publisher.require([("PUBLISH", channel, "marker")])
    return list(iter(lambda: conn.read()[-1], b"marker"))


def wait_for_link(publisher, port, channel="probe", login=()):
    listener = subscriber(port, "SUBSCRIBE", channel, login=login)
    assert soon(lambda: publisher.call("PUBLISH", channel, "") == 1), "the gateways do not link"
    listener.close()
    assert soon(lambda: publisher.call("PUBLISH", channel, "") == 0), "a closed subscriber is still counted"


def delivery(p, port):
    binary = bytes(range(256))
    for protocol in (2, 3):
        s = connect(port)
        s.call("HELLO", protocol)
        pipeline(s, ("SUBSCRIBE", binary), ("PSUBSCRIBE", "news.?"), ("SSUBSCRIBE", "news.1"))
        pipeline(p, ("PUBLISH", binary, binary), ("PUBLISH", "news.10", "no"), ("PUBLISH", "news.1", ""),
                 ("SPUBLISH", "news.1", "shard"))
        check(f"RESP{protocol}: channels, patterns and shard channels receive their own messages",
              [s.read() for _ in range(3)],
              [[b"message", binary, binary], [b"pmessage", b"news.?", b"news.1", b""],
               [b"smessage", b"news.1", b"shard"]])
        s.close()

    s = connect(port)
    received = []
    for i in range(200):
        s.call("SUBSCRIBE", f"fresh/{i}")
        p.call("PUBLISH", f"fresh/{i}", i)
        received.append(int(s.read()[-1]))
    check("a message that follows the confirmation arrives", received, list(range(200)))

    s.send("SUBSCRIBE", "counted")
    while p.call("PUBLISH", "counted", "x") == 0:
        pass
    check("a message whose publisher has counted the subscriber arrives after the confirmation",
          [s.read()[0], s.read()[0]], [b"subscribe", b"message"])

    s = subscriber(port, "SUBSCRIBE", "a", "b")
    p.require(("PUBLISH", "ab"[i % 2], i) for i in range(5000))
    check("a pipeline's messages arrive once and in order", drain(s, p, "a"), [b"%d" % i for i in range(5000)])
    p.call("PUBLISH", "a", b"x" * (8 << 20))
    check("the largest message arrives", len(s.read()[-1]), 8 << 20)
    check("a larger message and a longer name are refused",
          [first_word(p.call("PUBLISH", *words)) for words in (("a", b"x" * ((8 << 20) + 1)), ("c" * 4097, "x"))],
          ["UNSUPPORTED"] * 2)
    reserved = ["+switch-master", "+sdown", "__keyspace@0__:k", "__keyevent@0__:set", "__redis__:invalidate"]
    check("the gateway's own channels are reserved", {first_word(p.call("PUBLISH", name, "x")) for name in reserved},
          {"NOPERM"})
    check("but a telephone number is not", p.call("PUBLISH", "+15550100", "x"), 0)


def after_writes(p, port):
    s, reader = subscriber(port, "SUBSCRIBE", "written"), connect(port)
    script = "redis.call('PUBLISH', 'written', ARGV[1]) redis.call('SET', KEYS[1], 1)"
    forms = {
        "a pipeline": lambda key: [("SET", key, 1), ("PUBLISH", "written", key)],
        "a transaction": lambda key: [("MULTI",), ("PUBLISH", "written", key), ("SET", key, 1), ("EXEC",)],
        "a transaction on two keys":
            lambda key: [("MULTI",), ("PUBLISH", "written", key), ("SET", "other", 1), ("SET", key, 1), ("EXEC",)],
        "a script": lambda key: [("EVAL", script, 1, key, key)],
    }
    for name, form in forms.items():
        values = []
        for i in range(30):
            commands = form(f"{name}/{i}")
            p.socket.sendall(b"".join(encode(*words) for words in commands))
            values.append(reader.call("GET", s.read()[-1]))
            for _ in commands:
                p.read()
        check(f"the write of {name} is readable when its message arrives", values, [b"1"] * 30)


def atomicity(p, port):
    s = subscriber(port, "SUBSCRIBE", "t")
    publish = "redis.call('PUBLISH', 't', ARGV[1]) "
    too_large = b"x" * (9 << 20)
    pipeline(p, ("MULTI",), ("PUBLISH", "t", 1), ("DISCARD",))
    pipeline(p, ("MULTI",), ("PUBLISH", "t", 2), ("NOSUCHCOMMAND",), ("EXEC",))
    pipeline(p, ("WATCH", "k"), ("SET", "k", 1), ("MULTI",), ("PUBLISH", "t", 3), ("EXEC",))
    pipeline(p, ("MULTI",), ("PUBLISH", "t", 4), ("RPUSH", "list", b"x" * 2000000), ("EXEC",))
    pipeline(p, ("MULTI",), ("PUBLISH", "t", 5), ("SET", "k", 1), ("APPEND", "k", too_large), ("EXEC",))
    p.call("EVAL", publish + "error('stop')", 1, "k", 6)
    p.call("EVAL", publish + "redis.call('DBSIZE')", 1, "k", 7)
    p.call("EVAL_RO", publish, 0, 8)
    p.require([("GUREUM.CONSISTENCY", "W", 7)])  # There are fewer replicas, so every write fails.
    p.call("EVAL", publish + "redis.call('SET', KEYS[1], 1)", 1, "k", 9)
    p.require([("GUREUM.CONSISTENCY", "W", 1)])  # The commands now run one by one, and the TTL is invalid.
    replies = pipeline(p, ("MULTI",), ("PUBLISH", "t", 10), ("SET", "k", 1, "EX", 0), ("SET", "k2", 1),
                       ("PUBLISH", "t", 11), ("EXEC",))
    p.call("RESET")
    check("PUBLISH reports that an earlier write of its transaction has failed", first_word(replies[-1][-1]), "FAILED")
    check("transactions and scripts that fail publish nothing", drain(s, p, "t"), [])

    # A script moves the savepoint, so the refusal must also drop the messages from before the script.
    replies = pipeline(p, ("MULTI",), ("PUBLISH", "t", 1), ("EVAL", publish, 1, "k", 2), ("PUBLISH", "t", 3),
                       ("RPUSH", "list", b"x" * 2000000), ("EXEC",))
    check("a transaction that is refused after a script publishes nothing",
          ("command 4; the whole transaction was discarded" in str(replies[-1]), drain(s, p, "t")), (True, []))

    pipeline(p, ("PUBLISH", "t", 1), ("MULTI",), ("PUBLISH", "t", 2), ("EVAL", publish, 0, 3), ("PUBLISH", "t", 4),
             ("EXEC",),
             ("MULTI",), ("PUBLISH", "t", 5), ("EVAL", publish + "error('stop')", 1, "k", "no"),
             ("EVAL", publish, 1, "k", 6),
             ("INCR", "k"), ("EXEC",), ("EVAL", publish, 0, 7), ("PUBLISH", "t", 8))
    check("those that succeed keep the order, without the messages of a failed script", drain(s, p, "t"),
          [b"%d" % i for i in range(1, 9)])

    p.call("EVAL", publish + "local x = 0 for i = 1, 5e6 do x = x + i end", 1, "k", "long")
    check("a long script, which is restarted on another worker, publishes once", drain(s, p, "t"), [b"long"])

    def increment(conn):
        conn.require([("EVAL", "redis.call('PUBLISH', 't', redis.call('INCR', KEYS[1]))", 1, "contended")] * 50)

    p.call("DEL", "contended")
    writers = [p, connect(port)]
    threads = [threading.Thread(target=increment, args=(conn,)) for conn in writers]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    numbers = [int(n) for conn in writers for n in drain(s, conn, "t")]
    check("scripts that conflict and are repeated publish once each", sorted(numbers), list(range(1, 101)))


def commands(publisher_port, port):
    p = connect(publisher_port)
    wait_for_link(p, port)
    delivery(p, port)
    after_writes(p, port)
    atomicity(p, port)


def metric(http_port, name):
    with urllib.request.urlopen(f"http://127.0.0.1:{http_port}/metrics") as response:
        return int(response.read().split(b"\ngureum_gate_%b " % name.encode())[1].split()[0])


def bursts(publisher_port, port, http_port):
    """Each burst is larger than a link's queue."""
    p, other, s = connect(publisher_port), connect(publisher_port), subscriber(port, "SUBSCRIBE", "chat")
    mib, last = b"x" * (1 << 20), ("PUBLISH", "chat", "last")
    publishes = [("PUBLISH", "unheard", mib)] * 40 + [last]
    script = "for i = 1, 40 do redis.call('PUBLISH', 'unheard', ARGV[1]) end redis.call('PUBLISH', 'chat', 'last')"
    forms = {
        "a pipeline": publishes,
        "a transaction": [("MULTI",), *publishes, ("EXEC",)],
        "a transaction on a key": [("MULTI",), ("INCR", "bursts"), *publishes, ("EXEC",)],
        "a script": [("EVAL", script, 0, mib)],
    }
    for name, form in forms.items():
        pipeline(p, *form)
        check(f"40 MiB in {name} lose no message", drain(s, other, "chat"), [b"last"])

    publishers, request = [connect(publisher_port) for _ in range(8)], encode("PUBLISH", "unheard", mib * 8)
    for part in (request[:-1], request[-1:] + encode(*last)):
        for conn in publishers:
            conn.socket.sendall(part)
    check("nor do eight of the largest messages at once",
          ([(conn.read(), conn.read()) for conn in publishers], drain(s, other, "chat")), ([(0, 1)] * 8, [b"last"] * 8))
    check("and no message is counted as dropped", metric(http_port, "pubsub_dropped_total"), 0)

    notified = subscriber(port, "PSUBSCRIBE", "*")
    p.call("SET", "wide", 1)
    check("the pattern * receives keyspace notifications, as in Redis",
          any(notified.read()[-2:] == [b"__keyspace@0__:wide", b"set"] for _ in range(2)), True)
    notified.socket.close()


def turns(port, pid):
    """A gateway that ran all large commands in one iteration of its loop would send no heartbeat meanwhile."""
    s, other = subscriber(port, "SUBSCRIBE", "turns"), connect(port)
    publishers, request = [connect(port) for _ in range(3)], encode("PUBLISH", "turns", bytes(1 << 20))
    for conn in publishers:
        conn.socket.sendall(request[:-1])
    assert soon(lambda: other.call("CLIENT", "LIST").count(b" qbuf=%d " % (len(request) - 1)) == len(publishers))
    other.call("PING")  # The gateway has left the iteration in which it read from the publishers.
    os.kill(int(pid), signal.SIGSTOP)
    try:
        assert soon(lambda: ") T " in Path(f"/proc/{pid}/stat").read_text())
        for conn in publishers:
            conn.socket.sendall(request[-1:])
        s.send("UNSUBSCRIBE")
    finally:
        os.kill(int(pid), signal.SIGCONT)
    check("a small command does not wait for the large commands of other connections",
          [conn.read() for conn in publishers], [0] * len(publishers))


def fanout(port, password, authority=None):
    """A copy for each subscriber would exceed the gateway's --memory 64."""
    def open_connection():
        conn = connect(port)
        if authority:
            context = ssl.create_default_context(cafile=authority)
            conn.socket = context.wrap_socket(conn.socket, server_hostname="localhost")
            conn.input = conn.socket.makefile("rb")
        conn.require([("AUTH", "admin", password)])
        return conn

    def read_all(conn):
        try:
            return [conn.read()[-1] for _ in payloads] == payloads
        except OSError:
            return False

    p, *subscribers = [open_connection() for _ in range(13)]
    payloads = [b"first", os.urandom(6 << 20), b"between", os.urandom(20000), b"last"]
    for conn in subscribers:
        conn.call("SUBSCRIBE", "fan")
    p.require(("PUBLISH", "fan", payload) for payload in payloads)
    check("12 subscribers share a large message" + " over TLS" * bool(authority),
          [read_all(conn) for conn in subscribers], [True] * 12)
    check("and can send commands afterwards", subscribers[0].call("PING"), [b"pong", b""])


def compare(port, redis_port):
    """Sends the same commands to the gateway and to Redis, and compares the bytes."""
    steps = ["SUNSUBSCRIBE", "SUBSCRIBE a b a", "SSUBSCRIBE a s", "PSUBSCRIBE a* [ab]", "> PUBLISH b 1",
             "> SPUBLISH a 2",
             "> SPUBLISH b 3", "> PUBLISH ab 4", "> PUBSUB NUMSUB a s", "> PUBSUB NUMSUB", "> PUBSUB SHARDNUMSUB a b",
             "> PUBSUB NUMPAT", "> PUBSUB CHANNELS b*", "> PUBSUB SHARDCHANNELS s", "PING", "UNSUBSCRIBE a z",
             "UNSUBSCRIBE",
             "PUNSUBSCRIBE a* [ab]", "SUNSUBSCRIBE a", "> PUBLISH a 5", "> PUBLISH a", "> PUBSUB", "RESET",
             "> SPUBLISH s 6"]

    def transcript(at, protocol):
        s, p = connect(at), connect(at)
        s.call("HELLO", protocol)
        for step in steps:
            conn = p if step[0] == ">" else s
            conn.send(*step.lstrip("> ").split())
            conn.send("PING", "end")
            yield step, list(iter(conn.line, b"end"))
        s.close()

    for protocol in (2, 3):
        pairs = zip(transcript(port, protocol), transcript(redis_port, protocol))
        check(f"RESP{protocol}: the replies are those of Redis", [pair for pair in pairs if pair[0] != pair[1]], [])


def counts(port_a, port_b, cluster_a, cluster_b):
    a, b, on_cluster = connect(port_a), connect(port_b), [connect(cluster_a), connect(cluster_b)]
    listeners = [subscriber(at, "SUBSCRIBE", "n/1") for at in (port_a, port_b, cluster_b)]
    listeners += [subscriber(port_b, "PSUBSCRIBE", "n/*"), subscriber(cluster_b, "SSUBSCRIBE", "n/1")]
    soon(lambda: a.call("PUBLISH", "n/1", "x") == 4)
    check("PUBLISH counts the subscribers of all gateways", [c.call("PUBLISH", "n/1", "x") for c in (a, b)], [4, 4])
    check("so does PUBSUB", pipeline(a, ("PUBSUB", "NUMSUB", "n/1", "n/2"), ("PUBSUB", "SHARDNUMSUB", "n/1"),
                                     ("PUBSUB", "NUMPAT"), ("PUBSUB", "CHANNELS", "n/*")),
          [[b"n/1", 3, b"n/2", 0], [b"n/1", 1], 1, [b"n/1"]])
    check("on the Cluster port, each gateway reports its own subscribers",
          [c.call("PUBSUB", command, "n/1")[1] for command in ("NUMSUB", "SHARDNUMSUB") for c in on_cluster],
          [1, 2, 0, 1])
    for conn in listeners:
        conn.close()
    check("closed connections are no longer counted", soon(lambda: a.call("PUBLISH", "n/1", "x") == 0), True)


def slow(port, http_port):
    p, good = connect(port), subscriber(port, "SUBSCRIBE", "flood")
    stuck = [subscriber(port, "SUBSCRIBE", "flood") for _ in range(3)]
    payload, lengths, receivers = b"x" * 65536, set(), 4
    for _ in range(2000):
        receivers = p.call("PUBLISH", "flood", payload)
        lengths.add(len(good.read()[-1]))
        if receivers == 1:
            break
    check(f"{len(stuck)} subscribers that never read are disconnected", receivers, 1)
    check("and the subscriber beside them misses nothing", lengths, {len(payload)})
    check("the metrics count the remaining subscription", metric(http_port, "pubsub_subscriptions"), 1)


def faults(cluster_sh, directory, ports, http_ports):
    def cluster(*words):
        subprocess.run([cluster_sh, *words, "--dir", directory], check=True, stdout=subprocess.DEVNULL)

    def counted(conn, channel, count):
        return soon(lambda: conn.call("PUBSUB", "NUMSUB", channel)[1] == count)

    def wait_for_direct_links():
        """Counts also travel on a detour, which loses its messages in flight when the link returns."""
        assert soon(lambda: all(metric(port, "peer_links") == 2 for port in http_ports.split(",")))
        assert all(counted(conn, "f", 3) for conn in p)

    ports = ports.split(",")
    p = [connect(port) for port in ports]
    s = [subscriber(port, "SUBSCRIBE", "f") for port in ports]
    wait_for_direct_links()

    cluster("partition", "1,2/3")
    check("each side of a partition counts its own subscribers", [counted(p[0], "f", 2), counted(p[2], "f", 1)],
          [True] * 2)
    p[0].call("PUBLISH", "f", "majority")
    p[2].call("PUBLISH", "f", "minority")
    check("and delivers its own messages", [conn.read()[-1] for conn in s], [b"majority", b"majority", b"minority"])
    names = [f"many/{i:0100}" for i in range(5000)]
    many = subscriber(ports[2], "SUBSCRIBE", *names)
    cluster("heal")
    check("after it heals, the subscriptions made meanwhile are counted",
          soon(lambda: len(p[0].call("PUBSUB", "CHANNELS", "many/*")) == len(names)) and counted(p[2], "f", 3), True)
    many.close()
    wait_for_direct_links()
    for publisher in p:
        publisher.call("PUBLISH", "f", "healed")
        check("and a message reaches all gateways", [conn.read()[-1] for conn in s], [b"healed"] * 3)

    with open(f"{directory}/n3/gate.pid") as file:
        paused = int(file.read())
    os.kill(paused, signal.SIGSTOP)
    try:
        late = subscriber(ports[1], "SUBSCRIBE", "flood")
        lengths = set()
        for _ in range(40):
            p[0].call("PUBLISH", "flood", b"x" * (1 << 20))
            lengths.add(len(late.read()[-1]))
        check("a paused gateway holds up neither SUBSCRIBE nor 40 MiB of messages", lengths, {1 << 20})
        check("and its subscribers are no longer counted", counted(p[0], "f", 2), True)
    finally:
        os.kill(paused, signal.SIGCONT)
    wait_for_direct_links()
    p[0].call("PUBLISH", "f", "resumed")
    check("its subscribers receive messages again when it resumes", s[2].read()[-1], b"resumed")


def access(port, limited_port, read_only_port, password):
    def login(user):
        return (user, password)

    admin = connect(port, *login("admin"))
    for at in (limited_port, read_only_port):
        wait_for_link(admin, at, "app/probe", login("admin"))
    check("a login is required", first_word(connect(port).call("PUBLISH", "app/1", "x")), "NOAUTH")
    everything = subscriber(port, "PSUBSCRIBE", "[as]*", login=login("admin"))
    secret = subscriber(port, "SUBSCRIBE", "secret", login=login("admin"))

    for name, at, user in (("user", port, "app"), ("certificate", limited_port, "admin")):
        conn = connect(at, *login(user))
        refused = [("PUBLISH", "secret", 1), ("SPUBLISH", "secret", 1), ("SUBSCRIBE", "app/1", "secret"),
                   ("SSUBSCRIBE", "s"),
                   ("PSUBSCRIBE", "sec*"), ("PUBSUB", "NUMSUB", "secret"),
                   ("EVAL", "redis.call('PUBLISH', 'secret', 1)", 0)]
        check(f"limited {name}: channels outside the prefix are refused",
              [first_word(reply) for reply in pipeline(conn, *refused)], ["NOPERM"] * len(refused))
        check(f"limited {name}: also when they are queued",
              first_word(pipeline(conn, ("MULTI",), ("PUBLISH", "secret", 1), ("EXEC",))[-1]), "EXECABORT")
        check(f"limited {name}: and they are not listed", conn.call("PUBSUB", "CHANNELS"), [])
        wide = subscriber(at, "PSUBSCRIBE", "[as]*", login=login(user))
        check(f"limited {name}: a wide pattern is not counted outside the prefix", admin.call("PUBLISH", "secret", "x"),
              2)
        check(f"limited {name}: and receives only its own channels", drain(wide, admin, "app/1"), [])
        check(f"limited {name}: publishing within the prefix works",
              [everything.read()[-1], everything.read()[-1]] + drain(everything, conn, "app/1"), [b"x", b"marker"])
        wide.close()
        check(f"limited {name}: Sentinel's channels are open",
              [conn.call("SUBSCRIBE", "+switch-master")[2], conn.call("PSUBSCRIBE", "[-+]sdown")[2]], [1, 2])

    for name, at, user in (("user", port, "viewer"), ("certificate", read_only_port, "admin")):
        check(f"read-only {name}: PUBLISH is refused", first_word(connect(at, *login(user)).call("PUBLISH", "a", 1)),
              "NOPERM")
        check(f"read-only {name}: SUBSCRIBE works",
              drain(subscriber(at, "SUBSCRIBE", "r", login=login(user)), admin, "r"), [])
    check("no refused message was delivered", drain(secret, admin, "secret"), [b"x", b"x"])


SCENARIOS = {"commands": commands, "compare": compare, "counts": counts, "slow": slow, "faults": faults,
             "access": access, "bursts": bursts, "turns": turns, "fanout": fanout}
if len(sys.argv) < 2 or sys.argv[1] not in SCENARIOS:
    sys.exit(__doc__)
SCENARIOS[sys.argv[1]](*sys.argv[2:])
