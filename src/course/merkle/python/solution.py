"""The reference solution of the assignment "merkle"."""
from __future__ import annotations

from merkle_api import Difference, Kind, RemoteHash, RowSummary, hash_children


def merkle_build(leaves: list[int]) -> list[int]:
    tree = [0] * len(leaves) + leaves
    for i in reversed(range(1, len(leaves))):
        tree[i] = hash_children(tree[2 * i], tree[2 * i + 1])
    return tree


def merkle_diff_leaves(tree: list[int], remote_hash: RemoteHash) -> list[int]:
    leaf_count = len(tree) // 2

    def descend(index: int) -> list[int]:
        if tree[index] == remote_hash(index):
            return []
        if index >= leaf_count:
            return [index - leaf_count]
        return descend(2 * index) + descend(2 * index + 1)

    return descend(1)


def merkle_diff_rows(local: list[RowSummary], remote: list[RowSummary]) -> list[Difference]:
    unmatched = {row.key: row.version for row in remote}
    differences = []
    for row in local:
        if row.key not in unmatched:
            differences.append(Difference(row.key, Kind.ONLY_LOCAL))
        elif row.version != unmatched.pop(row.key):
            differences.append(Difference(row.key, Kind.VERSIONS_DIFFER))
    return differences + [Difference(key, Kind.ONLY_REMOTE) for key in unmatched]
