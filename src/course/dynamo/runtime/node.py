"""The process of one node. One thread handles all events, so the student's methods never overlap.

The supervisor writes its orders [NAME, NUMBER, ARGUMENT...] to the standard input, and reads ["answer", NUMBER, VALUE]
from the standard output. The number of a client's request is its id. A node ends when the standard input does.

clock.py needs to know when a message has had its effects. The receiver reports "done" once it has handled the message,
and all messages that it sent meanwhile are done too (Dijkstra and Scholten's detection of termination).
"""
from __future__ import annotations

import contextlib
import io
import itertools
import json
import os
import queue
import sys
import threading
import time
import traceback
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Iterator, NoReturn, TextIO, cast

import links
import student
from bridge_values import RuleError, brief
from clock import Clock
from designs import Design
from disk import Disk
from dynamo_api import Operation, Request, stable_hash
from env import Env
from links import Link
from log import Log

SKEW_MS = 30000
HOPS_MAX = 16  # So many messages in a row fit into the handout's 50 ms. Nobody waits for the rest of a longer chain.
FLIGHTS_MAX = 10000
CALL_S = 5
WATCHES_PER_S = 10

_orders, _reports = sys.stdin.buffer, sys.stdout.buffer


def _report(*frame: object) -> None:
    _reports.write(links.encode(*frame))
    _reports.flush()


@dataclass
class Cause:
    """The event for which messages are sent. If that event is a message, it has a link and the sender's number."""
    trace: int = 0  # the id of the request that began the chain, if the page draws that request
    link: Link | None = None
    number: int = 0
    hops: int = 0
    unfinished: int = 1  # the event itself, and its messages that are not done

    def finish_one(self) -> None:
        self.unfinished -= 1
        if self.link and not self.unfinished:
            self.link.send("done", self.number)


class Node:
    def __init__(self, settings: dict[str, Any]) -> None:
        self._settings, self._id = settings, int(settings["id"])
        self.members = list(range(1, settings["count"] + 1))
        self.log, self._disk = Log(Path(settings["folder"], "log")), Disk(Path(settings["folder"]))
        self._skew_ms: int = stable_hash(f"clock {self._id}") % SKEW_MS
        self.clock, self.cause = Clock(self._real_ms()), Cause()
        self._env = Env(self, self._disk.contents)
        self._student: Any = None
        self._inbox = links.Inbox()
        self._links = {self._id: Link(self._id, self._inbox)}
        self._flights: dict[int, tuple[Link, Cause | None]] = {}  # the sent messages that are not done
        self._numbers = itertools.count(1)
        self._unreachable: list[int] = settings["unreachable"]
        self._paused = False
        self._computing: Cause | None = None  # set while the student's code has the processor

    def _real_ms(self) -> int:
        return int(time.time() * 1000) + self._skew_ms

    def run(self) -> NoReturn:
        for task in (self._read_orders, self._stop_endless_calls):
            threading.Thread(target=task, daemon=True).start()
        try:
            while True:
                self._step()
        except BaseException as error:  # The student's code may also call exit().
            self._crash(error, traceback.extract_tb(error.__traceback__))

    def _step(self) -> None:
        idle_ms = 1000 if self._paused else min(1000, self.clock.idle_ms(self._real_ms()))
        try:
            link, (name, *arguments) = self._inbox.get(timeout=idle_ms / 1000)
        except queue.Empty:
            link, name = None, ""
        self.clock.advance(self._real_ms())
        if link:
            getattr(self, f"_on_{name}")(link, *arguments)
        elif name == "request":
            self._on_request(*arguments)
        elif name:
            _report("answer", arguments[0], getattr(self, f"_order_{name}")(*arguments[1:]))
        if not self._paused and (timer := self.clock.take_expired()):
            with self._event(Cause(timer.trace)):
                self._student.on_timer(timer.name)

    @contextlib.contextmanager
    def _event(self, cause: Cause) -> Iterator[None]:
        self.cause = self._computing = cause
        self._env.begin_event(self.clock.now_ms)
        yield
        self._env.end_event()
        self._computing = None
        self.log.flush()
        cause.finish_one()

    def _crash(self, error: BaseException, frames: traceback.StackSummary) -> NoReturn:
        text = student.explain(error, frames, self._settings["filename"])
        with contextlib.suppress(OSError):  # The disk may be full, or the supervisor gone.
            self.log.flush()
            self.log.add(f"crashed\n{text}")
        with contextlib.suppress(OSError):
            _report("crashed", text)
        os._exit(1)

    def _read_orders(self) -> None:
        with contextlib.suppress(OSError, ValueError):
            for line in _orders:
                self._inbox.put((None, json.loads(line)))
        os._exit(0)

    def _stop_endless_calls(self) -> None:
        """Counts samples instead of reading the time, so that neither a slow disk nor a sleeping laptop is blamed."""
        watched, samples = None, 0
        while samples < CALL_S * WATCHES_PER_S:
            time.sleep(1 / WATCHES_PER_S)
            if computing := self._computing:
                watched, samples = computing, samples + 1 if computing is watched else 0
        self._crash(RuleError(f"One call was stopped after {CALL_S} s. Look for an endless loop."),
                    traceback.extract_stack(sys._current_frames()[threading.main_thread().ident or 0]))

    # What the student's code asks of Env

    def reply(self, request_id: int, value: int) -> None:
        self.log.add(f"reply to request {request_id}: {value}")
        _report("answer", request_id, value)

    def sync(self, contents: bytes) -> None:
        self._computing = None
        self._disk.sync(contents)
        self._computing = self.cause
        self.log.add(f"synced {len(contents)} bytes")

    def send(self, to: int, data: bytes, label: str) -> None:
        if len(self._flights) >= FLIGHTS_MAX:
            raise RuleError(f"{FLIGHTS_MAX} messages of this node are under way. Look for messages that multiply.")
        link = self._links.get(to)
        self.log.add(f"to n{to}: {label} ({len(data)} bytes){'' if link else ', lost because that node is down'}")
        if self.cause.trace:
            _report("sent", self.cause.trace, to)
        if not link:
            return
        number, waiting = next(self._numbers), self.cause if self.cause.hops < HOPS_MAX else None
        if waiting:
            waiting.unfinished += 1
        self._flights[number] = link, waiting
        self.clock.hold(number)
        link.send("message", number, waiting.hops + 1 if waiting else 1, self.cause.trace, len(self.members), label,
                  data.hex())

    # The frames of other nodes

    def _on_opened(self, link: Link) -> None:
        self._links[link.node] = link
        link.send("welcome")

    def _on_closed(self, link: Link) -> None:
        if self._links.get(link.node) is link:
            del self._links[link.node]
        for number in [number for number, (carrier, _) in self._flights.items() if carrier is link]:
            self._on_done(link, number)

    def _on_done(self, link: Link, number: int) -> None:
        self.clock.release(number)
        if waiting := self._flights.pop(number)[1]:
            waiting.finish_one()

    def _on_message(self, link: Link, number: int, hops: int, trace: int, count: int, label: str, data: str) -> None:
        """A paused node loses its messages, because the handout rules out that they arrive late."""
        cause = Cause(trace, link, number, hops)
        if self._paused or link.node in self._unreachable:
            reason = "this node is paused" if self._paused else "of the partition"
            self.log.add(f"from n{link.node}: {label}, lost because {reason}")
            cause.finish_one()
            return
        # All nodes seem to start, and to learn of a join, at the same moment, although the sender's order came first.
        self._order_start()
        self._order_members(count)
        self.log.add(f"from n{link.node}: {label}")
        with self._event(cause):
            self._student.on_message(link.node, bytes.fromhex(data))

    # The supervisor's orders

    def _on_request(self, request_id: int, operation: int, key: str, value: int, traced: bool) -> None:
        if not self._paused:
            self.log.add(f"request {request_id}: {f'put {key} {value}' if operation else f'get {key}'}")
            with self._event(Cause(request_id if traced else 0)):
                self._student.on_request(Request(request_id, Operation(operation), key, value))

    def _order_listen(self, port: int) -> int | str:
        """Returns the port, or why it cannot be used."""
        try:
            return links.listen(port, self._settings["secret"], self._inbox)
        except OSError as error:
            return os.strerror(error.errno) if error.errno else str(error)

    def _order_connect(self, others: list[list[int]]) -> None:
        for node, port in others:
            if link := links.connect(self._id, node, port, self._settings["secret"], self._inbox):
                self._links[node] = link

    def _order_start(self) -> None:
        if self._student is None:
            self.log.add(f"started with {len(self._disk.contents)} bytes on the disk")
            with self._event(Cause()):
                self._student = student.create(self._settings["source"], self._settings["filename"],
                                               Design(self._settings["design"]), self._env, self._id, self.members[:])

    def _order_members(self, count: int) -> None:
        if count > len(self.members):
            self.members = list(range(1, count + 1))
            self.log.add(f"n{count} has joined")
            with self._event(Cause()):
                self._student.on_members(self.members[:])

    def _order_pause(self, paused: bool) -> None:
        self._paused = paused
        self.log.add("paused" if paused else "resumed")

    def _order_cut(self, unreachable: list[int]) -> None:
        self._unreachable = unreachable

    def _order_suspects(self) -> str:
        with self._event(Cause()):
            found = self._student.suspects()
        if isinstance(found, (set, frozenset, list, tuple)) and all(each in self.members for each in found):
            return " ".join(f"n{member}" for member in self.members if member in found)
        return f"not a set of members: {brief(found)}"


def main() -> NoReturn:
    node = Node(json.loads(_orders.readline()))
    sys.stdin = io.StringIO()
    sys.stdout = sys.stderr = cast(TextIO, node.log)
    node.run()
