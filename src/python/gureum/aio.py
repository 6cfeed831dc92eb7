"""The client for asyncio. It has the methods of gureum.Client, as coroutines and asynchronous iterators.

    from gureum import aio

    async with aio.connect() as db:
        await db.put("greeting", "hello")
"""
from __future__ import annotations

import asyncio
import time
from collections.abc import Iterable

from .client import AsyncClient, Opening
from .discovery import Path, discover
from .errors import OutcomeUnknown, Unavailable
from .gateways import CONNECTIONS_MAX, Gateways
from .keys import AsyncSession
from .lock import AsyncLock
from .states import AsyncStates
from .tasks import Tasks
from .watch import AsyncWatch
from .wire import Request, Response

__all__ = ["connect", "AsyncClient", "AsyncSession", "AsyncLock", "AsyncWatch", "AsyncStates"]


class QueuedGateways(Gateways):
    """Tasks are cheap, but connections are not, so only CONNECTIONS_MAX requests run at a time."""

    def __init__(self, found: Gateways) -> None:
        super().__init__(found.runtime, found.all, found.timeout)
        self._first, self._places = found._first, asyncio.Semaphore(CONNECTIONS_MAX)
        self._failure: str | None = None  # Of the latest request, if it has found no working gateway.

    async def send(self, request: Request, timeout: float | None = None) -> Response:
        if timeout is not None:  # A lock's own requests have timeouts, and a queue must not delay its renewal.
            return await super().send(request, timeout)
        deadline = time.monotonic() + self.timeout
        async with self._places:
            if self._failure and time.monotonic() > deadline:
                raise Unavailable(f"the request was not sent, because those before it have failed: {self._failure}")
            failure = None
            try:
                return await super().send(request)
            except (Unavailable, OutcomeUnknown) as error:
                failure = str(error).removesuffix(f". {request.advice}")
                raise
            finally:
                self._failure = failure


def connect(gateways: str | Iterable[str] | None = None, *, user: str | None = None, password: str | None = None,
            ca: Path = None, client_file: Path = None, timeout: float = 10) -> Opening[AsyncClient]:
    """Works like gureum.connect(). Await it, or use it with `async with`."""
    async def work() -> AsyncClient:
        found = await discover(Tasks(), gateways, user, password, ca, client_file, timeout)
        return AsyncClient(QueuedGateways(found), {})
    return Opening(work())
