"""The Python side of src/course/merkle/bridge.c: records which hashes of the peer the student's code reads."""
from __future__ import annotations

import functools
from types import ModuleType
from typing import Any

import bridge
from bridge_values import Convert, RuleError, decoder
from merkle_api import RemoteHash


class Glue(bridge.Glue):
    def __init__(self, api: ModuleType, student: ModuleType, session: bridge.Session) -> None:
        super().__init__(api, student, session)
        self._read: list[int] = []

    def _remote_hash(self, hashes: list[int], index: int) -> int:
        if not isinstance(index, int) or not 1 <= index < len(hashes):
            raise RuleError(f"remote_hash was called for element {index!r}, but the tree has the elements 1 to "
                            f"{len(hashes) - 1}. The root is element 1, and a leaf has no children.")
        self._read.append(int(index))
        return hashes[index]

    def decoder(self, kind: Any) -> Convert:
        return (lambda hashes: functools.partial(self._remote_hash, hashes)) if kind is RemoteHash else decoder(kind)

    def handlers(self, start: ModuleType) -> dict[str, bridge.Handler]:
        handlers = super().handlers(start)

        def diff_leaves(tree: list[int], remote: list[int]) -> list[Any]:
            self._read.clear()
            return [*handlers["merkle_diff_leaves"](tree, remote), *self._read]

        return {**handlers, "merkle_diff_leaves": diff_leaves}
