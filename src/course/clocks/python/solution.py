"""The reference solution of the assignment "clocks"."""
from __future__ import annotations

from clocks_api import MAX_COUNTER, MAX_OFFSET_MS, Clock, Record, Timestamp


def timestamp_compare(a: Timestamp, b: Timestamp) -> int:
    return a.ms - b.ms or a.counter - b.counter


def later(a: Timestamp, b: Timestamp) -> Timestamp:
    return a if timestamp_compare(a, b) > 0 else b


def hybrid_now(latest: Timestamp, physical_ms: int) -> Timestamp:
    return later(latest, Timestamp(physical_ms, 0))


def hybrid_tick(clock: Clock, physical_ms: int) -> Timestamp:
    if physical_ms > clock.latest.ms:
        clock.latest = Timestamp(physical_ms, 0)
    elif clock.latest.counter == MAX_COUNTER:
        clock.latest = Timestamp(clock.latest.ms + 1, 0)
    else:
        clock.latest = Timestamp(clock.latest.ms, clock.latest.counter + 1)
    return clock.latest


def hybrid_receive(clock: Clock, received: Timestamp) -> None:
    clock.latest = later(clock.latest, received)


def hybrid_accepts(latest: Timestamp, physical_ms: int, received: Timestamp) -> bool:
    return received.ms <= physical_ms + MAX_OFFSET_MS or received.ms <= latest.ms + 1


def lww_merge(stored: Record, incoming: Record) -> Record:
    order = timestamp_compare(incoming.written, stored.written) or incoming.writer - stored.writer
    return incoming if order > 0 else stored


def lww_visible(record: Record, now: Timestamp) -> bool:
    expired = record.expires != Timestamp(0, 0) and timestamp_compare(now, record.expires) >= 0
    return not record.deleted and not expired
