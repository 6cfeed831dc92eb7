"""What the package needs from threads or from an event loop.

All logic is written once, as coroutines that wait only through a Runtime. Under asyncio, such a wait suspends the
coroutine. With threads it blocks instead, so a coroutine never suspends, and run() needs no event loop to finish it.
"""
from __future__ import annotations

import functools
import ssl
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from typing import TYPE_CHECKING, Any, Generic, Protocol, TypeVar

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec
    Arguments = ParamSpec("Arguments")

RECEIVE_BYTES = 120 << 10  # From 128 KiB on, malloc maps new memory for every call.

T = TypeVar("T")
Work = Coroutine[Any, Any, T]


class Stream(Protocol):
    """A connection. A wait that takes too long raises socket.timeout."""

    certificate: bytes | None  # The server's, with TLS.

    async def send(self, data: bytes, timeout: float) -> None: """ConnectionError means that some data is unsent."""
    async def receive(self, timeout: float) -> bytes: """Returns no bytes at the end of the stream."""
    def is_ours(self) -> bool: """Whether this process and event loop have opened the connection."""
    def close(self) -> None: ...


class Signal(Protocol):
    """An event, as `threading` and `asyncio` have it."""

    def set(self) -> None: ...
    def clear(self) -> None: ...
    def is_set(self) -> bool: ...
    async def wait_up_to(self, timeout: float | None) -> bool: """Returns whether the signal is set."""


class Mutex(Protocol):
    def locked(self) -> bool: ...
    async def __aenter__(self) -> None: ...
    async def __aexit__(self, kind: Any, error: Any, traceback: Any) -> None: ...


class Steps(Protocol):
    async def take(self, begin: Callable[[], Work[None]]) -> None:
        """Awaits one step of an iterator. If the wait is cancelled, the step goes on, and the next call awaits it."""


class Runtime(Protocol):
    blocks: bool  # A stream must then not be closed while another thread reads it.

    def steps(self) -> Steps: ...
    def signal(self) -> Signal: ...
    def mutex(self) -> Mutex: ...
    async def connect(self, host: str, port: int, tls: ssl.SSLContext | None, timeout: float) -> Stream: ...
    async def sleep(self, seconds: float) -> None: ...
    async def shield(self, work: Work[None]) -> None: """Awaits brief work that nothing can cancel."""
    def spawn(self, work: Work[None], name: str) -> Signal: """Starts work in the background. Its end is signalled."""


def run(work: Work[T]) -> T:
    """Finishes a coroutine that never suspends."""
    try:
        work.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    raise AssertionError("a blocking call has awaited an event loop")


class Facade(Generic[T]):
    """The blocking form of an object whose methods are coroutines."""

    def __init__(self, core: T) -> None:
        self._core = core

    def __repr__(self) -> str:
        return repr(self._core)


def blocking(method: Callable[Concatenate[Any, Arguments], Work[T]]) -> Callable[Concatenate[Any, Arguments], T]:
    """Turns a method of the core into one of its Facade, with the same signature and help."""
    return functools.wraps(method)(lambda self, /, *args, **kwargs: run(method(self._core, *args, **kwargs)))


def iterating(method: Callable[Concatenate[Any, Arguments], AsyncIterator[T]]
              ) -> Callable[Concatenate[Any, Arguments], Iterator[T]]:
    """The same for a method that returns an iterator."""
    def items(source: Any) -> Iterator[T]:
        try:
            while True:
                yield run(source.__anext__())
        except StopAsyncIteration:
            return
    return functools.wraps(method)(lambda self, /, *args, **kwargs: items(method(self._core, *args, **kwargs)))
