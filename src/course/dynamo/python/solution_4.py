"""Stage 4 of "dynamo": what it adds to the earlier stages, or replaces in them (scripts/lab/layers.py)."""
from __future__ import annotations

import bisect
import json
from dataclasses import dataclass, field
from typing import Any

from dynamo_api import Env, Operation, Request, stable_hash
from solution import NO_ROW, POSITIONS, QUORUM, REPLICAS, Row, load, save, send


@dataclass
class Round:
    """A get has a round of reads. A put has one too, which finds the highest counter, and then a round of writes."""
    request: Request
    kind: str
    row: Row
    answered: set[int] = field(default_factory=set)


class Peer:
    def __init__(self, env: Env, node_id: int, members: list[int]) -> None:
        self.env = env
        self.id = node_id
        self.rows: dict[str, Row] = load(env)
        self.rounds: dict[int, Round] = {}
        self.build_ring(members)

    def on_message(self, sender: int, data: bytes) -> None:
        kind, *fields = json.loads(data)
        getattr(self, f"on_{kind}")(sender, *fields)

    def on_timer(self, name: Any) -> None:
        """A timer of env.set_timer() has expired, if you have set any."""

    # The ring (4.2, 4.3)

    def on_members(self, members: list[int]) -> None:
        """No node fails during a join, so the rows need no acknowledgement."""
        self.build_ring(members)
        for key in [key for key in self.rows if self.id not in self.replicas(key)]:
            row = self.rows.pop(key)
            for node in self.replicas(key):
                send(self.env, node, "move", key, row)
        save(self.env, self.rows)

    def on_move(self, sender: int, key: str, row: Row) -> None:
        self.store({key: row})

    def build_ring(self, members: list[int]) -> None:
        self.members = members
        self.ring = sorted((stable_hash(f"{node}/{i}"), node) for node in members for i in range(POSITIONS))
        self.preferences: dict[str, list[int]] = {}

    def preference(self, key: str) -> list[int]:
        if key not in self.preferences:
            start = bisect.bisect(self.ring, (stable_hash(key), 0))
            clockwise = [node for _, node in self.ring[start:] + self.ring[:start]]
            self.preferences[key] = list(dict.fromkeys(clockwise))
        return self.preferences[key]

    def replicas(self, key: str) -> list[int]:
        return self.preference(key)[:REPLICAS]

    # A replica (4.4)

    def store(self, rows: dict[str, Row]) -> None:
        newer = {key: row for key, row in rows.items() if row > self.rows.get(key, NO_ROW)}
        if newer:
            self.rows.update(newer)
            save(self.env, self.rows)

    def on_read(self, sender: int, request_id: int, key: str, row: Row) -> None:
        send(self.env, sender, "answer", request_id, "read", self.rows.get(key, NO_ROW))

    def on_write(self, sender: int, request_id: int, key: str, row: Row) -> None:
        self.store({key: row})
        send(self.env, sender, "answer", request_id, "write", row)

    # The coordinator (4.5)

    def on_request(self, request: Request) -> None:
        self.begin(Round(request, "read", NO_ROW))

    def begin(self, round: Round) -> None:
        self.rounds[round.request.id] = round
        for node in self.replicas(round.request.key):
            send(self.env, node, round.kind, round.request.id, round.request.key, round.row)

    def on_answer(self, sender: int, request_id: int, kind: str, row: Row) -> None:
        round = self.rounds.get(request_id)
        if not round or round.kind != kind:
            return
        round.answered.add(sender)
        round.row = max(round.row, row)
        if len(round.answered) < QUORUM:
            return
        if round.request.operation == Operation.PUT and round.kind == "read":
            self.begin(Round(round.request, "write", [round.row[0] + 1, round.request.value]))
        else:
            del self.rounds[request_id]
            self.env.reply(request_id, round.row[1])

    def suspects(self) -> set[int]:
        """Stage 6: returns the members that this node believes to be down or unreachable."""
        return set()
