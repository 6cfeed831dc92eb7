"""A waiter's place in the queue of a lock, as "The queue" in docs/locks.md describes it.

The order is advisory, so no failure of a request here is an error. A waiter polls, because a watch over HTTP lists a
whole prefix, which costs more than the wait.
"""
from __future__ import annotations

import contextlib
import enum
import re
import weakref

from .errors import ConditionFailed, Error, OutcomeUnknown
from .gateways import Gateways
from .lease import Lease, now, timestamp
from .results import Result
from .transactions import Transaction

TAIL_TTL_S = 24 * 3600
MARK_TTL_S = 60
MARK_POLL_S = 0.1
TIMEOUT_S = 1.0
GRACE_S = 1.0
GRACE_ROUND_TRIPS = 8
SENIORITY_S = 10.0
PLACES: weakref.WeakValueDictionary[str, Place] = weakref.WeakValueDictionary()  # Of this process, by id.


class State(enum.Enum):
    OUTSIDE = enum.auto()
    ALONE = enum.auto()  # It has found no queue, so it joins only if the lock is busy.
    BEHIND = enum.auto()
    FIRST = enum.auto()
    UNORDERED = enum.auto()  # The outcome of the exchange is unknown, so it goes ahead, but owes a mark.
    LEFT = enum.auto()


class Place:
    def __init__(self, gateways: Gateways, via: object, lock: bytes, id: str, ttl: float) -> None:
        self.state, self.turn = State.OUTSIDE, 0
        self._gateways, self._via, self._tail, self._id = gateways, via, lock + b".lock-queue", id
        self._timeout = min(TIMEOUT_S, ttl / 10)  # A holder writes its mark before its first renewal.
        self._predecessor, self._turn_before, self._since, self._mark_due = "", 0, now(), 0.0
        self._last_poll = 0, 0.0  # How many waiters of this process were ahead, and when.
        PLACES[id] = self

    async def advance(self, lock: Lease, is_free: bool) -> None:
        """Joins the queue, or moves up in it."""
        if self.state in (State.BEHIND, State.FIRST) and self._turn_before != lock.turn > self.turn:
            self.state = State.OUTSIDE
        if self.state is State.OUTSIDE or (self.state is State.ALONE and not is_free):
            await self._join(lock, is_free)
        if self.state is State.BEHIND and lock.id == self._predecessor:
            self.state = State.FIRST
        if self.state is State.BEHIND and now() >= self._mark_due:
            with contextlib.suppress(Error):
                if mark := await self._send(Transaction(reads=[self._mark(self._predecessor)])):
                    self._follow(mark.value)
                else:
                    self._mark_due = now() + MARK_POLL_S

    def grace(self, free_since: float, round_trip: float) -> float:
        """For how long the lock must have been free before this contender takes it."""
        if self.state not in (State.OUTSIDE, State.BEHIND):
            return 0
        waited = max(0, free_since - self._since)
        return max(GRACE_S, GRACE_ROUND_TRIPS * round_trip) + GRACE_S * SENIORITY_S / (SENIORITY_S + waited)

    def wait_left(self, lock: Lease) -> float:
        """Estimates the rest of the wait. In a steady queue, that is how long after the holder this waiter has arrived.

        The waiters of a burst share their turns, but those of this process can be counted, and timed between two polls.
        """
        if self.state is not State.BEHIND:
            return 0
        (ahead_before, polled_at), ahead = self._last_poll, self._count_ahead()
        self._last_poll = ahead, now()
        turn_s = (now() - polled_at) / max(1, ahead_before - ahead) if ahead_before else 0
        return max(((self.turn - lock.turn) >> 16) / 1000 if lock.turn else 0, (ahead - 1) * turn_s)

    async def leave(self, is_served: bool) -> None:
        state, self.state, self.turn = self.state, State.LEFT, self.turn if is_served else 0
        if state in (State.BEHIND, State.FIRST, State.UNORDERED):
            key, value = self._mark(self._id), self._predecessor if state is State.BEHIND and not is_served else "done"
            with contextlib.suppress(Error):
                await self._send(Transaction(writes={key: value}, ttls={key: MARK_TTL_S}))

    async def _join(self, lock: Lease, is_free: bool) -> None:
        self.turn, self._turn_before = 0, lock.turn
        self.state = State.UNORDERED
        try:
            tail = await self._send(Transaction([self._tail], {self._tail: self._id},
                                                {self._tail: "*"} if is_free else {}, ttls={self._tail: TAIL_TTL_S}))
        except ConditionFailed:
            self.state = State.ALONE
        except Error as error:
            self.state = State.UNORDERED if isinstance(error, OutcomeUnknown) else State.LEFT
        else:
            self._follow(tail.value)
            self.turn = timestamp(tail.version) if self.state is State.BEHIND else lock.turn

    def _follow(self, id: bytes | None) -> None:
        """Anything but another waiter's id means that nobody is ahead."""
        is_waiter = id is not None and re.fullmatch(rb"[0-9a-f]{16}", id) and id.decode() != self._id
        self.state, self._predecessor = (State.BEHIND, id.decode()) if id and is_waiter else (State.FIRST, "")

    def _count_ahead(self) -> int:
        """Waiters that have joined again can form a cycle."""
        ahead, place = set[Place](), self
        while (before := PLACES.get(place._predecessor)) and before.state is not State.LEFT and before not in ahead:
            ahead.add(before)
            place = before
        return len(ahead)

    def _mark(self, id: str) -> bytes:
        return self._tail + b"/" + id.encode()

    async def _send(self, request: Transaction) -> Result:
        """Returns the first key that the request reads."""
        reads = (await request.send(self._gateways, self._via, self._timeout, advice="")).json.get("reads")
        return Result.from_json(reads[0]) if reads else Result(self._tail)
