"""A Redis client for tests that never reconnects, so that the end of its connection shows, and TAP output."""
import os
import socket
import time

PATIENCE_S = 30 * int(os.environ.get("KV_PATIENCE", "4"))
CLOSED = "(closed)"


def equals(text, expected, found):
    failure = f"not ok - {text}\n# expected {expected!r}, found {found!r}"
    print("ok - " + text if expected == found else failure, flush=True)


def soon(condition):
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.05)
    return True


class Redis:
    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S)
        self.file = self.socket.makefile("rb")
        self.pushes = []

    def read(self):
        line = self.file.readline().decode()
        while line.startswith(">"):
            self.pushes.append([self.read() for _ in range(int(line[1:-2]))])
            line = self.file.readline().decode()
        kind, text = line[:1], line[1:-2]
        if kind in ("*", "%"):
            return [self.read() for _ in range(int(text) * (2 if kind == "%" else 1))]
        if kind == "$":
            return self.file.read(int(text) + 2)[:-2].decode() if int(text) >= 0 else None
        return int(text) if kind == ":" else text if line else CLOSED

    def __call__(self, *words):
        """Sends a command, if there are words, and returns the next reply."""
        try:
            if words:
                self.socket.sendall(" ".join(map(str, words)).encode() + b"\r\n")
            return self.read()
        except ConnectionError:
            return CLOSED
