"""Listings of a prefix: page by page, or at one instant."""
from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, TypeVar

from .errors import IncompleteScan, Invalid
from .gateways import Gateways, Request
from .keys import key_bytes
from .results import Data, Result, State, from_json

PAGE_KEYS = 1000

Item = TypeVar("Item")


@dataclass(frozen=True)
class Range:
    """The arguments of Client.keys() and Client.scan()."""

    prefix: Data
    sort: bool
    after: Data | None
    first: Data | None
    last: Data | None
    reverse: bool
    separator: Data | None
    limit: int | None

    def query(self) -> dict[str, object]:
        if self.limit is not None and (type(self.limit) is not int or self.limit < 0):
            raise Invalid(f"the limit must be a whole number that is not negative, not {self.limit!r}")
        keys = {"after": self.after, "first": self.first, "last": self.last, "separator": self.separator}
        query: dict[str, object] = {name: key_bytes(key, f"value of {name}=") for name, key in keys.items()
                                    if key is not None}
        if query or self.sort or self.reverse or self.limit is not None:
            query.update(sort=True, reverse=bool(self.reverse))
        return {"prefix": key_bytes(self.prefix, "prefix"), **query}


def list_range(gateways: Gateways, wanted: Range, values: bool,
               convert: Callable[[dict[str, Any]], Item | None]) -> Iterator[Item]:
    """Asks for a page only when the previous one is used up. An entry for which `convert` returns None is left out."""
    query = wanted.query()
    query["values"] = values
    is_sorted = "sort" in query
    count, complete = 0, True
    while count != wanted.limit:
        query["limit"] = PAGE_KEYS if wanted.limit is None else min(PAGE_KEYS, wanted.limit - count)
        page = gateways.send(Request("GET", "/kv", query, listing="sorted" if is_sorted else None)).json
        complete &= page["complete"]
        for item in map(convert, page["keys"]):
            if item is not None:
                count += 1
                yield item
        if "after" in page:
            query["after"] = from_json(page["after"])
        elif "cursor" in page:
            query["cursor"] = page["cursor"]
        else:
            break
    if not complete:
        raise IncompleteScan(f"too few replicas answered to list every key that begins with {wanted.prefix!r}")


def list_consistent(gateways: Gateways, prefix: Data, watcher: bool = False) -> tuple[State, int]:
    """Returns the state, and how many keys a watcher's listing has taken for renewed."""
    query = {"prefix": key_bytes(prefix, "prefix"), "consistent": True, "watcher": watcher}
    answer = gateways.send(Request("GET", "/kv", query, listing="consistent")).json
    return State.of(map(Result.from_json, answer["keys"])), answer["renewed"] if watcher else 0
