"""Assignment "dynamo": a second solution, written from the handout alone.

Messages and disks hold packed binary rows, and a disk is a log that is compacted now and then. Rendezvous hashing
takes the place of the ring. Peers probe each other in turn, as in SWIM, and each probe carries bucket digests.
"""
from __future__ import annotations

import enum
import struct
from dataclasses import dataclass, field
from typing import Any, Dict, Tuple

from dynamo_api import Env, Operation, Request, stable_hash

# A cell is (counter, value). Cells are compared as tuples, so the value breaks a tie in the same way at every node.
Cell = Tuple[int, int]
Rows = Dict[str, Cell]
EMPTY: Cell = (0, 0)
ROW = struct.Struct(">IqB")  # The counter, the value, and the length of the key that follows.
HEADER = struct.Struct(">BQ")  # The kind of a message, and a tag that its answer repeats.

N = 3
QUORUM = 2
PATIENCE_MS = 50
STRICT_TRIES = 2
MAX_TRIES = 12
HANDOFF_MS = 1000
PROBE_MS = 250
BUCKETS = 8
DIGESTS = struct.Struct(f">{BUCKETS}Q")
ROWS_PER_MESSAGE = 200  # Even with the longest keys, so many rows fit into one message.


class Kind(enum.IntEnum):
    READ = 0
    VALUE = 1
    WRITE = 2
    STORED = 3
    ROWS = 4  # Rows for a new or stale replica, which need no answer.
    HINTS = 5
    TAKEN = 6
    PING = 7  # This kind and all later ones belong to the probes, and carry no rows.
    ALIVE = 8
    RELAY = 9
    RELAYED_PING = 10
    RELAYED_ALIVE = 11


def pack_rows(rows: Rows) -> bytes:
    return b"".join(ROW.pack(*cell, len(key.encode())) + key.encode() for key, cell in rows.items())


def unpack_rows(data: bytes, at: int = 0) -> Rows:
    """Decodes rows. Of two rows with one key the later one stays, which is how a log is replayed."""
    rows: Rows = {}
    while at < len(data):
        counter, value, length = ROW.unpack_from(data, at)
        at += ROW.size + length
        rows[data[at - length:at].decode()] = (counter, value)
    return rows


def send(env: Env, to: int, kind: Kind, tag: int, body: bytes = b"") -> None:
    env.send(to, HEADER.pack(kind, tag) + body, kind.name.lower())


def parse(data: bytes) -> tuple[Kind, int, bytes]:
    kind, tag = HEADER.unpack_from(data)
    return Kind(kind), tag, data[HEADER.size:]


def rank(key: str, nodes: list[int]) -> list[int]:
    """Returns the preference list. A new node only slips into each list, so no key moves between the old nodes."""
    return sorted(nodes, key=lambda node: stable_hash(f"{node}/{key}"))


class Store:
    """A node's rows. Every change is durable when its method returns."""

    def __init__(self, env: Env) -> None:
        self.env = env
        self.rows = unpack_rows(env.disk_read())
        self.overwritten = 0  # The rows of the log that have become garbage since the start or the last compaction.

    def get(self, key: str) -> Cell:
        return self.rows.get(key, EMPTY)

    def save(self, rows: Rows) -> None:
        self.overwritten += sum(key in self.rows for key in rows)
        self.rows.update(rows)
        if self.overwritten > len(self.rows) // 2:
            self.compact()
        elif rows:
            self.env.disk_write(self.env.disk_size(), pack_rows(rows))
            self.env.disk_sync()

    def merge(self, rows: Rows) -> None:
        self.save({key: cell for key, cell in rows.items() if cell > self.get(key)})

    def drop(self, keys: list[str]) -> None:
        for key in keys:
            del self.rows[key]
        if keys:
            self.compact()

    def compact(self) -> None:
        # A sync is atomic, so the log can be rewritten in place.
        self.env.disk_truncate(0)
        self.env.disk_write(0, pack_rows(self.rows))
        self.env.disk_sync()
        self.overwritten = 0


class Server:
    """Stages 1 and 2. A key has only one copy, so the order of arrival decides and the counter stays 0."""

    def __init__(self, env: Env) -> None:
        self.env = env
        self.store = Store(env)

    def on_request(self, request: Request) -> None:
        if request.operation == Operation.PUT:
            self.store.save({request.key: (0, request.value)})
        self.env.reply(request.id, self.store.get(request.key)[1])

    def on_message(self, sender: int, data: bytes) -> None:
        kind, tag, body = parse(data)
        rows = unpack_rows(body)
        if kind == Kind.WRITE:
            self.store.save(rows)
        send(self.env, sender, Kind.VALUE, tag, pack_rows({key: self.store.get(key) for key in rows}))

    def on_timer(self, name: Any) -> None:
        """A server sets no timers."""


class Hub:
    """Stage 2. The request's id travels as the tag, so the hub has nothing to remember or to lose."""

    def __init__(self, env: Env, servers: list[int]) -> None:
        self.env = env
        self.servers = servers

    def on_request(self, request: Request) -> None:
        kind = Kind.WRITE if request.operation == Operation.PUT else Kind.READ
        row = {request.key: (0, request.value)}
        send(self.env, rank(request.key, self.servers)[0], kind, request.id, pack_rows(row))

    def on_message(self, sender: int, data: bytes) -> None:
        _, tag, body = parse(data)
        for cell in unpack_rows(body).values():
            self.env.reply(tag, cell[1])

    def on_timer(self, name: Any) -> None:
        """The hub sets no timers."""


@dataclass
class Round:
    """One phase of a request: a message that is repeated until a quorum has answered it."""
    request: Request
    kind: Kind
    cell: Cell = EMPTY
    tries: int = 0
    answers: dict[int, Cell] = field(default_factory=dict)


class Peer:
    """Stages 3 to 6. A request first reads from a quorum, and then writes to one if it has to."""

    def __init__(self, env: Env, node_id: int, members: list[int]) -> None:
        self.env = env
        self.id = node_id
        self.members = members
        self.store = Store(env)
        self.placement: dict[str, list[int]] = {}
        self.rounds: dict[int, Round] = {}
        self.taken: dict[str, dict[int, Cell]] = {}  # For each hint, what its replicas have confirmed.
        self.suspected: set[int] = set()
        self.target = node_id  # Each node begins with its own successor, so that the probes are spread evenly.
        env.set_timer("handoff", HANDOFF_MS)
        env.set_timer("probe", 1 + env.random(PROBE_MS))

    def replicas(self, key: str) -> list[int]:
        if key not in self.placement:
            self.placement[key] = rank(key, self.members)[:N]
        return self.placement[key]

    def on_request(self, request: Request) -> None:
        self.transmit(Round(request, Kind.READ))

    def transmit(self, phase: Round) -> None:
        """Asks the nodes that have not answered yet. A request's id is never reused, even after a crash."""
        key, tag = phase.request.key, phase.request.id
        self.rounds[tag] = phase
        targets = self.replicas(key)
        if phase.request.operation == Operation.PUT and phase.tries >= STRICT_TRIES:
            # One silence can be a node that was just restarting, so only the second one brings in the fallbacks.
            # A write tries three more nodes each time, to leave few hints. Gets never fall back.
            targets = rank(key, self.members)[:N * phase.tries] if phase.kind == Kind.WRITE else self.members
        for node in targets:
            if node not in phase.answers:
                send(self.env, node, phase.kind, tag, pack_rows({key: phase.cell}))
        phase.tries += 1
        self.env.set_timer(tag, PATIENCE_MS)

    def on_answer(self, sender: int, asked: Kind, tag: int, rows: Rows) -> None:
        phase = self.rounds.get(tag)
        if phase is None or phase.kind != asked:
            return
        request = phase.request
        phase.answers[sender] = rows.get(request.key, phase.cell)
        if len(phase.answers) < QUORUM:
            return
        newest = max(phase.answers.values())
        if asked == Kind.READ and request.operation == Operation.PUT:
            self.transmit(Round(request, Kind.WRITE, (newest[0] + 1, request.value)))
        elif min(phase.answers.values()) < newest:
            # A get first writes back what it saw only once, so that no later get can return something older.
            self.transmit(Round(request, Kind.WRITE, newest))
        else:
            del self.rounds[tag]
            self.env.cancel_timer(tag)
            self.env.reply(tag, newest[1])

    def on_message(self, sender: int, data: bytes) -> None:
        kind, tag, body = parse(data)
        self.suspected.discard(sender)
        if kind >= Kind.PING:
            self.on_probe_message(sender, kind, tag, body)
            return
        rows = unpack_rows(body)
        if kind == Kind.READ:
            send(self.env, sender, Kind.VALUE, tag, pack_rows({key: self.store.get(key) for key in rows}))
        elif kind == Kind.WRITE:
            self.store.merge(rows)
            send(self.env, sender, Kind.STORED, tag)
        elif kind == Kind.VALUE:
            self.on_answer(sender, Kind.READ, tag, rows)
        elif kind == Kind.STORED:
            self.on_answer(sender, Kind.WRITE, tag, rows)
        elif kind == Kind.ROWS:
            self.store.merge(rows)
        elif kind == Kind.HINTS:
            self.store.merge(rows)
            send(self.env, sender, Kind.TAKEN, tag, body)
        elif kind == Kind.TAKEN:
            for key, cell in rows.items():
                self.taken.setdefault(key, {})[sender] = cell

    def on_timer(self, name: Any) -> None:
        if name == "handoff":
            self.hand_off()
            self.env.set_timer("handoff", HANDOFF_MS)
        elif name == "probe":
            self.probe()
            self.env.set_timer("probe", PROBE_MS)
        elif name == "no answer":
            # The silence may be the fault of one link, so the others try before the target is suspected.
            for node in self.members:
                if node not in (self.id, self.target):
                    send(self.env, node, Kind.RELAY, self.target)
            self.env.set_timer("no news", 2 * PATIENCE_MS)
        elif name == "no news":
            self.suspected.add(self.target)
        elif self.rounds[name].tries < MAX_TRIES:
            self.transmit(self.rounds[name])
        else:
            del self.rounds[name]

    def send_rows(self, to: int, kind: Kind, keys: list[str]) -> None:
        for at in range(0, len(keys), ROWS_PER_MESSAGE):
            send(self.env, to, kind, 0, pack_rows({key: self.store.get(key) for key in keys[at:at + ROWS_PER_MESSAGE]}))

    def hand_off(self) -> None:
        """A hint is any row of which this node is no replica, so hints survive a crash like all other rows."""
        owed = {key: [node for node in self.replicas(key) if self.taken.get(key, {}).get(node, EMPTY) < cell]
                for key, cell in self.store.rows.items() if self.id not in self.replicas(key)}
        for node in self.members:
            self.send_rows(node, Kind.HINTS, [key for key in owed if node in owed[key]])
        self.store.drop([key for key in owed if not owed[key]])
        self.taken = {key: self.taken[key] for key in self.taken if owed.get(key)}

    def on_members(self, members: list[int]) -> None:
        """A row that this node no longer replicates has become a hint, which hand_off() removes."""
        joined = [node for node in members if node not in self.members]
        self.members = members
        self.placement = {}
        for node in joined:
            self.send_rows(node, Kind.ROWS, [key for key in self.store.rows if node in self.replicas(key)])

    def buckets(self, other: int) -> list[list[str]]:
        """Divides up the keys of which both this node and `other` are replicas."""
        buckets: list[list[str]] = [[] for _ in range(BUCKETS)]
        for key in self.store.rows:
            if self.id in self.replicas(key) and other in self.replicas(key):
                buckets[stable_hash(key) % BUCKETS].append(key)
        return buckets

    def digest(self, keys: list[str]) -> int:
        return stable_hash(repr([(key, self.store.get(key)) for key in sorted(keys)]))

    def probe(self) -> None:
        """Pings the next member. Every node finds every death by itself, so there are no rumours to refute."""
        others = sorted(node for node in self.members if node != self.id) or [self.id]
        self.target = next((node for node in others if node > self.target), others[0])
        send(self.env, self.target, Kind.PING, 0, DIGESTS.pack(*map(self.digest, self.buckets(self.target))))
        self.env.set_timer("no answer", PATIENCE_MS)

    def on_probe_message(self, sender: int, kind: Kind, tag: int, body: bytes) -> None:
        """In a relayed probe, the tag names the node at the far end."""
        if kind == Kind.PING:
            send(self.env, sender, Kind.ALIVE, self.id)
            # Repair only pulls. The other direction follows when this node's turn comes to ping the sender.
            pairs = zip(self.buckets(sender), DIGESTS.unpack(body))
            stale = [key for keys, theirs in pairs if self.digest(keys) != theirs for key in keys]
            self.send_rows(sender, Kind.ROWS, stale)
        elif kind == Kind.RELAY:
            send(self.env, tag, Kind.RELAYED_PING, sender)
        elif kind == Kind.RELAYED_PING:
            send(self.env, sender, Kind.RELAYED_ALIVE, tag)
        elif kind == Kind.RELAYED_ALIVE:
            send(self.env, tag, Kind.ALIVE, sender)
        elif tag == self.target:
            self.suspected.discard(tag)
            self.env.cancel_timer("no answer")
            self.env.cancel_timer("no news")

    def suspects(self) -> set[int]:
        return set(self.suspected)
