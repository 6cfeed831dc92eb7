"""Assignment "vectors": dotted version vectors. vectors_api.py describes the types.

An actor is a node that applies writes to a key, and numbers them 1, 2, 3 and so on. A client reads the siblings of a
key together with its version vector, and passes that vector back as the context of its next write. Keep no state in
global variables.
"""
from __future__ import annotations

from vectors_api import CausalKey, Dot, Order, Sibling, VersionVector  # noqa: F401


def vv_covers(vector: VersionVector, dot: Dot) -> bool:
    """Milestone 1. Returns whether `dot` is one of the writes that `vector` names."""
    return False


def vv_compare(first: VersionVector, second: VersionVector) -> Order:
    """Milestone 1."""
    return Order.EQUAL


def vv_merge(vector: VersionVector, other: VersionVector) -> None:
    """Milestone 1. Changes `vector` so that it covers the writes of both vectors, and no others."""


def key_put(key: CausalKey, context: VersionVector, actor: int,
            value: int) -> None:
    """Milestone 2. `actor` applies a client's write to its own replica `key`.

    The write replaces exactly the siblings that `context` covers, and `value` becomes a sibling with the actor's next
    dot. Afterwards `key.seen` covers what it covered before, the context, and the new dot. The context can cover writes
    that this replica lacks, even earlier writes of `actor` that a damaged disk has lost.
    """


def key_merge(key: CausalKey, other: CausalKey) -> None:
    """Milestone 3. Merges `other` into `key`. States arrive late, twice and in any order.

    A sibling is dropped if one of the two states covers its dot without having it as a sibling. All other siblings of
    both states remain. Afterwards `key.seen` covers what either state had seen. A delete arrives as a state without
    siblings, so two states with equal vectors can have different siblings.
    """
