"""A lock with a lease and a fencing token. The numbered rules are those of "The protocol" in docs/locks.md."""
from __future__ import annotations

import math
import os
import re
import socket
import threading
import time
from typing import NamedTuple

from .errors import ConditionFailed, Error, Invalid, LockBusy, LockLost, OutcomeUnknown, Unavailable, WrongType
from .gateways import Gateways, backoff
from .results import Data, Result, describe, to_bytes
from .transactions import Transaction

TIME_MAX_S = 366 * 24 * 3600
TOKEN_MAX = 2**53 - 1
POLL_MAX_S = 0.25  # A waiter polls, because a watch over HTTP would load every key that begins with the lock's name.
RELEASE_MAX_S = 5.0
CLOCK_MARGIN_S = 1.0
LATE_GRANTS_MAX = 3

LEASE = re.compile(rb"state=(held|released) token=(\d{1,16}) lease_ms=(\d{1,16}) id=([0-9a-f]{1,16}) "
                   rb"holder=([^\x00-\x1f\x7f]{0,200})")

# Rule 4 needs a clock that includes sleep: CLOCK_BOOTTIME on Linux, CLOCK_MONOTONIC on macOS, and Windows' only one.
CLOCK = getattr(time, "CLOCK_BOOTTIME", getattr(time, "CLOCK_MONOTONIC", None))


def now() -> float:
    return time.monotonic() if CLOCK is None else time.clock_gettime(CLOCK)


class Lease(NamedTuple):
    """One version of a lock's key. The defaults stand for an absent key."""

    version: str | None = None
    held: bool = False
    token: int = 0
    seconds: float = 0
    id: str = ""
    holder: str = ""

    @staticmethod
    def parse(key: Result) -> Lease | None:
        if key.value is None:
            return Lease()
        fields = LEASE.fullmatch(key.value)
        if not fields or int(fields[2]) >= TOKEN_MAX or int(fields[3]) > TIME_MAX_S * 1000:
            return None
        return Lease(key.version, fields[1] == b"held", int(fields[2]), int(fields[3]) / 1000, fields[4].decode(),
                     fields[5].decode(errors="replace"))

    def written_s(self) -> float:
        """A version begins with 48 bits of the cluster's time in milliseconds."""
        return int(self.version[:12], 16) / 1000 if self.version else 0


class Lock:
    """A lock that Client.lock() has taken. A thread renews its lease until release(), or until the end of `with`."""

    def __init__(self, gateways: Gateways, via: object, name: Data, ttl: float, wait: float | None,
                 hold: float) -> None:
        if not 1 <= ttl <= TIME_MAX_S or not 0 <= hold <= TIME_MAX_S or not (wait is None or wait >= 0):
            raise Invalid("a lock needs a ttl from 1 second to 366 days, a hold of up to 366 days, and a wait >= 0")
        self.name = name
        self.token = 0  # The fencing token, which is higher than that of every earlier holder.
        self._gateways, self._via, self._ttl = gateways, via, ttl
        self._id, self._pid = os.urandom(8).hex(), os.getpid()
        self._version: str | None = None  # The condition of the next write.
        self._hold_until = self._valid_until = 0.0
        self._loss: str | None = None
        self._obstacle = "this process was paused"  # Why the lease has not been renewed yet.
        self._state, self._entered, self._releasing = threading.Lock(), threading.Lock(), threading.Event()
        sent = self._take(math.inf if wait is None else now() + wait, hold)
        self._renewer = threading.Thread(target=self._renew, args=(sent,), name=f"gureum lock {name!r}", daemon=True)
        self._renewer.start()

    @property
    def lost(self) -> bool:
        """Whether another holder may have begun. Once true, it stays true."""
        with self._state:
            return self._check_lease()

    def release(self) -> None:
        """Raises LockLost if the lock was lost first. If no gateway answers, the lease just runs out."""
        if os.getpid() != self._pid:
            return  # A forked child leaves its parent's `with`, while the parent still holds the lock.
        with self._state:
            is_due = not self._check_lease() and not self._releasing.is_set()
            self._releasing.set()
        if is_due:
            self._renewer.join()
            self._rewrite(held=False, deadline=now() + min(self._ttl, RELEASE_MAX_S))
        if self.lost:
            raise LockLost(f"the lock {self.name!r} was lost: {self._loss}")

    def __enter__(self) -> Lock:
        if self._releasing.is_set() or not self._entered.acquire(blocking=False):
            raise RuntimeError("a Lock is one grant; call lock() again for each `with`")
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        try:
            self.release()
        except LockLost:
            if kind is None or issubclass(kind, Exception):  # Ctrl-C and sys.exit() keep their meaning.
                raise

    def __repr__(self) -> str:
        state = "lost" if self.lost else "released" if self._releasing.is_set() else "held"
        return describe("Lock", self.name, token=self.token, state=state)

    def _check_lease(self) -> bool:
        if self._loss is None and not self._releasing.is_set() and now() >= self._valid_until:
            self._loss = f"the lease was not renewed in time: {self._obstacle}"
        return self._loss is not None

    def _take(self, deadline: float, hold: float) -> float:
        """Rules 2, 3 and 6. Returns when the successful write was sent."""
        seen, free_at, doubt_ends, failures, late_grants = None, 0.0, None, 0, 0
        while True:
            try:
                asked = now()
                lease, cluster_s = self._read(timeout=None)
                if lease is None:
                    raise WrongType(f"{self.name!r} holds a value that is not a lock; choose another name")
                if seen is None and cluster_s:
                    ends_s = lease.written_s() + lease.seconds + CLOCK_MARGIN_S + 4 * (now() - asked)
                    free_at = now() + min(lease.seconds, ends_s - cluster_s)
                elif seen is None or lease.version != seen.version:
                    free_at = now() + lease.seconds
                seen, late_grants = lease, late_grants + 1 if lease.id == self._id else 0
                if late_grants == LATE_GRANTS_MAX:
                    raise Invalid(f"the cluster answers too slowly for a lock with ttl={self._ttl}; use a longer one")
                if lease.id != self._id and now() < free_at:
                    doubt_ends = None
                    raise LockBusy(f"the lock {self.name!r} is held by {lease.holder}" if lease.held else
                                   f"the lock {self.name!r} is kept for another {math.ceil(free_at - now())} s "
                                   f"after its release by {lease.holder}")
                self._version, self.token = lease.version, max(lease.token + 1, self.token, round(cluster_s * 1000))
                sent = now()
                self._write(held=True, lease_s=max(self._ttl, hold))
                if now() - sent > self._ttl / 2:
                    raise OutcomeUnknown("the cluster took more than half of the TTL to answer")
                self._valid_until, self._hold_until = sent + 0.9 * self._ttl, now() + hold
                return sent
            except ConditionFailed:
                continue  # The next read shows who has won.
            except (LockBusy, Unavailable, OutcomeUnknown) as error:
                if isinstance(error, OutcomeUnknown) and doubt_ends is None:
                    doubt_ends = now() + self._ttl  # Others may believe that write, so giving up would block them.
                if now() >= max(deadline, doubt_ends or 0):
                    if isinstance(error, LockBusy):
                        raise
                    raise Unavailable(f"the lock {self.name!r} could not be taken: {error}") from None
            time.sleep(max(0, min(backoff(failures, POLL_MAX_S), max(deadline, doubt_ends or 0) - now())))
            failures += 1

    def _renew(self, sent: float) -> None:
        """Rule 4."""
        while not self._releasing.wait(sent + self._ttl / 3 - now()) and not self.lost:
            renewed = self._rewrite(held=True, deadline=self._valid_until)
            with self._state:
                if renewed is None or self._check_lease():
                    return
                sent, self._valid_until = renewed, renewed + 0.9 * self._ttl

    def _rewrite(self, held: bool, deadline: float) -> float | None:
        """Rules 5 and 6. Returns when the successful write was sent, or None."""
        may_be_released, failures = False, 0
        while now() < deadline and self._loss is None and not (held and self._releasing.is_set()):
            try:
                try:
                    sent = now()
                    self._write(held, max(self._ttl if held else 0, self._hold_until - sent))
                    return sent
                except ConditionFailed:
                    lease, _ = self._read(self._ttl / 3)
            except WrongType:
                lease = None
            except Error as error:
                may_be_released |= not held and isinstance(error, OutcomeUnknown)
                self._obstacle = str(error)
                time.sleep(backoff(failures, self._ttl / 20))
                failures += 1
                continue
            if lease and lease.id == self._id and lease.held:
                self._version = lease.version  # An earlier attempt was applied, which does not extend the lease.
                continue
            # A stranger's value is no loss if it may have followed the release, or the end of the lease.
            if not may_be_released and now() < self._valid_until:
                self._loss = "another write has replaced or deleted its key"
            break
        return None

    def _read(self, timeout: float | None) -> tuple[Lease | None, float]:
        """Returns the key's state and the cluster's time, or 0. Only the answer to a transaction has that time."""
        response = Transaction(reads=[self.name]).send(self._gateways, self._via, timeout)
        lease = Lease.parse(Result.from_json(response.json["reads"][0]))
        return lease, int(response.headers.get("Gureum-Time-Ms", 0)) / 1000

    def _write(self, held: bool, lease_s: float) -> None:
        """Rule 1."""
        holder = re.sub(r"[^ -~]", "?", socket.gethostname())[:150]
        value = (f"state={'held' if held else 'released'} token={self.token} lease_ms={math.ceil(lease_s * 1000)} "
                 f"id={self._id} holder={holder} pid {self._pid}")
        key = to_bytes(self.name, "key")
        write = Transaction(writes={key: value}, if_versions={key: self._version})
        self._version = write.send(self._gateways, self._via, self._ttl / 3, advice="").json["stamps"][0]
