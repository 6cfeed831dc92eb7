#!/usr/bin/env python3
"""Bytes that no library sends so, or only when it ends: what Redis makes of them, and what kvgate does.

usage: wire.py REDIS_PORT GATE_PORT [PASSWORD [AUTHORITY]]

With a password both ask for one; with the certificate of an authority they speak TLS. Each case is said to both, up to the end of what a client has to say, and heard to the
end of the connection; answers have to be the same, and so has what a GET finds afterwards. Prints TAP.
"""
import os
import socket
import ssl
import sys
import time

sys.dont_write_bytecode = True
sys.path.append(os.path.join(os.path.dirname(__file__), "../../scripts/bench/careless"))
from resp import encode


def command(*words):
    return encode(*map(str, words))


def say(port, data, listen=True):
    """Says it all, then that there is no more, and returns all that is answered."""
    heard = b""
    with socket.create_connection(("127.0.0.1", port), timeout=60) as s:
        try:
            s.sendall(data)
            if not listen:
                return b""
            s.shutdown(socket.SHUT_WR)
            while more := s.recv(65536):
                heard += more
        except OSError:
            pass  # it does not want to hear all of it
    return heard


def say_sealed(port, data, authority):
    """The same in TLS, where close_notify says that there is no more: both sides owe it."""
    came, goes, heard = ssl.MemoryBIO(), ssl.MemoryBIO(), b""
    tls = ssl.create_default_context(cafile=authority).wrap_bio(came, goes, server_hostname="localhost")
    with socket.create_connection(("127.0.0.1", port), timeout=60) as s:

        def finish(step):
            while True:
                try:
                    return step()
                except ssl.SSLWantReadError:
                    s.sendall(goes.read())
                    more = s.recv(65536)
                    came.write(more) if more else came.write_eof()

        finish(tls.do_handshake)
        tls.write(data)
        try:
            tls.unwrap()
        except ssl.SSLWantReadError:
            pass  # of the other side's, which comes behind its answers
        try:
            while True:
                heard += finish(lambda: tls.read(65536))
        except ssl.SSLZeroReturnError:
            pass
        except ssl.SSLEOFError:
            heard += NO_END
    return heard


def within(seconds, wanted, ask):
    end = time.time() + seconds
    while ask() != wanted and time.time() < end:
        time.sleep(0.05)
    return ask()


OPEN = {
    "300 commands, and no more": b"".join(command("SET", "wire:%d" % i, i) for i in range(300)) + command("GET", "wire:299"),
    "SETs that depend on what is there, and one that does not": b"".join(
        command("SET", "wire:s", i) + command("SET", "wire:s", "x", "XX", "GET") for i in range(100)
    ),
    "half a command at the end": command("SET", "wire:a", 1) + b"*3\r\n$3\r\nSET\r\n$6\r\nwire:b\r\n$5\r\nx",
    "QUIT, and then more": command("QUIT") + command("SET", "wire:c", 1),
    "a form of a web page": b"POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: text/plain\r\n\r\nSET wire:d 1\r\n",
    "a form, from a browser that is polite": b"post / HTTP/1.1\r\n\r\nSET wire:e 1\r\n",
    "a header with orders": b"Host: localhost\r\nSET wire:f 1\r\n",
    "in the middle of commands": command("SET", "wire:g", 1) + b"POST\r\n" + command("SET", "wire:h", 1),
}
GUARDED = {
    "one that is only announced": b"*2\r\n$4\r\nECHO\r\n$16385\r\n",
    "one of 16 KiB": command("GET", "x" * 16384),
    "eleven words": command("MGET", *range(10)),
    "ten words": command("MGET", *range(9)),
}


NO_END = b" and then no close_notify"


class Comparison:
    def __init__(self, ports):
        self.ports, self.failed = ports, False

    def same(self, name, theirs, ours):
        self.failed |= theirs != ours
        print("%sok - %s, as Redis does it" % ("" if theirs == ours else "not ", name))
        if theirs != ours:
            print("#     Redis: %r\n#     here:  %r" % (theirs[-200:], ours[-200:]))

    def both(self, name, ask):
        """Again, where the outcome of a command is not known: each case leaves the same however often it is said."""
        theirs, ours = (ask(port) for port in self.ports)
        while b"TIMEOUT" in ours:
            ours = ask(self.ports[1])
        self.same(name, theirs, ours)

    def open(self):
        for name, data in OPEN.items():
            self.both(name, lambda port: say(port, data))
        found = lambda port: say(port, b"".join(command("GET", "wire:" + key) for key in "abcdefgh"))
        done = found(self.ports[0])
        self.same("what was done", done, within(60, done, lambda: found(self.ports[1])))
        for port in self.ports:
            say(port, b"".join(command("SET", "wire:last", i) for i in range(300)), listen=False)
        last = lambda port: say(port, command("GET", "wire:last"))
        self.both("300 commands of a client that has gone", lambda port: within(60, b"$3\r\n299\r\n", lambda: last(port)))
        self.both("a page that reads", lambda port: say(port, b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\nSET wire:a 2\r\n")[:4])
        self.both("and does nothing", lambda port: say(port, command("GET", "wire:a")))

    def guarded(self, password):
        for name, data in GUARDED.items():
            self.both(name, lambda port: say(port, data))
        after = command("AUTH", password) + command("SET", "wire:large", "x" * 20000) + command("MGET", *range(20))
        self.both("after the password all may come", lambda port: say(port, after))

    def sealed(self, password, authority):
        data = command("AUTH", password) + b"".join(command("SET", "wire:%d" % i, i) for i in range(300))
        theirs, ours = (say_sealed(port, data, authority) for port in self.ports)
        self.same("300 commands in TLS, and no more", theirs.removesuffix(NO_END), ours)  # Redis owes it, too


def main():
    if not 3 <= len(sys.argv) <= 5:
        sys.exit(__doc__)
    comparison = Comparison([int(port) for port in sys.argv[1:3]])
    [comparison.open, comparison.guarded, comparison.sealed][len(sys.argv) - 3](*sys.argv[3:])
    return comparison.failed


if __name__ == "__main__":
    sys.exit(main())
