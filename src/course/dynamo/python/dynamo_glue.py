"""The Python side of src/course/dynamo/bridge.c: runs the student's servers, hub and peers."""
from __future__ import annotations

from types import ModuleType
from typing import Any, Callable, Hashable, Iterator

import bridge
import bridge_testbed
from bridge_testbed import number
from bridge_values import RuleError, brief
from dynamo_api import Operation, Request

SERVER, HUB, PEER = range(3)
DISK_ADVICE = ("The node was restarting, and may have failed to read its own file. A shorter write leaves old bytes "
               "behind it, unless you call disk_truncate().")


class Env(bridge_testbed.Env):
    """Implements dynamo_api.Env. The named timers share one timer of the testbed, which is set to the earliest."""

    def __init__(self, generator: list[int], disk: bytes) -> None:
        super().__init__(generator, disk)
        self._deadlines: dict[Hashable, int] = {}
        self._alarm_ms: int | None = None

    def set_timer(self, name: Hashable, ms: int) -> None:
        self._deadlines[name] = self.now_ms() + number("ms", ms)

    def cancel_timer(self, name: Hashable) -> None:
        self._deadlines.pop(name, None)

    def expired_timers(self) -> Iterator[Hashable]:
        """The caller may set and cancel timers between two names."""
        self._alarm_ms, now_ms = None, self.now_ms()
        due = [name for name, deadline in self._deadlines.items() if deadline <= now_ms]
        for name in sorted(due, key=self._deadlines.__getitem__):
            if self._deadlines.get(name, now_ms + 1) <= now_ms:
                del self._deadlines[name]
                yield name

    def end_event(self) -> list[object]:
        earliest = min(self._deadlines.values(), default=None)
        if earliest is not None and (self._alarm_ms is None or earliest < self._alarm_ms):
            self._alarm_ms = earliest
            super().set_timer(0, max(0, earliest - self.now_ms()))
        return super().end_event()


def _members(count: int) -> list[int]:
    return list(range(1, count + 1))


def _on_timer(node: Any, env: Env, timer: int) -> None:
    for name in env.expired_timers():
        node.on_timer(name)


def _on_request(node: Any, env: Env, request: list[int]) -> None:
    request_id, operation, key, value = request
    node.on_request(Request(request_id, Operation(operation), f"k{key}", value))


def _on_message(node: Any, env: Env, sender: int, data: str) -> None:
    node.on_message(sender, bytes.fromhex(data))


def _on_members(node: Any, env: Env, count: int) -> None:
    node.on_members(_members(count))


def _suspects(node: Any, env: Env, count: int) -> int:
    """Returns a bit mask."""
    found = node.suspects()
    if not isinstance(found, (set, frozenset, list, tuple)) or any(each not in _members(count) for each in found):
        raise RuleError(f"suspects() must return a set of members, but it returned {brief(found)}.")
    return sum(1 << member for member in _members(count) if member in found)


class Glue(bridge_testbed.Glue):
    REPEATED_CALLS = 300  # This assignment has many short checks, each of which repeats so many calls.

    def handlers(self, start: ModuleType) -> dict[str, bridge.Handler]:
        self.require(self.student, ["Server", "Hub", "Peer"])
        nodes: dict[int, tuple[Any, Env]] = {}

        def create(env: Env, node_id: int, count: int, kind: int) -> object:
            if kind == SERVER:
                return self.student.Server(env)
            if kind == HUB:
                return self.student.Hub(env, _members(count)[1:])
            return self.student.Peer(env, node_id, _members(count))

        def on_start(node_id: int, now_ms: int, generator: list[int], disk: str, count: int, kind: int) -> list[Any]:
            env = Env(generator, bytes.fromhex(disk))
            env.begin_event(now_ms)
            try:
                nodes[node_id] = create(env, node_id, count, kind), env
            except ValueError as error:  # The parser's own message does not suggest the cause.
                if not disk:
                    raise
                advice = f"{type(error).__name__}: {error}. {DISK_ADVICE}"
                raise RuleError(advice).with_traceback(error.__traceback__) from None
            return env.end_event()

        def as_event(action: Callable[..., int | None]) -> bridge.Handler:
            def handle(node_id: int, now_ms: int, *arguments: object) -> list[Any]:
                node, env = nodes[node_id]
                env.begin_event(now_ms)
                result = action(node, env, *arguments)
                return env.end_event() if result is None else [result, *env.end_event()]
            return handle

        return {"start": on_start, "on_timer": as_event(_on_timer), "on_request": as_event(_on_request),
                "on_message": as_event(_on_message), "on_members": as_event(_on_members),
                "suspects": as_event(_suspects)}
