"""The types of the assignment "gossip". The grader always uses its own copy of this file."""
from __future__ import annotations

import enum
from dataclasses import dataclass

MAX_ACCUSERS = 4  # the first accuser of a suspect, and up to three that confirm the suspicion

# These functions change their first argument in place. Changes to any other argument are lost.
MUTATORS = ("gossip_receive", "gossip_probe_failed",
            "gossip_check_timeout", "gossip_refute")


class Liveness(enum.IntEnum):
    """In ascending order of precedence. A member announces LEFT itself when it shuts down."""
    ALIVE = 0
    SUSPECT = 1
    DEAD = 2
    LEFT = 3


@dataclass(frozen=True)
class Claim:
    """A statement about one member, such as "it is suspect in incarnation 4"."""
    generation: int  # increases whenever the member's process starts
    incarnation: int  # starts at 0 in each generation; only the member itself increases it
    status: Liveness


@dataclass
class Entry:
    """What this node believes about one other member. Unless that member is a suspect, only `claim` has a meaning."""
    claim: Claim
    suspected_at_us: int  # when this node adopted the suspicion, in microseconds
    accusers: list[int]  # 1 to MAX_ACCUSERS distinct ids, in order of arrival; all but the first are confirmations


@dataclass(frozen=True)
class TimeoutPolicy:
    """How long a suspect has to refute a suspicion."""
    min_us: int
    max_us: int
    enough_confirmations: int  # K: with so many, the timeout is min_us. It is 0 in a cluster of two.


@dataclass
class OwnState:
    incarnation: int  # this node's current incarnation
