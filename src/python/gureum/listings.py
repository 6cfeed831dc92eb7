"""Listings of a prefix: page by page, or at one instant."""
from __future__ import annotations

import collections
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any, TypeVar

from .errors import IncompleteScan, Invalid
from .gateways import Gateways
from .keys import key_bytes
from .results import Data, Result, State, from_json
from .wire import Request

PAGE_KEYS = 1000

Item = TypeVar("Item")


class Listing(AsyncIterator[Item]):
    """Asks for a page only when the previous one is used up. An entry for which `convert` returns None is left out.

    It is no generator, because that would seem complete once the wait for one item had been cancelled.
    """

    def __init__(self, gateways: Gateways, convert: Callable[[dict[str, Any]], Awaitable[Item | None]], values: bool,
                 prefix: Data, sort: bool, reverse: bool, limit: int | None, **bounds: Data | None) -> None:
        if limit is not None and (type(limit) is not int or limit < 0):
            raise Invalid(f"the limit must be a whole number that is not negative, not {limit!r}")
        query: dict[str, object] = {name: key_bytes(key, f"value of {name}=") for name, key in bounds.items()
                                    if key is not None}
        if query or sort or reverse or limit is not None:
            query.update(sort=True, reverse=bool(reverse))
        self._request = Request("GET", "/kv", {"prefix": key_bytes(prefix, "prefix"), "values": values, **query},
                                listing="sorted" if query else None)
        self._gateways, self._convert, self._prefix, self._left = gateways, convert, prefix, limit
        self._entries: collections.deque[dict[str, Any]] = collections.deque()
        self._steps, self._has_more, self._is_complete = gateways.runtime.steps(), True, True

    async def __anext__(self) -> Item:
        while self._left != 0 and (self._entries or self._has_more):
            if not self._entries:
                await self._steps.take(self._fetch)
                continue
            item = await self._convert(self._entries[0])
            self._entries.popleft()
            if item is not None:
                self._left = self._left and self._left - 1
                return item
        if not self._is_complete:
            raise IncompleteScan(f"too few replicas answered to list every key that begins with {self._prefix!r}")
        raise StopAsyncIteration

    async def _fetch(self) -> None:
        query = self._request.query
        query["limit"] = min(PAGE_KEYS, self._left or PAGE_KEYS)
        page = (await self._gateways.send(self._request)).json
        self._entries.extend(page["keys"])
        self._is_complete &= page["complete"]
        cursors = {name: from_json(page[name]) for name in ("after", "cursor") if name in page}
        query.update(cursors)
        self._has_more = bool(cursors)


async def list_consistent(gateways: Gateways, prefix: Data, watcher: bool = False) -> tuple[State, int]:
    """Returns the state, and how many keys a watcher's listing has taken for renewed."""
    query = {"prefix": key_bytes(prefix, "prefix"), "consistent": True, "watcher": watcher}
    answer = (await gateways.send(Request("GET", "/kv", query, listing="consistent"))).json
    return State.of(map(Result.from_json, answer["keys"])), answer["renewed"] if watcher else 0
