#!/usr/bin/env python3
"""Subscriptions, tracking and /follow beyond the gateway's budget of watches, and under key prefixes. Prints TAP.

usage: watches.py many REDIS_PORT HTTP_PORT NODE
       watches.py limited REDIS_PORT LIMITED_REDIS_PORT PASSWORD

In the second form, the second gateway's certificate and the user `app` are limited to app/.
"""
import itertools
import os
import subprocess
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../../scripts/bench/careless"))
from wire import Http, Redis  # noqa: E402

WATCHES_MAX = 250


def check(text, found, wanted):
    print("%sok - %s" % ("" if found == wanted else "not ", text), flush=True)
    if found != wanted:
        print("#     expected: %.300r\n#     found:    %.300r" % (wanted, found))


def first_word(reply):
    return str(reply).split()[0]


def subscribe(conn, command, names):
    conn.send(command, *names)
    return [conn.read()[2] for _ in names]


def until(conn, wanted):
    """Returns the messages before `wanted`. A message may repeat, since a slow write can take a second version."""
    before = []
    while (message := conn.read()[-2:]) != wanted:
        before.append(message)
    return before


def invalidated(conn, last):
    keys = set()
    while last not in keys:
        keys.update(conn.read()[1] or [])
    return keys


def command(conn, *words):
    """Returns the reply to a command, and skips invalidations."""
    reply = conn.call(*words)
    while isinstance(reply, list) and reply[:1] == [b"invalidate"]:
        reply = conn.read()
    return reply


def tracking(port, *options, login=()):
    """Returns a connection once the nodes report changes to it: from then on, a read is not invalidated at once."""
    conn = Redis(port)
    conn.call("HELLO", 3, *login)
    assert conn.call("CLIENT", "TRACKING", "on", *options) == b"OK"
    while True:
        command(conn, "GET", "app/probe")
        if conn.call("PING") == b"PONG":
            return conn
        while conn.read() != b"PONG":
            pass


def watchers(node):
    stats = subprocess.check_output(["kvcli", "stats", node, "--tsv"], text=True)
    return int(dict(line.split("\t")[:2] for line in stats.splitlines())["followers"])


def many_channels(port, writer, node):
    conn = Redis(port)
    writer.require([("SET", "k/3998", "old"), ("SET", "k/3997", "old")])
    channels = [b"__keyspace@0__:k/%d" % i for i in range(4000)]
    check("SUBSCRIBE confirms 4,000 channels in order",
          subscribe(conn, "SUBSCRIBE", channels), list(range(1, 4001)))
    check("they use a bounded number of watches", watchers(node) <= WATCHES_MAX, True)
    writer.call("SET", "k/3999", "new")
    check("the last channel reports a write, and existing keys are not reported",
          conn.read()[1:], [channels[3999], b"set"])
    changes = (3998, ("DEL",), b"del"), (3997, ("PEXPIRE", 300), b"expired"), (0, ("SET", "new"), b"set")
    for i, words, event in changes:
        writer.call(words[0], "k/%d" % i, *words[1:])
        others = {message[1] for message in until(conn, [channels[i], event])}
        check("channel %d reports %s" % (i, event.decode()), others - {b"set"}, set())

    worker = Redis(port)
    worker.send("BLPOP", *("queue/%d" % i for i in range(1000)), 0)
    while b"blocked_clients:1" not in writer.call("INFO", "clients"):
        pass
    writer.call("RPUSH", "queue/999", "job")
    check("BLPOP waits for 1,000 further keys", worker.read(), [b"queue/999", b"job"])
    check("which need no further watches", watchers(node) <= WATCHES_MAX, True)
    conn.close()


def many_patterns(port, writer, node):
    conn = Redis(port)
    patterns = [b"__keyspace@0__:p/%d/*" % i for i in range(4000)]
    check("PSUBSCRIBE confirms 4,000 patterns", subscribe(conn, "PSUBSCRIBE", patterns)[-1], 4000)
    check("they use a bounded number of watches", watchers(node) <= WATCHES_MAX, True)
    for i in (3999, 0):
        writer.call("SET", "p/%d/x" % i, "new")
        while (message := conn.read())[2] != b"__keyspace@0__:p/%d/x" % i:
            pass
        check("pattern %d reports its key" % i, message[1], patterns[i])
    conn.close()

    conn = Redis(port)
    hard = [b"__keyspace@0__:p/*%d" % i for i in range(513)]
    check("too many patterns with inner wildcards are refused",
          first_word(conn.call("PSUBSCRIBE", *hard)), "OVERLOADED")
    check("and none of them stays", conn.call("PUNSUBSCRIBE"), [b"punsubscribe", None, 0])
    for words in (("PSUBSCRIBE", "*a" * 200), ("KEYS", "*a" * 200), ("SCAN", 0, "MATCH", "*a" * 200)):
        check("%s refuses a pattern that is too long" % words[0], first_word(conn.call(*words)), "UNSUPPORTED")


def broadcast(port, writer):
    conn = tracking(port, "BCAST", "PREFIX", "a:")
    command(conn, "CLIENT", "TRACKING", "on", "BCAST", "PREFIX", "b:")
    check("BCAST prefixes add up", command(conn, "CLIENT", "TRACKINGINFO")[-1], [b"a:", b"b:"])
    options = [word for i in range(4000) for word in ("PREFIX", "t/%d/" % i)]
    check("to thousands", command(conn, "CLIENT", "TRACKING", "on", "BCAST", *options), b"OK")
    options = [word for i in range(100) for word in ("PREFIX", "u/%d/" % i)]
    check("too many are refused",
          first_word(command(conn, "CLIENT", "TRACKING", "on", "BCAST", *options)), "OVERLOADED")
    keys = set()
    for key in (b"a:1", b"b:1", b"t/3999/1"):
        writer.require([("SET", "u/0/1", 1), ("SET", key, 1)])
        keys |= invalidated(conn, key)
    check("every accepted prefix is invalidated, and no other", keys, {b"a:1", b"b:1", b"t/3999/1"})
    conn.close()


def follow(port, prefix, last_id=None):
    headers = "Last-Event-ID: %s\r\n" % last_id if last_id else ""
    conn = Http(port).send("GET", "/follow?prefix=" + prefix, headers=headers)
    assert conn.status() == 200
    return conn, conn.events()


def resume(port, writer):
    writer.call("SET", "r/1", 1)
    conn, events = follow(port, "r/")
    begin, _, ready = next(events), next(events), next(events)
    conn.close()
    check("the begin event has an id", (begin.data["event"], len(begin.id)), ("begin", 32))
    conn, events = follow(port, "r/", begin.id)
    check("resuming from it repeats the listing", [next(events).data["event"] for _ in range(2)], ["put", "ready"])
    writer.call("DEL", "r/1")
    next(events)
    conn.close()
    check("resuming from ready reports what was missed", next(follow(port, "r/", ready.id)[1]).data["event"], "deleted")
    check("an unknown id starts over", next(follow(port, "r/", "0" * 32)[1]).data["event"], "begin")


def large_events(port, writer):
    value = 'a "quoted" line\n' * 20_000
    writer.require([("SET", "big/text", value, "EX", 1000), ("SADD", "big/set", *range(10_000, 15_000))])
    found = {event.data.get("key"): event.data for event in itertools.islice(follow(port, "big/")[1], 4)}
    text = found["big/text"]
    check("a large value arrives whole", (text["value"], list(text)), (value, "event key value stamp ttl_ms".split()))
    check("and so does a large collection", found["big/set"]["value"], [str(n) for n in range(10_000, 15_000)])


def many_feeds(port, writer, node):
    for i in range(2100):
        follow(port, "gone/%d/" % i)[0].close()
    check("2,100 closed streams hold a bounded number of watches", watchers(node) <= WATCHES_MAX, True)
    streams = [follow(port, "open/%d/" % i) for i in range(300)]
    check("300 open streams all become ready", {(next(e).data["event"], next(e).data["event"]) for _, e in streams},
          {("begin", "ready")})
    check("with a bounded number of watches", watchers(node) <= WATCHES_MAX, True)
    for i in (0, 298, 299):
        writer.call("SET", "open/%d/x" % i, 1)
        check("stream %d reports only its own key" % i, next(streams[i][1]).data["key"], "open/%d/x" % i)


def many(redis_port, http_port, node):
    writer = Redis(int(redis_port))
    broadcast(int(redis_port), writer)
    many_channels(int(redis_port), writer, node)
    many_patterns(int(redis_port), writer, node)
    resume(int(http_port), writer)
    large_events(int(http_port), writer)
    many_feeds(int(http_port), writer, node)


def limited(port, limited_port, password):
    def login(at, user):
        conn = Redis(int(at))
        assert conn.call("AUTH", user, password) == b"OK"
        return conn

    admin = login(port, "admin")
    for name, at, user in (("certificate", limited_port, "admin"), ("user", port, "app")):
        conn = login(at, user)
        for words in (("SUBSCRIBE", "__keyspace@0__:secret/1"), ("PSUBSCRIBE", "__keyspace@0__:secret/*"),
                      ("BLPOP", "secret/1", 0), ("KEYS", "*")):
            check("limited %s: %s outside the prefix is refused" % (name, words[0]),
                  first_word(conn.call(*words)), "NOPERM")
        conn.call("HELLO", 3)
        check("limited %s: so is a tracked prefix" % name,
              first_word(conn.call("CLIENT", "TRACKING", "on", "BCAST", "PREFIX", "secret/")), "NOPERM")

        conn = tracking(int(at), login=("AUTH", user, password))
        command(conn, "EVAL", "return 1", 1, "secret/1")
        command(conn, "GET", "app/1")
        admin.require([("SET", "secret/1", name), ("SET", "app/1", name)])
        keys = invalidated(conn, b"app/1")
        check("limited %s: tracking works within the prefix" % name, b"app/1" in keys, True)
        if user == "app":
            check("and reveals no other key", keys - {b"app/probe"}, {b"app/1"})

    check("a limited certificate cannot serve a wider pattern",
          first_word(login(limited_port, "admin").call("PSUBSCRIBE", "__keyspace@0__:*")), "NOPERM")
    for at in (port, limited_port):
        conn = login(at, "app")
        subscribe(conn, "PSUBSCRIBE", ["__keyspace@0__:*"])
        admin.require([("SET", "secret/2", 1), ("SET", "app/2", 1)])
        check("a limited user's wide pattern reports only their keys",
              until(conn, [b"__keyspace@0__:app/2", b"set"]), [])


{"many": many, "limited": limited}[sys.argv[1]](*sys.argv[2:])
