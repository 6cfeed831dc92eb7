"""The types of the assignment "ring". The grader always uses its own copy of this file."""
from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class PhysicalNode:
    id: int  # unique and permanent, whereas the node's index changes when other nodes leave
    weight: int  # at least 1; a node of weight 2 should store twice as much as a node of weight 1
    zone: int  # Nodes with the same number can fail together, like the machines of a rack.


@dataclass(frozen=True)
class VirtualNode:
    position: int
    owner: int  # the index of the physical node in `nodes`; not its id


@dataclass(frozen=True)
class Ring:
    nodes: tuple[PhysicalNode, ...]
    virtual_nodes: tuple[VirtualNode, ...]  # in ascending order of position; every physical node owns at least one


def virtual_node_position(node_id: int, number: int) -> int:
    """The hash function that places a node's virtual nodes. You may assume that it has no collisions."""
    return _mix(node_id << 32 | number)


def _mix(x: int) -> int:
    x %= 2**64
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9 % 2**64
    x = (x ^ x >> 27) * 0x94d049bb133111eb % 2**64
    return x ^ x >> 31
