"""Assignment "clocks": hybrid logical clocks, and last-write-wins merging. clocks_api.py describes the types.

The physical time is an argument. It differs between machines, and it can stand still or jump back. Many clocks share
these functions, so keep no state in global variables.
"""
from __future__ import annotations

from clocks_api import MAX_COUNTER, MAX_OFFSET_MS, Clock, Record, Timestamp  # noqa: F401


def timestamp_compare(a: Timestamp, b: Timestamp) -> int:
    """Milestone 1. Returns a negative number if a is earlier than b, 0 if they are equal, and else a positive number.

    `ms` decides first, and then `counter`.
    """
    return 0


def hybrid_now(latest: Timestamp, physical_ms: int) -> Timestamp:
    """Milestone 2. Reads a clock without issuing a timestamp: the later of `latest` and Timestamp(physical_ms, 0)."""
    return Timestamp(0, 0)


def hybrid_tick(clock: Clock, physical_ms: int) -> Timestamp:
    """Milestone 2. Issues the timestamp for a new write, stores it in `clock.latest`, and returns it.

    The result is the earliest timestamp that is later than `clock.latest` and not before Timestamp(physical_ms, 0).
    """
    return Timestamp(0, 0)


def hybrid_receive(clock: Clock, received: Timestamp) -> None:
    """Milestone 3. Sets `clock.latest` to the later of its old value and `received`. It issues no timestamp."""


def hybrid_accepts(latest: Timestamp, physical_ms: int,
                   received: Timestamp) -> bool:
    """Milestone 3. Decides whether a node accepts a timestamp.

    It does if `received.ms` is at most MAX_OFFSET_MS ahead of `physical_ms`, or at most 1 ms ahead of `latest.ms`.
    """
    return False


def lww_merge(stored: Record, incoming: Record) -> Record:
    """Milestone 4. Returns the record that was written later. Between equal timestamps, the greater writer id wins."""
    return Record(Timestamp(0, 0), 0, False, Timestamp(0, 0))


def lww_visible(record: Record, now: Timestamp) -> bool:
    """Milestone 4. Returns whether a read at `now` finds a value: the record is no tombstone, and has not expired."""
    return False
