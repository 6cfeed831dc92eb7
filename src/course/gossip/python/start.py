"""Assignment "gossip": SWIM's suspicion, refutation and incarnation numbers. gossip_api.py describes the types.

Your functions change an entry of a node's table in place. A function that returns True has produced news, which the
node gossips. Gossip arrives late, twice and in any order. Keep no state in global variables.
"""
from __future__ import annotations

from gossip_api import (  # noqa: F401
    MAX_ACCUSERS, Claim, Entry, Liveness, OwnState, TimeoutPolicy)


def claim_overrides(received: Claim, known: Claim) -> bool:
    """Milestone 1. Returns whether `received` is strictly newer: by generation, then incarnation, then status."""
    return False


def gossip_receive(entry: Entry, claim: Claim, accuser: int,
                   now_us: int) -> bool:
    """Milestone 2. Gossip about the entry's member has arrived. `accuser` matters only if `claim` is a suspicion.

    - A claim that overrides the entry's claim replaces it. If it is a suspicion, that suspicion starts at `now_us`,
      with `accuser` as its only accuser. Return True.
    - A suspicion that equals the entry's claim is a confirmation, if `accuser` is not listed yet and the list has room.
      Append `accuser`, leave the start time unchanged, and return True.
    - Any other claim changes nothing. Return False.
    """
    return False


def gossip_probe_failed(entry: Entry, own_id: int, now_us: int) -> bool:
    """Milestone 2. This node now suspects the member, in the entry's generation and incarnation.

    The effect and the result are those of a suspicion that arrives by gossip with `own_id` as the accuser.
    """
    return False


def gossip_timeout_us(policy: TimeoutPolicy, confirmations: int) -> int:
    """Milestone 3. Returns the length of a suspicion with C confirmations, rounded to an int in either direction.

    It is min_us if C >= K, and otherwise:

        max_us - (max_us - min_us) * log(C + 1) / log(K + 1)
    """
    return 0


def gossip_check_timeout(entry: Entry, policy: TimeoutPolicy,
                         now_us: int) -> bool:
    """Milestone 3. A timer has fired, and the entry may have any status.

    If the member is a suspect and at least its timeout has passed since `suspected_at_us`, gives the entry the same
    claim with the status DEAD, and returns True. Otherwise changes nothing and returns False.
    """
    return False


def gossip_refute(own: OwnState, claim: Claim) -> bool:
    """Milestone 4. Gossip about this node itself, in its current generation, has arrived.

    If `claim` is not ALIVE and would override the claim that this node is ALIVE in `own.incarnation`, sets that field
    to the smallest number with which ALIVE overrides `claim`, and returns True. Otherwise only returns False.
    """
    return False
