"""The Python side of src/course/raft/bridge.c: runs the student's nodes."""
from __future__ import annotations

from types import ModuleType
from typing import Any

import bridge
import bridge_testbed
from bridge_testbed import OWN, REFUSE, number
from bridge_values import decoder, encoder
from raft_api import Request, Status

_decode_request, _encode_status = decoder(Request), encoder(Status, "The result of status()")


class Env(bridge_testbed.Env):
    """Implements raft_api.Env."""

    def refuse(self, request_id: int) -> None:
        self._add(REFUSE, number("request_id", request_id))

    def applied(self, index: int, request_id: int) -> None:
        self._add(OWN, number("index", index), number("request_id", request_id))


class Glue(bridge_testbed.Glue):
    def handlers(self, start: ModuleType) -> dict[str, bridge.Handler]:
        self.require(self.student, ["Raft"])
        self.require(self.student.Raft, [name for name in vars(start.Raft) if not name.startswith("_")])
        nodes: dict[int, tuple[Any, Env]] = {}

        def end_event(node: Any, env: Env) -> list[Any]:
            effects = env.end_event()
            return [_encode_status(node.status()), *effects]

        def on_start(node_id: int, now_ms: int, generator: list[int], disk: str, count: int) -> list[Any]:
            env = Env(generator, bytes.fromhex(disk))
            env.begin_event(now_ms)
            nodes[node_id] = self.student.Raft(env, node_id, count), env
            return end_event(*nodes[node_id])

        def run(node_id: int, now_ms: int, method: str, *arguments: object) -> list[Any]:
            node, env = nodes[node_id]
            env.begin_event(now_ms)
            getattr(node, method)(*arguments)
            return end_event(node, env)

        return {"raft_start": on_start,
                "raft_on_message": lambda n, now, sender, data: run(n, now, "on_message", sender, bytes.fromhex(data)),
                "raft_on_timer": lambda n, now, timer: run(n, now, "on_timer", timer),
                "raft_on_request": lambda n, now, request: run(n, now, "on_request", _decode_request(request))}
