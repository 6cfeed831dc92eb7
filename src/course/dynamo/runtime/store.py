"""All clusters of the student's file. It carries out the commands of the command line and of the page."""
from __future__ import annotations

import threading
from typing import Any

from cluster import ANSWER_S, Cluster
from designs import Design, written_designs
from directory import Directory
from dynamo_api import Operation
from errors import Failure, UsageError
from load import Load
from parsing import names, parse_groups, parse_key, parse_node, parse_value
from process import State

PORTS_PER_DESIGN = 20
NODE_COMMANDS = {"kill": (Cluster.kill, "killed"), "start": (Cluster.start, "started"),
                 "pause": (Cluster.pause, "paused"), "resume": (Cluster.resume, "resumed")}


def _request(cluster: Cluster, via: str, operation: Operation, key: str, value: int) -> int:
    node = parse_node(via, cluster.count) if via else cluster.entries()[0]
    if cluster.design is Design.HUB and node != 1:
        raise UsageError("only n1, the hub, takes requests; omit --via")
    name, state = f"n{node} of the {cluster.design.value}", cluster.state(node)
    if state is not State.RUNNING:
        raise Failure(f"no answer, because {name} is {state.value}")
    answer = cluster.request(node, operation, key, value)
    if answer is None:
        state = cluster.state(node)
        reason = f"did not reply within {ANSWER_S} s" if state is State.RUNNING else f"is now {state.value}"
        raise Failure(f"no answer, because {name} {reason}"
                      + ("; the put may still take effect" if operation is Operation.PUT else ""))
    return answer


class Store:
    def __init__(self, directory: Directory, base_port: int) -> None:
        self._directory, self._base_port = directory, base_port
        self._filename = ""
        self._running: dict[Design, tuple[Cluster, Load]] = {}
        self._lock = threading.Lock()  # for all commands except requests

    def _clusters(self) -> list[Cluster]:
        return [cluster for cluster, _ in self._running.values()]

    def _choose(self, design: str) -> Cluster:
        """Without a name, it is the design of the latest stage."""
        if not self._running:
            raise Failure("the nodes are not running yet; wait until the command up has ended, or repeat it")
        for cluster in reversed(self._clusters()):
            if design in ("", cluster.design.value):
                return cluster
        raise UsageError(f"the design '{design}' does not run, because its on_request() in {self._filename} was "
                         "empty or missing at the last start")

    def _up(self) -> None:
        source, running, failures = self._directory.source(), {}, []
        self._kill_all()
        self._filename, self._running = "", {}
        for design in written_designs(source.text, source.name):
            base_port = self._base_port and self._base_port + PORTS_PER_DESIGN * list(Design)[::-1].index(design)
            cluster = Cluster(design, source, self._directory, base_port)
            running[design] = cluster, Load(cluster)
            try:
                cluster.start(cluster.members)
            except (Failure, OSError) as failure:  # The other designs may work.
                failures.append(str(failure))
        self._filename, self._running = source.name, running
        if failures:
            raise Failure("; ".join(failures))

    def _kill_all(self) -> None:
        for cluster in self._clusters():
            cluster.kill(cluster.members)

    def _change(self, cluster: Cluster, command: str, words: list[str]) -> str:
        where = f"of the {cluster.design.value}"
        if command in NODE_COMMANDS:
            action, done = NODE_COMMANDS[command]
            nodes = sorted({parse_node(word, cluster.count) for word in words})
            before = {node: cluster.state(node) for node in nodes}
            action(cluster, nodes)
            changed = [node for node in nodes if cluster.state(node) is not before[node]]
            return "\n".join([*(f"n{node} {where} is {before[node].value} already" for node in nodes
                                if node not in changed), *([f"{done} {names(changed)} {where}"] if changed else [])])
        if command == "partition" and len(words) == 1:
            groups = parse_groups(words[0], cluster.count)
            cluster.partition(groups)
            return f"the network {where} is partitioned: {' | '.join(map(names, groups))}"
        if command == "heal":
            cluster.partition([])
            return f"the network {where} is whole"
        if command == "add":
            cluster.add()
            return f"n{cluster.count} has joined the peers"
        raise UsageError(f"there is no command '{command}' with {len(words)} arguments")

    def carry_out(self, command: str, words: list[str], design: str, via: str) -> Any:
        if command == "put" and len(words) == 2:
            _request(self._choose(design), via, Operation.PUT, parse_key(words[0]), parse_value(words[1]))
            return "OK"
        if command == "get" and len(words) == 1:
            return _request(self._choose(design), via, Operation.GET, parse_key(words[0]), 0)
        with self._lock:
            if command == "up":
                return self._up()
            if command == "down":
                return self._kill_all()
            if command == "status":
                return {cluster.design.value: list(map(cluster.suspects, cluster.members))
                        for cluster in ([self._choose(design)] if design else self._clusters())}
            return self._change(self._choose(design), command, words)

    def tick(self) -> None:
        for _, load in self._shown().values():
            load.tick()

    def _shown(self) -> dict[Design, tuple[Cluster, Load]]:
        """On the page, the single server stands in for the hub until the hub is written."""
        running = self._running
        return {design: each for design, each in running.items()
                if design is not Design.SERVER or Design.HUB not in running}

    def view(self) -> dict[str, Any]:
        return {cluster.design.value: cluster.view() for cluster in self._clusters()}

    def watch(self) -> dict[str, Any]:
        """Returns what the page shows, and keeps the load going."""
        return {"file": self._filename, "clusters": {design.value: {**cluster.view(), **load.watch()}
                                                     for design, (cluster, load) in self._shown().items()}}
