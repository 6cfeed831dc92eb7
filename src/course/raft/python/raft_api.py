"""The types of the assignment "raft". The grader always uses its own copy of this file."""
from __future__ import annotations

import enum
from dataclasses import dataclass
from typing import Protocol

KEYS = 4
TIMERS = 16
MESSAGE_BYTES = 512
DISK_BYTES = 16777216


class Operation(enum.IntEnum):
    GET = 0
    PUT = 1


@dataclass(frozen=True)
class Request:
    """A client sends each request once, to one node, which need not be the leader. A run has at most 2,000 requests."""
    id: int  # unique, and never 0
    operation: Operation
    key: int  # from 0 to KEYS - 1
    value: int  # for a put; every key holds 0 at first


@dataclass(frozen=True)
class Status:
    term: int  # the node's current term; for Multi-Paxos, its highest ballot as one number
    is_leader: bool  # The node has won the election of `term`, and has not stepped down.


class Env(Protocol):
    """The machine that a node runs on."""

    def send(self, to: int, data: bytes, label: str = "message") -> None:
        """Sends at most MESSAGE_BYTES to a node, at once. `label` names the message in diagrams.

        The message can be lost, delayed for any time, reordered or duplicated, but never damaged.
        """

    def now_ms(self) -> int:
        """The node's own clock. It never goes back, but during faults it can run slowly or stand still."""

    def set_timer(self, timer: int, ms: int) -> None:
        """Calls on_timer() once, when the node's clock has advanced by `ms`, or up to 1 ms later.

        The timers are numbered from 0 to TIMERS - 1. Setting a timer again replaces its earlier deadline.
        """

    def cancel_timer(self, timer: int) -> None:
        """Stops a timer, if it is set."""

    def random(self, bound: int) -> int:
        """Returns a number from 0 to `bound` - 1. A seed always gives the same numbers."""

    def disk_size(self) -> int:
        """The disk is one file of at most DISK_BYTES."""

    def disk_read(self, offset: int = 0, size: int = DISK_BYTES) -> bytes:
        """Sees all earlier writes. Returns fewer than `size` bytes at the end of the file."""

    def disk_write(self, offset: int, data: bytes) -> None:
        """Writing beyond the end of the file fills the gap with zeros."""

    def disk_truncate(self, size: int) -> None:
        """Shortens the file, or extends it with zeros."""

    def disk_sync(self) -> None:
        """Makes all earlier changes durable, atomically. A crash returns the file to its last completed sync.

        A node can crash between events, and also in this call, before anything has become durable. What the node has
        sent until then still arrives. Your method then runs to its end, but nothing else that it does has any effect.
        """

    def reply(self, request_id: int, value: int = 0) -> None:
        """Reports success. `value` is the result of a get.

        The client hears only the first answer of the node that received the request, and none after that node has
        crashed. All other answers are ignored, and do no harm.
        """

    def refuse(self, request_id: int) -> None:
        """Guarantees that the request will never take effect. If you cannot know the outcome, do not answer."""

    def applied(self, index: int, request_id: int) -> None:
        """Reports that the node applies the committed log entry `index` to its keys.

        Every node reports every entry, in order, from index 1; after a crash it may begin again. `request_id` is 0 for
        an entry without a request. If your entries hold several requests, count each request as an index of its own.
        """

    def note(self, text: str) -> None:
        """Adds a note to the node's lane in diagrams, for debugging."""
