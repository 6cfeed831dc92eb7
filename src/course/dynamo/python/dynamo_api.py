"""The types of the assignment "dynamo". The grader always uses its own copy of this file."""
from __future__ import annotations

import enum
import functools
import hashlib
from dataclasses import dataclass
from typing import Hashable, Protocol

MESSAGE_BYTES = 65536


class Operation(enum.IntEnum):
    GET = 0
    PUT = 1


@dataclass(frozen=True)
class Request:
    """A client sends each request once, to one node. Many requests can be pending at once."""
    id: int  # unique, but in no order; from 1 to 2**31 - 1
    operation: Operation
    key: str  # up to 16 letters and digits
    value: int  # from 1 to 2**31 - 1 for a put, and 0 for a get; every key holds 0 at first


def _digest(text: str) -> int:
    return int.from_bytes(hashlib.sha256(text.encode()).digest()[:8], "big")


# The key k0 gets the largest hash, so that every ring has a key beyond its last position.
_ORIGIN = _digest("k0") + 1


@functools.lru_cache(maxsize=8192)
def stable_hash(text: str) -> int:
    """Returns an evenly spread number from 0 to 2**64 - 1. Unlike hash(), it is the same on every computer."""
    return (_digest(text) - _ORIGIN) % 2**64


class Env(Protocol):
    """The machine that a node runs on."""

    def reply(self, request_id: int, value: int = 0) -> None:
        """Reports success to the client. `value` is the result of a get. To report a failure, do not reply.

        The client hears only the first reply of the node that received the request, and none after that node has
        crashed. All other replies are ignored, and do no harm.
        """

    def disk_read(self) -> bytes:
        """The disk is one file. Returns all of that file, which is b"" at the first start, and after a lost disk."""

    def disk_size(self) -> int:
        """Returns the length of the file, which may grow to 16 MB."""

    def disk_write(self, offset: int, data: bytes) -> None:
        """Overwrites or extends the file. Any bytes behind the written ones stay."""

    def disk_truncate(self, size: int) -> None:
        """Shortens the file."""

    def disk_sync(self) -> None:
        """Makes all earlier changes durable, atomically. A crash returns the file to its last completed sync.

        A node can crash between events, and also in this call, before anything has become durable. What the node has
        sent or replied until then still arrives.
        """

    def send(self, to: int, data: bytes, label: str = "message") -> None:
        """Sends at most MESSAGE_BYTES to a node, which may be the sender. `label` names the message in diagrams.

        The message takes 1 to 3 ms, and may overtake an earlier one. It is lost if its link is cut or its receiver is
        down, and the sender is not told. It is never duplicated or damaged.
        """

    def set_timer(self, name: Hashable, ms: int) -> None:
        """Calls on_timer(name) once, after `ms`. Setting the same name again replaces the earlier deadline.

        Any number of timers can run. A name is a string, a number or a tuple, such as "gossip" or a request's id.
        """

    def cancel_timer(self, name: Hashable) -> None:
        """Stops a timer, if it is set."""

    def now_ms(self) -> int:
        """The node's own clock. It runs on through crashes, but differs from other clocks by up to a minute."""

    def random(self, bound: int) -> int:
        """Returns a number from 0 to `bound` - 1. A seed always gives the same numbers."""

    def note(self, text: str) -> None:
        """Adds a note to the node's lane in diagrams, for debugging."""
