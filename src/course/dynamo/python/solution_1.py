"""The assignment "dynamo", solved up to stage 1. Stage 2 can begin with this file."""
from __future__ import annotations

import json
from typing import Any

from dynamo_api import Env, Operation, Request, stable_hash  # noqa: F401


def load(env: Env) -> Any:
    return json.loads(env.disk_read() or b"{}")


def save(env: Env, state: object) -> None:
    env.disk_truncate(0)
    env.disk_write(0, json.dumps(state).encode())
    env.disk_sync()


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
        """Stage 2: a message of the node `sender` has arrived."""


class Hub:
    """Stage 2: node 1, which receives all requests. `servers` lists the other nodes."""

    def __init__(self, env: Env, servers: list[int]) -> None:
        self.env = env
        self.servers = servers

    def on_request(self, request: Request) -> None:
        """A client's request has arrived."""

    def on_message(self, sender: int, data: bytes) -> None:
        """A message of the node `sender` has arrived."""

    def on_timer(self, name: Any) -> None:
        """A timer of env.set_timer() has expired, if you have set any."""


class Peer:
    """Stages 3 to 6: one of several equal nodes.

    `members` lists all nodes that have joined so far, in rising order, including this one and any that are down.
    """

    def __init__(self, env: Env, node_id: int, members: list[int]) -> None:
        self.env = env
        self.id = node_id
        self.members = members

    def on_request(self, request: Request) -> None:
        """A client's request has arrived. Any peer can receive a request for any key."""

    def on_message(self, sender: int, data: bytes) -> None:
        """A message of the node `sender` has arrived."""

    def on_timer(self, name: Any) -> None:
        """A timer of env.set_timer() has expired, if you have set any."""

    def on_members(self, members: list[int]) -> None:
        """A node has joined. All old members get this call at the same moment, and the new one has just started."""

    def suspects(self) -> set[int]:
        """Stage 6: returns the members that this node believes to be down or unreachable."""
        return set()
