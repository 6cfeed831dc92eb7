"""The reference solution of the assignment "quorum"."""
from __future__ import annotations

from quorum_api import Outcome, Request, Send, Status, Step, Version


def outcome_of(done: int, possible: int, needed: int) -> Outcome:
    if done >= needed:
        return Outcome.SUCCEED
    return Outcome.FAIL if done + possible < needed else Outcome.WAIT


def collect_replies(request: Request, message: Send) -> Step:
    missing = [replica for replica in request.replicas if not replica.replied]
    possible = sum(replica.status != Status.DOWN for replica in missing)
    step = Step(outcome_of(request.n - len(missing), possible, request.quorum))
    for i, replica in enumerate(request.replicas):
        if not replica.replied and replica.status == Status.READY:
            step.send[i] = message
    return step


def coordinate_write(request: Request) -> Step:
    return collect_replies(request, Send.WRITE)


def compare_versions(a: Version, b: Version) -> int:
    return a.timestamp - b.timestamp or a.writer - b.writer


def repair(request: Request, step: Step) -> None:
    stale = {i: r for i, r in enumerate(request.replicas) if not (r.replied and r.version == step.version)}
    repairable = sum(replica.status != Status.DOWN for replica in stale.values())
    step.outcome = outcome_of(request.n - len(stale), repairable, request.n // 2 + 1)
    for i, replica in stale.items():
        if step.outcome == Outcome.WAIT and replica.replied and replica.status == Status.READY:
            step.send[i] = Send.WRITE


def coordinate_read(request: Request, linearizable: bool) -> Step:
    step = collect_replies(request, Send.READ)
    for replica in request.replicas:
        if replica.replied and compare_versions(replica.version, step.version) > 0:
            step.version = replica.version
    if linearizable and step.outcome == Outcome.SUCCEED:
        repair(request, step)
    return step
