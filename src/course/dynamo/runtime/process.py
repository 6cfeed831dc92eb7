"""The supervisor's handle on the process of one node. node.py describes the orders."""
from __future__ import annotations

import contextlib
import enum
import itertools
import json
import queue
import threading
from typing import Any, Callable

from errors import Failure
from links import encode
from program import spawn

ORDER_S = 60
OUTPUT_CHARACTERS = 4000


class State(enum.Enum):
    STARTING = "starting"
    RUNNING = "running"
    PAUSED = "paused"
    KILLED = "killed"
    CRASHED = "crashed"


class Process:
    def __init__(self, settings: dict[str, Any], on_sent: Callable[[int, int, int], None]) -> None:
        """on_sent(request id, sender, receiver) is called for each message of a traced request."""
        self.id: int = settings["id"]
        self.state, self.error, self.port = State.STARTING, "", 0
        self._on_sent = on_sent
        self._waiting: dict[int, queue.SimpleQueue[Any]] = {}
        self._numbers = itertools.count(-1, -1)  # No reply of the student's code can have a negative id.
        self._state_lock, self._input_lock = threading.Lock(), threading.Lock()
        self._process = spawn("--as-node")
        self.pid = self._process.pid
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()
        self._write(json.dumps(settings).encode() + b"\n")

    @property
    def is_alive(self) -> bool:
        return self.state not in (State.KILLED, State.CRASHED)

    def enter(self, state: State) -> None:
        """The end of a process is final."""
        with self._state_lock:
            if self.is_alive:
                self.state = state

    def _write(self, line: bytes) -> None:
        assert self._process.stdin
        with self._input_lock, contextlib.suppress(OSError, ValueError):  # _read() reports the end of the process.
            self._process.stdin.write(line)
            self._process.stdin.flush()

    def _read(self) -> None:
        assert self._process.stdin and self._process.stdout
        error = output = ""
        for line in self._process.stdout:
            try:
                name, *arguments = json.loads(line)
            except (ValueError, TypeError):  # Python itself has complained.
                output = (output + line.decode(errors="replace"))[-OUTPUT_CHARACTERS:]
                continue
            if name == "answer" and (answers := self._waiting.get(arguments[0])):
                answers.put(arguments[1])
            elif name == "sent":
                self._on_sent(arguments[0], self.id, arguments[1])
            elif name == "crashed":
                error = arguments[0]
        status = self._process.wait()
        self.error = error or f"{output}The process has ended with the status {status}."
        self.enter(State.CRASHED)
        for answers in list(self._waiting.values()):
            answers.put(None)
        with self._input_lock, contextlib.suppress(OSError), self._process.stdout:
            self._process.stdin.close()

    def ask(self, name: str, number: int, arguments: list[object], timeout_s: float) -> Any:
        """Returns None if the process ends first. Raises queue.Empty if the time does."""
        answers = self._waiting[number] = queue.SimpleQueue()
        try:
            if not self.is_alive:
                return None
            self._write(encode(name, number, *arguments))
            return answers.get(timeout=timeout_s)
        finally:
            del self._waiting[number]

    def order(self, name: str, *arguments: object) -> Any:
        try:
            return self.ask(name, next(self._numbers), list(arguments), ORDER_S)
        except queue.Empty:
            raise Failure(f"n{self.id} has not reacted for {ORDER_S} s; kill that node, and start it again") from None

    def kill(self) -> None:
        self.enter(State.KILLED)
        self._process.kill()
        self._reader.join()
