"""A watch reads the server-sent events of one gateway, and moves on when their heartbeat stops."""
from __future__ import annotations

import contextlib
import itertools
import json
import threading
from collections.abc import Generator, Iterator

from .errors import Unavailable
from .gateways import TRANSPORT_ERRORS, Gateways, Request, Response, backoff
from .results import Data, Event, describe, to_bytes

HEARTBEAT_S = 1
MISSED_HEARTBEATS = 3
RETRY_MAX_S = 2.0


class Watch(Iterator[Event]):
    """An endless iterator of events.

    Every `begin` event starts a complete listing, so the reader must then discard its state. While no gateway
    answers, the watch reports `cut_off` once, and keeps trying.
    """

    def __init__(self, gateways: Gateways, prefix: Data) -> None:
        self.prefix = prefix
        self._closed, self._reading = threading.Event(), threading.Lock()
        self._source = follow(gateways, to_bytes(prefix, "prefix"), self._closed)
        self._events = itertools.chain([next(self._source)], self._source)  # A watch that cannot begin raises here.

    def __next__(self) -> Event:
        with self._reading:
            if self._closed.is_set():
                self._source.close()
                raise StopIteration
            return next(self._events)

    def close(self) -> None:
        """Ends the iteration. Another thread that waits for an event notices this at the next heartbeat."""
        self._closed.set()
        if self._reading.acquire(blocking=False):
            self._source.close()
            self._reading.release()

    def __enter__(self) -> Watch:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return describe("Watch", self.prefix, closed=self._closed.is_set())


def follow(gateways: Gateways, prefix: bytes, closed: threading.Event) -> Generator[Event, None, None]:
    """Only the gateway that issued an event's id can resume after it. Any other one starts with `begin`."""
    last_id, last_kind, failures = None, None, 0
    while not closed.wait(backoff(failures, RETRY_MAX_S) if failures else 0):
        failures += 1
        headers = {"Last-Event-ID": last_id, "Gureum-Heartbeat": str(HEARTBEAT_S)}
        try:
            stream = gateways.send(Request("GET", "/follow", {"prefix": prefix}, headers, streams=True))
        except Unavailable as error:
            if last_kind is None:
                raise
            if last_kind != "cut_off":
                last_kind = "cut_off"
                yield Event("cut_off", message=str(error))
            continue
        with stream.connection, stream.message, contextlib.suppress(*TRANSPORT_ERRORS):
            for fields in blocks(stream):
                if closed.is_set():
                    return
                last_id = fields.get("id", last_id)
                if "data" in fields:
                    event = Event.from_json(json.loads(fields["data"]))
                    last_kind, failures = event.kind, 0 if event.kind == "ready" else failures
                    yield event


def blocks(stream: Response) -> Iterator[dict[str, str]]:
    """Yields the fields of each event or heartbeat. A block that a broken connection cuts short is dropped."""
    stream.connection.settimeout(MISSED_HEARTBEATS * int(stream.headers.get("Gureum-Heartbeat", HEARTBEAT_S)))
    fields: dict[str, str] = {}
    while (line := stream.message.readline()).endswith(b"\n"):
        if line == b"\n":
            yield fields
            fields = {}
        else:
            name, _, text = line[:-1].decode().partition(": ")
            fields[name] = text
