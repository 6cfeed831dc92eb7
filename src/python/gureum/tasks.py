"""The Runtime of the asyncio client.

It avoids asyncio.wait_for(), which before Python 3.12 can swallow a cancellation.
"""
from __future__ import annotations

import asyncio
import collections
import os
import socket
import ssl
from collections.abc import Callable
from typing import Any

from .runtime import RECEIVE_BYTES, Work

UNREAD_PARTS_MAX = 4

_running: set[asyncio.Task[None]] = set()  # The event loop has only weak references to its tasks.


class TaskSignal:
    """Only one task waits at a time."""

    def __init__(self) -> None:
        self._is_set = False
        self._waiter: asyncio.Future[None] | None = None

    def set(self) -> None:
        self._is_set = True
        self._wake()

    def clear(self) -> None:
        self._is_set = False

    def is_set(self) -> bool:
        return self._is_set

    async def wait_up_to(self, timeout: float | None) -> bool:
        if not self._is_set:
            loop = asyncio.get_running_loop()
            self._waiter = loop.create_future()
            timer = None if timeout is None else loop.call_later(timeout, self._wake)
            try:
                await self._waiter
            finally:
                if timer:
                    timer.cancel()
        return self._is_set

    def _wake(self) -> None:
        if self._waiter and not self._waiter.done():
            self._waiter.set_result(None)


class TransportStream(asyncio.BufferedProtocol):
    def __init__(self) -> None:
        self.certificate: bytes | None = None
        self._loop, self._pid = asyncio.get_running_loop(), os.getpid()
        self._transport: Any = None
        self._buffer = memoryview(bytearray(RECEIVE_BYTES))
        self._parts: collections.deque[bytes] = collections.deque()
        self._readable, self._has_ended = TaskSignal(), False

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        tls = transport.get_extra_info("ssl_object")
        self._transport, self.certificate = transport, tls and tls.getpeercert(True)

    def get_buffer(self, hint: int) -> memoryview:
        return self._buffer

    def buffer_updated(self, length: int) -> None:
        self._parts.append(bytes(self._buffer[:length]))
        self._readable.set()
        if len(self._parts) == UNREAD_PARTS_MAX:  # A watch that nobody reads must not fill the memory.
            self._transport.pause_reading()

    def connection_lost(self, error: Exception | None) -> None:
        self._has_ended = True
        self._readable.set()

    async def send(self, data: bytes, timeout: float) -> None:
        """The transport sends in the background, so the timeout of the answer covers the sending too."""
        if self._has_ended:
            raise ConnectionResetError("the connection was closed")
        self._transport.write(data)

    async def receive(self, timeout: float) -> bytes:
        if not self._parts and not self._has_ended:
            self._readable.clear()
            self._transport.resume_reading()
            if not await self._readable.wait_up_to(timeout):
                raise socket.timeout
        return self._parts.popleft() if self._parts else b""

    def is_ours(self) -> bool:
        return self._loop is asyncio.get_running_loop() and self._pid == os.getpid()

    def close(self) -> None:
        """A forked child shares its parent's selector, so it must not unregister the socket."""
        if self._transport and not self._loop.is_closed() and self._pid == os.getpid():
            self._transport.abort()


class TaskSteps:
    _step: asyncio.Task[None] | None = None

    async def take(self, begin: Callable[[], Work[None]]) -> None:
        if not self._step or self._step.done():
            self._step = keep(asyncio.create_task(begin(), name="gureum step"))
            # A failure that nobody awaits is no news, because the next step repeats the work.
            self._step.add_done_callback(lambda step: step.cancelled() or step.exception())
        await asyncio.wait([self._step])
        self._step.result()


class Cleanup(asyncio.Task[None]):
    """asyncio.run() cancels all remaining tasks at its end, but then still awaits them."""

    def cancel(self, msg: Any = None) -> bool:
        return False


class Tasks:
    blocks, steps, signal, mutex = False, TaskSteps, TaskSignal, asyncio.Lock

    async def connect(self, host: str, port: int, tls: ssl.SSLContext | None, timeout: float) -> TransportStream:
        loop, stream = asyncio.get_running_loop(), TransportStream()
        opening = loop.create_task(loop.create_connection(lambda: stream, host, port, ssl=tls))
        try:
            await asyncio.wait([opening], timeout=timeout)
            if not opening.done():
                raise socket.timeout
            return opening.result()[1]
        except BaseException:
            opening.cancel()
            stream.close()
            raise

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def shield(self, work: Work[None]) -> None:
        await asyncio.shield(keep(Cleanup(work, name="gureum cleanup")))

    def spawn(self, work: Work[None], name: str) -> TaskSignal:
        ended = TaskSignal()
        keep(asyncio.create_task(work, name=name)).add_done_callback(lambda _: ended.set())
        return ended


def keep(task: asyncio.Task[None]) -> asyncio.Task[None]:
    _running.add(task)
    task.add_done_callback(_running.discard)
    return task
