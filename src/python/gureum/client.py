"""The client's requests for many keys, and its locks."""
from __future__ import annotations

import functools
import json
from collections.abc import AsyncIterator, Callable, Coroutine, Generator, Iterable, Mapping
from typing import TYPE_CHECKING, Any, Union

from .errors import Invalid
from .keys import AsyncKeys, AsyncSession, Condition, Unset, condition_headers, key_bytes, whole_seconds
from .listings import Listing, list_consistent
from .lock import AsyncLock
from .results import Committed, Data, Result, State, Written, describe, from_json, is_data, to_json
from .runtime import Facade, T, Work
from .states import AsyncStates
from .transactions import TTL, Commit, Transaction, Update, Values, check_ttls, key_list
from .watch import AsyncWatch
from .wire import Request

HeldLock = Union[AsyncLock, Facade[AsyncLock], None]


class Opening(Coroutine[Any, Any, T]):
    """A coroutine that also serves `async with`, which then enters its result."""

    def __init__(self, work: Work[T]) -> None:
        self._work: Work[Any] = work

    def send(self, value: Any) -> Any:
        return self._work.send(value)

    def throw(self, *error: Any) -> Any:
        return self._work.throw(*error)

    def close(self) -> None:
        self._work.close()

    def __await__(self) -> Generator[Any, None, T]:
        return self._work.__await__()

    async def __aenter__(self) -> T:
        self._result = await self._work
        entered: T = await self._result.__aenter__()
        return entered

    async def __aexit__(self, *details: Any) -> None:
        await self._result.__aexit__(*details)

    if not TYPE_CHECKING:  # A type checker should go on reporting unknown attributes.
        def __getattr__(self, name: str) -> object:
            raise AttributeError(f"await connect() and lock(), or use `async with`, before you use .{name}")


class AsyncClient(AsyncKeys):
    """A cluster, as gureum.aio.connect() returns it. The tasks of one event loop may share a client."""

    def session(self, token: str | None = None) -> AsyncSession:
        """Begins a session, or continues the one of that token."""
        return AsyncSession(self._gateways, self._options, token or "new")

    async def get_many(self, keys: Iterable[Data]) -> list[Result]:
        """Reads up to 65,536 keys in one request, but not at one instant. Returns what get() would, in their order."""
        if refused := sorted(name for name, value in self._options.items() if value and name != "w"):
            raise Invalid(f"get_many() reads with the gateway's quorum, so it cannot follow {refused[0]}=; use "
                          "txn(reads=...) for a strict read of many keys")
        if not (names := key_list(keys)):
            return []
        body = json.dumps([to_json(key_bytes(key), "key") for key in names], ensure_ascii=False).encode()
        entries = (await self._gateways.send(Request("POST", "/kv", body=body))).json["keys"]
        return [await self._result(key, entry) for key, entry in zip(names, entries)]

    async def renew(self, key: Data, ttl: float, *, if_version: Condition = Unset.ANY) -> Written | None:
        """Resets the key's TTL, which makes a new version. Returns None if the key no longer exists."""
        self._refuse_via("renewal")
        response = await self._gateways.send(Request(
            "PUT", "/renew", {"ttl": whole_seconds(ttl)}, condition_headers(if_version),
            json.dumps([to_json(key, "key")]).encode(), writes=True, advice="The TTL may have been reset."))
        return Written(key, response.version) if response.code == 200 else None

    def keys(self, prefix: Data = "", *, sort: bool = False, after: Data | None = None, first: Data | None = None,
             last: Data | None = None, reverse: bool = False, separator: Data | None = None,
             limit: int | None = None) -> AsyncIterator[Data]:
        """Yields the keys with this prefix. Raises IncompleteScan at the end if some may be missing.

        The keys come in no order, unless a keyword argument is given. They then come in byte order, or its reverse.
        `first` and `last` are the smallest and the largest key in either direction, and the listing begins behind
        `after`. With `separator`, one name that ends with the separator stands for each subtree.
        """
        async def name(entry: dict[str, Any]) -> Data:
            return from_json(entry["key"])
        self._refuse_via("scan")
        return Listing(self._gateways, name, False, prefix, sort, reverse, limit, after=after, first=first, last=last,
                       separator=separator)

    def scan(self, prefix: Data = "", *, sort: bool = False, after: Data | None = None, first: Data | None = None,
             last: Data | None = None, reverse: bool = False, separator: Data | None = None,
             limit: int | None = None) -> AsyncIterator[Result]:
        """Like keys(), but yields what get() would return for each key. A subtree's result has `level` and no value."""
        async def result(entry: dict[str, Any]) -> Result | None:
            found = await self._result(from_json(entry["key"]), entry)
            return found if found or found.level else None
        self._refuse_via("scan")
        return Listing(self._gateways, result, True, prefix, sort, reverse, limit, after=after, first=first, last=last,
                       separator=separator)

    async def snapshot(self, prefix: Data = "") -> State:
        """Returns a dict of all keys with this prefix and their values, as they were at one instant."""
        self._refuse_via("snapshot")
        return (await list_consistent(self._gateways, prefix))[0]

    def states(self, prefix: Data = "") -> AsyncStates:
        """Returns an iterator that yields a snapshot of the prefix now, and another one after every change.

        While no snapshot can be taken, it yields what its watch has seen, with `consistent` false and a `reason`.
        """
        self._refuse_via("watch")
        return AsyncStates(self._gateways, prefix)

    def watch(self, prefix: Data = "") -> AsyncWatch:
        """Returns an iterator over the keys with this prefix, and then over their changes."""
        self._refuse_via("watch")
        return AsyncWatch(self._gateways, prefix)

    async def txn(self, *, reads: Iterable[Data] = (), writes: Values | None = None, if_values: Values | None = None,
                  if_versions: Values | None = None, ttls: Mapping[Any, TTL] | None = None,
                  lock: HeldLock = None) -> Committed:
        """Checks, reads and writes keys at one instant. None stands for an absent key, so writing None deletes.

        With `lock`, it commits only while that grant holds, and otherwise raises LockLost.
        """
        check_ttls(ttls or {}, writes or {})
        return await self._commit_under(lock)(
            Transaction(key_list(reads), writes or {}, if_versions or {}, if_values or {}, ttls or {}))

    async def update(self, keys: Iterable[Data], function: Callable[..., Values | None], *,
                     ttls: Mapping[Any, TTL] | None = None, receipts: Data = "receipts/", id: str | int | None = None,
                     timeout: float = 60, lock: HeldLock = None) -> Values | None:
        """Reads the keys, calls `function` with their results, and commits the writes that it returns exactly once.

        After a conflict or a failure, the keys are read again, so `function` may run several times. Returns the writes
        that have committed, or None if an earlier call with the same `id` has committed within the last day.
        Raises Invalid if that call had other `keys`. `lock` is as in txn().
        The keys that were read keep their TTLs, unless `ttls` gives them other ones, or None.
        """
        update = Update(self._gateways.runtime, self._commit, self._commit_under(lock), receipts, id, timeout)
        return await update.run(key_list(keys), function, ttls or {})

    def lock(self, name: Data, *, ttl: float = 10, wait: float | None = None, hold: float = 0,
             expires: float | None = None) -> Opening[AsyncLock]:
        """Waits for the lock and takes it. The times are seconds, and mean the same as for `kvcli lock`.

        Use it with `async with`, or await it and keep the result, because a dropped lock is not renewed.
        """
        return Opening(self._contender(name, ttl, wait, hold, expires)._acquire(self._gateways.runtime.signal()))

    async def close(self) -> None:
        """Closes the idle connections. A later request opens a new one."""
        self._gateways.close()

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def __repr__(self) -> str:
        return describe("Client", *(gateway.url for gateway in self._gateways.all), **self._options)

    def _contender(self, name: Data, ttl: float, wait: float | None, hold: float, expires: float | None) -> AsyncLock:
        return AsyncLock(self._gateways, self._options.get("via"), name, ttl, wait, hold, expires)

    async def _commit(self, transaction: Transaction) -> Committed:
        return await transaction.commit(self._gateways, self._options.get("via"))

    def _commit_under(self, lock: HeldLock) -> Commit:
        if lock is None:
            return self._commit
        grant = lock._core if isinstance(lock, Facade) else lock
        if not isinstance(grant, AsyncLock):
            raise TypeError(f"lock= takes a held lock from lock(), awaited under asyncio, not {type(lock).__name__}")
        if not isinstance(grant._runtime, type(self._gateways.runtime)):
            raise TypeError("lock= takes a lock of the same kind of client, either blocking or asyncio")
        return functools.partial(grant._commit, self._commit)

    def _refuse_via(self, what: str) -> None:
        """Ignoring the option would falsify an experiment with a network partition."""
        if "via" in self._options:
            raise Invalid(f"a {what} cannot go through a chosen node; use a client without via")

    async def _result(self, key: Data, entry: dict[str, Any]) -> Result:
        """An entry lacks siblings and the cause of a failure, and reformats collections, so those are read again."""
        if entry.get("status") == "not_found":
            return Result(key, unproven=entry.get("proven") is False)
        if "level" in entry or (is_data(entry.get("value")) and entry.pop("type", None) != "causal"):
            return Result.from_json(entry, key)
        return await self.get(key)
