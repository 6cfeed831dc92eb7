"""Stage 3 of "dynamo": what it adds to the earlier stages, or replaces in them (scripts/lab/layers.py)."""
from __future__ import annotations

import bisect
import json
from typing import Any

from dynamo_api import Env, Operation, Request, stable_hash
from solution import POSITIONS, Server, save, send


class Peer:
    def __init__(self, env: Env, node_id: int, members: list[int]) -> None:
        self.env = env
        self.id = node_id
        self.server = Server(env)
        self.build_ring(members)

    def on_message(self, sender: int, data: bytes) -> None:
        kind, *fields = json.loads(data)
        getattr(self, f"on_{kind}")(sender, *fields)

    def on_timer(self, name: Any) -> None:
        """A timer of env.set_timer() has expired, if you have set any."""

    def build_ring(self, members: list[int]) -> None:
        self.ring = sorted((stable_hash(f"{node}/{i}"), node) for node in members for i in range(POSITIONS))

    def owner(self, key: str) -> int:
        return self.ring[bisect.bisect(self.ring, (stable_hash(key), 0)) % len(self.ring)][1]

    def on_request(self, request: Request) -> None:
        send(self.env, self.owner(request.key), "forward", request.id, request.operation, request.key, request.value)

    def on_forward(self, sender: int, request_id: int, operation: int, key: str, value: int) -> None:
        send(self.env, sender, "result", request_id, self.server.serve(operation, key, value))

    def on_result(self, sender: int, request_id: int, value: int) -> None:
        self.env.reply(request_id, value)

    def on_members(self, members: list[int]) -> None:
        """No node fails during a join, so the values need no acknowledgement."""
        self.build_ring(members)
        for key in [key for key in self.server.values if self.owner(key) != self.id]:
            send(self.env, self.owner(key), "move", key, self.server.values.pop(key))
        save(self.env, self.server.values)

    def on_move(self, sender: int, key: str, value: int) -> None:
        self.server.serve(Operation.PUT, key, value)

    def suspects(self) -> set[int]:
        """Stage 6: returns the members that this node believes to be down or unreachable."""
        return set()
