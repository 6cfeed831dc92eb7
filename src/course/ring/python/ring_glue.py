"""The Python side of src/course/ring/bridge.c: keeps the recent rings, which the calls refer to by name."""
from __future__ import annotations

from collections import OrderedDict
from types import ModuleType
from typing import Any

import bridge
from bridge_values import Convert, decoder
from ring_api import Ring

RINGS_KEPT = 32


class Glue(bridge.Glue):
    def __init__(self, api: ModuleType, student: ModuleType, session: bridge.Session) -> None:
        super().__init__(api, student, session)
        self._rings: OrderedDict[int, Ring] = OrderedDict()

    def decoder(self, kind: Any) -> Convert:
        return self._rings.__getitem__ if kind is Ring else decoder(kind)

    def handlers(self, start: ModuleType) -> dict[str, bridge.Handler]:
        return {**super().handlers(start), "has_ring": self._has_ring, "add_ring": self._add_ring}

    def _has_ring(self, name: int) -> list[int]:
        if name not in self._rings:
            return [0]
        self._rings.move_to_end(name)
        return [1]

    def _add_ring(self, name: int, *members: object) -> list[int]:
        self._rings[name] = decoder(Ring)(members)
        if len(self._rings) > RINGS_KEPT:
            self._rings.popitem(last=False)
        return []
