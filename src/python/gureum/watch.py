"""A watch reads the server-sent events of one gateway, and moves on when their heartbeat stops."""
from __future__ import annotations

import collections
import json
from collections.abc import AsyncIterator

from .errors import Unavailable
from .gateways import Gateways, backoff
from .keys import key_bytes
from .results import Data, Event, describe
from .wire import Request, Response

HEARTBEAT_S = 1
MISSED_HEARTBEATS = 3
RETRY_MAX_S = 2.0


class AsyncWatch(AsyncIterator[Event]):
    """An endless iterator of events. A wait that is cancelled loses no event.

    Every `begin` event starts a complete listing, so the reader must then discard its state. While no gateway
    answers, the watch reports `cut_off` once, and keeps trying.
    """

    _stream: Response | None = None

    def __init__(self, gateways: Gateways, prefix: Data) -> None:
        self.prefix, self._gateways = prefix, gateways
        self._request = Request("GET", "/follow", {"prefix": key_bytes(prefix, "prefix")},
                                {"Gureum-Heartbeat": str(HEARTBEAT_S)}, streams=True)
        self._closed, self._reading = gateways.runtime.signal(), gateways.runtime.mutex()
        self._steps, self._unparsed = gateways.runtime.steps(), bytearray()
        self._events: collections.deque[Event] = collections.deque()
        self._failures, self._has_begun, self._is_cut_off = 0, False, False

    async def __anext__(self) -> Event:
        async with self._reading:
            while not self._closed.is_set():
                if self._events:
                    return self._events.popleft()
                await self._steps.take(lambda: self._receive(self._stream) if self._stream else self._connect())
            self._disconnect()
        raise StopAsyncIteration

    async def close(self) -> None:
        """Ends the iteration. Another task that waits notices this at once, and a thread at the next heartbeat."""
        self._closed.set()
        if not (self._gateways.runtime.blocks and self._reading.locked()):
            self._disconnect()

    async def __aenter__(self) -> AsyncWatch:
        if not self._has_begun:
            await self._steps.take(self._connect)
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def __repr__(self) -> str:
        return describe("Watch", self.prefix, closed=self._closed.is_set())

    async def _connect(self) -> None:
        """Only the gateway that issued an event's id can resume after it. Any other one starts with `begin`."""
        if self._failures and await self._closed.wait_up_to(backoff(self._failures, RETRY_MAX_S)):
            return
        self._failures += 1
        try:
            self._stream, self._has_begun = await self._gateways.send(self._request), True
        except Unavailable as error:
            if not self._has_begun:
                raise
            if not self._is_cut_off:
                self._report(Event("cut_off", message=str(error)))

    async def _receive(self, stream: Response) -> None:
        try:
            part = await stream.read_part(MISSED_HEARTBEATS * int(stream.headers.get("gureum-heartbeat", HEARTBEAT_S)))
        except OSError:
            part = b""
        if not part:
            return self._disconnect()
        self._unparsed += part
        if b"\n" in part:  # Otherwise a large value would be searched again for each of its parts.
            *blocks, self._unparsed = self._unparsed.split(b"\n\n")
            for block in blocks:
                fields = dict(line.partition(": ")[::2] for line in block.decode().split("\n"))
                if "id" in fields:
                    self._request.headers["Last-Event-ID"] = fields["id"]
                if "data" in fields:
                    self._report(Event.from_json(json.loads(fields["data"])))

    def _report(self, event: Event) -> None:
        self._events.append(event)
        self._is_cut_off, self._failures = event.kind == "cut_off", 0 if event.kind == "ready" else self._failures

    def _disconnect(self) -> None:
        """An event that a broken connection has cut short is dropped."""
        stream, self._stream, self._unparsed = self._stream, None, bytearray()
        if stream:
            stream.connection.stream.close()

    __del__ = _disconnect
