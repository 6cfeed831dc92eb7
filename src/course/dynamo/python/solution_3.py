"""The assignment "dynamo", solved up to stage 3. Stage 4 can begin with this file."""
from __future__ import annotations

import bisect
import json
from typing import Any

from dynamo_api import Env, Operation, Request, stable_hash

POSITIONS = 64  # of each node on the ring


def load(env: Env) -> Any:
    return json.loads(env.disk_read() or b"{}")


def save(env: Env, state: object) -> None:
    env.disk_truncate(0)
    env.disk_write(0, json.dumps(state).encode())
    env.disk_sync()


def send(env: Env, to: int, kind: str, *fields: object) -> None:
    env.send(to, json.dumps([kind, *fields]).encode(), kind)


class Server:
    def __init__(self, env: Env) -> None:
        self.env = env
        self.values: dict[str, int] = load(env)

    def serve(self, operation: int, key: str, value: int) -> int:
        if operation == Operation.PUT:
            self.values[key] = value
            save(self.env, self.values)
        return self.values.get(key, 0)

    def on_request(self, request: Request) -> None:
        self.env.reply(request.id, self.serve(request.operation, request.key, request.value))

    def on_message(self, sender: int, data: bytes) -> None:
        _, request_id, operation, key, value = json.loads(data)
        send(self.env, sender, "result", request_id, self.serve(operation, key, value))


class Hub:
    def __init__(self, env: Env, servers: list[int]) -> None:
        self.env = env
        self.servers = servers

    def on_request(self, request: Request) -> None:
        server = self.servers[stable_hash(request.key) % len(self.servers)]
        send(self.env, server, "request", request.id, request.operation, request.key, request.value)

    def on_message(self, sender: int, data: bytes) -> None:
        _, request_id, value = json.loads(data)
        self.env.reply(request_id, value)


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
