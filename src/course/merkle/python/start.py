"""Assignment "merkle": finding the rows that differ between two replicas. merkle_api.py describes the types.

A tree with `leaf_count` leaves is a list of 2 * leaf_count hashes. `leaf_count` is a power of two, and may be 1.

           1            Element 1 is the root. Element 0 just holds 0.
      2         3       The children of element i are 2i and 2i + 1.
    4   5     6   7     Leaf number k is element leaf_count + k.

Keep no state in global variables.
"""
from __future__ import annotations

from merkle_api import (  # noqa: F401
    Difference, Kind, RemoteHash, RowSummary, hash_children)


def merkle_build(leaves: list[int]) -> list[int]:
    """Milestone 1. Returns the tree. Every inner node is hash_children(its left child, its right child).

    An empty leaf has the hash 0, and needs no special treatment.
    """
    return []


def merkle_diff_leaves(tree: list[int],
                       remote_hash: RemoteHash) -> list[int]:
    """Milestone 2. Returns the numbers (0 to leaf_count - 1) of the leaves that differ, each once and in any order.

    remote_hash(i) is element i of the peer's tree. If d leaves differ, you have 2 + 2 * d * log2(leaf_count) calls.
    """
    return []


def merkle_diff_rows(local: list[RowSummary],
                     remote: list[RowSummary]) -> list[Difference]:
    """Milestone 3. Returns a difference for every key that is in only one list or has two versions, in any order.

    Each list is in strictly ascending order of key, and may be empty.
    """
    return []
