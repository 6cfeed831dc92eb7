"""The history of one round, and its translation for the simulator's ordering checker.

Every write stores a unique token that ends with a dot, so the last token of a value names its writer. Each round has
its own keys and a bounded number of operations, so the cost of checking is linear in the length of a run.
"""
import subprocess
import time
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from enum import Enum
from pathlib import Path
from typing import Optional

KEYS = "abcd"
ABSENT = "(absent)"  # As a written value, it stands for a delete.
NEW_TTL = "(new TTL)"
SERIAL_ABSENT = 2**32 - 1
SLOW_S = 1.0  # A request that takes this long may have run into one of the store's timeouts.
LINGER_S = 5.0  # By then the nodes have resolved what an unfinished request left behind.
EXCERPT_OPS = 40
STARTED = time.monotonic()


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
    error: str = ""

    def keys(self) -> list[str]:
        return sorted({*self.reads, *self.writes})

    def degraded(self) -> bool:
        return bool(self.error) or self.key_by_key or self.outcome is Outcome.UNORDERED

    def parts(self) -> list["Op"]:
        if not self.key_by_key:
            return [self]
        return [replace(self, reads={k: v for k, v in self.reads.items() if k == key},
                        writes={k: v for k, v in self.writes.items() if k == key}) for key in self.keys()]

    def __str__(self) -> str:
        sides = ("read", self.reads, self.seen), ("write", self.writes, self.written)
        accesses = [f"{word} {key}={value}" + (f"@{versions[key]:x}" if versions.get(key) else "")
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
    excerpt: list[str] = field(default_factory=list)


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


def violation(rule: str, text: str, ops: list[Op], key: str, culprits: list[Op]) -> Violation:
    """The excerpt marks the culprits among their nearest neighbours on the key."""
    near = sorted((op for op in ops if key in op.keys() or op in culprits),
                  key=lambda op: min(abs(op.start - culprit.start) for culprit in culprits))[:EXCERPT_OPS]
    lines = [f"{'>' if op in culprits else ' '}{op}" for op in sorted(near, key=lambda op: op.start)]
    first = culprits[0]
    subject = f"{first.verb} by {first.client} at {first.start:.4f} s" + (f" on key {key}" if key else "")
    return Violation(rule, f"{subject} {text}", first.start, lines)


def tokens(value: str) -> list[str]:
    return [] if value == ABSENT else value.replace(".", ".\n").splitlines() or [""]


def check_order(history: Round, checker: Path) -> Optional[Violation]:
    ops = sorted((part for op in history.ops for part in op.parts()), key=lambda op: op.start)
    writers = {(key, value): number for number, op in enumerate(ops, 1) for key, value in op.writes.items()}

    def writer(op: Op, key: str) -> int:
        if key not in op.reads:
            return 0
        return SERIAL_ABSENT if op.reads[key] == ABSENT else writers[key, tokens(op.reads[key])[-1]]

    numbers = [len(ops), ops.index(history.audit) + 1 if history.audit else 0]
    for op in ops:
        numbers += [list(Outcome).index(op.outcome), int(op.start * 1e6), int(op.end * 1e6), len(op.keys())]
        for key in op.keys():
            found = tokens(op.reads.get(key, ABSENT))
            if any((key, token) not in writers or ops[writers[key, token] - 1].start > op.end for token in found):
                return violation("isolated", "saw a value that no client had written", ops, key, [op])
            if len(set(found)) < len(found):
                return violation("serial", "saw an append that was applied twice", ops, key, [op])
            write = {"": 0, ABSENT: 2, NEW_TTL: 3}.get(op.writes.get(key, ""), 1)
            numbers += [KEYS.index(key), writer(op, key), write, op.seen.get(key, 0), op.written.get(key, 0)]
    verdict = subprocess.check_output([checker], input=" ".join(map(str, numbers)), text=True).strip()
    if verdict == "ok":
        return None
    rule, first, index, other, text = verdict.split(" ", 4)
    op, key = ops[int(first) - 1], KEYS[int(index)]
    if "had been replaced" in text and ops[int(other) - 1].writes.get(key, NEW_TTL) != NEW_TTL:
        text += ": an acknowledged write is " + ("lost" if op.outcome is Outcome.ORDERED else "not visible")
    named = (int(first), int(other), writer(op, key))
    return violation(rule, text, ops, key, [ops[number - 1] for number in named if 0 < number <= len(ops)])


def check_served(history: Round) -> Optional[Violation]:
    """Before the round's first event, only overload excuses a failure, an unordered write or a fallback."""
    calm_until = min((event.start for event in history.events), default=float("inf"))
    if history.overloaded:
        calm_until = min([calm_until] + [op.start for op in history.ops if op.end - op.start >= SLOW_S])
    for op in history.ops:
        if op.end < calm_until and op.degraded():
            return violation("served", "failed, was unordered or fell back although there was no fault",
                             history.ops, min(op.keys(), default=""), [op])
    return None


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


def check_marks(history: Round) -> Optional[Violation]:
    for op in history.ops:
        if op.degraded() and not op.error and not may_degrade(history, op):
            return violation("marked", "was unordered or fell back although a majority of the replicas was reachable",
                             history.ops, op.keys()[0], [op])
    return None


def check(history: Round, checker: Path) -> Optional[Violation]:
    for op in history.ops:
        if op.outcome is Outcome.READ and not history.had_majority(op, op.keys()):
            op.outcome = Outcome.SLOPPY_READ
    return check_order(history, checker) or check_served(history) or check_marks(history)
