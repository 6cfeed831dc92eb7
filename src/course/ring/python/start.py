"""Assignment "ring": consistent hashing with virtual nodes, and the preference list. ring_api.py describes the types.

The ring is the circle of all 64-bit numbers. Clockwise is the direction of increasing numbers, and 0 follows the
greatest number. A key's position is called its token. Keep no state in global variables.
"""
from __future__ import annotations

from ring_api import PhysicalNode, Ring, VirtualNode, virtual_node_position  # noqa: F401


def build_ring(nodes: list[PhysicalNode],
               per_weight: int) -> list[VirtualNode]:
    """Milestone 1. Returns the virtual nodes of all `nodes`, in ascending order of position.

    A node has `weight * per_weight` virtual nodes, which are numbered from 0. The position of each is
    virtual_node_position(the node's id, the number).
    """
    return []


def find_successor(ring: Ring, token: int) -> int:
    """Milestone 2. Returns the index in `ring.virtual_nodes` of the first virtual node at or clockwise of `token`."""
    return 0


def walk_ring(ring: Ring, token: int) -> list[int]:
    """Milestone 3. Returns each index of `ring.nodes` once, in the order of a clockwise walk from `token`."""
    return []


def preference_list(ring: Ring, token: int, replicas: int) -> list[int]:
    """Milestone 4. Returns each index of `ring.nodes` once: first the `replicas` replicas, then the fallback nodes.

    The list has two parts, and each part is in the order of walk_ring():

    1. the first node of each zone, until this part has `replicas` nodes or every zone is in it;
    2. all other nodes, including those that the first part skipped.
    """
    return []
