"""The reference solution of the assignment "paxos"."""
from __future__ import annotations

from paxos_api import NO_BALLOT, Acceptor, Action, ActionKind, Ballot, Phase, Proposer, Reply, ReplyKind


def compare_ballots(a: Ballot, b: Ballot) -> int:
    return a.round - b.round or a.node - b.node


def higher(a: Ballot, b: Ballot) -> Ballot:
    return a if compare_ballots(a, b) > 0 else b


def acceptor_on_prepare(acceptor: Acceptor, ballot: Ballot) -> Reply:
    if compare_ballots(ballot, acceptor.promised) < 0:
        return Reply(ReplyKind.REJECT, promised=acceptor.promised)
    acceptor.promised = ballot
    return Reply(ReplyKind.PROMISE, acceptor.accepted_ballot, acceptor.accepted_value)


def acceptor_on_accept(acceptor: Acceptor, ballot: Ballot, value: int) -> Reply:
    if compare_ballots(ballot, acceptor.promised) < 0:
        return Reply(ReplyKind.REJECT, promised=acceptor.promised)
    acceptor.promised = acceptor.accepted_ballot = ballot
    acceptor.accepted_value = value
    return Reply(ReplyKind.ACCEPTED)


def enter_phase(proposer: Proposer, phase: Phase) -> None:
    proposer.phase = phase
    proposer.replied.clear()


def completes_majority(proposer: Proposer, sender: int) -> bool:
    proposer.replied.add(sender)
    return len(proposer.replied) > proposer.acceptor_count // 2


def proposer_begin(proposer: Proposer, local_promise: Ballot) -> Ballot:
    highest = higher(proposer.highest_seen, local_promise)
    proposer.ballot = proposer.highest_seen = Ballot(highest.round + 1, proposer.node)
    proposer.value, proposer.value_ballot = proposer.own_value, NO_BALLOT
    enter_phase(proposer, Phase.PREPARING)
    return proposer.ballot


def proposer_on_promise(proposer: Proposer, sender: int, ballot: Ballot, accepted_ballot: Ballot,
                        accepted_value: int) -> Action:
    if proposer.phase != Phase.PREPARING or ballot != proposer.ballot or sender in proposer.replied:
        return Action(ActionKind.WAIT)
    if compare_ballots(accepted_ballot, proposer.value_ballot) > 0:
        proposer.value, proposer.value_ballot = accepted_value, accepted_ballot
    if not completes_majority(proposer, sender):
        return Action(ActionKind.WAIT)
    enter_phase(proposer, Phase.ACCEPTING)
    return Action(ActionKind.SEND_ACCEPT, proposer.value)


def proposer_on_accepted(proposer: Proposer, sender: int, ballot: Ballot) -> Action:
    if proposer.phase != Phase.ACCEPTING or ballot != proposer.ballot or not completes_majority(proposer, sender):
        return Action(ActionKind.WAIT)
    proposer.phase = Phase.DONE
    return Action(ActionKind.CHOSEN, proposer.value)


def proposer_on_reject(proposer: Proposer, sender: int, ballot: Ballot, promised: Ballot) -> Action:
    if proposer.phase not in (Phase.PREPARING, Phase.ACCEPTING) or ballot != proposer.ballot:
        return Action(ActionKind.WAIT)
    proposer.highest_seen = higher(proposer.highest_seen, promised)
    proposer.phase = Phase.IDLE
    return Action(ActionKind.RETRY)
