"""The history of one round, and its translation for the simulator's ordering checker.

Every write stores a unique token that ends with a dot, so the last token of a value names its writer. Each round has
its own keys and a bounded number of operations, so the cost of checking is linear in the length of a run.

The rules are relaxed only in these cases:

- A Redis write counts as unordered if gureum_gate_unordered_writes_total rose during the command. MGET is judged
  key by key if gureum_gate_not_atomic_total rose. Each gateway has one client, so an increase belongs to one command.
  If the gateway dies before these metrics are read, both count as risen. A committed transaction is judged in full.
- A majority is in doubt while half of a key's replicas are down, while two nodes are down in a round that changes the
  ring, and during network partitions and message loss. `fresh`, `atomic` and `marked` do not apply then.
- `marked` assumes that a request which took SLOW_S or more has waited for a lock.
- The machine is overloaded if its load average, less SCHED_IDLE processes, exceeds the number of processors at the
  start or end of a round. In that round, a request that takes SLOW_S or more suspends `served` for the rest of the
  round, and `marked` until LINGER_S after the request ends. The summary and the report count these rounds, and the
  operations that would otherwise have been violations.
"""
import subprocess
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from enum import Enum
from pathlib import Path
from typing import NamedTuple, Optional, TypeVar

KEYS = "abcd"
QUIET_KEYS = "ef"  # Only the faults "stall" and "race" use them.
ALL_KEYS = KEYS + QUIET_KEYS
ABSENT = "(absent)"  # As a written value, it stands for a delete.
NEW_TTL = "(new TTL)"
SERIAL_ABSENT = 2**32 - 1
SLOW_S = 1.0  # A request that takes this long may have run into one of the store's timeouts.
LINGER_S = 5.0  # By then the nodes have resolved what an unfinished request left behind.
STARTED = time.monotonic()
Read = tuple[int, str]  # The number of an operation, and a key that it read.
Item = TypeVar("Item", int, Read)


def now() -> float:
    return time.monotonic() - STARTED


class Outcome(Enum):
    """The order is that of the table in tests/cluster/chaos_check.c."""
    ORDERED = "ordered"
    READ = "plain read"
    SLOPPY_READ = "plain read, majority in doubt"
    UNORDERED = "unordered"
    UNKNOWN = "unknown outcome"
    NOT_APPLIED = "not applied"


@dataclass
class Op:
    client: str
    verb: str
    start: float
    end: float = 0
    outcome: Outcome = Outcome.UNKNOWN
    reads: dict[str, str] = field(default_factory=dict)
    writes: dict[str, str] = field(default_factory=dict)
    seen: dict[str, int] = field(default_factory=dict)  # The timestamps of versions, where the interface has them.
    written: dict[str, int] = field(default_factory=dict)
    key_by_key: bool = False
    shared_commits: int = 0  # Of the pipeline that this operation begins.
    error: str = ""

    def keys(self) -> list[str]:
        return sorted({*self.reads, *self.writes})

    def degraded(self) -> bool:
        return bool(self.error) or self.key_by_key or self.outcome is Outcome.UNORDERED

    def only_guessed(self) -> bool:
        """Whether `reads` is a condition that the store has not confirmed."""
        return self.verb == "txn if" and bool(self.error)

    def parts(self) -> list["Op"]:
        if not self.key_by_key:
            return [self]
        return [replace(self, reads={k: v for k, v in self.reads.items() if k == key},
                        writes={k: v for k, v in self.writes.items() if k == key}) for key in self.keys()]

    def line(self, timestamps: bool = True) -> str:
        sides = ("read", self.reads, self.seen), ("write", self.writes, self.written)
        accesses = [f"{word} {key}={value}" + (f"@{versions[key]:x}" if timestamps and versions.get(key) else "")
                    for word, values, versions in sides for key, value in values.items()]
        result = filter(None, (self.outcome.value, "key by key" * self.key_by_key, self.error))
        return (f"{self.start:9.4f} {self.end:9.4f}  {self.client:<9} {self.verb:<13} "
                f"{', '.join(accesses)} [{'; '.join(result)}]")


@dataclass
class Event:
    """A fault or an operator action. It lasts until the cluster has recovered from it."""
    name: str
    text: str
    start: float
    end: float = float("inf")
    unreachable: frozenset[int] = frozenset()

    def __str__(self) -> str:
        return f"{self.start:9.4f} {self.end:9.4f}  {self.text}"


@dataclass
class Violation:
    rule: str
    text: str
    time: float
    evidence: list[Op] = field(default_factory=list)


@dataclass
class Round:
    number: int
    start: float = 0
    ops: list[Op] = field(default_factory=list)
    events: list[Event] = field(default_factory=list)
    replicas: dict[str, set[int]] = field(default_factory=dict)  # It is empty if the ring changes.
    overloaded: bool = False
    audit: Optional[Op] = None  # The read of all keys at the end of the run, which is also in `ops`.
    violation: Optional[Violation] = None

    def name(self, key: str) -> str:
        return f"chaos/{self.number}/{key}"

    def unreachable(self, op: Op) -> set[int]:
        return {node for e in self.events if e.start <= op.end and op.start <= e.end for node in e.unreachable}

    def had_majority(self, op: Op, keys: Iterable[str]) -> bool:
        down = self.unreachable(op)
        if not self.replicas:
            return len(down) <= 1
        return all(2 * len(self.replicas[key] - down) > len(self.replicas[key]) for key in keys)


def violation(rule: str, text: str, key: str, op: Op, *others: Op) -> Violation:
    subject = f"{op.verb} by {op.client} at {op.start:.4f} s" + (f" on key {key}" if key else "")
    return Violation(rule, f"{subject} {text}", op.start, sorted([op, *others], key=lambda o: o.start))


def tokens(value: str) -> list[str]:
    return [] if value == ABSENT else value.replace(".", ".\n").splitlines() or [""]


class Verdict(NamedTuple):
    rule: str
    text: str
    key: str
    op: int
    other: int


def shrink(items: set[Item], suffices: Callable[[set[Item]], bool]) -> set[Item]:
    """Drops ever smaller runs of the items for as long as the rest suffices (delta debugging)."""
    size = 2 * len(items)
    while size > 1:
        size, ordered = (size + 1) // 2, sorted(items)
        for first in range(0, len(ordered), size):
            rest = items.difference(ordered[first:first + size])
            if suffices(rest):
                items = rest
    return items


class Ordering:
    """A history as the ordering checker sees it. Its operations are numbered from 1."""

    def __init__(self, history: Round, checker: Path) -> None:
        parts = sorted((part for op in history.ops for part in op.parts()), key=lambda op: op.start)
        self.checker, self.ops = checker, dict(enumerate(parts, 1))
        self.history = history
        self.audit = parts.index(history.audit) + 1 if history.audit else 0
        self.reads = {(number, key) for number, op in self.ops.items() for key in op.reads}
        self.writers = {(key, value): number for number, op in self.ops.items() for key, value in op.writes.items()}

    def writer(self, op: Op, key: str) -> int:
        if key not in op.reads:
            return 0
        return SERIAL_ABSENT if op.reads[key] == ABSENT else self.writers[key, tokens(op.reads[key])[-1]]

    def check_values(self) -> Optional[Violation]:
        for op in self.ops.values():
            for key, value in () if op.only_guessed() else op.reads.items():
                found = tokens(value)
                if any((key, t) not in self.writers or self.ops[self.writers[key, t]].start > op.end for t in found):
                    return violation("isolated", "saw a value that no client had written", key, op)
                if len(set(found)) < len(found):
                    return violation("serial", "saw an append that was applied twice", key, op)
        return None

    def majority_keys(self, op: Op) -> int:
        """A bit for each key whose majority a get could reach."""
        known = self.history.replicas or ALL_KEYS
        return sum(1 << ALL_KEYS.index(key) for key in known
                   if len(op.keys()) == 1 and self.history.had_majority(op, key))

    def verdict(self, reads: set[Read], certain: set[int]) -> Optional[Verdict]:
        """Only the given reads count, and an operation outside `certain` has an unknown outcome."""
        numbers, outcomes = [len(self.ops), self.audit], list(Outcome)
        for number, op in self.ops.items():
            outcome = op.outcome if number in certain else Outcome.UNKNOWN
            numbers += [outcomes.index(outcome), int(op.start * 1e6), int(op.end * 1e6)]
            numbers += [self.majority_keys(op), len(op.keys())]
            for key in op.keys():
                read, seen = (self.writer(op, key), op.seen.get(key, 0)) if (number, key) in reads else (0, 0)
                write = {"": 0, ABSENT: 2, NEW_TTL: 3}.get(op.writes.get(key, ""), 1)
                numbers += [ALL_KEYS.index(key), read, write, seen, op.written.get(key, 0)]
        reply = subprocess.check_output([self.checker], input=" ".join(map(str, numbers)), text=True).strip()
        if reply == "ok":
            return None
        rule, first, index, other, text = reply.split(" ", 4)
        return Verdict(rule, text, ALL_KEYS[int(index)], int(first), int(other))

    def explain(self, found: Verdict) -> tuple[Verdict, set[int]]:
        """Finds the operations that contradict each other, by ignoring all reads and outcomes that are not needed."""
        def persists(reads: set[Read], certain: set[int]) -> bool:
            again = self.verdict(reads, certain)
            # A search names only its dead end, which moves as the history shrinks.
            return again is not None and (again == found or again.text == found.text == "fits into no serial order")

        everything = set(self.ops)
        reads = shrink(self.reads, lambda rest: persists(rest, everything))
        readers = {n for n, _ in reads}
        # Any earlier delete with an unknown outcome could explain an absent key, so all of them would seem needed.
        absent = {key for n, key in reads if self.ops[n].reads[key] == ABSENT}
        deletes = {n for n, op in self.ops.items() if any(op.writes.get(key) == ABSENT for key in absent)}
        needed = readers | shrink(everything - readers, lambda rest: persists(reads, readers | deletes | rest))
        final = self.verdict(reads, needed | deletes) or found
        needed |= {final.op, final.other, *(self.writer(self.ops[n], key) for n, key in reads)} & everything
        start, end = min(self.ops[n].start for n in needed), max(self.ops[n].end for n in needed)
        return final, needed | {n for n in deletes if start <= self.ops[n].end and self.ops[n].start <= end}

    def check(self) -> Optional[Violation]:
        found = self.verdict(self.reads, set(self.ops))
        if not found:
            return None
        needed = {found.op, found.other, self.writer(self.ops[found.op], found.key)} & set(self.ops)
        if found.rule in ("serial", "fresh", "atomic") and "gave up" not in found.text:
            found, needed = self.explain(found)
        op, text = self.ops[found.op], found.text
        if "had been replaced" in text and self.ops[found.other].writes.get(found.key, NEW_TTL) != NEW_TTL:
            text += ":\n  an acknowledged write is " + ("lost" if op.outcome is Outcome.ORDERED else "not visible")
        return violation(found.rule, text, found.key, op, *(self.ops[n] for n in sorted(needed - {found.op})))


def overload(history: Round) -> list[Op]:
    """The slow requests that suspend 'served' and 'marked'."""
    return [op for op in history.ops if history.overloaded and op.end - op.start >= SLOW_S]


def unserved(history: Round) -> list[Op]:
    """Before the round's first event, only overload excuses a failure, an unordered write or a fallback."""
    calm_until = min([e.start for e in history.events] + [op.start for op in overload(history)], default=float("inf"))
    return [op for op in history.ops if op.end < calm_until and op.degraded()]


def may_degrade(history: Round, op: Op) -> bool:
    """Whether one of the documented causes of an unordered write or a fallback may apply."""
    # A lock can be resolved only through the first key of its transaction, which may be any key of the round.
    if not history.had_majority(op, history.replicas) or op.end - op.start >= SLOW_S:
        return True
    recent = [o for o in history.ops if o is not op and o.start <= op.end and op.start <= o.end + LINGER_S]
    if history.overloaded and any(o.end - o.start >= SLOW_S for o in recent):
        return True
    raced = any(o.writes.keys() & op.writes.keys() and (op.start <= o.end or o.degraded()) for o in recent)
    return raced and not op.key_by_key and bool(history.unreachable(op) or not history.replicas)


def wrongly_marked(history: Round) -> list[Op]:
    return [op for op in history.ops if op.degraded() and not op.error and not may_degrade(history, op)]


def excused_by_overload(history: Round) -> int:
    def offenders(h: Round) -> int:
        return len({id(op) for op in unserved(h) + wrongly_marked(h)})
    return offenders(replace(history, overloaded=False)) - offenders(history)


def check_degraded(history: Round) -> Optional[Violation]:
    for rule, ops, text in (
            ("served", unserved(history), "failed, was unordered or fell back although there was no fault"),
            ("marked", wrongly_marked(history),
             "was unordered or fell back although a majority of the replicas was reachable")):
        if ops:
            return violation(rule, text, min(ops[0].keys(), default=""), ops[0])
    return None


def check(history: Round, checker: Path) -> Optional[Violation]:
    written = {write for op in history.ops for write in op.writes.items()} | {(key, ABSENT) for key in KEYS}
    for op in history.ops:
        if op.only_guessed() and not written.issuperset(op.reads.items()):
            op.reads, op.outcome = {}, Outcome.NOT_APPLIED  # Its condition was never true.
        if op.outcome is Outcome.READ and not history.had_majority(op, op.keys()):
            op.outcome = Outcome.SLOPPY_READ
    ordering = Ordering(history, checker)
    return ordering.check_values() or ordering.check() or check_degraded(history)
