"""The nodes of one design, and what the student can do to them. Only request() and view() may overlap other calls."""
from __future__ import annotations

import contextlib
import itertools
import math
import queue
import secrets
import time
from typing import Any

from designs import Design
from directory import Directory, Source
from dynamo_api import Operation
from errors import Failure, UsageError
from parsing import VALUE_MAX, names
from process import Process, State

# The handout states these limits.
ANSWER_S = 2
JOIN_S = 10
NODES_MAX = 13

TRACES_KEPT = 64

Trace = list[tuple[int, int]]  # the sender and the receiver of each message

_request_numbers = itertools.count(secrets.randbelow(VALUE_MAX))


def _next_request_id() -> int:
    """VALUE_MAX is prime, so the multiples of any smaller number are distinct, and yet in no order."""
    return next(_request_numbers) * 1103515245 % VALUE_MAX + 1


class Cluster:
    def __init__(self, design: Design, source: Source, directory: Directory, base_port: int) -> None:
        """Node I listens on `base_port` + I. If `base_port` is 0, the system chooses the ports."""
        self.design, self._source, self._directory, self._base_port = design, source, directory, base_port
        self.count = max([design.founders, *directory.nodes(design)])
        self._secret = secrets.token_hex(16)
        self._processes: dict[int, Process] = {}
        self._groups: list[list[int]] = []
        self._traces: dict[int, Trace] = {}
        self._joined_at = -math.inf

    @property
    def members(self) -> list[int]:
        return list(range(1, self.count + 1))

    def state(self, node: int) -> State:
        return self._processes[node].state if node in self._processes else State.KILLED

    def nodes_in(self, *states: State) -> list[int]:
        return [node for node in self.members if self.state(node) in states]

    def is_joining(self) -> bool:
        return time.monotonic() < self._joined_at + JOIN_S

    def _unreachable(self, node: int) -> list[int]:
        return [other for group in self._groups if node not in group for other in group]

    def _launch(self, node: int, count: int) -> Process:
        folder = self._directory.node_folder(self.design, node)
        folder.mkdir(parents=True, exist_ok=True)
        return Process({"id": node, "count": count, "design": self.design.value, "folder": str(folder),
                        "source": self._source.text, "filename": self._source.name, "secret": self._secret,
                        "unreachable": self._unreachable(node)}, self._on_sent)

    def _connect(self, nodes: list[int], count: int) -> None:
        """Leaves the new processes linked to all others, but does not yet run the student's code."""
        launched = [self._launch(node, count) for node in nodes]
        try:
            for process in launched:
                port = self._base_port and self._base_port + process.id
                process.port = process.order("listen", port)
                if isinstance(process.port, str):
                    raise Failure(f"n{process.id} cannot listen on port {port}: {process.port}; run down, and start "
                                  "again with another --base-port")
                process.order("connect", [[each.id, each.port] for each in self._processes.values() if each.is_alive])
                self._processes[process.id] = process
        except Failure:
            for process in launched:
                process.kill()
            raise

    def _begin(self, nodes: list[int]) -> None:
        for node in nodes:
            self._processes[node].order("start")
        for node in nodes:
            self._processes[node].enter(State.RUNNING)

    def _require_running(self, nodes: list[int]) -> None:
        if failed := [node for node in nodes if self.state(node) is not State.RUNNING]:
            raise Failure(f"{names(failed)} of the {self.design.value} crashed")

    def start(self, nodes: list[int]) -> None:
        if paused := [node for node in nodes if self.state(node) is State.PAUSED]:
            raise Failure(f"no node was started, because {names(paused)} must be resumed instead")
        stopped = [node for node in nodes if self.state(node) is not State.RUNNING]
        self._connect(stopped, self.count)
        self._begin(stopped)
        self._require_running(nodes)

    def kill(self, nodes: list[int]) -> None:
        for node in nodes:
            if node in self._processes:
                self._processes[node].kill()

    def pause(self, nodes: list[int]) -> None:
        self._set_paused(nodes, True)

    def resume(self, nodes: list[int]) -> None:
        self._set_paused(nodes, False)

    def _set_paused(self, nodes: list[int], paused: bool) -> None:
        if down := [node for node in nodes if node in self.nodes_in(State.KILLED, State.CRASHED)]:
            raise Failure(f"nothing was changed, because {names(down)} must be started first")
        for node in nodes:
            self._processes[node].order("pause", paused)
            self._processes[node].enter(State.PAUSED if paused else State.RUNNING)

    def partition(self, groups: list[list[int]]) -> None:
        """An empty list heals the network."""
        self._groups = groups
        for node, process in self._processes.items():
            process.order("cut", self._unreachable(node))

    def add(self) -> None:
        if self.design is not Design.PEERS:
            raise UsageError(f"only the peers can grow, because {self.design.class_name} has no on_members()")
        if self.count == NODES_MAX:
            raise Failure(f"a cluster has at most {NODES_MAX} nodes")
        if self._groups or self.nodes_in(State.RUNNING) != self.members or self.is_joining():
            raise Failure(f"a node can join only while all nodes run, without a partition, and {JOIN_S} s after the "
                          "previous join; see status")
        self._joined_at = time.monotonic()
        self._connect([self.count + 1], self.count + 1)
        self.count += 1
        self._begin([self.count])
        for process in self._processes.values():
            process.order("members", self.count)
        self._joined_at = time.monotonic()
        self._require_running(self.members)

    def suspects(self, node: int) -> str:
        asked = self.design is Design.PEERS and self.state(node) is State.RUNNING
        return (self._processes[node].order("suspects") or "") if asked else ""

    def entries(self) -> list[int]:
        """Returns the nodes to which a client may turn. As in the grader, a client of the peers finds a running one."""
        return (self.nodes_in(State.RUNNING) or self.members) if self.design is Design.PEERS else [1]

    def request(self, node: int, operation: Operation, key: str, value: int, trace: Trace | None = None) -> int | None:
        """Returns None if there is no answer. `trace` receives the request's messages, also those after the answer."""
        request_id = _next_request_id()
        if self.state(node) not in (State.RUNNING, State.PAUSED):
            return None
        if trace is not None:
            self._traces = {**dict(list(self._traces.items())[-TRACES_KEPT:]), request_id: trace}
        with contextlib.suppress(queue.Empty):
            arguments = [operation, key, value, trace is not None]
            answer: int | None = self._processes[node].ask("request", request_id, arguments, ANSWER_S)
            return answer
        return None

    def _on_sent(self, request_id: int, sender: int, receiver: int) -> None:
        trace = self._traces.get(request_id)
        if trace is not None and (sender, receiver) not in trace:
            trace.append((sender, receiver))

    def view(self) -> dict[str, Any]:
        def describe(node: int) -> dict[str, Any]:
            state, process = self.state(node), self._processes.get(node)
            address = {"pid": process.pid, "port": process.port} if process and process.is_alive else {}
            error = process.error if process and state is State.CRASHED else ""
            return {"id": node, "state": state.value, "error": error, **address}

        return {"nodes": list(map(describe, self.members)), "joining": self.is_joining(),
                "cut": "/".join(",".join(map(str, group)) for group in self._groups)}
