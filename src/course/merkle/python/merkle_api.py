"""The types of the assignment "merkle". The grader always uses its own copy of this file."""
from __future__ import annotations

import enum
from dataclasses import dataclass
from typing import Protocol


@dataclass(frozen=True)
class RowSummary:
    key: int  # a hash of the key
    version: int  # a hash of the version: equal for the same write, but not ordered by age


class Kind(enum.Enum):
    ONLY_LOCAL = 0  # The peer lacks the key.
    ONLY_REMOTE = 1  # This replica lacks the key.
    VERSIONS_DIFFER = 2


@dataclass(frozen=True)
class Difference:
    key: int
    kind: Kind


class RemoteHash(Protocol):
    def __call__(self, index: int) -> int:
        """Returns an element of the peer's tree, which has the same shape as yours. The grader counts the calls."""


def hash_children(left: int, right: int) -> int:
    """The hash of an inner node. The order of the arguments matters. You may assume that it has no collisions."""
    return _mix(_mix(left + 0x9e3779b97f4a7c15) + right)


def _mix(x: int) -> int:
    x %= 2**64
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9 % 2**64
    x = (x ^ x >> 27) * 0x94d049bb133111eb % 2**64
    return x ^ x >> 31
