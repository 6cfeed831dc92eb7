"""Assignment "quorum": the coordinator of quorum reads and writes. quorum_api.py describes the types.

The framework keeps a table of what the coordinator knows of each replica. It calls your function when a request begins,
and again whenever the table may have changed, until you succeed or fail. Several replies can arrive between two calls.
Derive each step from the table alone, and keep no state in global variables.
"""
from __future__ import annotations

from quorum_api import Outcome, Request, Send, Status, Step, Version  # noqa: F401


def coordinate_write(request: Request) -> Step:
    """Milestone 1. Decides the next step of a write.

    Send the WRITE to every READY replica that has not acknowledged it, not only to W of them. Succeed as soon as W
    replicas have acknowledged. Fail as soon as that has become impossible: a replica that is DOWN cannot acknowledge.
    """
    return Step(Outcome.WAIT)


def compare_versions(a: Version, b: Version) -> int:
    """Milestone 2. Returns a negative number if a is older than b, 0 if they are equal, and else a positive number.

    The timestamp decides. Between equal timestamps, the higher writer id is the newer version.
    """
    return 0


def coordinate_read(request: Request, linearizable: bool) -> Step:
    """Decides the next step of a read.

    Milestone 2. Every step that waits sends a READ to each READY replica that has not replied, even during read repair.
    Once R replicas have replied, the result is the newest version among the replies. Fail as soon as R replies have
    become impossible. If `linearizable` is false, succeed with the result at once, and send no WRITE.

    Milestone 3. If `linearizable` is true, succeed only when R replicas have replied and the table shows the newest
    version on more than half of the n replicas. Until then, send that version to the READY replicas that have replied
    with an older one. This repair must begin once R replicas have replied. During repair, fail as soon as fewer than a
    majority have the version or can still get it. A replica can still get it unless it is DOWN.
    """
    return Step(Outcome.WAIT)
