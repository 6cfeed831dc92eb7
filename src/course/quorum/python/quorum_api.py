"""The types of the assignment "quorum". The grader always uses its own copy of this file."""
from __future__ import annotations

import enum
from dataclasses import dataclass, field

REPLICAS_MAX = 7


@dataclass(frozen=True)
class Version:
    """Stands for one write and its value. Version(0, 0) means "never written", and is older than all others."""
    timestamp: int
    writer: int  # the id of the client that wrote it


class Status(enum.Enum):
    READY = 0  # You may send a message to this replica. After a reply, a replica is READY again.
    BUSY = 1  # A message was sent. The reply has not arrived yet, but still may.
    DOWN = 2  # Do not count on a reply, although the replica may become READY again.


@dataclass(frozen=True)
class Replica:
    """What the coordinator knows of one replica during one request."""
    status: Status
    # In a write, the replica has acknowledged the WRITE. In a read, it has replied to the READ. The field then stays
    # true, even if the replica becomes BUSY or DOWN.
    replied: bool
    # Only in a read, and only if `replied` is true: the version in the reply, or the repaired version once the replica
    # has acknowledged it. Otherwise the field holds garbage.
    version: Version


@dataclass(frozen=True)
class Request:
    n: int  # the replication factor, which is the length of `replicas`
    quorum: int  # W for a write and R for a read, from 1 to n
    replicas: list[Replica]


class Outcome(enum.Enum):
    WAIT = 0  # The request is undecided, and you will be called again.
    SUCCEED = 1
    FAIL = 2


class Send(enum.Enum):
    NOTHING = 0
    READ = 1  # The replica replies with the version that it stores.
    WRITE = 2  # The replica stores the version, unless it has a newer one. It acknowledges in both cases.


@dataclass
class Step:
    """Step() waits and sends nothing. A step that succeeds or fails may also send messages, but need not."""
    outcome: Outcome = Outcome.WAIT
    # By the replica's index, as in `step.send[2] = Send.READ`. Only a READY replica may be sent a message.
    send: list[Send] = field(
        default_factory=lambda: [Send.NOTHING] * REPLICAS_MAX)
    # Only in a read: the version that a WRITE sends, and that a success returns. It must come from the table.
    version: Version = Version(0, 0)
