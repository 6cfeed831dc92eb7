"""The reference solution of the assignment "ring"."""
from __future__ import annotations

from ring_api import PhysicalNode, Ring, VirtualNode, virtual_node_position


def build_ring(nodes: list[PhysicalNode], per_weight: int) -> list[VirtualNode]:
    points = [VirtualNode(virtual_node_position(node.id, number), index)
              for index, node in enumerate(nodes) for number in range(node.weight * per_weight)]
    return sorted(points, key=lambda point: point.position)


def find_successor(ring: Ring, token: int) -> int:
    low, high = 0, len(ring.virtual_nodes)
    while low < high:
        middle = (low + high) // 2
        if ring.virtual_nodes[middle].position < token:
            low = middle + 1
        else:
            high = middle
    return low % len(ring.virtual_nodes)


def walk_ring(ring: Ring, token: int) -> list[int]:
    order: list[int] = []
    at = find_successor(ring, token)
    while len(order) < len(ring.nodes):
        owner = ring.virtual_nodes[at].owner
        if owner not in order:
            order.append(owner)
        at = (at + 1) % len(ring.virtual_nodes)
    return order


def preference_list(ring: Ring, token: int, replicas: int) -> list[int]:
    order = walk_ring(ring, token)
    first_of_zone: dict[int, int] = {}
    for index in order:
        first_of_zone.setdefault(ring.nodes[index].zone, index)
    spread = list(first_of_zone.values())[:replicas]
    return spread + [index for index in order if index not in spread]
