"""The value of a lock's key, as "The protocol" in docs/locks.md describes it."""
from __future__ import annotations

import math
import re
import time
from typing import NamedTuple

from .results import Result

TIME_MAX_S = 366 * 24 * 3600
TOKEN_MAX = 2**53 - 1

LEASE = re.compile(rb"state=(held|released) token=(\d{1,16}) lease_ms=(\d{1,16}) id=([0-9a-f]{1,16}) "
                   rb"holder=(?=[^\x00-\x1f\x7f]{0,200}\Z)(.*?)(?: ttl_ms=(\d{1,16}))?(?: turn=([0-9a-f]{1,16}))?")

# A lease needs a clock that includes sleep: CLOCK_BOOTTIME on Linux, CLOCK_MONOTONIC on macOS, and Windows' only one.
CLOCK = getattr(time, "CLOCK_BOOTTIME", getattr(time, "CLOCK_MONOTONIC", None))


def now() -> float:
    return time.monotonic() if CLOCK is None else time.clock_gettime(CLOCK)


def timestamp(version: str | None) -> int:
    """The first half of a version, whose upper 48 bits are the cluster's time in milliseconds."""
    return int(version[:16], 16) if version else 0


def time_ms(version: str | None) -> int:
    return timestamp(version) >> 16


class Lease(NamedTuple):
    """One version of a lock's key. The defaults stand for an absent key."""

    version: str | None = None
    held: bool = False
    token: int = 0
    seconds: float = 0
    id: str = ""
    holder: str = ""
    ttl: float = 0
    turn: int = 0
    value: bytes = b""  # As it was read.

    @staticmethod
    def parse(key: Result) -> Lease | None:
        if key.value is None:
            return Lease()
        fields = LEASE.fullmatch(key.value)
        if not fields or int(fields[2]) >= TOKEN_MAX or int(fields[3]) > TIME_MAX_S * 1000:
            return None
        return Lease(key.version, fields[1] == b"held", int(fields[2]), int(fields[3]) / 1000, fields[4].decode(),
                     fields[5].decode(errors="replace"), int(fields[6] or 0) / 1000, int(fields[7] or b"0", 16),
                     key.value)

    def format(self) -> bytes:
        return (f"state={'held' if self.held else 'released'} token={self.token} "
                f"lease_ms={math.ceil(self.seconds * 1000)} id={self.id} holder={self.holder} "
                f"ttl_ms={math.ceil(self.ttl * 1000)}" + (f" turn={self.turn:016x}" if self.turn else "")).encode()
