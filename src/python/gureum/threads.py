"""The Runtime of the blocking client."""
from __future__ import annotations

import os
import socket
import ssl
import threading
import time
from collections.abc import Callable

from .runtime import RECEIVE_BYTES, Work, run


class SocketStream:
    def __init__(self, connection: socket.socket) -> None:
        self._socket, self._pid = connection, os.getpid()
        self.certificate = connection.getpeercert(True) if isinstance(connection, ssl.SSLSocket) else None

    async def send(self, data: bytes, timeout: float) -> None:
        self._within(timeout).sendall(data)

    async def receive(self, timeout: float) -> bytes:
        return self._within(timeout).recv(RECEIVE_BYTES)

    def is_ours(self) -> bool:
        return self._pid == os.getpid()

    def close(self) -> None:
        self._socket.close()

    def _within(self, timeout: float) -> socket.socket:
        if timeout != self._socket.gettimeout():  # Setting it costs a system call.
            self._socket.settimeout(timeout)
        return self._socket


class ThreadSignal:
    def __init__(self, event: threading.Event | None = None) -> None:
        self._event = event or threading.Event()

    def set(self) -> None:
        self._event.set()

    def clear(self) -> None:
        self._event.clear()

    def is_set(self) -> bool:
        return self._event.is_set()

    async def wait_up_to(self, timeout: float | None) -> bool:
        return self._event.wait(timeout)


class ThreadMutex:
    def __init__(self) -> None:
        self._lock = threading.Lock()

    def locked(self) -> bool:
        return self._lock.locked()

    async def __aenter__(self) -> None:
        self._lock.acquire()

    async def __aexit__(self, *_: object) -> None:
        self._lock.release()


class ThreadSteps:
    async def take(self, begin: Callable[[], Work[None]]) -> None:
        await begin()


class Threads:
    blocks, steps, signal, mutex = True, ThreadSteps, ThreadSignal, ThreadMutex

    async def connect(self, host: str, port: int, tls: ssl.SSLContext | None, timeout: float) -> SocketStream:
        connection = socket.create_connection((host, port), timeout)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return SocketStream(tls.wrap_socket(connection, server_hostname=host) if tls else connection)

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    async def shield(self, work: Work[None]) -> None:
        await work

    def spawn(self, work: Work[None], name: str) -> ThreadSignal:
        def main() -> None:
            try:
                run(work)
            finally:
                ended.set()
        ended = ThreadSignal()
        threading.Thread(target=main, name=name, daemon=True).start()
        return ended
