"""The reference solution of the assignment "vectors"."""
from __future__ import annotations

from vectors_api import CausalKey, Dot, Order, Sibling, VersionVector


def vv_covers(vector: VersionVector, dot: Dot) -> bool:
    return dot.count <= vector.count[dot.actor]


def vv_compare(first: VersionVector, second: VersionVector) -> Order:
    is_ahead = any(a > b for a, b in zip(first.count, second.count))
    is_behind = any(a < b for a, b in zip(first.count, second.count))
    if is_ahead:
        return Order.CONCURRENT if is_behind else Order.AFTER
    return Order.BEFORE if is_behind else Order.EQUAL


def vv_merge(vector: VersionVector, other: VersionVector) -> None:
    vector.count = [max(pair) for pair in zip(vector.count, other.count)]


def key_put(key: CausalKey, context: VersionVector, actor: int, value: int) -> None:
    key.siblings = [sibling for sibling in key.siblings if not vv_covers(context, sibling.dot)]
    vv_merge(key.seen, context)
    key.seen.count[actor] += 1
    key.siblings.append(Sibling(Dot(actor, key.seen.count[actor]), value))


def key_merge(key: CausalKey, other: CausalKey) -> None:
    other_dots = {sibling.dot for sibling in other.siblings}
    kept = [s for s in key.siblings if s.dot in other_dots or not vv_covers(other.seen, s.dot)]
    added = [s for s in other.siblings if not vv_covers(key.seen, s.dot)]
    key.siblings = kept + added
    vv_merge(key.seen, other.seen)
