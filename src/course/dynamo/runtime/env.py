"""Implements dynamo_api.Env on a real node.

The base class is the grader's. It checks the arguments, and keeps the file's unsynced state in memory. Whereas the
grader carries out the calls after each event, this class does so at once.
"""
from __future__ import annotations

import secrets
from typing import TYPE_CHECKING, Hashable

import bridge_testbed
from bridge_testbed import DISK_BYTES, number
from bridge_values import RuleError
from dynamo_api import MESSAGE_BYTES

if TYPE_CHECKING:
    from node import Node


def _check_disk_size(size: int) -> None:
    if size > DISK_BYTES:
        raise RuleError(f"The file would have {size} bytes, but the limit is {DISK_BYTES}.")


class Env(bridge_testbed.Env):
    def __init__(self, node: Node, disk: bytes) -> None:
        super().__init__([secrets.randbits(64) for _ in range(4)], disk)
        self._node = node

    def reply(self, request_id: int, value: int = 0) -> None:
        super().reply(request_id, value)
        self._node.reply(int(request_id), int(value))

    def disk_write(self, offset: int, data: bytes) -> None:
        super().disk_write(offset, data)
        _check_disk_size(offset + len(data))

    def disk_truncate(self, size: int) -> None:
        super().disk_truncate(size)
        _check_disk_size(size)

    def disk_sync(self) -> None:
        self._node.sync(self.disk_read())

    def send(self, to: int, data: bytes, label: str = "message") -> None:
        super().send(to, data, label)
        if to not in self._node.members:
            raise RuleError(f"There is no node {to}. The nodes are 1 to {len(self._node.members)}.")
        if len(data) > MESSAGE_BYTES:
            raise RuleError(f"The message has {len(data)} bytes, but the limit is {MESSAGE_BYTES}. Send fewer entries "
                            "at a time.")
        self._node.send(int(to), bytes(data), str(label))

    def set_timer(self, name: Hashable, ms: int) -> None:
        self._node.clock.set_timer(name, number("ms", ms), self._node.cause.trace)

    def cancel_timer(self, name: Hashable) -> None:
        self._node.clock.cancel_timer(name)

    def note(self, text: str) -> None:
        self._node.log.add(f"note: {text}")
