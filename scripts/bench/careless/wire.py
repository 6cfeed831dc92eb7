"""Minimal Redis and HTTP clients. They expose the socket, so that a caller can misbehave as no library would."""
import json
import socket
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any

from resp import Word, encode

PATIENCE_S = 120


class Refusal(str):
    """An error reply."""


class Connection:
    def __init__(self, port: int, host: str = "127.0.0.1") -> None:
        self.socket = socket.create_connection((host, port), timeout=PATIENCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")

    def line(self) -> bytes:
        line = self.input.readline()
        if not line:
            raise ConnectionError("the gateway closed the connection")
        return line.rstrip(b"\r\n")

    def close(self) -> None:
        self.input.close()
        self.socket.close()


class Redis(Connection):
    def send(self, *words: Word) -> None:
        self.socket.sendall(encode(*words))

    def read(self) -> Any:
        line = self.line()
        kind, rest = line[:1], line[1:]
        if kind == b"_" or rest == b"-1" and kind in b"$*":
            return None
        if kind in b"$=":
            return self.input.read(int(rest) + 2)[:-2]
        if kind in b"*>~%":
            return [self.read() for _ in range(int(rest) * (2 if kind == b"%" else 1))]
        if kind == b"-":
            return Refusal(rest.decode(errors="replace"))
        return int(rest) if kind == b":" else rest

    def call(self, *words: Word) -> Any:
        self.send(*words)
        return self.read()

    def require(self, commands: Iterable[tuple[Word, ...]]) -> None:
        """Runs the commands in small pipelines, and raises an exception if one fails."""
        todo = list(commands)
        for first in range(0, len(todo), 100):
            batch = todo[first:first + 100]
            self.socket.sendall(b"".join(encode(*words) for words in batch))
            for words in batch:
                reply = self.read()
                if isinstance(reply, Refusal):
                    raise RuntimeError(f"{words[0]!r} failed: {reply}")

    def discard(self, data: bytes) -> bytes:
        """Sends commands, and reads their replies without parsing them. Returns the first bytes."""
        marker = b"end-of-the-replies"
        self.socket.sendall(data + encode("PING", marker))
        first = tail = self.input.read1(200)
        while marker not in tail:
            more = self.input.read1(1 << 20)
            if not more:
                raise ConnectionError("the gateway closed the connection")
            tail = tail[-len(marker):] + more
        return first


@dataclass
class Event:
    id: str
    data: dict[str, Any]


class Http(Connection):
    """Speaks HTTP/1.0, so that no response is chunked."""

    def send(self, method: str, path: str, body: bytes = b"", headers: str = "") -> "Http":
        head = f"{method} {path} HTTP/1.0\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n{headers}\r\n"
        self.socket.sendall(head.encode() + body)
        return self

    def status(self) -> int:
        status = int(self.line().split()[1])
        while self.line():
            pass
        return status

    def discard(self) -> int:
        status = self.status()
        while self.input.read1(1 << 20):
            pass
        self.close()
        return status

    def events(self) -> Iterator[Event]:
        """Yields server-sent events. Call status() first."""
        event_id = ""
        while True:
            field, _, value = self.line().decode().partition(": ")
            if field == "id":
                event_id = value
            elif field == "data":
                yield Event(event_id, json.loads(value))
                event_id = ""
