#!/usr/bin/env python3
"""Commands that the gateway paces, slices or refuses because of their size. Prints TAP.

usage: large_commands.py PORT [AUTHORITY PASSWORD]
"""
import os
import random
import ssl
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../../scripts/bench/careless"))
from wire import Redis, encode  # noqa: E402


def check(text, passed):
    print("%sok - %s" % ("" if passed else "not ", text), flush=True)


def connect():
    conn = Redis(int(sys.argv[1]))
    if len(sys.argv) > 2:
        conn.input.close()
        tls = ssl.create_default_context(cafile=sys.argv[2])
        conn.socket = tls.wrap_socket(conn.socket, server_hostname="localhost")
        conn.input = conn.socket.makefile("rb")
        conn.require([("AUTH", "admin", sys.argv[3])])
    return conn


conn = connect()
noise = random.Random(1)
values = {"huge/%d" % i: noise.randbytes(1_000_000) for i in range(12)}
keys = list(values)

conn.socket.sendall(encode("MSET", *(word for pair in values.items() for word in pair)) + encode("ECHO", "next"))
check("a huge command and the command behind it are both run", [conn.read(), conn.read()] == [b"OK", b"next"])
check("MGET returns large values in order", conn.call("MGET", *keys, "absent") == [*values.values(), None])
check("MGET of too many is refused", conn.call("MGET", *keys * 6).startswith("OVERLOADED"))

readers = [connect() for _ in keys]
for reader, key in zip(readers, keys):
    reader.socket.sendall(encode("GET", key) * 2)
check("queued reads each get their own value",
      all([reader.read(), reader.read()] == [values[key]] * 2 for reader, key in zip(readers, keys)))

conn.require([("SET", "short", b"\xff" * 11), ("BITOP", "AND", "and", keys[0], "short"), ("SADD", "one", "a")])
check("BITOP AND clears what a short value lacks", conn.call("GET", "and") == values[keys[0]][:11] + bytes(999_989))
check("100,000 members can be drawn", len(conn.call("SRANDMEMBER", "one", -100_000)) == 100_000)
check("but no more", conn.call("SRANDMEMBER", "one", -100_001).startswith("OVERLOADED"))

conn.socket.sendall(encode("MGET", *keys) + encode("GET", keys[0]) + encode("QUIT"))
check("the replies before QUIT arrive whole and in order",
      [conn.read(), conn.read(), conn.read(), conn.input.read()] == [[*values.values()], values[keys[0]], b"OK", b""])
