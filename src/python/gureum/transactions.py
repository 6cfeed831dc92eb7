"""Transactions, and the read-modify-write that commits exactly once.

An update has a *receipt*: a key that its transaction also writes, on the condition that the receipt is unchanged. At
most one attempt can therefore commit, and the receipt names that attempt. After an unknown outcome, the update first
*fences* the receipt, by writing it on the same condition. Either the fence or the attempt wins, which ends the doubt.

The receipt also has a digest of the update's keys, so that another update cannot pass for a repetition by its id.
"""
from __future__ import annotations

import hashlib
import json
import time
import uuid
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal, Optional, Union

from .errors import ConditionFailed, Error, Invalid, NotPermitted, OutcomeUnknown, Unavailable, WrongType
from .gateways import Gateways, backoff
from .keys import whole_seconds
from .results import Committed, Data, Result, to_bytes, to_json
from .runtime import Runtime
from .wire import Request, Response

# The keys are Data. A Mapping's key type is invariant, so naming that type would refuse the usual dict[str, str].
Values = Mapping[Any, Optional[Data]]
TTL = Union[float, Literal["keep"], None]
Commit = Callable[["Transaction"], Awaitable[Committed]]

RECEIPT_TTL_S = 24 * 3600
UPDATE_TIMEOUT_MAX_S = 3600  # Far below that TTL, because a receipt must outlive every attempt.
APPLIED, FENCED = b"applied by attempt ", b"not applied"
KEYS = b" to keys "
RETRY_MAX_S = 0.5

SETTLE = ("Either all writes take effect or none does. To settle it, repeat the transaction if it has a condition that "
          "cannot hold twice, such as a version, or make such changes with update().")


def key_list(keys: Iterable[Data]) -> list[Data]:
    if isinstance(keys, (str, bytes)):
        raise TypeError(f"expected a list of keys, such as [{keys!r}]")
    return list(keys)


def by_bytes(ttls: Mapping[Any, TTL]) -> dict[bytes, TTL]:
    return {to_bytes(key, "key"): ttl for key, ttl in ttls.items()}


def check_ttls(ttls: Mapping[Any, TTL], keys: Iterable[Data]) -> None:
    if misspelt := by_bytes(ttls).keys() - {to_bytes(key, "key") for key in keys}:
        raise Invalid(f"ttls names {misspelt.pop()!r}, but that key is not written")


@dataclass(frozen=True)
class Transaction:
    reads: Sequence[Data] = ()
    writes: Values = field(default_factory=dict)
    if_versions: Values = field(default_factory=dict)
    if_values: Values = field(default_factory=dict)
    ttls: Mapping[Any, TTL] = field(default_factory=dict)

    async def send(self, gateways: Gateways, via: object, timeout: float | None = None,
                   advice: str = SETTLE) -> Response:
        ttls = by_bytes(self.ttls)
        body = {"conditions": [condition(key, "stamp", version) for key, version in self.if_versions.items()] +
                              [condition(key, "value", value) for key, value in self.if_values.items()],
                "reads": [to_json(key, "key") for key in self.reads],
                "writes": [write(key, value, ttls.get(to_bytes(key, "key"))) for key, value in self.writes.items()]}
        text = json.dumps(body, ensure_ascii=False).encode()
        return await gateways.send(Request("POST", "/txn", {"via": via}, {}, text, bool(self.writes), advice), timeout)

    async def commit(self, gateways: Gateways, via: object) -> Committed:
        answer = (await self.send(gateways, via)).json
        reads = [Result.from_json(read) for read in answer.get("reads", []) if "value" in read or not read["exists"]]
        if len(reads) != len(self.reads):  # A value that is missing must not pass for an absent key.
            if self.writes:
                raise OutcomeUnknown("the gateway reports a commit, but its answer lacks values that were read")
            raise Unavailable("the gateway's answer lacks values that were read")
        return Committed(reads, answer.get("stamps", [None] * len(self.writes)))


def condition(key: Data, name: str, expected: Data | None) -> dict[str, object]:
    if expected is None or (name, expected) == ("stamp", "*"):
        return {"key": to_json(key, "key"), "exists": expected is not None}
    return {"key": to_json(key, "key"), name: to_json(expected, "version" if name == "stamp" else "value")}


def write(key: Data, value: Data | None, ttl: TTL) -> dict[str, object]:
    if value is None:
        return {"key": to_json(key, "key"), "delete": True}
    expiry = {} if ttl is None else {"ttl": ttl if ttl == "keep" else whole_seconds(ttl)}
    return {"key": to_json(key, "key"), "value": to_json(value, "value"), **expiry}


def digest(keys: Iterable[Data]) -> bytes:
    """The same for any order of the keys. The names themselves could exceed a value's limit."""
    names = sorted({to_bytes(key, "key") for key in keys})
    return hashlib.sha256(b"".join(b"%d:%s" % (len(name), name) for name in names)).hexdigest().encode()


class Update:
    """One call of Client.update(). Only its attempts go through `guarded`, so it can be settled without its lock."""

    def __init__(self, runtime: Runtime, commit: Commit, guarded: Commit, receipts: Data, id: str | int | None,
                 timeout: float) -> None:
        if not 0 <= timeout <= UPDATE_TIMEOUT_MAX_S:
            raise Invalid(f"the timeout of an update must be from 0 to {UPDATE_TIMEOUT_MAX_S} seconds")
        if id == "" or not isinstance(id, (str, int, type(None))):
            raise Invalid(f"the id of an update must be a number or a text that is not empty, not {id!r}")
        self._runtime, self._commit, self._guarded = runtime, commit, guarded
        self._id = uuid.uuid4().hex if id is None else str(id)
        self._receipt = to_bytes(receipts, "prefix") + self._id.encode()
        # Whose attempt may still be on its way. An id from the caller may be that of an earlier call.
        self._doubt: Literal["this call", "earlier call", None] = None if id is None else "earlier call"
        self._deadline, self._failures = time.monotonic() + timeout, 0

    async def run(self, keys: list[Data], function: Callable[..., Values | None],
                  ttls: Mapping[Any, TTL]) -> Values | None:
        attempts: dict[bytes, Values] = {}
        own_keys = digest(keys)
        while True:
            if not (read := await self._try(self._commit, Transaction(reads=[*keys, self._receipt]))):
                continue
            *old, receipt = read.reads
            if receipt.value is not None and receipt.value.startswith(APPLIED):
                if receipt.value.partition(KEYS)[2] not in (own_keys, b""):  # The receipts of 0.8.0 record no keys.
                    raise Invalid(f"the id {self._id!r} was used for an update of other keys, so this update was not "
                                  "applied; give each update its own id")
                return attempts.get(receipt.value)
            if receipt.value not in (None, FENCED):
                raise WrongType(f"{receipt.key!r} holds a value that is not a receipt; choose another prefix or id")
            versions: dict[Data, str | None] = {self._receipt: receipt.version}
            kept = {to_bytes(result.key, "key"): "keep" for result in old if result.ttl}
            lifetimes: dict[bytes, Any] = {**kept, **by_bytes(ttls), self._receipt: RECEIPT_TTL_S}
            if self._doubt:
                if await self._try(self._commit, Transaction((), {self._receipt: FENCED}, versions, ttls=lifetimes)):
                    self._doubt = None
                continue
            writes = function(*old)
            if not isinstance(writes, (Mapping, type(None))):
                raise TypeError(f"the function must return a dict of keys and values, not {type(writes).__name__}")
            if not writes:
                return {}
            check_ttls(ttls, [*keys, *writes])
            name = APPLIED + uuid.uuid4().hex.encode() + KEYS + own_keys
            attempts[name] = writes
            unchanged = {**versions, **{result.key: result.version for result in old}}
            attempt = Transaction((), {**writes, self._receipt: name}, unchanged, ttls=lifetimes)
            if await self._try(self._guarded, attempt):
                return writes

    async def _try(self, commit: Commit, transaction: Transaction) -> Committed | None:
        """Returns None, after a pause, if the update should begin another round."""
        try:
            return await commit(transaction)
        except Error as error:
            self._doubt = "this call" if isinstance(error, OutcomeUnknown) else self._doubt
            is_temporary = isinstance(error, (ConditionFailed, Unavailable, OutcomeUnknown))
            if is_temporary and time.monotonic() < self._deadline:
                await self._runtime.sleep(backoff(self._failures, RETRY_MAX_S))
                self._failures += 1
                return None
            if self._doubt == "this call" or (self._doubt and is_temporary):
                unknown = OutcomeUnknown("the update may have been applied, or may still be. To settle it, call "
                                         f"update() again within a day, with id={self._id!r}")
                unknown.id = self._id
                raise unknown from error
            if is_temporary:
                raise Unavailable(f"the update did not commit in time; the last failure: {error}") from None
            if isinstance(error, NotPermitted):
                raise NotPermitted(f"{error}; the receipt {self._receipt!r} needs permission too, and receipts= "
                                   "chooses its prefix") from None
            raise
