"""The reference solution of the assignment "gossip"."""
from __future__ import annotations

import math
from dataclasses import replace

from gossip_api import MAX_ACCUSERS, Claim, Entry, Liveness, OwnState, TimeoutPolicy


def claim_overrides(received: Claim, known: Claim) -> bool:
    if received.generation != known.generation:
        return received.generation > known.generation
    return (received.incarnation, received.status) > (known.incarnation, known.status)


def gossip_receive(entry: Entry, claim: Claim, accuser: int, now_us: int) -> bool:
    if claim_overrides(claim, entry.claim):
        entry.claim, entry.suspected_at_us, entry.accusers = claim, now_us, [accuser]
        return True
    if claim != entry.claim or claim.status != Liveness.SUSPECT:
        return False
    if accuser in entry.accusers or len(entry.accusers) == MAX_ACCUSERS:
        return False
    entry.accusers.append(accuser)
    return True


def gossip_probe_failed(entry: Entry, own_id: int, now_us: int) -> bool:
    return gossip_receive(entry, replace(entry.claim, status=Liveness.SUSPECT), own_id, now_us)


def gossip_timeout_us(policy: TimeoutPolicy, confirmations: int) -> int:
    if confirmations >= policy.enough_confirmations:
        return policy.min_us
    progress = math.log(confirmations + 1) / math.log(policy.enough_confirmations + 1)
    return policy.max_us - int(progress * (policy.max_us - policy.min_us))


def gossip_check_timeout(entry: Entry, policy: TimeoutPolicy, now_us: int) -> bool:
    if entry.claim.status != Liveness.SUSPECT:
        return False
    confirmations = len(entry.accusers) - 1
    if now_us < entry.suspected_at_us + gossip_timeout_us(policy, confirmations):
        return False
    entry.claim = replace(entry.claim, status=Liveness.DEAD)
    return True


def gossip_refute(own: OwnState, claim: Claim) -> bool:
    if claim.status == Liveness.ALIVE or claim.incarnation < own.incarnation:
        return False
    own.incarnation = claim.incarnation + 1
    return True
