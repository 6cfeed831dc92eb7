"""Requests for one key, with or without a session."""
from __future__ import annotations

import copy
import dataclasses
import enum
import json
import math
import re
import threading
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, TypeVar, Union

from .errors import Invalid
from .gateways import Gateways, Request, Response
from .results import (Data, Members, Placement, Result, Total, Written, describe, from_json, seconds, to_bytes, to_json,
                      value_from_json)

KEY_MAX_BYTES = 4096

UNSETTLED = "The write may have been applied, or may still be, and a mergeable key cannot be fenced. "
SETTLE_CAUSAL = UNSETTLED + "If you write again, expect both values as siblings."
SETTLE_COUNTER = UNSETTLED + "If you add again, the amount may count twice; update() changes a plain key exactly once."
SETTLE_SET = UNSETTLED + "You can repeat the write, although it may then undo another client's later change."

Self = TypeVar("Self", bound="Keys")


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


def condition_headers(if_version: Condition, if_absent: bool = False) -> dict[str, str]:
    if if_absent and if_version is not Unset.ANY:
        raise Invalid("give either if_version or if_absent")
    if if_absent or if_version is None:
        return {"If-None-Match": "*"}
    if isinstance(if_version, Unset):
        return {}
    if not isinstance(if_version, str) or not re.fullmatch(r"\*|[0-9a-f]{16}-[0-9a-f]{16}", if_version):
        raise Invalid(f"if_version takes the .version of a result, not {if_version!r:.80}")
    return {"If-Match": "*" if if_version == "*" else f'"{if_version}"'}


class Keys:
    """The requests that a client and a session have in common."""

    def __init__(self, gateways: Gateways, options: Mapping[str, object]) -> None:
        self._gateways, self._options = gateways, options

    def using(self: Self, *, r: int | None = None, w: int | None = None, strict: bool | None = None,
              local_quorum: bool | None = None, via: str | None = None) -> Self:
        """Returns a view whose requests have these quorums, or go through the node `via`."""
        view = copy.copy(self)
        view._options = self._with({"r": r, "w": w, "strict": strict, "local_quorum": local_quorum, "via": via})
        return view

    def get(self, key: Data, *, r: int | None = None, strict: bool | None = None, via: str | None = None) -> Result:
        """Reads a key of any type. An absent key gives a false result, and unreachable replicas raise Unavailable."""
        response = self._request("GET", "/kv/", key, r=r, strict=strict, via=via)
        if response.code == 404:
            return Result(key, unproven=is_unproven(response))
        siblings = (response.body,) if response.code == 200 else tuple(
            value_from_json(sibling["value"]) for sibling in response.json["siblings"])
        return Result(key, siblings, response.version, seconds(response.headers["Gureum-TTL-Ms"]),
                      response.headers["Gureum-Context"], collection=response.headers["Gureum-Collection"])

    def put(self, key: Data, value: Data, *, ttl: float | None = None, if_version: Condition = Unset.ANY,
            if_absent: bool = False, w: int | None = None, strict: bool | None = None,
            via: str | None = None) -> Written:
        """Writes a plain key. `if_version` takes the version of a result, None for "absent", or "*" for "present"."""
        return written(key, self._request(
            "PUT", "/kv/", key, to_bytes(value, "value"), condition_headers(if_version, if_absent),
            ttl=None if ttl is None else whole_seconds(ttl), w=w, strict=strict, via=via))

    def delete(self, key: Data, *, if_version: Condition = Unset.ANY, w: int | None = None, strict: bool | None = None,
               via: str | None = None) -> Written:
        """Deletes a plain key. A key that is already absent is no error."""
        return written(key, self._request("DELETE", "/kv/", key, b"", condition_headers(if_version),
                                          w=w, strict=strict, via=via))

    def causal_put(self, key: Data, value: Data, context: str | None = None) -> Written:
        """Replaces the siblings that the read with this context has seen. Concurrent writes stay as siblings."""
        return written(key, self._request("PUT", "/kv/", key, to_bytes(value, "value"),
                                          {"Gureum-Context": context or None}, SETTLE_CAUSAL, causal=1))

    def causal_delete(self, key: Data, context: Condition = Unset.ANY) -> None:
        """Deletes the siblings of that context, so none for None. By default, it deletes those of a read quorum."""
        if context:
            self._request("DELETE", "/kv/", key, b"", {} if context is Unset.ANY else {"Gureum-Context": context},
                          SETTLE_SET, causal=1)

    def counter_add(self, key: Data, amount: int = 1) -> int:
        """Returns the new total, which may lack concurrent additions."""
        body = json.dumps({"add": amount}).encode()
        return int(self._request("PATCH", "/counter/", key, body, advice=SETTLE_COUNTER).json["value"])

    def counter_get(self, key: Data) -> Total:
        """Returns the total, as an int."""
        response = self._request("GET", "/counter/", key)
        total = Total(response.json.get("value", 0))
        total.unproven = is_unproven(response)
        return total

    def counter_delete(self, key: Data) -> None:
        """Deletes the additions that a read quorum holds. Concurrent additions survive."""
        self._request("DELETE", "/counter/", key, b"", advice=SETTLE_SET)

    def set_add(self, key: Data, *members: Data) -> int:
        """Returns the number of members that were new."""
        return self._change_set(key, "add", members, "added")

    def set_remove(self, key: Data, *members: Data) -> int:
        """Returns the number of members that were removed. A concurrent addition wins."""
        return self._change_set(key, "remove", members, "removed")

    def set_members(self, key: Data) -> Members:
        """Returns the members, as a set."""
        response = self._request("GET", "/set/", key)
        members = Members(from_json(member) for member in response.json.get("members", []))
        members.unproven = is_unproven(response)
        return members

    def set_delete(self, key: Data) -> None:
        """Removes the members that a read quorum holds. Concurrent additions survive."""
        self._request("DELETE", "/set/", key, b"", advice=SETTLE_SET)

    def where(self, key: Data) -> Placement:
        """Names the key's replicas and fallback nodes."""
        place = self._gateways.send(Request("GET", "/where/", {"key": key_bytes(key)})).json
        return Placement(key, place["partition"], place["homes"], place["fallbacks"])

    def _change_set(self, key: Data, action: str, members: Iterable[Data], count: str) -> int:
        items = [to_json(member, "member") for member in members]
        body = json.dumps({action: items}, ensure_ascii=False).encode()
        return int(self._request("PATCH", "/set/", key, body, advice=SETTLE_SET).json[count]) if items else 0

    def _with(self, options: Mapping[str, object]) -> dict[str, object]:
        return {**self._options, **{name: value for name, value in options.items() if value is not None}}

    def _request(self, method: str, path: str, key: Data, body: bytes | None = None,
                 headers: Mapping[str, str | None] | None = None, advice: str = Request.advice,
                 **options: object) -> Response:
        # The key is in the query, because a proxy may rewrite `..` or `//` in a path.
        return self._send(Request(method, path, {"key": key_bytes(key), **self._with(options)}, headers or {}, body,
                                  writes=method != "GET", advice=advice))

    def _send(self, request: Request) -> Response:
        return self._gateways.send(request)


def is_unproven(response: Response) -> bool:
    return response.code == 404 and not response.json.get("proven")


def written(key: Data, response: Response) -> Written:
    return Written(key, response.version, "Gureum-Unordered" in response.headers)


@dataclasses.dataclass
class Token:
    """The state of a session, which its views share."""

    text: str
    turn: threading.Lock = dataclasses.field(default_factory=threading.Lock)


class Session(Keys):
    """Never reads an older version of a key than it has read or written, whatever the quorums are.

    Threads may share a session, but take turns, because two tokens cannot be combined.
    """

    def __init__(self, gateways: Gateways, options: Mapping[str, object], token: str) -> None:
        super().__init__(gateways, options)
        self._token = Token(token)

    @property
    def token(self) -> str:
        """With this token, Client.session() continues the session in another process."""
        return self._token.text

    def _send(self, request: Request) -> Response:
        with self._token.turn:
            headers: dict[str, str | None] = {**request.headers, "Gureum-Session": self._token.text}
            response = super()._send(dataclasses.replace(request, headers=headers))
            self._token.text = response.headers.get("Gureum-Session", self._token.text)
            return response

    def __repr__(self) -> str:
        return describe("Session", token=self.token, **self._options)

    if not TYPE_CHECKING:  # A type checker should go on reporting unknown attributes.
        def __getattr__(self, name: str) -> object:
            if name not in ("txn", "update", "lock", "renew", "scan", "keys", "snapshot", "watch", "states"):
                return object.__getattribute__(self, name)
            raise AttributeError("transactions, locks, renewals, scans and watches take no session; "
                                 f"call {name}() on the client instead")
