"""What requests return, and how keys and values are written in JSON."""
from __future__ import annotations

import base64
import json
import reprlib
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, Literal, Union

from .errors import Siblings, WrongType

Data = Union[str, bytes]  # Text is stored as UTF-8. A key or member comes back as text if it is valid UTF-8.

_abridged = reprlib.Repr()
_abridged.maxstring = _abridged.maxother = 80


def to_bytes(data: Data, what: str) -> bytes:
    if isinstance(data, str):
        return data.encode()
    if not isinstance(data, (bytes, bytearray, memoryview)):
        raise TypeError(f"a {what} must be str or bytes, not {type(data).__name__}; use str() or json.dumps()")
    return bytes(data)


def text_or_bytes(raw: bytes) -> Data:
    try:
        return raw.decode()
    except UnicodeDecodeError:
        return raw


def to_json(data: Data, what: str) -> object:
    item = text_or_bytes(to_bytes(data, what))
    return item if isinstance(item, str) else {"base64": base64.b64encode(item).decode()}


def is_data(item: Any) -> bool:
    """Distinguishes a key or value from a Redis collection, which the gateway writes as an object or an array."""
    return isinstance(item, str) or (isinstance(item, dict) and list(item) == ["base64"])


def from_json(item: Any) -> Data:
    return item if isinstance(item, str) else base64.b64decode(item["base64"])


def value_from_json(item: Any) -> bytes:
    return to_bytes(from_json(item) if is_data(item) else json.dumps(item, ensure_ascii=False), "value")


def seconds(ttl_ms: int | str | None) -> float | None:
    return int(ttl_ms) / 1000 if ttl_ms else None


def describe(name: str, *words: Data | None, **fields: object) -> str:
    """Formats an object for the prompt. It omits the fields that are not set, and shortens long values."""
    shown = [_abridged.repr(word) for word in words if word is not None]
    shown += [f"{field}={_abridged.repr(value)}" for field, value in fields.items()
              if value is not None and value is not False]
    return f"{name}({', '.join(shown)})"


@dataclass(frozen=True, repr=False)
class Result:
    """The state of a key. A result is true if the key exists."""

    key: Data
    siblings: tuple[bytes, ...] = ()  # Empty for an absent key. Only a causal key can have more than one.
    version: str | None = None
    ttl: float | None = None  # The remaining seconds.
    context: str | None = None  # Of a causal key, for the write that replaces these siblings.
    unproven: bool = False  # The key seems absent, but a replica that is down may have it.
    collection: str | None = None  # Such as "hash", if `value` has the stored bytes of a Redis collection.
    level: bool = False  # In a scan with a separator, the result stands for all keys that begin with `key`.

    @staticmethod
    def from_json(entry: dict[str, Any], key: Data | None = None) -> Result:
        siblings = (value_from_json(entry["value"]),) if "value" in entry else ()
        return Result(key or from_json(entry["key"]), siblings, entry.get("stamp"), seconds(entry.get("ttl_ms")),
                      collection=entry.get("type"), level=entry.get("level", False))

    @property
    def value(self) -> bytes | None:
        """The value, or None if the key is absent. Raises Siblings instead of hiding a concurrent write."""
        if len(self.siblings) > 1:
            raise Siblings(f"{self.key!r} has {len(self.siblings)} siblings; merge its .texts or .siblings, "
                           "and write the result with causal_put() and its .context")
        return self.siblings[0] if self.siblings else None

    @property
    def text(self) -> str | None:
        return None if self.value is None else self.texts[0]

    @property
    def texts(self) -> list[str]:
        if self.collection:
            raise WrongType(f"{self.key!r} holds a Redis {self.collection}, which only a Redis client can read")
        return [sibling.decode() for sibling in self.siblings]

    def __bool__(self) -> bool:
        return bool(self.siblings)

    def __repr__(self) -> str:
        if self.level:
            return describe("Result", self.key, level=True)
        try:
            name, values = "text", list[Data](self.texts)
        except (UnicodeDecodeError, WrongType):
            name, values = "value", list[Data](self.siblings)
        content: dict[str, object] = {name: values[0]} if len(values) == 1 else {"siblings": values or None}
        return describe("Result", self.key, **content, absent=not self, unproven=self.unproven, ttl=self.ttl,
                        collection=self.collection, version=self.version)


class State(dict[Data, Data]):
    """The keys of a prefix in byte order, with their values. Like a key, a value is text if it is valid UTF-8."""

    results: dict[Data, Result]  # What get() would return for each key.
    reason: str | None = None  # Why the state is not consistent.

    @staticmethod
    def of(results: Iterable[Result], reason: str | None = None) -> State:
        state = State()
        state.results, state.reason = {result.key: result for result in results}, reason
        state.update((key, text_or_bytes(result.siblings[0])) for key, result in state.results.items())
        return state

    @property
    def consistent(self) -> bool:
        """Whether the keys had these values at one instant. Only Client.states() can yield a state that is not."""
        return self.reason is None

    @property
    def versions(self) -> dict[Data, str | None]:
        """For the argument `if_versions` of Client.txn()."""
        return {key: result.version for key, result in self.results.items()}

    @property
    def ttls(self) -> dict[Data, float]:
        """The remaining seconds of the keys that expire, for the argument `ttls` of Client.txn()."""
        return {key: result.ttl for key, result in self.results.items() if result.ttl}

    def __repr__(self) -> str:
        return dict.__repr__(self) + ("" if self.consistent else f" (not consistent: {self.reason})")


class Total(int):
    """A counter's total. It is 0 for an absent key, and may then be `unproven` like a Result."""

    unproven = False

    def __repr__(self) -> str:
        return int.__repr__(self) + " (unproven)" * self.unproven

    __str__ = int.__repr__


class Members(set[Data]):
    """A set's members. There are none for an absent key, which may be `unproven` like a Result."""

    unproven = False

    def __repr__(self) -> str:
        return repr(set(self)) + " (unproven)" * self.unproven


@dataclass(frozen=True)
class Written:
    """The acknowledgement of a write."""

    key: Data
    version: str | None  # None after a delete, and after a renewal without a condition.
    unordered: bool = False  # No majority has ordered the write, so its timestamp decides any conflict.


@dataclass(frozen=True)
class Committed:
    """The result of a transaction."""

    reads: list[Result]  # One for each key that was read.
    versions: list[str | None]  # One for each write. None after a delete, and sometimes on a contended key.


@dataclass(frozen=True)
class Placement:
    """Where a key lives."""

    key: Data
    partition: int
    replicas: list[str]
    fallbacks: list[str]


@dataclass(frozen=True, repr=False)
class Event:
    """One event of a watch. Only `put`, `deleted` and `expired` have a key."""

    kind: Literal["begin", "put", "deleted", "expired", "ready", "cut_off"]
    key: Data | None = None
    value: bytes | None = None
    version: str | None = None
    ttl: float | None = None
    type: str | None = None  # "causal", "counter", "set" or "collection" if `value` only summarises the key.
    message: str | None = None  # Why the watch is cut off, or why a put has no value.

    @staticmethod
    def from_json(event: dict[str, Any]) -> Event:
        value = event.get("value")
        return Event(event["event"], from_json(event["key"]) if "key" in event else None,
                     None if value is None else value_from_json(value), event.get("stamp"),
                     seconds(event.get("ttl_ms")),
                     event.get("type") if value is None or is_data(value) else "collection",
                     event.get("message", event.get("status")))

    @property
    def text(self) -> str | None:
        return None if self.value is None else self.value.decode()

    def __repr__(self) -> str:
        return describe("Event", self.kind, self.key, value=self.value, ttl=self.ttl, type=self.type,
                        message=self.message)
