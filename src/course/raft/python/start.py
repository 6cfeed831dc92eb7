"""Assignment "raft": a linearizable key-value service on a replicated log with an elected leader.

raft_api.py describes the machine that a node runs on. You design the messages, the timers and the contents of the disk.
Messages and the disk hold bytes, which the modules json and struct can produce:

    data = json.dumps({"kind": "hello", "term": 7}).encode()
    self.env.send(2, data, "hello t7")
    message = json.loads(data)

Keep all state in attributes of `self`. A global variable or a class attribute would be shared by the nodes, and would
survive their crashes. Take time and randomness only from `env`. Your methods take no simulated time, and must not wait.
"""
from __future__ import annotations

import json  # noqa: F401

from raft_api import KEYS, Env, Operation, Request, Status  # noqa: F401


class Raft:
    def __init__(self, env: Env, node_id: int, nodes: int) -> None:
        """Starts one node of a cluster whose nodes are 1 to `nodes`, with 3 <= nodes <= 5. No timer is set.

        The grader creates a new object at the first start, when the disk is empty, and again after every crash.
        """
        self.env = env
        self.id = node_id
        self.nodes = nodes

    def on_message(self, sender: int, data: bytes) -> None:
        """A message of the node `sender` has arrived."""

    def on_timer(self, timer: int) -> None:
        """A timer of env.set_timer() has expired."""

    def on_request(self, request: Request) -> None:
        """A client's request has arrived. Many requests can be pending at once."""
        self.env.refuse(request.id)

    def status(self) -> Status:
        """The grader calls this method after each event. It must not use `env`."""
        return Status(term=0, is_leader=False)
