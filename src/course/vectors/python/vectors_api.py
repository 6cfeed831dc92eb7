"""The types of the assignment "vectors". The grader always uses its own copy of this file."""
from __future__ import annotations

import enum
from dataclasses import dataclass, field

MAX_ACTORS = 32

# These functions change their first argument in place. Changes to any other argument are lost.
MUTATORS = ("vv_merge", "key_put", "key_merge")


@dataclass(frozen=True)
class Dot:
    """Names one write: write number `count` of `actor`."""
    actor: int  # below MAX_ACTORS
    count: int  # at least 1


@dataclass
class VersionVector:
    """Names a set of writes: the first `count[a]` writes of each actor a. The list always has MAX_ACTORS items."""
    count: list[int] = field(default_factory=lambda: [0] * MAX_ACTORS)


@dataclass(frozen=True)
class Sibling:
    dot: Dot
    value: int  # stands for the bytes that were written


@dataclass
class CausalKey:
    """What one replica stores for one key."""
    seen: VersionVector  # covers every write that the replica knows of, whether it is still a sibling or was replaced
    siblings: list[Sibling]  # with distinct dots, in any order


class Order(enum.Enum):
    EQUAL = 0
    BEFORE = 1  # The second vector covers all writes of the first, and more.
    AFTER = 2  # The first vector covers all writes of the second, and more.
    CONCURRENT = 3  # Each vector covers a write that the other does not.
