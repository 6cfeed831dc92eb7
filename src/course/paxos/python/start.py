"""Assignment "paxos": the proposer and the acceptor of single-decree Paxos. paxos_api.py describes the types.

Messages can be lost, delayed, reordered and duplicated. The framework repeats a PREPARE or an ACCEPT for acceptors that
have not replied, and writes the Acceptor to disk before it sends your reply. The Proposer is lost in a crash. Keep all
state in the fields of these two objects, and none in global variables.

In the handlers of replies, `sender` is the acceptor's index, and `ballot` is the ballot of the request. Wait after any
reply to an earlier attempt, after a duplicate, and after a PROMISE that arrives in phase 2.
"""
from __future__ import annotations

from paxos_api import (  # noqa: F401
    NO_BALLOT, NO_VALUE, Acceptor, Action, ActionKind, Ballot, Phase,
    Proposer, Reply, ReplyKind)


def compare_ballots(a: Ballot, b: Ballot) -> int:
    """Milestone 1. Returns a negative number if a < b, 0 if a = b, and a positive number if a > b.

    The round decides. Between equal rounds, the node id decides.
    """
    return 0


def acceptor_on_prepare(acceptor: Acceptor, ballot: Ballot) -> Reply:
    """Milestone 1. Rejects if a higher ballot was promised. Otherwise promises, even if the PREPARE is repeated."""
    return Reply(ReplyKind.NO_REPLY)


def acceptor_on_accept(acceptor: Acceptor, ballot: Ballot,
                       value: int) -> Reply:
    """Milestone 1. Rejects if a higher ballot was promised. Otherwise accepts, even if the PREPARE never arrived."""
    return Reply(ReplyKind.NO_REPLY)


def proposer_begin(proposer: Proposer, local_promise: Ballot) -> Ballot:
    """Milestone 2. Begins an attempt, and returns its ballot. The framework sends the PREPARE to all acceptors.

    The ballot must carry this node's id. It must be higher than this proposer's earlier ballots, than the ballot in any
    REJECT that made it retry, and than `local_promise`, which this node's own acceptor has promised.
    """
    return NO_BALLOT


def proposer_on_promise(proposer: Proposer, sender: int,
                        ballot: Ballot, accepted_ballot: Ballot,
                        accepted_value: int) -> Action:
    """Milestone 2. Returns SEND_ACCEPT once per attempt, as soon as a majority has promised.

    The last two arguments are the acceptor's last accepted proposal, or NO_BALLOT and NO_VALUE. Choosing the action's
    value is milestone 4, and the heart of Paxos: see phase 2(a) in section 2.2 of the paper.
    """
    return Action(ActionKind.WAIT, NO_VALUE)


def proposer_on_accepted(proposer: Proposer, sender: int,
                         ballot: Ballot) -> Action:
    """Milestone 2. Returns CHOSEN as soon as a majority has accepted the current proposal."""
    return Action(ActionKind.WAIT)


def proposer_on_reject(proposer: Proposer, sender: int, ballot: Ballot,
                       promised: Ballot) -> Action:
    """Milestone 3. Returns RETRY for the first REJECT of the current ballot, in either phase.

    The attempt is then over, and its other replies are ignored. `promised` is the acceptor's higher ballot.
    """
    return Action(ActionKind.WAIT)
