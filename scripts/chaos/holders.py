"""The history of one lock, and its checker. A holder is known by the lines that its command has written."""
from dataclasses import dataclass, field
from typing import Optional

from history import Violation

TTL_S = 2
WAKE_S = 2.0  # After a pause beyond its lease, a command may run for this long before it is ended.
GRANT_S = 60.0  # A healthy cluster must grant the lock within this time.
TOKEN_LIMIT = 2**53
LOST, KILLED = 122, -9
UNREACHABLE = (3, 4, 7)  # With these statuses, kvcli has given up on the cluster before a grant.


@dataclass
class Blow:
    """A fault of one contender. `kill` and `stop` hit only kvcli, and `pause` also its guard and its command."""
    kind: str
    start: float
    end: float = float("inf")


@dataclass
class Contender:
    """One process of `kvcli lock`."""
    number: int
    start: float
    token: Optional[int] = None
    first: float = 0  # When the first and the last line of the command arrived.
    last: float = 0
    blows: list[Blow] = field(default_factory=list)
    status: Optional[int] = None
    message: str = ""

    def __str__(self) -> str:
        held = [f"held token {self.token} from {self.first:.4f} to {self.last:.4f}"] * (self.token is not None)
        blows = [f"{blow.kind} from {blow.start:.4f} to {blow.end:.4f}" for blow in self.blows]
        ended = [f"exit status {self.status} {self.message}".strip()] * (self.status is not None)
        return "; ".join([f"contender {self.number} started at {self.start:.4f}", *held, *blows, *ended])

    def slept_through(self, successor: "Contender") -> bool:
        """Whether a pause beyond the lease explains that this command still ran after the successor's start."""
        return any(blow.kind == "pause" and blow.end - blow.start > TTL_S and blow.start < successor.first
                   and self.last < blow.end + WAKE_S for blow in self.blows)

    def ended_as_documented(self) -> bool:
        if self.status == KILLED:
            return any(blow.kind == "kill" for blow in self.blows)
        return self.status in (None, 0, LOST) or self.status in UNREACHABLE and self.token is None


@dataclass
class Holders:
    contenders: list[Contender] = field(default_factory=list)
    judged: set[tuple[object, ...]] = field(default_factory=set)  # The violations that `check` has returned.

    def granted(self) -> list[Contender]:
        return sorted((c for c in self.contenders if c.token is not None), key=lambda c: c.token or 0)

    def overlaps(self) -> list[tuple[Contender, Contender]]:
        """Returns each holder that still ran after one with a higher token had begun, with the first such one."""
        pairs: list[tuple[Contender, Contender]] = []
        successor: Optional[Contender] = None  # Of the holders with higher tokens, the one that began first.
        for holder in reversed(self.granted()):
            if successor and successor.first < holder.last:
                pairs.append((holder, successor))
            if not successor or holder.first < successor.first:
                successor = holder
        return pairs[::-1]

    def problems(self) -> list[tuple[str, str, tuple[Contender, ...]]]:
        granted = self.granted()
        found: list[tuple[str, str, tuple[Contender, ...]]] = [
            ("fenced", "a token is not between 0 and 2^53", (c,))
            for c in granted if not 0 < (c.token or 0) < TOKEN_LIMIT]
        found += [("fenced", "two holders have the same token", (a, b))
                  for a, b in zip(granted, granted[1:]) if a.token == b.token]
        for low, high in self.overlaps():
            if low.slept_through(high):
                continue
            if high.first < low.first:
                found.append(("fenced", "a later holder has a lower token", (high, low)))
            else:
                found.append(("exclusive", "two commands ran at once, which no pause explains", (low, high)))
        return found + [("operable", "kvcli lock has ended with an unexpected status", (c,))
                        for c in self.contenders if not c.ended_as_documented()]

    def check(self) -> Optional[Violation]:
        """Returns the first violation that is new since the last call."""
        new = []
        for rule, text, culprits in self.problems():
            if (name := (text, *(c.number for c in culprits))) not in self.judged:
                self.judged.add(name)
                new.append(Violation(rule, "\n".join([text, *map(str, culprits)]),
                                     max(c.first or c.start for c in culprits)))
        return new[0] if new else None

    def has_grant(self, healed: float) -> bool:
        return any(c.token is not None and healed < c.first <= healed + GRANT_S for c in self.contenders)

    def check_grant(self, healed: float) -> Optional[Violation]:
        if self.has_grant(healed):
            return None
        return Violation("granted", "\n".join([
            f"nobody got the lock in the {GRANT_S:g} s after the cluster had recovered at {healed:.4f} s",
            *(str(c) for c in self.contenders if c.status is None)]), healed)

    def summary(self) -> str:
        granted = self.granted()
        hit = {kind: sum(blow.kind == kind for c in self.contenders for blow in c.blows)
               for kind in ("kill", "stop", "pause")}
        excused = sum(low.slept_through(high) for low, high in self.overlaps())
        return (f"Lock: {len(granted)} grants, {sum(c.status == LOST for c in self.contenders)} losses, "
                f"{len(self.overlaps())} overlaps, of which {excused} followed a pause beyond the lease. "
                f"Contenders: {hit['kill']} killed, {hit['stop']} stopped, {hit['pause']} paused with their commands.")
