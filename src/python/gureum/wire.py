"""HTTP/1.1 on a Stream. The standard library's client cannot be awaited, and costs more than the gateway's work."""
from __future__ import annotations

import json
import re
from dataclasses import dataclass, field
from typing import Any, Literal
from urllib.parse import quote_from_bytes

from .errors import Invalid
from .runtime import Stream

HEAD_MAX_BYTES = 1 << 20
EAGER_BODY_MAX_BYTES = 16 << 10
STATUS_LINE = re.compile(r"HTTP/1\.([01]) (\d{3}) ?(.*)")
CHUNK_LINE = re.compile(rb"([0-9a-fA-F]{1,15})(?:;.*)?\r\n")

SETTLE = ("The write may have been applied, or may still be. To settle it, read the key and write that state back with "
          "if_version=, or make such writes with update().")


@dataclass
class Request:
    method: str
    path: str
    query: dict[str, object] = field(default_factory=dict)  # Parameters and headers that are None are omitted.
    headers: dict[str, str | None] = field(default_factory=dict)
    body: bytes | None = None
    writes: bool = False
    advice: str = SETTLE  # What the caller can do after an unknown outcome.
    streams: bool = False
    # The field by which the answer must confirm its kind. Such a listing can take seconds, and is costly to repeat.
    listing: Literal["sorted", "consistent"] | None = None

    def needs_post(self) -> bool:
        """A repetition would fail its own condition, add a second sibling, or break linearizability."""
        return self.method in ("PUT", "DELETE") and bool("If-Match" in self.headers or "If-None-Match" in self.headers
                                                         or self.query.get("causal") or self.query.get("strict"))

    @property
    def awaits_continue(self) -> bool:
        """A read waits too if it is long, because a refusal in the middle of its body would break the connection."""
        return self.writes or len(self.body or b"") > EAGER_BODY_MAX_BYTES

    def opening(self, base: str, fixed_headers: str) -> bytes:
        """Returns the head, with the body unless that awaits the status 100."""
        method, lines = self.method, fixed_headers
        if self.needs_post():
            method, lines = "POST", f"{lines}X-HTTP-Method-Override: {method}\r\n"
        for name, value in self.headers.items():
            if value is not None and not (isinstance(value, str) and value.isascii() and value.isprintable()):
                raise Invalid(f"{value!r:.80} is no version, context or token that Gureum has returned")
            lines += "" if value is None else f"{name}: {value}\r\n"
        if self.body:
            lines += f"Content-Length: {len(self.body)}\r\n"
        elif self.writes:  # A request of length 0 would be complete without its body.
            lines += "Transfer-Encoding: chunked\r\n"
        lines, body = (lines + "Expect: 100-continue\r\n", None) if self.awaits_continue else (lines, self.body)
        query = "&".join([f"{name}={quote(value)}" for name, value in self.query.items() if value is not None])
        return f"{method} {base}{self.path}{query and '?'}{query} HTTP/1.1\r\n{lines}\r\n".encode() + (body or b"")


def quote(value: object) -> object:
    return int(value) if isinstance(value, bool) else quote_from_bytes(
        value if isinstance(value, bytes) else str(value).encode())


class Response:
    """The names of the headers are in lower case. The reader of a stream closes its connection."""

    def __init__(self, connection: Connection, head: str) -> None:
        first, *lines = head.split("\r\n")
        if not (status_line := STATUS_LINE.fullmatch(first)):
            raise ConnectionError(f"the answer is not HTTP: {first!r:.80}")
        self.connection, self.code, self.reason = connection, int(status_line[2]), status_line[3]
        self.headers: dict[str, str] = {}
        for line in lines:
            name, _, value = line.partition(":")
            self.headers[name.lower()] = value.strip()
        self.will_close = status_line[1] == "0" or "close" in self.headers.get("connection", "").lower()
        self.is_early = False  # It has come before the request's body was sent.
        self.body = b""
        self.json: dict[str, Any] = {}

    def has_type(self, media_type: str) -> bool:
        return self.headers.get("content-type", "").startswith(media_type)

    @property
    def status(self) -> str | None:
        return self.json.get("status")

    @property
    def version(self) -> str | None:
        """A proxy that compresses marks the tag as weak."""
        return self.headers.get("etag", "").removeprefix("W/").strip('"') or None

    async def read_body(self, timeout: float) -> None:
        length, parts = "0" if self.code == 204 else self.headers.get("content-length", ""), []
        if length.isdecimal():
            parts.append(await self.connection.read(int(length), timeout))
        else:
            self.will_close |= "transfer-encoding" not in self.headers
            while part := await self.read_part(timeout):
                parts.append(part)
        self.body = b"".join(parts)
        if self.has_type("application/json"):  # The gateway gives no stored value this type.
            try:
                self.json = dict(json.loads(self.body))
            except (ValueError, TypeError):
                raise ConnectionError("the response is not a JSON object") from None

    async def read_part(self, timeout: float) -> bytes:
        """Returns the next part of a body without a length, and no bytes at its end."""
        if "transfer-encoding" in self.headers:
            return await self.connection.read_chunk(timeout)
        return self.connection.take(len(self.connection.unread)) or await self.connection.stream.receive(timeout)


class Connection:
    """No method consumes input before its last wait, so a read that times out can be repeated."""

    def __init__(self, stream: Stream) -> None:
        self.stream, self.unread = stream, bytearray()

    async def read_head(self, timeout: float) -> Response:
        while (end := self.unread.find(b"\r\n\r\n")) < 0:
            await self._receive(timeout, HEAD_MAX_BYTES)
        return Response(self, self.take(end, 4).decode("latin-1"))

    async def read(self, length: int, timeout: float) -> bytes:
        while len(self.unread) < length:
            await self._receive(timeout, length)
        return self.take(length)

    async def read_chunk(self, timeout: float) -> bytes:
        while not (line := CHUNK_LINE.match(self.unread)):
            await self._receive(timeout, HEAD_MAX_BYTES)
        start, length = line.end(), int(line[1], 16)
        while len(self.unread) < start + length + 2:
            await self._receive(timeout, start + length + 2)
        del self.unread[:start]
        return self.take(length, 2)

    def take(self, length: int, skipped: int = 0) -> bytes:
        data = bytes(self.unread[:length])
        del self.unread[:length + skipped]
        return data

    async def _receive(self, timeout: float, limit: int) -> None:
        if len(self.unread) > limit:
            raise ConnectionError("the answer is not HTTP")
        if not (data := await self.stream.receive(timeout)):
            raise ConnectionError("the connection was closed before the end of the answer")
        self.unread += data
