"""The TCP connections between the nodes. Each pair of running nodes has one, which the younger process opens.

A frame is a line with a JSON list. Threads put what arrives into the node's inbox, as (link, frame). They add the
frames ["opened"] and ["closed"], so a node learns of another's death without a timeout.
"""
from __future__ import annotations

import contextlib
import hmac
import json
import queue
import socket
import threading
from typing import Any, BinaryIO, Optional

from program import LOOPBACK

GREETING_BYTES = 100
GREETING_S = 30

Inbox = queue.SimpleQueue[tuple[Optional["Link"], list[Any]]]  # The supervisor's orders have no link.


def encode(*frame: object) -> bytes:
    return json.dumps(frame).encode() + b"\n"


class Link:
    """This base class is a node's link to itself."""

    def __init__(self, node: int, inbox: Inbox) -> None:
        self.node, self._inbox = node, inbox

    def send(self, *frame: object) -> None:
        self._inbox.put((self, list(frame)))


class _Connection(Link):
    def __init__(self, node: int, inbox: Inbox, connection: socket.socket) -> None:
        super().__init__(node, inbox)
        self._connection = connection
        connection.settimeout(None)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def send(self, *frame: object) -> None:
        with contextlib.suppress(OSError):  # receive() reports the end of the connection.
            self._connection.sendall(encode(*frame))

    def receive(self, lines: BinaryIO) -> None:
        with contextlib.suppress(OSError), self._connection, lines:
            for line in lines:
                if line.endswith(b"\n"):  # The sender may have died in the middle of a frame.
                    self._inbox.put((self, json.loads(line)))
        self._inbox.put((self, ["closed"]))


def listen(port: int, secret: str, inbox: Inbox) -> int:
    """Returns the port. Only a caller that knows the secret gets a link, which keeps web pages and other users out."""
    listener = socket.create_server((LOOPBACK, port))

    def serve(connection: socket.socket) -> None:
        connection.settimeout(GREETING_S)
        with contextlib.suppress(OSError), connection, connection.makefile("rb") as lines:
            offered, _, node = lines.readline(GREETING_BYTES).partition(b" ")
            if hmac.compare_digest(offered, secret.encode()):
                link = _Connection(int(node), inbox, connection)
                inbox.put((link, ["opened"]))
                link.receive(lines)

    def accept() -> None:
        while True:
            with contextlib.suppress(ConnectionError):
                threading.Thread(target=serve, args=[listener.accept()[0]], daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()
    return int(listener.getsockname()[1])


def connect(own: int, node: int, port: int, secret: str, inbox: Inbox) -> Link | None:
    """Returns once the other node uses the link, which it confirms with a first frame. Returns None if it has died."""
    with contextlib.suppress(ConnectionError):
        connection = socket.create_connection((LOOPBACK, port))
        connection.sendall(f"{secret} {own}\n".encode())
        lines = connection.makefile("rb")
        if lines.readline():
            link = _Connection(node, inbox, connection)
            threading.Thread(target=link.receive, args=[lines], daemon=True).start()
            return link
    return None
