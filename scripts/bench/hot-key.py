#!/usr/bin/env python3
"""Runs a Lua rate limiter on one key from 50 connections, for bench-failover.sh.

usage: hot-key.py SECONDS PORT...

The connections are spread over the ports on 127.0.0.1, and follow MOVED. Prints the successful scripts per second,
and the percentage of scripts that failed.

example: hot-key.py 5 7751 7752 7753
"""
import os
import selectors
import socket
import sys
import time

CLIENTS = 50
SCRIPT = b"local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('PEXPIRE', KEYS[1], 60000) end return n"
KEY = b"limiter:%d" % os.getpid()  # The previous run may still have scripts in flight.
REQUEST = b'EVAL "%s" 1 %s\r\n' % (SCRIPT, KEY)


def add_client(selector: selectors.BaseSelector, port: int) -> None:
    connection = socket.create_connection(("127.0.0.1", port))
    connection.sendall(REQUEST)
    selector.register(connection, selectors.EVENT_READ, (connection, connection.makefile("rb")))


def measure(seconds: int, ports: list[int]) -> None:
    selector = selectors.DefaultSelector()
    for i in range(CLIENTS):
        add_client(selector, ports[i % len(ports)])
    succeeded = failed = 0
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        for key, _ in selector.select(timeout=0.1):
            connection, replies = key.data
            reply = replies.readline()
            if reply.startswith(b"-MOVED"):
                selector.unregister(connection)
                add_client(selector, int(reply.rsplit(b":", 1)[1]))
                continue
            succeeded += reply.startswith(b":")
            failed += not reply.startswith(b":")
            connection.sendall(REQUEST)
    print(succeeded // seconds, 100 * failed / max(succeeded + failed, 1))


def main() -> None:
    if sys.argv[1:] == ["--help"]:
        print(__doc__)
    elif len(sys.argv) < 3 or not all(word.isdigit() and int(word) > 0 for word in sys.argv[1:]):
        sys.exit(__doc__)
    else:
        measure(int(sys.argv[1]), [int(port) for port in sys.argv[2:]])


if __name__ == "__main__":
    main()
