"""A lock with a lease and a fencing token. The numbered rules are those of "The protocol" in docs/locks.md."""
from __future__ import annotations

import dataclasses
import math
import os
import re
import socket
import threading
import warnings
import weakref
from typing import NamedTuple

from .errors import (ConditionFailed, Error, Invalid, LockBusy, LockCancelled, LockLost, OutcomeUnknown, Unavailable,
                     WrongType)
from .gateways import Gateways, backoff
from .lease import TIME_MAX_S, Lease, now, time_ms
from .lock_queue import Place
from .results import Committed, Data, Result, describe, to_bytes
from .runtime import Signal
from .transactions import Commit, Transaction

POLL_MIN_S, POLL_MAX_S = 0.001, 0.25
RELEASE_MAX_S = 5.0
CLOCK_MARGIN_S = 1.0
LATE_GRANTS_MAX = 3
REPLACED = "another write has replaced or deleted its key"


class View(NamedTuple):
    """Rule 2: one version of the lock, and what it means on a waiter's clock."""

    lease: Lease
    free_at: float
    overdue_at: float  # When it has ended, if its time and the margin are believed.
    idle_at: float  # Since when it is free, as well as its time can tell.
    changed_at: float  # When the holder or the state was first seen.

    @staticmethod
    def of(lease: Lease, before: View | None, cluster_s: float, round_trip: float) -> View:
        if before and lease.version == before.lease.version:
            return before
        seen = now()
        ends, age = seen + lease.seconds, max(0, cluster_s - time_ms(lease.version) / 1000)
        overdue = ends - (0 if before else max(0, age - CLOCK_MARGIN_S - 4 * round_trip))
        running = min(lease.ttl, lease.seconds) if lease.held else 0
        changed = before.changed_at if before and before.lease.held and before.lease.id == lease.id else seen
        return View(lease, max(overdue, seen + running), overdue, ends - age, changed)


class AsyncLock:
    """One grant of a lock. Its lease is renewed in the background until release(), or until the end of `with`."""

    def __init__(self, gateways: Gateways, via: object, name: Data, ttl: float, wait: float | None, hold: float,
                 expires: float | None) -> None:
        if not 1 <= ttl <= TIME_MAX_S or not 0 <= hold <= TIME_MAX_S or not (wait is None or wait >= 0):
            raise Invalid("a lock needs a ttl from 1 second to 366 days, a hold of up to 366 days, and a wait >= 0")
        if expires is not None and not 1 <= expires <= TIME_MAX_S:
            raise Invalid("a released lock expires after 1 second to 366 days")
        self.name = name
        self.token = 0  # The fencing token, which is higher than that of every earlier holder.
        self._gateways, self._via, self._ttl, self._expires = gateways, via, ttl, expires
        self._runtime, self._wait, self._hold = gateways.runtime, math.inf if wait is None else wait, hold
        self._id, self._pid = os.urandom(8).hex(), os.getpid()
        self._place = Place(gateways, via, to_bytes(name, "key"), self._id, ttl)
        self._version: str | None = None  # The condition of the next write.
        self._value = b""  # Of the last acknowledged write. Only the renewals during a hold change it.
        self._hold_until = self._valid_until = 0.0
        self._has_claimed = False  # A claim of this contender may have taken effect.
        self._loss: str | None = None
        self._obstacle = "this process was paused"  # Why the lease has not been renewed yet.
        self._state, self._entered = threading.Lock(), threading.Lock()
        self._releasing, self._renewals_ended = self._runtime.signal(), self._runtime.signal()

    @property
    def lost(self) -> bool:
        """Whether another holder may have begun. Once true, it stays true."""
        with self._state:
            return self._check_lease()

    async def release(self) -> None:
        """Raises LockLost if the lock was lost first. If no gateway answers, the lease just runs out."""
        if os.getpid() != self._pid:
            return  # A forked child leaves its parent's `with`, while the parent still holds the lock.
        with self._state:
            is_due = not self._check_lease() and not self._releasing.is_set()
            self._releasing.set()
        if is_due:
            await self._runtime.shield(self._end_grant())
        if self.lost:
            raise LockLost(f"the lock {self.name!r} was lost: {self._loss}")

    async def __aenter__(self) -> AsyncLock:
        if self._releasing.is_set() or not self._entered.acquire(blocking=False):
            raise RuntimeError("a Lock is one grant; call lock() again for each `with`")
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        try:
            await self.release()
        except LockLost:
            if kind is None or issubclass(kind, Exception):  # Ctrl-C, sys.exit() and cancellation keep their meaning.
                raise

    def __repr__(self) -> str:
        state = "lost" if self.lost else "released" if self._releasing.is_set() else "held"
        return describe("Lock", self.name, token=self.token, state=state)

    def _check_lease(self) -> bool:
        if self._loss is None and not self._releasing.is_set() and now() >= self._valid_until:
            self._loss = f"the lease was not renewed in time: {self._obstacle}"
        return self._loss is not None

    async def _acquire(self, cancel: Signal) -> AsyncLock:
        try:
            sent = await self._take(now() + self._wait, cancel)
        except GeneratorExit:
            raise  # The event loop is gone, so nothing can be awaited.
        except BaseException as error:
            was_interrupted = isinstance(error, LockCancelled) or not isinstance(error, Error)
            await self._runtime.shield(self._withdraw(was_interrupted))
            raise
        self._renewals_ended = self._runtime.spawn(
            renew(weakref.ref(self), self.name, self._place, self._releasing, sent + self._ttl / 3),
            f"gureum lock {self.name!r}")
        return self

    async def _withdraw(self, was_interrupted: bool) -> None:
        """A claim that is still on its way has the same condition as this release, so it is either undone or fenced."""
        if was_interrupted and self._has_claimed:
            self._hold_until = 0
            await self._rewrite(held=False, deadline=now() + min(self._ttl, RELEASE_MAX_S))
        await self._place.leave(is_served=False)

    async def _end_grant(self) -> None:
        await self._renewals_ended.wait_up_to(None)
        await self._rewrite(held=False, deadline=now() + min(self._ttl, RELEASE_MAX_S))

    async def _commit(self, commit: Commit, transaction: Transaction) -> Committed:
        """Commits only while the key has this grant's value. Its version would change with every renewal."""
        value = self._value
        while not self.lost and not self._releasing.is_set():
            try:
                return await commit(dataclasses.replace(
                    transaction, if_values={**transaction.if_values, to_bytes(self.name, "key"): value}))
            except ConditionFailed:
                lease, _ = await self._read(timeout=None)
                if lease and lease.value == value:
                    raise
            if lease and self._owns(lease) and lease.held:
                value = lease.value
            elif not self.lost and not self._releasing.is_set():
                self._loss = REPLACED
        raise LockLost(f"nothing was written, because the lock {self.name!r} was "
                       + (f"lost: {self._loss}" if self.lost else "released"))

    async def _take(self, deadline: float, cancel: Signal) -> float:
        """Rules 2, 3 and 6. Returns when the successful write was sent."""
        view, doubt_ends, failures, late_grants = None, 0.0, 0, 0
        while not cancel.is_set():
            try:
                asked = now()
                lease, cluster_s = await self._read(timeout=None)
                if lease is None:
                    raise WrongType(f"{self.name!r} holds a value that is not a lock; choose another name")
                view = View.of(lease, view, cluster_s, now() - asked)
                late_grants = late_grants + 1 if self._owns(lease) else 0
                if late_grants == LATE_GRANTS_MAX:
                    raise Invalid(f"the cluster answers too slowly for a lock with ttl={self._ttl}; use a longer one")
                pause = 0 if self._owns(lease) else await self._await_turn(view, deadline, now() - asked)
                if pause == 0:
                    sent = await self._claim(lease, cluster_s)
                    if not cancel.is_set():
                        return sent
                else:
                    doubt_ends, failures, self._has_claimed = 0, 0, False
            except ConditionFailed:
                continue  # The next read shows who has won.
            except (Unavailable, OutcomeUnknown) as error:
                if isinstance(error, OutcomeUnknown) and not doubt_ends:
                    doubt_ends = now() + self._ttl  # Others may believe that write, so giving up would block them.
                self._has_claimed = bool(doubt_ends)
                if (left := max(deadline, doubt_ends) - now()) <= 0:
                    raise Unavailable(f"the lock {self.name!r} could not be taken: {error}") from None
                pause, failures = min(backoff(failures, POLL_MAX_S), left), failures + 1
            await cancel.wait_up_to(pause)
        raise LockCancelled(f"the wait for the lock {self.name!r} was cancelled")

    def _owns(self, lease: Lease) -> bool:
        return lease.id == self._id

    async def _await_turn(self, view: View, deadline: float, round_trip: float) -> float:
        """Returns how long to pause before the next read, or 0 if this contender may take the lock."""
        lease, is_free = view.lease, now() >= view.free_at
        if now() >= deadline:
            await self._place.leave(is_served=False)
            if now() < view.overdue_at:  # A holder that seems dead is outwaited even now.
                raise LockBusy(f"the lock {self.name!r} is held by {lease.holder}" if lease.held else
                               f"the lock {self.name!r} is kept for another {math.ceil(view.free_at - now())} s "
                               f"after its release by {lease.holder}")

        def turn_at() -> float:
            return max(view.free_at, view.idle_at + self._place.grace(view.idle_at, round_trip))
        if lease.version and now() < turn_at():
            await self._place.advance(lease, is_free)
        if not lease.version or now() >= turn_at():
            return 0
        pause = min(POLL_MAX_S, max((now() - view.changed_at) / 4, self._place.wait_left(lease) / 2))
        return max(POLL_MIN_S, min(pause, turn_at() - now(), deadline - now() if now() < deadline else math.inf))

    async def _claim(self, lease: Lease, cluster_s: float) -> float:
        """Rule 3. Returns when the successful write was sent."""
        self._version, lease_s = lease.version, max(self._ttl, self._hold)
        self.token = max(lease.token + 1, self.token, round(cluster_s * 1000), time_ms(lease.version))
        sent, self._has_claimed = now(), True
        await self._write(True, lease_s)
        if lease.version is None and self.token < time_ms(self._version):
            self.token, sent = time_ms(self._version), now()
            try:
                await self._write(True, lease_s)
            except Unavailable as error:
                raise OutcomeUnknown(str(error)) from None  # The first write blocks the others.
        if now() - sent > self._ttl / 2:
            raise OutcomeUnknown("the cluster took more than half of the TTL to answer")
        self._valid_until, self._hold_until = sent + 0.9 * self._ttl, now() + self._hold
        return sent

    async def _renew(self) -> float | None:
        """Rule 4. Returns when the next renewal is due, or None."""
        renewed = None if self.lost else await self._rewrite(held=True, deadline=self._valid_until)
        with self._state:
            if renewed is None or self._check_lease():
                return None
            self._valid_until = renewed + 0.9 * self._ttl
        return renewed + self._ttl / 3

    async def _rewrite(self, held: bool, deadline: float) -> float | None:
        """Rules 5 and 6. Returns when the successful write was sent, or None."""
        may_be_released, failures = False, 0
        while now() < deadline and self._loss is None and not (held and self._releasing.is_set()):
            try:
                try:
                    sent = now()
                    await self._write(held, max(self._ttl if held else 0, self._hold_until - sent))
                    return sent
                except ConditionFailed:
                    lease, _ = await self._read(self._ttl / 3)
            except WrongType:
                lease = None
            except Error as error:
                may_be_released |= not held and isinstance(error, OutcomeUnknown)
                self._obstacle = str(error)
                await self._runtime.sleep(backoff(failures, self._ttl / 20))
                failures += 1
                continue
            if lease and self._owns(lease) and lease.held:
                self._version = lease.version  # An earlier attempt was applied, which does not extend the lease.
                continue
            # A stranger's value is no loss if it may have followed the release, or the end of the lease.
            if not may_be_released and now() < self._valid_until:
                self._loss = REPLACED
            break
        return None

    async def _read(self, timeout: float | None) -> tuple[Lease | None, float]:
        """Returns the key's state and the cluster's time, or 0. Only the answer to a transaction has that time."""
        response = await Transaction(reads=[self.name]).send(self._gateways, self._via, timeout)
        lease = Lease.parse(Result.from_json(response.json["reads"][0]))
        return lease, int(response.headers.get("gureum-time-ms", 0)) / 1000

    async def _write(self, held: bool, lease_s: float) -> None:
        """Rules 1 and 5."""
        holder = re.sub(r"[^ -~]", "?", socket.gethostname())[:128] + f" pid {self._pid}"
        value = Lease(None, held, self.token, lease_s, self._id, holder, self._ttl, self._place.turn).format()
        key, key_ttl = to_bytes(self.name, "key"), None
        ahead_s = (self.token - time_ms(self._version)) / 1000 if self._version else 0
        if not held and self._expires and ahead_s <= TIME_MAX_S:
            # A waiter may believe in a hold for the margin longer, and a newcomer that finds no key does not queue.
            key_ttl = max(lease_s + CLOCK_MARGIN_S if lease_s > 0 else 0, ahead_s) + self._expires
        write = Transaction(writes={key: value}, if_versions={key: self._version}, ttls={key: key_ttl})
        response = await write.send(self._gateways, self._via, self._ttl / 3, advice="")
        self._version, self._value = response.json["stamps"][0], value


async def renew(reference: weakref.ref[AsyncLock], name: Data, place: Place, releasing: Signal,
                due: float | None) -> None:
    """Between renewals this holds no reference, so a lock that nobody can release runs out."""
    await place.leave(is_served=True)
    while due is not None and not await releasing.wait_up_to(due - now()):
        if (lock := reference()) is None:
            warnings.warn(f"the lock {name!r} was dropped without release(), so its lease is not renewed",
                          RuntimeWarning, stacklevel=1)
            return
        due = await lock._renew()
        del lock
