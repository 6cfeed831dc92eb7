#!/usr/bin/env python3
"""Helps to test kvcli import.

usage: redis_import.py fill REDIS_PORT              stores keys of every type, in several databases
       redis_import.py refused REDIS_PORT           stores keys that cannot be imported
       redis_import.py compare GATEWAY_PORT REDIS_PORT...   prints the differences, and exits with 1 if there are any
       redis_import.py proxy PORT REDIS_PORT FAULT  forwards to Redis, and causes FAULT during the import

FAULT is `change` (keys change between two commands), `duplicates` (SCAN repeats a page), `close`, `garbage`,
`pieces` (scans repeat elements, and whole reads fail), `pops` (a list rotates before each read),
`loading`, or `outage` (the command that follows FAULT runs before the first value is read).
"""
import os
import random
import socketserver
import subprocess
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../../scripts/bench/careless"))
from wire import Redis, Refusal, encode  # noqa: E402

READS = {b"string": ["GET"], b"hash": ["HGETALL"], b"list": ["LRANGE", 0, -1], b"set": ["SMEMBERS"],
         b"zset": ["ZRANGE", 0, -1, "WITHSCORES"], b"stream": ["XRANGE", "-", "+"]}
TOLERANCE_MS = 60000  # The TTLs in the test are hours apart.
HOUR_S = 3600


def has_field_ttls(conn):
    return "unknown command" not in conn.call("HPTTL")


def fill(port):
    conn, dice = Redis(int(port)), random.Random(1)

    def word():
        return dice.randbytes(dice.choice([0, 1, 3, 8, 254, 255, 256]))

    def score():
        return dice.choice(["inf", "-inf", "-0", "1", "0.1", "1e-300", repr(dice.uniform(-1e18, 1e18))])

    for database, count in ((0, 2500), (1, 50), (15, 5)):
        commands = [("SELECT", database)]
        for i in range(count):
            key, items = b"%d/%b" % (i, word()), range(dice.choice([1, 2, 5] * 10 + [200]))
            commands.append([
                ("SET", key, word()),
                ("HSET", key, *(word() for _ in items for _ in range(2))),
                ("RPUSH", key, *(word() for _ in items)),
                ("SADD", key, *(word() for _ in items)),
                ("ZADD", key, *(x for _ in items for x in (score(), word()))),
            ][i % 5])
            if i % 3 == 0:
                commands.append(("EXPIRE", key, HOUR_S * dice.randint(1, 100)))
        conn.require(commands)
    conn.require([("SET", "", "an empty name"), ("SELECT", 0), ("SET", "k" * 4096, 1),
                  ("SET", "large", b"x" * (8 << 20)),
                  ("SADD", "numbers", *range(400)), ("RPUSH", "long", *range(100000)), ("SET", "[a]*", 1),
                  ("SET", "a", 2)])
    conn.require([("XADD", "events", "*", word(), word(), "n", i) for i in range(300)]
                 + [("XADD", "drained", "MAXLEN", 0, "7-7", "a", 1), ("SADD", "wide", *range(50000))])
    conn.require([("XADD", "bus", i, "n", i) for i in range(1, 2501)] + [
        ("XGROUP", "CREATE", "bus", "work", 0), ("XGROUP", "CREATE", "bus", "", "$"),
        ("XGROUP", "CREATE", "silent", b"two words\0", "$", "MKSTREAM"), ("XGROUP", "CREATECONSUMER", "bus", "", "new"),
        ("XREADGROUP", "GROUP", "work", "first", "COUNT", 2100, "STREAMS", "bus", ">"), ("XACK", "bus", "work", 5),
        ("XCLAIM", "bus", "work", "", 0, 7, 1500, "IDLE", 2000 * HOUR_S), ("XDEL", "bus", 9)])
    if has_field_ttls(conn):
        conn.require([("HSET", "broad", "a", 1, "b", 2, *range(30000)), ("HEXPIRE", "broad", HOUR_S, "FIELDS", 1, "b")])
        for key, key_hours, fields in (("some", 0, "a"), ("all", 0, "ab"), ("key later", 9, "ab"),
                                       ("key sooner", 1, "ab")):
            conn.require([("HSET", key, "a", 1, "b", 2)] + [("EXPIRE", key, key_hours * HOUR_S)] * (key_hours > 0)
                         + [("HEXPIRE", key, (i + 2) * HOUR_S, "FIELDS", 1, field) for i, field in enumerate(fields)])


def refused(port):
    Redis(int(port)).require([
        ("XGROUP", "CREATE", "stream", "g" * 4097, "$", "MKSTREAM"),
        ("SET", "", 1), ("SET", "k" * 4097, 1), ("SET", "@db3/x", 1),
        ("SET", "dns//x", 1),
        ("SET", "magic", b"\0gureumh" + bytes(20)), ("SET", "string", b"x" * (9 << 20)),
        ("HSET", "hash", "f", b"x" * (2 << 20)),
        ("RPUSH", "list", *[b"x" * 1000] * 1100), ("ZADD", "two\nlines", *(x for i in range(120000) for x in (1, i))),
        ("SETRANGE", "huge", 65 << 20, "x"), ("SET", "eternal", 1, "PXAT", 1 << 60),
        ("SET", "good", 1), ("SELECT", 16), ("SET", "high", 1)])


def pipeline(conn, commands):
    replies = []
    for first in range(0, len(commands), 100):
        conn.socket.sendall(b"".join(encode(*words) for words in commands[first:first + 100]))
        replies += [conn.read() for _ in commands[first:first + 100]]
    return replies


def normalize(kind, value):
    if kind == b"hash":
        return dict(zip(value[::2], value[1::2]))
    if kind == b"zset":
        return list(zip(value[::2], map(float, value[1::2])))
    return set(value) if kind == b"set" else value


def read_groups(conn, key):
    """Returns what every version of Redis reports of the groups, with idle times in hours."""
    groups = conn.call("XINFO", "GROUPS", key)
    return groups and [conn.call("XINFO", "STREAM", key)[6:], groups] + [
        (consumer[:4], [(entry, round(idle / 1000 / HOUR_S), count)
                        for entry, _, idle, count in conn.call("XPENDING", key, group[1], "-", "+", 9999, consumer[1])])
        for group in groups for consumer in conn.call("XINFO", "CONSUMERS", key, group[1])]


def read_all(port):
    """Returns the type, the value and the expiry times of every key, by database and name."""
    conn, found = Redis(int(port)), {}
    for database in range(16):
        if isinstance(conn.call("SELECT", database), Refusal):
            break
        keys = conn.call("KEYS", "*")
        kinds = pipeline(conn, [("TYPE", key) for key in keys])
        values = pipeline(conn, [(READS[kind][0], key, *READS[kind][1:]) for key, kind in zip(keys, kinds)])
        times = pipeline(conn, [("PEXPIRETIME", key) for key in keys])
        field_ttls = has_field_ttls(conn)
        for key, kind, value, at in zip(keys, kinds, values, times):
            fields = conn.call("HPEXPIRETIME", key, "FIELDS", 2, "a", "b") if kind == b"hash" and field_ttls else []
            if kind == b"stream":
                value = value, read_groups(conn, key)
            found[database, key] = kind, normalize(kind, value), [at] + [at for at in fields if at > 0]
    return found


def report_differences(ours, theirs):
    def same(a, b):
        return (a and b and a[:2] == b[:2] and len(a[2]) == len(b[2])
                and all(abs(x - y) < TOLERANCE_MS for x, y in zip(a[2], b[2])))

    different = [key for key in ours.keys() | theirs.keys() if not same(ours.get(key), theirs.get(key))]
    for key in different[:10]:
        print("%.60r: %.100r in Redis, %.100r here" % (key, theirs.get(key), ours.get(key)))
    sys.exit(1 if different or not theirs else 0)


def compare(gateway_port, *redis_ports):
    theirs = {key: value for port in redis_ports for key, value in read_all(port).items()}
    report_differences(read_all(gateway_port), theirs)


def encode_reply(reply):
    if isinstance(reply, list):
        return b"*%d\r\n" % len(reply) + b"".join(map(encode_reply, reply))
    if isinstance(reply, Refusal):
        return b"-%b\r\n" % reply.encode()
    if isinstance(reply, int):
        return b":%d\r\n" % reply
    return b"$-1\r\n" if reply is None else b"$%d\r\n%b\r\n" % (len(reply), reply)


def proxy(port, redis_port, fault, *command):
    # What another client does just before a command of the import.
    changes = {
        (b"TYPE", b"deleted"): [("DEL", "deleted")],
        (b"SMEMBERS", b"emptied"): [("DEL", "emptied")],
        (b"PTTL", b"expired"): [("DEL", "expired")],
        (b"GET", b"retyped"): [("DEL", "retyped"), ("RPUSH", "retyped", "now a list")],
    } if fault == "change" else {}
    outages = [command] if fault == "outage" else []

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            redis, repeat = Redis(int(redis_port)), fault == "duplicates"
            while line := self.rfile.readline():
                words = [self.rfile.read(int(self.rfile.readline()[1:]) + 2)[:-2] for _ in range(int(line[1:]))]
                if words[0] == b"PTTL" and fault in ("close", "garbage"):
                    self.wfile.write(b"HTTP/1.1 400\r\n" if fault == "garbage" else b":-")
                    return
                if words[0] == b"GET" and outages:
                    subprocess.run(outages.pop(), check=True, stdout=subprocess.DEVNULL)
                redis.require(changes.pop(tuple(words[:2]), []))
                if words[0] == b"SCAN" and words[1] == b"999999":
                    words[1] = b"0"
                reply = redis.call(*words)
                if fault == "pieces" and words[0] in (b"HSCAN", b"SSCAN", b"ZSCAN"):
                    reply[1] += reply[1][:2]
                if fault == "pieces" and len(encode_reply(reply)) > 3 << 20:
                    reply = Refusal("OOM the reply is too large")
                if fault == "pops" and words[0] == b"LRANGE":
                    redis.call("LMOVE", words[1], words[1], "LEFT", "RIGHT")
                if words[0] == b"GET" and fault == "loading":
                    reply = Refusal("LOADING the data set")
                if words[0] == b"SCAN" and repeat:
                    reply, repeat = [b"999999", reply[1] * 2], False
                is_status = words[0] in (b"TYPE", b"SELECT") and not isinstance(reply, Refusal)
                self.wfile.write(b"+%b\r\n" % reply if is_status else encode_reply(reply))

    socketserver.TCPServer.allow_reuse_address = True
    socketserver.TCPServer(("127.0.0.1", int(port)), Handler).serve_forever()


ACTIONS = {"fill": fill, "refused": refused, "compare": compare, "proxy": proxy}
if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[1] not in ACTIONS:
        sys.exit(__doc__)
    ACTIONS[sys.argv[1]](*sys.argv[2:])
