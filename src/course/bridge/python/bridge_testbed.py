"""The Python side of src/course/testbed/bridge.c: collects the effects of the student's nodes."""
from __future__ import annotations

from typing import Iterator

import bridge
from bridge_values import RuleError, brief

SEND, SET_TIMER, CANCEL_TIMER, DISK_WRITE, DISK_TRUNCATE, DISK_SYNC, REPLY, REFUSE, NOTE, RAISE, OWN = range(11)
MASK = 2**64 - 1
DISK_BYTES = 16777216  # TESTBED_DISK_BYTES


def _random_words(a: int, b: int, c: int, d: int) -> Iterator[int]:
    """Continues the generator of src/base/prng.c, so that a seed gives the same run in both languages."""
    while True:
        scaled = b * 5 & MASK
        yield (scaled << 7 | scaled >> 57) * 9 & MASK
        c, d = c ^ a, d ^ b
        a, b, c, d = a ^ d, b ^ c, (c ^ b << 17) & MASK, (d << 45 | d >> 19) & MASK


def number(name: str, value: int, low: int = 0) -> int:
    if not isinstance(value, int) or not low <= value <= MASK:
        raise RuleError(f"The argument `{name}` must be an int from {low} to 2**64 - 1, but is {brief(value)}.")
    return int(value)


def _hex(data: bytes) -> str:
    if not isinstance(data, (bytes, bytearray, memoryview)):
        raise RuleError(f"The argument `data` must be bytes, but is {brief(data)}. Try json.dumps(value).encode().")
    return data.hex()


def _text(text: str) -> str:
    return str(text).encode(errors="replace").hex()


class Env:
    """The machine of one node. It mirrors the disk, so that a read needs no call back into the grader."""

    def __init__(self, generator: list[int], disk: bytes) -> None:
        self._words, self._disk, self._now_ms = _random_words(*generator), bytearray(disk), 0
        self._effects: list[object] | None = None  # None between events

    def begin_event(self, now_ms: int) -> None:
        self._now_ms, self._effects = now_ms, []

    def end_event(self) -> list[object]:
        effects, self._effects = self._event(), None
        return effects

    def _event(self) -> list[object]:
        if self._effects is None:
            raise RuleError("env was used outside an event of its own node. Keep env in `self`, and do not use it in "
                            "status().")
        return self._effects

    def _add(self, effect: int, first: int = 0, second: int = 0, data: str = "", text: str = "") -> None:
        self._event().extend((effect, first, second, data, text))

    def send(self, to: int, data: bytes, label: str = "message") -> None:
        self._add(SEND, number("to", to), 0, _hex(data), _text(label))

    def now_ms(self) -> int:
        self._event()
        return self._now_ms

    def set_timer(self, timer: int, ms: int) -> None:
        self._add(SET_TIMER, number("timer", timer), number("ms", ms))

    def cancel_timer(self, timer: int) -> None:
        self._add(CANCEL_TIMER, number("timer", timer))

    def random(self, bound: int) -> int:
        self._event()
        rejected = (MASK + 1) % number("bound", bound, 1)
        while True:
            product = next(self._words) * bound
            if product & MASK >= rejected:
                return product >> 64

    def disk_size(self) -> int:
        self._event()
        return len(self._disk)

    def disk_read(self, offset: int = 0, size: int = DISK_BYTES) -> bytes:
        self._event()
        return bytes(self._disk[number("offset", offset):offset + number("size", size)])

    def _extend(self, size: int) -> None:
        self._disk += bytes(max(0, size - len(self._disk)))

    def disk_write(self, offset: int, data: bytes) -> None:
        self._add(DISK_WRITE, number("offset", offset), 0, _hex(data))
        if data and offset + len(data) <= DISK_BYTES:  # The grader reports an access beyond the limit.
            self._extend(offset)
            self._disk[offset:offset + len(data)] = data

    def disk_truncate(self, size: int) -> None:
        self._add(DISK_TRUNCATE, number("size", size))
        if size <= DISK_BYTES:
            self._extend(size)
            del self._disk[size:]

    def disk_sync(self) -> None:
        self._add(DISK_SYNC)

    def reply(self, request_id: int, value: int = 0) -> None:
        self._add(REPLY, number("request_id", request_id), number("value", value))

    def note(self, text: str) -> None:
        self._add(NOTE, text=_text(text))

    def report_exception(self, traceback: str) -> None:
        self._add(RAISE, text=_text(traceback))


class Glue(bridge.Glue):
    RULE = ("Use env.now_ms() and env.random(), and keep all state in attributes of `self`. A global variable or a "
            "class attribute is shared by the nodes, and survives their crashes.")
    REPEATED_CALLS = 1000
