"""Stage 5 of "dynamo": what it adds to the earlier stages, or replaces in them (scripts/lab/layers.py)."""
from __future__ import annotations

import bisect
import json
from typing import Any

from dynamo_api import Env, Operation, Request, stable_hash
from solution import NO_ROW, OVERDUE_MS, POSITIONS, QUORUM, REPLICAS, Round, Row, TICK_MS, load, save, send


class Peer:
    def __init__(self, env: Env, node_id: int, members: list[int]) -> None:
        self.env = env
        self.id = node_id
        self.rows: dict[str, Row] = load(env)
        self.rounds: dict[int, Round] = {}
        self.delivered: dict[str, set[int]] = {}  # the replicas that have acknowledged a hint
        self.on_members(members)
        env.set_timer("tick", TICK_MS)

    def on_message(self, sender: int, data: bytes) -> None:
        kind, *fields = json.loads(data)
        getattr(self, f"on_{kind}")(sender, *fields)

    def on_timer(self, name: Any) -> None:
        if name == "tick":
            self.env.set_timer("tick", TICK_MS)
            self.hand_off()
        else:
            self.ask(self.rounds[name], 1)

    # The ring (4.2, 4.3)

    def on_members(self, members: list[int]) -> None:
        """The rows that this node no longer replicates become hints, so hand_off() moves them."""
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
        for key in newer:
            self.delivered.pop(key, None)

    def on_read(self, sender: int, request_id: int, key: str, row: Row) -> None:
        send(self.env, sender, "answer", request_id, "read", self.rows.get(key, NO_ROW))

    def on_write(self, sender: int, request_id: int, key: str, row: Row) -> None:
        self.store({key: row})
        send(self.env, sender, "answer", request_id, "write", row)

    # The coordinator (4.5, 4.6)

    def on_request(self, request: Request) -> None:
        self.begin(Round(request, "read", NO_ROW))

    def begin(self, round: Round) -> None:
        self.rounds[round.request.id] = round
        self.ask(round, REPLICAS)

    def ask(self, round: Round, count: int) -> None:
        request = round.request
        nodes = self.preference(request.key)[round.asked:round.asked + count]
        round.asked += count
        for node in nodes:
            send(self.env, node, round.kind, request.id, request.key, round.row)
        if nodes:
            self.env.set_timer(request.id, OVERDUE_MS)
        else:
            del self.rounds[request.id]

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
            self.env.cancel_timer(request_id)
            self.env.reply(request_id, round.row[1])

    # Hinted handoff (4.6). A hint is a row of which this node is no replica.

    def hand_off(self) -> None:
        batches: dict[int, dict[str, Row]] = {}
        for key, row in self.rows.items():
            if self.id not in self.replicas(key):
                for node in set(self.replicas(key)) - self.delivered.get(key, set()):
                    batches.setdefault(node, {})[key] = row
        for node in sorted(batches):
            send(self.env, node, "hints", batches[node])

    def on_hints(self, sender: int, rows: dict[str, Row]) -> None:
        self.store(rows)
        send(self.env, sender, "stored", rows)

    def on_stored(self, sender: int, rows: dict[str, Row]) -> None:
        for key, row in rows.items():
            if self.rows.get(key) == row:
                self.delivered.setdefault(key, set()).add(sender)
                if len(self.delivered[key]) == REPLICAS:
                    del self.rows[key], self.delivered[key]
        save(self.env, self.rows)

    def suspects(self) -> set[int]:
        """Stage 6: returns the members that this node believes to be down or unreachable."""
        return set()
