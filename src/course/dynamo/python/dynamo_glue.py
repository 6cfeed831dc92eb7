"""The Python side of src/course/dynamo/bridge.c: runs the student's servers, hub and peers."""
from __future__ import annotations

import sys
from dataclasses import dataclass
from types import ModuleType
from typing import Any, Callable, Hashable, Iterator

import bridge
import bridge_testbed
from bridge_testbed import number
from bridge_values import RuleError, brief
from dynamo_api import Operation, Request, stable_hash

CLASSES = ("Server", "Hub", "Peer")  # in the order of `enum student_class`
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


def _seeded_hash(seed: int) -> Callable[[object], int]:
    """Returns the hash() of a new process, in which the hashes of texts, but not those of numbers, have changed."""
    def seeded(value: object) -> int:
        if isinstance(value, (str, bytes)):
            return stable_hash(f"{seed} {value!r}") - 2**63
        if isinstance(value, tuple):
            return hash(tuple(map(seeded, value)))
        return hash(frozenset(map(seeded, value)) if isinstance(value, frozenset) else value)

    return seeded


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


def _suspects(node: Any, count: int) -> int:
    """Returns a bit mask."""
    found = node.suspects()
    if not isinstance(found, (set, frozenset, list, tuple)) or any(each not in _members(count) for each in found):
        raise RuleError(f"suspects() must return a set of members, but it returned {brief(found)}.")
    return sum(1 << member for member in _members(count) if member in found)


def _create(module: ModuleType, env: Env, node_id: int, count: int, kind: int) -> object:
    bridge.Glue.require(module, [CLASSES[kind]])
    arguments = ((), (_members(count)[1:],), (node_id, _members(count)))[kind]
    had_file = env.disk_size() > 0
    try:
        return getattr(module, CLASSES[kind])(env, *arguments)
    except ValueError as error:  # The parser's own message does not suggest the cause.
        if not had_file:
            raise
        raise RuleError(f"{type(error).__name__}: {error}. {DISK_ADVICE}").with_traceback(error.__traceback__) from None


@dataclass
class _Process:
    """One start of a node. It has a module of its own, so it shares no global variable and no class attribute."""
    env: Env
    module: ModuleType
    node: Any = None


class Glue(bridge_testbed.Glue):
    RULE = "Take time and randomness only from env.now_ms() and env.random()."
    REPEATED_CALLS = 300  # This assignment has many short checks, each of which repeats so many calls.

    def handlers(self, start: ModuleType) -> dict[str, bridge.Handler]:
        if not any(hasattr(self.student, name) for name in CLASSES):  # A stage needs only its own classes.
            self.require(self.student, CLASSES)
        processes: dict[int, _Process] = {}

        def run_event(process: _Process, now_ms: int, action: Callable[[], object]) -> list[Any]:
            sys.modules[process.module.__name__] = process.module  # pickle looks a class up there.
            process.env.begin_event(now_ms)
            try:
                action()
            except Exception as error:
                process.env.report_exception(self.session.explain(error))
            return process.env.end_event()

        def on_start(node_id: int, now_ms: int, generator: list[int], disk: str, count: int, kind: int) -> list[Any]:
            module = self.session.load_student(hash=_seeded_hash(generator[0]))
            process = processes[node_id] = _Process(Env(generator, bytes.fromhex(disk)), module)

            def create() -> None:
                process.node = _create(module, process.env, node_id, count, kind)

            return run_event(process, now_ms, create)

        def suspects(node_id: int, now_ms: int, count: int) -> list[Any]:
            process, masks = processes[node_id], []
            effects = run_event(process, now_ms, lambda: masks.append(_suspects(process.node, count)))
            return [sum(masks), *effects]

        def as_event(action: Callable[..., None]) -> bridge.Handler:
            def handle(node_id: int, now_ms: int, *arguments: object) -> list[Any]:
                process = processes[node_id]
                return run_event(process, now_ms, lambda: action(process.node, process.env, *arguments))
            return handle

        return {"start": on_start, "on_timer": as_event(_on_timer), "on_request": as_event(_on_request),
                "on_message": as_event(_on_message), "on_members": as_event(_on_members), "suspects": suspects}
