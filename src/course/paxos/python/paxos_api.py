"""The types of the assignment "paxos". The grader always uses its own copy of this file."""
from __future__ import annotations

import enum
from dataclasses import dataclass, field

# These functions change their first argument in place. Changes to any other argument are lost.
MUTATORS = ("acceptor_on_prepare", "acceptor_on_accept", "proposer_begin",
            "proposer_on_promise", "proposer_on_accepted",
            "proposer_on_reject")


@dataclass(frozen=True)
class Ballot:
    """The paper's "proposal number". A real ballot has a round of at least 1."""
    round: int
    node: int


NO_BALLOT = Ballot(0, 0)
NO_VALUE = 0  # A value is a handle. Copy it and compare it with ==, but do not compute with it.


@dataclass
class Acceptor:
    promised: Ballot = NO_BALLOT  # the highest ballot that this acceptor has promised or accepted
    accepted_ballot: Ballot = NO_BALLOT  # the last proposal that it accepted
    accepted_value: int = NO_VALUE


class ReplyKind(enum.Enum):
    NO_REPLY = 0
    PROMISE = 1
    ACCEPTED = 2
    REJECT = 3


@dataclass
class Reply:
    kind: ReplyKind
    accepted_ballot: Ballot = NO_BALLOT  # in a PROMISE: the acceptor's last accepted proposal
    accepted_value: int = NO_VALUE
    promised: Ballot = NO_BALLOT  # in a REJECT: the higher ballot that the acceptor has promised


class Phase(enum.Enum):
    IDLE = 0
    PREPARING = 1
    ACCEPTING = 2
    DONE = 3


@dataclass
class Proposer:
    # The framework sets these three fields. Do not change them.
    node: int  # this node's id, for its ballots; not an acceptor's index
    acceptor_count: int  # The acceptors have the indexes 0 to acceptor_count - 1.
    own_value: int  # the value that this node would like to have chosen

    # The other fields are yours, and the framework never resets them. The comments only suggest a use.
    phase: Phase = Phase.IDLE
    ballot: Ballot = NO_BALLOT  # of the current attempt
    highest_seen: Ballot = NO_BALLOT  # the highest ballot of any proposer that this one knows of
    value: int = NO_VALUE  # the value for phase 2
    value_ballot: Ballot = NO_BALLOT  # the ballot under which an acceptor had accepted `value`
    replied: set[int] = field(default_factory=set)  # the indexes of the acceptors that have replied in this phase
    reply_count: int = 0


class ActionKind(enum.Enum):
    WAIT = 0  # Nothing is to be done yet, or the reply is ignored.
    SEND_ACCEPT = 1  # Begin phase 2: send ACCEPT(current ballot, value) to all acceptors.
    CHOSEN = 2  # The value is chosen. The framework notifies the other nodes, and calls this proposer no more.
    RETRY = 3  # Give up this attempt. The framework calls proposer_begin() after a random pause.


@dataclass
class Action:
    kind: ActionKind
    value: int = NO_VALUE  # for SEND_ACCEPT and CHOSEN
