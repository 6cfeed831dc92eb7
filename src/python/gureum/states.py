"""The successive states of a prefix, from a watch and from consistent listings.

A watch reports the keys of a transaction one by one, so its map can mix two states. It therefore only says *when* to
list. A listing is yielded once the map equals it, because the watch then reports every later difference. If no listing
succeeds, the map itself is yielded, and marked as not consistent.

The events reach a Mirror in the background, where the listings run too. The consumer makes all decisions, in a Planner.
Only the consumer starts listings, so an iterator that nobody reads costs no more than a watch.
"""
from __future__ import annotations

import threading
import time
import weakref
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass

from .errors import Contended, Invalid, Unavailable, WrongType
from .gateways import Gateways, backoff
from .listings import list_consistent
from .results import Data, Event, Result, State, describe, to_bytes
from .runtime import Signal, run
from .watch import AsyncWatch

LAG_S = 0.2  # How long a listing waits for the watch to catch up with it.
CONTENTION_S, CONTENTION_ATTEMPTS = 3.0, 3  # Contention is lasting when both are used up.
CONTENTION_PAUSE_MAX_S = 0.2
FALLBACK_PAUSE_MIN_S, FALLBACK_PAUSE_MAX_S = 0.25, 5.0


class Mirror:
    """What the watch has reported. `lock` guards it, and `changed` signals everything but renewals."""

    def __init__(self, changed: Signal) -> None:
        self.lock, self.changed = threading.Lock(), changed
        self.puts: dict[Data, Event] = {}
        self.values: dict[Data, object] = {}  # Equal for two puts of a key if the second is only a renewal.
        self.changes = 0  # Counts the new values, and the interruptions of the watch, which may hide some.
        self.is_live = False
        self.is_whole = False  # The watch has been ready at least once.
        self.is_closed = False
        self.error: Exception | None = None
        # A new listing of the watch is laid over the old keys, so that an interrupted one does not seem to delete any.
        self._unconfirmed: set[Data] = set()
        self.is_relisting = False

    def apply(self, event: Event) -> None:
        if event.key is None:
            self._apply_status(event)
            return
        self._unconfirmed.discard(event.key)
        before = self.values.get(event.key)
        if event.kind == "put":
            self.puts[event.key] = event
            self.values[event.key] = event.type, event.version if event.value is None else event.value
        else:
            self._remove(event.key)
        if self.values.get(event.key) != before:
            self._note_change()

    def equals(self, listing: State) -> bool:
        """The watch reformats a Redis collection, so only its version can be compared."""
        return listing.keys() == self.puts.keys() and all(
            put.version == listing.results[key].version or (not put.type and put.value == listing.results[key].value)
            for key, put in self.puts.items())

    def state(self, reason: str) -> State:
        puts = sorted(self.puts.items(), key=lambda item: to_bytes(item[0], "key"))
        return State.of((Result(key, (put.value or b"",), put.version, put.ttl) for key, put in puts), reason)

    def _apply_status(self, event: Event) -> None:
        self.is_live, self.is_relisting = event.kind == "ready", event.kind == "begin"
        self.is_whole |= self.is_live
        if self.is_relisting:
            self._unconfirmed = set(self.puts)
        while self.is_live and self._unconfirmed:
            self._remove(self._unconfirmed.pop())
        self._note_change()

    def _remove(self, key: Data) -> None:
        self.puts.pop(key, None)
        self.values.pop(key, None)

    def _note_change(self) -> None:
        self.changes += 1
        self.changed.set()


@dataclass
class Attempt:
    """One listing. run_attempt() fills in the outcome."""

    changes: int  # Mirror.changes at its start.
    ended_at: float | None = None
    listing: State | None = None
    error: Exception | None = None

    def end(self, mirror: Mirror, listing: State, renewed: int) -> None:
        """A key that seems renewed may have changed and changed back, which only the watch can rule out."""
        if renewed and (mirror.changes != self.changes or not mirror.is_live):
            self.error = Contended("the keys kept changing while they were listed")
        else:
            self.listing = listing


class Planner:
    """Decides when to list and what to yield. It has no thread and reads no clock."""

    def __init__(self, mirror: Mirror, start: Callable[[Attempt], None]) -> None:
        self._mirror, self._start = mirror, start
        self._yielded: dict[Data, object] | None = None  # Mirror.values of the last state.
        self._reason: str | None = None  # Why no listing succeeds. It is set until one does.
        self._attempt: Attempt | None = None
        self._failures, self._failing_since, self._retry_at = 0, 0.0, 0.0
        self._fallback_pause = FALLBACK_PAUSE_MIN_S
        self.wake_at: float | None = None  # When step() is due even if nothing happens.

    def step(self, now: float) -> State | None:
        mirror, self.wake_at = self._mirror, None
        if not mirror.is_whole or mirror.is_relisting:
            return None
        has_changed = mirror.values != self._yielded
        if not has_changed and self._reason is None:
            self._attempt, self._failures = None, 0
            return None
        state = self._judge(self._attempt, now) if self._attempt else None
        if state is not None:
            self._attempt, self._reason, self._failures, self._retry_at = None, None, 0, now
            self._fallback_pause = FALLBACK_PAUSE_MIN_S
        elif has_changed and self._reason is not None:
            state = mirror.state(self._reason)
        if state is not None:
            self._yielded = dict(mirror.values)
            if state.consistent:
                return state
        if not self._attempt and now >= self._retry_at:
            self._attempt = Attempt(mirror.changes)
            self._start(self._attempt)
        elif not self._attempt:
            self.wake_at = self._retry_at
        return state

    def _judge(self, attempt: Attempt, now: float) -> State | None:
        if attempt.ended_at is None:
            return None
        if attempt.listing is not None and self._mirror.equals(attempt.listing):
            return attempt.listing
        if attempt.error is None and now < attempt.ended_at + LAG_S:
            self.wake_at = attempt.ended_at + LAG_S
        else:
            self._attempt = None
            self._fail(attempt.error or Contended("the keys kept changing, or the watch lags behind them"), now)
        return None

    def _fail(self, error: Exception, now: float) -> None:
        if not isinstance(error, (Unavailable, Invalid, WrongType)):
            raise error
        if self._failures == 0:
            self._failing_since = now
        self._failures += 1
        is_lasting = self._failures >= CONTENTION_ATTEMPTS and now >= self._failing_since + CONTENTION_S
        if self._reason is None and isinstance(error, Contended) and not is_lasting:
            self._retry_at = now + backoff(self._failures, CONTENTION_PAUSE_MAX_S)
            return
        self._reason, self._retry_at = str(error), now + self._fallback_pause
        self._fallback_pause = min(2 * self._fallback_pause, FALLBACK_PAUSE_MAX_S)


async def mirror_events(watch: AsyncWatch, mirror: Mirror) -> None:
    try:
        async with watch:
            async for event in watch:
                with mirror.lock:
                    mirror.apply(event)
    except Exception as error:  # The consumer raises it.
        mirror.error = error
        mirror.changed.set()


async def run_attempt(gateways: Gateways, prefix: Data, mirror: Mirror, attempt: Attempt) -> None:
    try:
        listing, renewed = await list_consistent(gateways, prefix, watcher=True)
        with mirror.lock:
            attempt.end(mirror, listing, renewed)
    except Exception as error:  # The planner decides what it means.
        attempt.error = error
    attempt.ended_at = time.monotonic()
    mirror.changed.set()


class AsyncStates(AsyncIterator[State]):
    """An endless iterator: the state of a prefix, and then a new state whenever a key or value has changed.

    A slow reader skips states. A state has no part of a transaction, unless its `consistent` is false.
    """

    def __init__(self, gateways: Gateways, prefix: Data) -> None:
        def start(attempt: Attempt) -> None:
            gateways.runtime.spawn(run_attempt(gateways, prefix, mirror, attempt), "gureum listing")

        self.prefix, self._runtime, self._reading = prefix, gateways.runtime, gateways.runtime.mutex()
        self._watch = watch = AsyncWatch(gateways, prefix)
        self._mirror = mirror = Mirror(gateways.runtime.signal())
        self._planner, self._has_begun = Planner(mirror, start), False
        # No background work refers to self, so a dropped iterator ends.
        self._close_watch = weakref.finalize(self, lambda: run(watch.close()))

    async def __anext__(self) -> State:
        mirror, planner = self._mirror, self._planner
        async with self._reading:
            await self.__aenter__()
            while True:
                mirror.changed.clear()
                if mirror.is_closed:
                    raise StopAsyncIteration
                if mirror.error:
                    raise mirror.error
                with mirror.lock:
                    if (state := planner.step(now := time.monotonic())) is not None:
                        return state
                await mirror.changed.wait_up_to(None if planner.wake_at is None else planner.wake_at - now)

    async def close(self) -> None:
        """Ends the iteration at once, also in another thread or task that waits for a state."""
        self._close_watch()
        self._mirror.is_closed = True
        self._mirror.changed.set()

    async def __aenter__(self) -> AsyncStates:
        if not self._has_begun:
            await self._watch.__aenter__()
            self._runtime.spawn(mirror_events(self._watch, self._mirror), "gureum watch")
            self._has_begun = True
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def __repr__(self) -> str:
        return describe("States", self.prefix, closed=self._mirror.is_closed)
