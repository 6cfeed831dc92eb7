#!/usr/bin/env python3
"""Loads of 50 Redis clients that kvbench cannot generate, and keyspace notifications, for the benchmark scripts.

usage: steps-load.py PORT WHAT KEYS SECONDS [wait]

  hset       a field of one of KEYS hashes, each of which has 10 fields of 100 bytes
  hset-SIZE  the same, of SIZE fields of 100 bytes
  queue      LPUSH and RPOP in turn, on one of KEYS lists
  lock       SET NX PX and the script that gives it back, in turn, of one of KEYS locks
  mset, mget ten of the KEYS keys that `kvbench --load` has written
  told-RATE  so many SETs a second, of which KEYS connections are told; an op is one that one of them is told of, and
             its latency counts from the answer to the SET
  told-RATE-PREFIXES  the same where keys have so many prefixes, and each connection follows one

With `wait` a WAIT 1 follows each command. Prints what `kvbench --json` would.
"""
import json
import random
import re
import selectors
import socket
import sys
import time

CLIENTS = 50
BATCH_KEYS = 10
UNANSWERED = 1000  # SETs in flight; more could block the send, and notifications are not read while it blocks
FIELD = "v" * 100
RELEASE = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0"


def command(*words):
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in (str(w).encode() for w in words))


def batch(what, keys):
    """Bypasses command(), which would take much of the processor time that the servers need."""
    head, value = b"*%d\r\n$4\r\nMGET\r\n" % (1 + BATCH_KEYS), b""
    if what == "mset":
        head, value = b"*%d\r\n$4\r\nMSET\r\n" % (1 + 2 * BATCH_KEYS), b"$%d\r\n%s\r\n" % (len(FIELD), FIELD.encode())
    names = [b"user%d" % i for i in random.choices(range(keys), k=BATCH_KEYS)]
    return head + b"".join([b"$%d\r\n%s\r\n%s" % (len(name), name, value) for name in names])


def is_whole_array(reply):
    """The values may contain line ends, so their lengths have to be followed."""
    at = reply.index(b"\n") + 1
    for _ in range(int(reply[1:at])):
        end = reply.find(b"\n", at) + 1
        if not end:
            return False
        size = int(reply[at + 1:end]) if reply.startswith(b"$", at) else -1
        at = end + size + 2 if size >= 0 else end
    return at <= len(reply)


class Client:
    def __init__(self, port, number):
        self.socket = socket.create_connection(("127.0.0.1", port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.name, self.turn, self.key = "client%d" % number, 0, 0

    def next(self, what, keys, fields):
        if what in ("mset", "mget"):
            return batch(what, keys)
        self.turn += 1
        self.key = self.key if self.turn % 2 == 0 else random.randrange(keys)
        if what == "hset":
            return command("HSET", "hash%d:%d" % (fields, random.randrange(keys)), "field%d" % random.randrange(fields), FIELD)
        if what == "queue":
            return command("LPUSH", "queue%d" % self.key, FIELD) if self.turn % 2 else command("RPOP", "queue%d" % self.key)
        if self.turn % 2:
            return command("SET", "lock%d" % self.key, self.name, "NX", "PX", 30000)
        return command("EVAL", RELEASE, 1, "lock%d" % self.key, self.name)


def fill(port, keys, fields):
    """Once: a later round finds them."""
    with socket.create_connection(("127.0.0.1", port)) as s:
        answers = s.makefile("rb")
        s.sendall(command("HLEN", "hash%d:%d" % (fields, keys - 1)))
        if answers.readline() != b":0\r\n":
            return
        for i in range(keys):
            s.sendall(command("HSET", "hash%d:%d" % (fields, i), *(w for f in range(fields) for w in ("field%d" % f, FIELD))))
            answers.readline()


def told(port, followers, seconds, rate, prefixes=1):
    ready, times, answered, sent = selectors.DefaultSelector(), [], {}, 0
    writer = socket.create_connection(("127.0.0.1", port))
    writer.sendall(command("CONFIG", "SET", "notify-keyspace-events", "KA"))
    writer.recv(4096)
    for i in range(followers):
        s = socket.create_connection(("127.0.0.1", port))
        s.sendall(command("PSUBSCRIBE", "__keyspace@0__:told%d/*" % (i % prefixes)))
        if not s.recv(4096).startswith(b"*3"):
            sys.exit("steps-load.py: a connection cannot subscribe")
        ready.register(s, selectors.EVENT_READ)
    ready.register(writer, selectors.EVENT_READ)
    wanted, begin = int(rate * seconds), time.perf_counter()
    events = sum(len(range(i % prefixes, followers, prefixes)) for i in range(wanted))
    while len(times) < events and time.perf_counter() < begin + seconds + 10:
        due = min(wanted, int((time.perf_counter() - begin) * rate) + 1, len(answered) + UNANSWERED)
        if due > sent:
            writer.sendall(b"".join(command("SET", "told%d/%d" % (i % prefixes, i), i) for i in range(sent, due)))
            sent = due
        for key, _ in ready.select(0.001):
            came, now = key.fileobj.recv(65536), time.perf_counter()
            if key.fileobj is writer:
                for _ in range(came.count(b"\n")):
                    answered[len(answered)] = now
            else:
                times += [max(0, now - answered.get(int(n), now)) for n in re.findall(rb":told\d+/(\d+)\r", came)]
    return times, time.perf_counter() - begin, events - len(times)


def report(what, times, took, failed):
    times.sort()
    p50, p99 = (round(times[int(q * (len(times) - 1))] * 1e6) for q in (0.5, 0.99))
    result = {"workload": what, "ops": len(times), "ops_per_s": len(times) / took, "failures": {"any": failed}}
    print(json.dumps({**result, "update": {"p50_us": p50, "p99_us": p99}}, separators=(",", ":")))


def main():
    if len(sys.argv) < 5:
        sys.exit(__doc__)
    port, (what, _, size), keys, seconds = int(sys.argv[1]), sys.argv[2].partition("-"), int(sys.argv[3]), float(sys.argv[4])
    if what == "told":
        report(what, *told(port, keys, seconds, *map(int, size.split("-"))))
        return
    waits, fields = sys.argv[5:] == ["wait"], int(size or 10)
    suffix, answers = (command("WAIT", 1, 0), 2) if waits else (b"", 1)
    if what == "hset":
        fill(port, keys, fields)
    clients = selectors.DefaultSelector()
    times, failed = [], 0
    begin = time.perf_counter()
    for i in range(CLIENTS):
        c = Client(port, i)
        c.sent, c.came = time.perf_counter(), b""
        clients.register(c.socket, selectors.EVENT_READ, c)
        c.socket.sendall(c.next(what, keys, fields) + suffix)
    end = begin + seconds
    while clients.get_map():
        for ready, _ in clients.select():
            c, now = ready.data, time.perf_counter()
            c.came += c.socket.recv(65536)
            # An answer is one line, or of RPOP two.
            lines = c.came.count(b"\r\n")
            if not c.came.endswith(b"\r\n") or lines < answers + (c.came[:1] == b"$" and c.came[1:2] != b"-"):
                continue
            if c.came[:1] == b"*" and not is_whole_array(c.came):
                continue
            failed += c.came[:1] == b"-"
            times.append(now - c.sent)
            if now > end:
                clients.unregister(c.socket)
                continue
            c.sent, c.came = now, b""
            c.socket.sendall(c.next(what, keys, fields) + suffix)
    report(what, times, time.perf_counter() - begin, failed)


if __name__ == "__main__":
    main()
