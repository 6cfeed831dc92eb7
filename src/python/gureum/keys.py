"""Requests for one key, with or without a session."""
from __future__ import annotations

import copy
import enum
import json
import math
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, TypeVar, Union

from .errors import Invalid
from .gateways import Gateways
from .results import (Data, Members, Placement, Result, Total, Written, describe, from_json, seconds, to_bytes, to_json,
                      value_from_json)
from .runtime import Mutex
from .wire import SETTLE, Request, Response

KEY_MAX_BYTES = 4096

UNSETTLED = "The write may have been applied, or may still be, and a mergeable key cannot be fenced. "
SETTLE_CAUSAL = UNSETTLED + "If you write again, expect both values as siblings."
SETTLE_COUNTER = UNSETTLED + "If you add again, the amount may count twice; update() changes a plain key exactly once."
SETTLE_SET = UNSETTLED + "You can repeat the write, although it may then undo another client's later change."
SETTLE_INCREMENT = ("The amount may have been added, or may still be. If you add it again, it may count twice; "
                    "update() changes a key exactly once.")

Self = TypeVar("Self", bound="AsyncKeys")


class Unset(enum.Enum):
    """Stands for no condition or context. None cannot, because that is what the read of an absent key returns."""

    ANY = enum.auto()


Condition = Union[str, None, Unset]


def key_bytes(key: Data, what: str = "key") -> bytes:
    raw = to_bytes(key, what)
    if len(raw) > KEY_MAX_BYTES:  # The gateway would refuse a much longer URL without naming the cause.
        raise Invalid(f"the {what} has {len(raw)} bytes, but the limit is {KEY_MAX_BYTES}")
    return raw


def whole_seconds(ttl: float) -> int:
    if isinstance(ttl, bool) or not isinstance(ttl, (int, float)) or not 0 < ttl < math.inf:
        raise Invalid(f"a TTL must be a positive number of seconds, not {ttl!r}")
    return math.ceil(ttl)


def condition_headers(if_version: Condition, if_absent: bool = False) -> dict[str, str | None]:
    if if_absent and if_version is not Unset.ANY:
        raise Invalid("give either if_version or if_absent")
    if if_absent or if_version is None:
        return {"If-None-Match": "*"}
    if isinstance(if_version, Unset):
        return {}
    if not isinstance(if_version, str) or not re.fullmatch(r"\*|[0-9a-f]{16}-[0-9a-f]{16}", if_version):
        raise Invalid(f"if_version takes the .version of a result, not {if_version!r:.80}")
    return {"If-Match": "*" if if_version == "*" else f'"{if_version}"'}


class AsyncKeys:
    """The requests that a client and a session have in common."""

    def __init__(self, gateways: Gateways, options: Mapping[str, object]) -> None:
        self._gateways, self._options = gateways, options

    def using(self: Self, *, r: int | None = None, w: int | None = None, strict: bool | None = None,
              local_quorum: bool | None = None, via: str | None = None) -> Self:
        """Returns a view whose requests have these quorums, or go through the node `via`."""
        view = copy.copy(self)
        view._options = self._with({"r": r, "w": w, "strict": strict, "local_quorum": local_quorum, "via": via})
        return view

    async def get(self, key: Data, *, r: int | None = None, strict: bool | None = None,
                  via: str | None = None) -> Result:
        """Reads a key of any type. An absent key gives a false result, and unreachable replicas raise Unavailable."""
        response = await self._request("GET", "/kv/", key, r=r, strict=strict, via=via)
        if response.code == 404:
            return Result(key, unproven=is_unproven(response))
        siblings = (response.body,) if response.code == 200 else tuple(
            value_from_json(sibling["value"]) for sibling in response.json["siblings"])
        return Result(key, siblings, response.version, seconds(response.headers.get("gureum-ttl-ms")),
                      response.headers.get("gureum-context"), collection=response.headers.get("gureum-collection"))

    async def put(self, key: Data, value: Data, *, ttl: float | None = None, if_version: Condition = Unset.ANY,
                  if_absent: bool = False, w: int | None = None, strict: bool | None = None,
                  via: str | None = None) -> Written:
        """Writes a plain key. `if_version` takes the version of a result, None for "absent", or "*" for "present"."""
        return written(key, await self._request(
            "PUT", "/kv/", key, to_bytes(value, "value"), condition_headers(if_version, if_absent),
            ttl=None if ttl is None else whole_seconds(ttl), w=w, strict=strict, via=via))

    async def delete(self, key: Data, *, if_version: Condition = Unset.ANY, w: int | None = None,
                     strict: bool | None = None, via: str | None = None) -> Written:
        """Deletes a plain key. A key that is already absent is no error."""
        return written(key, await self._request("DELETE", "/kv/", key, b"", condition_headers(if_version),
                                                w=w, strict=strict, via=via))

    async def incr(self, key: Data, amount: int = 1, *, ttl: float | None = None) -> int:
        """Adds to a plain key's number atomically, and returns the sum. An absent key counts as 0, and gets `ttl`."""
        if type(amount) is not int:
            raise TypeError(f"an amount must be an int, not {type(amount).__name__}")
        query = {"key": key_bytes(key), "ttl": None if ttl is None else whole_seconds(ttl),
                 "via": self._options.get("via")}
        request = Request("PATCH", "/kv/", query, {}, b'{"add":%d}' % amount, True, SETTLE_INCREMENT)
        return int((await self._send(request)).json["value"])

    async def causal_put(self, key: Data, value: Data, context: str | None = None) -> Written:
        """Replaces the siblings that the read with this context has seen. Concurrent writes stay as siblings."""
        return written(key, await self._request("PUT", "/kv/", key, to_bytes(value, "value"),
                                                {"Gureum-Context": context or None}, SETTLE_CAUSAL, causal=1))

    async def causal_delete(self, key: Data, context: Condition = Unset.ANY) -> None:
        """Deletes the siblings of that context, so none for None. By default, it deletes those of a read quorum."""
        if context:
            await self._request("DELETE", "/kv/", key, b"",
                                {} if context is Unset.ANY else {"Gureum-Context": context}, SETTLE_SET, causal=1)

    async def counter_add(self, key: Data, amount: int = 1) -> int:
        """Returns the new total, which may lack concurrent additions."""
        body = json.dumps({"add": amount}).encode()
        return int((await self._request("PATCH", "/counter/", key, body, advice=SETTLE_COUNTER)).json["value"])

    async def counter_get(self, key: Data) -> Total:
        """Returns the total, as an int."""
        response = await self._request("GET", "/counter/", key)
        total = Total(response.json.get("value", 0))
        total.unproven = is_unproven(response)
        return total

    async def counter_delete(self, key: Data) -> None:
        """Deletes the additions that a read quorum holds. Concurrent additions survive."""
        await self._request("DELETE", "/counter/", key, b"", advice=SETTLE_SET)

    async def set_add(self, key: Data, *members: Data) -> int:
        """Returns the number of members that were new."""
        return await self._change_set(key, "add", members, "added")

    async def set_remove(self, key: Data, *members: Data) -> int:
        """Returns the number of members that were removed. A concurrent addition wins."""
        return await self._change_set(key, "remove", members, "removed")

    async def set_members(self, key: Data) -> Members:
        """Returns the members, as a set."""
        response = await self._request("GET", "/set/", key)
        members = Members(from_json(member) for member in response.json.get("members", []))
        members.unproven = is_unproven(response)
        return members

    async def set_delete(self, key: Data) -> None:
        """Removes the members that a read quorum holds. Concurrent additions survive."""
        await self._request("DELETE", "/set/", key, b"", advice=SETTLE_SET)

    async def where(self, key: Data) -> Placement:
        """Names the key's replicas and fallback nodes."""
        place = (await self._gateways.send(Request("GET", "/where/", {"key": key_bytes(key)}))).json
        return Placement(key, place["partition"], place["homes"], place["fallbacks"])

    async def _change_set(self, key: Data, action: str, members: Iterable[Data], count: str) -> int:
        items = [to_json(member, "member") for member in members]
        body = json.dumps({action: items}, ensure_ascii=False).encode()
        return int((await self._request("PATCH", "/set/", key, body, advice=SETTLE_SET)).json[count]) if items else 0

    def _with(self, options: Mapping[str, object]) -> dict[str, object]:
        return {**self._options, **{name: value for name, value in options.items() if value is not None}}

    async def _request(self, method: str, path: str, key: Data, body: bytes | None = None,
                       headers: dict[str, str | None] | None = None, advice: str = SETTLE,
                       **options: object) -> Response:
        # The key is in the query, because a proxy may rewrite `..` or `//` in a path.
        return await self._send(Request(method, path, {"key": key_bytes(key), **self._with(options)}, headers or {},
                                        body, method != "GET", advice))

    async def _send(self, request: Request) -> Response:
        return await self._gateways.send(request)


def is_unproven(response: Response) -> bool:
    return response.code == 404 and not response.json.get("proven")


def written(key: Data, response: Response) -> Written:
    return Written(key, response.version, "gureum-unordered" in response.headers)


def explain_session(session: object, name: str) -> object:
    if name not in "txn update get_many lock renew scan keys snapshot watch states".split():
        return object.__getattribute__(session, name)
    raise AttributeError("transactions, locks, renewals, watches and reads of many keys take no session; "
                         f"call {name}() on the client instead")


@dataclass
class Token:
    """The state of a session, which its views share."""

    text: str
    turn: Mutex


class AsyncSession(AsyncKeys):
    """Never reads an older version of a key than it has read or written, whatever the quorums are.

    Threads or tasks may share a session, but take turns, because two tokens cannot be combined.
    """

    def __init__(self, gateways: Gateways, options: Mapping[str, object], token: str) -> None:
        super().__init__(gateways, options)
        self._token = Token(token, gateways.runtime.mutex())

    @property
    def token(self) -> str:
        """With this token, Client.session() continues the session in another process."""
        return self._token.text

    async def _send(self, request: Request) -> Response:
        async with self._token.turn:
            request.headers["Gureum-Session"] = self._token.text
            response = await super()._send(request)
            self._token.text = response.headers.get("gureum-session", self._token.text)
            return response

    def __repr__(self) -> str:
        return describe("Session", token=self.token, **self._options)

    if not TYPE_CHECKING:  # A type checker should go on reporting unknown attributes.
        __getattr__ = explain_session
