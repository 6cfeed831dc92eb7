"""The types of the assignment "clocks". The grader always uses its own copy of this file."""
from __future__ import annotations

from dataclasses import dataclass

MAX_OFFSET_MS = 500  # how far a received timestamp may be ahead of the physical time
MAX_COUNTER = 65535

# These functions change their first argument in place. Changes to any other argument are lost.
MUTATORS = ("hybrid_tick", "hybrid_receive")


@dataclass(frozen=True)
class Timestamp:
    ms: int  # a physical time, in milliseconds since 1970; below 2**48
    counter: int  # from 0 to MAX_COUNTER; orders the timestamps that have the same `ms`


@dataclass
class Clock:
    latest: Timestamp = Timestamp(0, 0)  # the greatest timestamp that the clock has issued or received


@dataclass(frozen=True)
class Record:
    """One write of a key, without its value. The pair (written, writer) identifies the write, and is its version."""
    written: Timestamp  # issued by the writer's clock
    writer: int  # the client's random id
    deleted: bool  # The write is a delete, and this record is its tombstone.
    expires: Timestamp  # The value is gone from this time on. Timestamp(0, 0) means that it never expires.
