"""A node's clock and timers.

The handout guarantees that an answer comes within 6 ms or never, and correct solutions rely on that. The reference
solution, for example, turns to fallback nodes after 50 ms, and would lose puts if the replicas were merely slow. Real
disks and schedulers give no such guarantee. The clock therefore follows the real time, but stops 6 ms after the node
has sent a message, until that message has had its effects or is known to be lost. Then the clock catches up.
"""
from __future__ import annotations

import math
from typing import Hashable, NamedTuple

ROUND_TRIP_MS = 6
REPLAY_MS = 2000  # After a longer standstill, such as a pause, the clock jumps instead of visiting every deadline.


class Timer(NamedTuple):
    deadline_ms: int
    name: Hashable
    trace: int


class Clock:
    def __init__(self, real_ms: int) -> None:
        self.now_ms = real_ms
        self._timers: dict[Hashable, Timer] = {}
        self._holds: dict[int, int] = {}  # by the number of the message; the oldest comes first

    def set_timer(self, name: Hashable, ms: int, trace: int = 0) -> None:
        # A timer that renews itself with 0 ms must not stop the clock.
        self._timers[name] = Timer(self.now_ms + max(1, ms), name, trace)

    def cancel_timer(self, name: Hashable) -> None:
        self._timers.pop(name, None)

    def hold(self, message: int) -> None:
        self._holds[message] = self.now_ms + ROUND_TRIP_MS

    def release(self, message: int) -> None:
        del self._holds[message]

    def _limit_ms(self) -> float:
        return next(iter(self._holds.values()), math.inf)

    def _next_timer(self) -> Timer | None:
        return min(self._timers.values(), key=lambda timer: timer.deadline_ms) if self._timers else None

    def advance(self, real_ms: int) -> None:
        """Stops at the next deadline, because the messages of that timer may hold back the later timers."""
        timer = self._next_timer()
        stop_ms = max(timer.deadline_ms, real_ms - REPLAY_MS) if timer else real_ms
        self.now_ms = max(self.now_ms, int(min(real_ms, stop_ms, self._limit_ms())))

    def take_expired(self) -> Timer | None:
        timer = self._next_timer()
        return self._timers.pop(timer.name) if timer and timer.deadline_ms <= self.now_ms else None

    def idle_ms(self, real_ms: int) -> float:
        """Returns the real time until a timer can expire, unless a message is released before."""
        timer = self._next_timer()
        return max(0, timer.deadline_ms - real_ms) if timer and timer.deadline_ms <= self._limit_ms() else math.inf
