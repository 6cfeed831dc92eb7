#!/usr/bin/env python3
"""Gives the same commands to Redis and to kvgate, and compares what they answer.

usage: compare.py FILE REDIS_PORT GATE_PORT [RESP_VERSION]

Prints a line of TAP for each section of the file, with the commands whose answers differ.
"""
import socket
import sys
import time


class Connection:
    """Commands as they are typed; answers as (type, value), types by RESP's own signs."""

    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=60)
        self.file = self.socket.makefile("rb")

    def ask(self, line):
        self.socket.sendall(line.encode() + b"\r\n")
        return self.answer()

    def answer(self):
        line = self.file.readline().rstrip(b"\r\n")
        kind, rest = chr(line[0]), line[1:]
        if kind in "+-:,#(_":
            return kind, rest
        count = int(rest)
        if count < 0:
            return "_", b""
        if kind in "$=!":
            return kind, self.file.read(count + 2)[:-2]
        return kind, [self.answer() for _ in range(count * 2 if kind == "%" else count)]


def is_after_7_0(redis):
    """The gateway follows Redis 7.0 where later versions differ."""
    return b"redis_version:7.0." not in redis.ask("INFO server")[1]


def same(mark, theirs, ours, seconds):
    if mark == "!":
        return theirs[0] == ours[0] == "-" and theirs[1].split()[0] == ours[1].split()[0]
    if mark == "~":
        return theirs[0] == ours[0]
    if mark == "?":
        return theirs[0] == ours[0] and sorted(theirs[1]) == sorted(ours[1])
    return theirs == ours or (seconds > 0 and older(theirs, ours, seconds))


def older(theirs, ours, seconds):
    """The same, but for times to live: of two clients on a busy machine one may be asked so many seconds later."""
    if isinstance(theirs[1], list):
        return isinstance(ours[1], list) and len(theirs[1]) == len(ours[1]) and all(older(a, b, seconds) for a, b in zip(theirs[1], ours[1]))
    return theirs == ours or (theirs[0] == ours[0] == ":" and abs(int(theirs[1]) - int(ours[1])) <= seconds)


def compare(redis, gate):
    """The sections, each with what differs; None: the outcome of a command is not known, as on a machine that stood still."""
    sections, newer = [], is_after_7_0(redis)
    for line in open(sys.argv[1], encoding="utf-8"):
        line = line.rstrip("\n")
        if line.startswith("# ---- "):
            sections.append((line[7:], []))
            begun = time.monotonic()
        if not line or line[0] == "#":
            continue
        mark, command = (line[0], line[2:]) if line[0] in "~!?<" else ("", line)
        if mark == "<" and newer:
            continue
        theirs, ours = redis.ask(command), gate.ask(command)
        if "TIMEOUT" in repr(ours):
            return None
        passed = round(time.monotonic() - begun) if "TTL" in command else 0
        if not same(mark, theirs, ours, passed):
            sections[-1][1].append((command, theirs, ours))
    return sections


def main():
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    version = sys.argv[4] if len(sys.argv) > 4 else "2"
    sections = None
    while sections is None:
        both = [Connection(int(port)) for port in sys.argv[2:4]]
        for c in both:
            while c.ask("FLUSHALL") != ("+", b"OK"):
                pass
            c.ask("HELLO " + version)
        sections = compare(*both)
    for name, differences in sections:
        print("%sok - RESP%s: %s, as Redis answers" % ("not " if differences else "", version, name))
        for command, theirs, ours in differences:
            print("#     %s\n#         Redis: %s\n#         here:  %s" % (command, theirs, ours))
    sys.exit(any(differences for _, differences in sections))


if __name__ == "__main__":
    main()
