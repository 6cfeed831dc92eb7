#!/usr/bin/env python3
"""Helps to test kvcli dump --format redis.

usage: redis_export.py fill PORT             adds the hard cases to the keys of redis_import.py fill
       redis_export.py spoil PORT            gives every key other contents, another type or another TTL
       redis_export.py compare PORT PORT     prints how two servers differ, and then exits with 1
       redis_export.py cuts PORT COMMAND...  checks that redis-cli --pipe fails unless it gets all writes of COMMAND
"""
import os
import select
import socket
import subprocess
import sys
from typing import Any

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../../scripts/bench/careless"))
import redis_import  # noqa: E402
from resp import Word  # noqa: E402
from wire import Redis  # noqa: E402

HOUR_MS = 3600 * 1000
HIGHEST_ID = f"{2**64 - 1}-{2**64 - 1}"
Commands = list[tuple[Word, ...]]


def entries(key: str, count: int) -> Commands:
    return [("XADD", key, i, "n", i, "n", b"\r\n*\0") for i in range(1, count + 1)]


def delivered(key: str, count: int) -> Commands:
    """A stream whose entries are all pending, in two groups."""
    return entries(key, count) + [command for group in ("a", "b") for command in (
        ("XGROUP", "CREATE", key, group, 0), ("XREADGROUP", "GROUP", group, "reader", "STREAMS", key, ">"))]


def streams() -> Commands:
    return [
        *entries("x:trimmed", 5), ("XTRIM", "x:trimmed", "MAXLEN", 2),
        *entries("x:deleted", 5), ("XDEL", "x:deleted", 3, 5), ("PEXPIRE", "x:deleted", HOUR_MS),
        *entries("x:ahead", 1), ("XSETID", "x:ahead", "99-9", "ENTRIESADDED", 70, "MAXDELETEDID", "50-5"),
        ("XADD", "x:full", HIGHEST_ID, "", ""),
        ("XGROUP", "CREATE", "x:unused", "g", 0, "MKSTREAM"), ("XGROUP", "DESTROY", "x:unused", "g"),
        *delivered("x:pending trimmed", 6), ("XTRIM", "x:pending trimmed", "MAXLEN", 2),
        *delivered("x:pending deleted", 6), ("XDEL", "x:pending deleted", 1, 4, 6),
        *delivered("x:pending only", 3), ("XTRIM", "x:pending only", "MAXLEN", 0),
        *delivered("x:rewound", 3), ("XTRIM", "x:rewound", "MAXLEN", 0), ("XSETID", "x:rewound", 1),
        ("XADD", "x:rewound", 2, "new", 1),
        *delivered("x:claimed", 4), ("XACK", "x:claimed", "b", 1, 2),
        ("XCLAIM", "x:claimed", "a", b"\xff\0", 0, 2, "IDLE", 5 * HOUR_MS, "RETRYCOUNT", 7),
        ("XCLAIM", "x:claimed", "a", "never", 0, 3, "IDLE", 9 * HOUR_MS, "RETRYCOUNT", 0),
        ("XGROUP", "CREATE", "x:claimed", "counted", 2, "ENTRIESREAD", 2),
        ("XGROUP", "CREATE", "x:claimed", "future", HIGHEST_ID)]


def fill(port: str) -> None:
    conn = Redis(int(port))
    scores = ["inf", "-inf", "5e-324", "1.7976931348623157e308", "0.30000000000000004", "9007199254740993", "-1e17"]
    conn.require([
        ("PFADD", "sparse", "a", "b"), ("PFADD", "dense", *range(20000)), ("SETBIT", "bits", 1 << 20, 1),
        ("GEOADD", "places", "126.978", "37.5665", "Seoul", "-0.1276", "51.5072", "London"),
        ("ZADD", "scores", *(word for i, score in enumerate(scores) for word in (score, i))),
        ("SET", b"\0\r\n\xff", b"\r\n*1\r\n$4\r\nPING\r\n"), ("SET", "empty", ""), ("HSET", "blank", "", ""),
        ("RPUSH", "paged list", *(b"%060d" % i for i in range(20000))),
        ("SADD", "paged set", *(b"%060d" % i for i in range(20000))),
        ("HSET", "paged hash", *(b"%030d" % i for i in range(40000))), ("PEXPIRE", "paged hash", HOUR_MS),
        ("ZADD", "paged zset", *(word for i in range(20000) for word in (repr(i / 7), b"%060d" % i))),
        *[("XADD", "paged stream", i, "text", b"x" * 600) for i in range(1, 2001)],
        ("XGROUP", "CREATE", "paged stream", "g", 0),
        ("XREADGROUP", "GROUP", "g", "reader", "COUNT", 1500, "STREAMS", "paged stream", ">"),
        *streams(), ("SELECT", 9), *streams()])


def spoil(port: str) -> None:
    conn = Redis(int(port))
    for database in range(16):
        conn.call("SELECT", database)
        for i, key in enumerate(conn.call("KEYS", "*")):
            longer: tuple[Word, ...] = {
                b"hash": ("HSET", key, "stale", 1), b"list": ("RPUSH", key, "stale"), b"set": ("SADD", key, "stale"),
                b"zset": ("ZADD", key, 1, "stale"), b"stream": ("XGROUP", "CREATE", key, "stale", 0),
                b"string": ("APPEND", key, "stale")}[conn.call("TYPE", key)]
            retyped: Commands = [("DEL", key), ("RPUSH", key, "stale")]
            conn.require((retyped if i % 4 == 0 else [longer]) + [("PEXPIRE", key, 999 * HOUR_MS)])


def pairs(reply: list[Any]) -> dict[bytes, Any]:
    return dict(zip(reply[::2], reply[1::2]))


def describe_stream(conn: Redis, key: bytes) -> tuple[Any, list[int]]:
    """Returns all that Redis reports of a stream except its layout and its consumers' times, and the delivery times."""
    stream, times = pairs(conn.call("XINFO", "STREAM", key, "FULL", "COUNT", 0)), []
    del stream[b"radix-tree-keys"], stream[b"radix-tree-nodes"]
    stream[b"groups"] = [pairs(group) for group in stream[b"groups"]]
    for group in stream[b"groups"]:
        times += [pending.pop(2) for pending in group[b"pending"]]
        group[b"consumers"] = [(c[b"name"], c[b"pel-count"]) for c in map(pairs, group[b"consumers"])]
    return stream, times


def read_all(port: str) -> dict[tuple[int, bytes], Any]:
    conn, found = Redis(int(port)), redis_import.read_all(port)
    for (database, key), (kind, _, times) in found.items():
        if kind == b"stream":
            conn.call("SELECT", database)
            stream, deliveries = describe_stream(conn, key)
            found[database, key] = kind, stream, times + deliveries
    return dict(found)


def compare(expected_port: str, found_port: str) -> None:
    redis_import.report_differences(read_all(found_port), read_all(expected_port))


def cuts(port: str, *command: str) -> None:
    """A socket for packets shows where each write ends. A killed writer leaves only whole atomic writes."""
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with subprocess.Popen(command, stdout=theirs):
        theirs.close()
        writes = list(iter(lambda: ours.recv(1 << 20), b""))
    statuses = [subprocess.run(["redis-cli", "-p", port, "--pipe", "--pipe-timeout", "20"], capture_output=True,
                               input=b"".join(writes[:count])).returncode for count in range(1, len(writes) + 1)]
    print(f"sizes {[len(write) for write in writes]}, statuses {statuses}")
    atomic = max(map(len, writes)) <= select.PIPE_BUF
    sys.exit(0 if atomic and len(writes) > 3 and all(statuses[:-1]) and statuses[-1] == 0 else 1)


ACTIONS: dict[str, Any] = {"fill": fill, "spoil": spoil, "compare": compare, "cuts": cuts}
if len(sys.argv) < 2 or sys.argv[1] not in ACTIONS:
    sys.exit(__doc__)
ACTIONS[sys.argv[1]](*sys.argv[2:])
