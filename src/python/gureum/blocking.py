"""The blocking client. Each class only runs the coroutines of its counterpart, on the Runtime of threads.py."""
from __future__ import annotations

import copy
import threading
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any, TypeVar

from .client import AsyncClient
from .discovery import Path, discover
from .keys import AsyncKeys, AsyncSession, explain_session
from .lock import AsyncLock
from .results import Data, Event, State
from .runtime import Facade, T, blocking, iterating, run
from .threads import Threads, ThreadSignal

Self = TypeVar("Self", bound=Facade[Any])


class Lock(Facade[AsyncLock]):
    """One grant of a lock. A thread renews its lease until release(), or until the end of `with`."""

    def __init__(self, core: AsyncLock) -> None:
        super().__init__(core)
        self.name, self.token = core.name, core.token

    @property
    def lost(self) -> bool:
        """Whether another holder may have begun. Once true, it stays true."""
        return self._core.lost

    def __enter__(self) -> Lock:
        run(self._core.__aenter__())
        return self

    release, __exit__ = blocking(AsyncLock.release), blocking(AsyncLock.__aexit__)


class Feed(Facade[Any], Iterator[T]):
    def __init__(self, core: Any) -> None:
        super().__init__(run(core.__aenter__()))  # A watch that cannot begin raises here.
        self.prefix: Data = core.prefix

    def __next__(self) -> T:
        try:
            item: T = run(self._core.__anext__())
        except StopAsyncIteration:
            raise StopIteration from None
        return item

    def close(self) -> None:
        """Ends the iteration, also in another thread that waits for it."""
        run(self._core.close())

    def __enter__(self: Self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Watch(Feed[Event]):
    """An endless iterator of events. Every `begin` starts a complete listing, so the reader then discards its state."""


class States(Feed[State]):
    """An endless iterator: the state of a prefix, and then a new state whenever a key or value has changed."""


class Keys(Facade[Any]):
    """The requests that a client and a session have in common."""

    def using(self: Self, *, r: int | None = None, w: int | None = None, strict: bool | None = None,
              local_quorum: bool | None = None, via: str | None = None) -> Self:
        """Returns a view whose requests have these quorums, or go through the node `via`."""
        view = copy.copy(self)
        view._core = self._core.using(r=r, w=w, strict=strict, local_quorum=local_quorum, via=via)
        return view

    get, put, delete = blocking(AsyncKeys.get), blocking(AsyncKeys.put), blocking(AsyncKeys.delete)
    causal_put, causal_delete = blocking(AsyncKeys.causal_put), blocking(AsyncKeys.causal_delete)
    counter_add, counter_get = blocking(AsyncKeys.counter_add), blocking(AsyncKeys.counter_get)
    set_add, set_remove = blocking(AsyncKeys.set_add), blocking(AsyncKeys.set_remove)
    counter_delete, set_delete = blocking(AsyncKeys.counter_delete), blocking(AsyncKeys.set_delete)
    set_members, incr, where = blocking(AsyncKeys.set_members), blocking(AsyncKeys.incr), blocking(AsyncKeys.where)


class Session(Keys):
    """Never reads an older version of a key than it has read or written. Threads that share it take turns."""

    _core: AsyncSession

    @property
    def token(self) -> str:
        """With this token, Client.session() continues the session in another process."""
        return self._core.token

    if not TYPE_CHECKING:  # A type checker should go on reporting unknown attributes.
        __getattr__ = explain_session


class Client(Keys):
    """A cluster, as connect() returns it. Threads may share a client."""

    _core: AsyncClient

    renew, get_many = blocking(AsyncClient.renew), blocking(AsyncClient.get_many)
    keys, scan, snapshot = iterating(AsyncClient.keys), iterating(AsyncClient.scan), blocking(AsyncClient.snapshot)
    txn, update = blocking(AsyncClient.txn), blocking(AsyncClient.update)
    close, __exit__ = blocking(AsyncClient.close), blocking(AsyncClient.__aexit__)

    def session(self, token: str | None = None) -> Session:
        """Begins a session, or continues the one of that token."""
        return Session(self._core.session(token))

    def watch(self, prefix: Data = "") -> Watch:
        """Returns an iterator over the keys with this prefix, and then over their changes."""
        return Watch(self._core.watch(prefix))

    def states(self, prefix: Data = "") -> States:
        """Returns an iterator that yields a snapshot of the prefix now, and another one after every change."""
        return States(self._core.states(prefix))

    def lock(self, name: Data, *, ttl: float = 10, wait: float | None = None, hold: float = 0,
             expires: float | None = None, cancel: threading.Event | None = None) -> Lock:
        """Waits for the lock and takes it. The times are seconds, and mean the same as for `kvcli lock`.

        Another thread can end the wait by setting `cancel`. Keep the result, because a dropped Lock is not renewed.
        """
        return Lock(run(self._core._contender(name, ttl, wait, hold, expires)._acquire(ThreadSignal(cancel))))

    def __enter__(self) -> Client:
        return self


def connect(gateways: str | Iterable[str] | None = None, *, user: str | None = None, password: str | None = None,
            ca: Path = None, client_file: Path = None, timeout: float = 10) -> Client:
    """Returns a client, once a gateway has answered.

    `client_file`, or KV_CLIENT_FILE, names a file from `gureum grant`, which supplies all that is not given otherwise.
    `gateways` is a list of addresses, or one text with commas. Without these two arguments, the variables that
    `gureum env` prints apply, and the default is the cluster of `scripts/cluster.sh up`. `ca` is the file of the
    cluster's certificate authority. A request looks for a gateway for `timeout` seconds, and a write then waits as long
    for its answer.
    """
    return Client(AsyncClient(run(discover(Threads(), gateways, user, password, ca, client_file, timeout)), {}))
