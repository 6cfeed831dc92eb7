"""Assignment "dynamo": one key-value store, built three times.

dynamo_api.py describes the machine that a node runs on. You design the messages, the timers and the contents of the
disk. Messages and the disk hold bytes, which the module json can produce:

    self.env.send(2, json.dumps({"kind": "hello"}).encode(), "hello")
    message = json.loads(data)

JSON turns a tuple into a list, and the keys of a dict into strings.

Each node runs this file anew, like a real process: at its first start, and again after every crash. It then has new
variables, no timer, and other results of hash(). Take time and randomness only from `env`. Your methods take no
simulated time, and must not wait. Keep the three classes, and add what you like.
"""
from __future__ import annotations

import json  # noqa: F401
from typing import Any

from dynamo_api import Env, Operation, Request, stable_hash  # noqa: F401


class Server:
    """Stage 1: the only node. Stage 2: one of the hub's servers."""

    def __init__(self, env: Env) -> None:
        self.env = env

    def on_request(self, request: Request) -> None:
        """A client's request has arrived. This happens only in stage 1."""

    def on_message(self, sender: int, data: bytes) -> None:
        """Stage 2: a message of the node `sender` has arrived."""

    def on_timer(self, name: Any) -> None:
        """A timer of env.set_timer() has expired, if you have set any."""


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
