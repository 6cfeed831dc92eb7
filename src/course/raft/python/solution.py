"""The reference solution of "raft": figure 2 of the paper, with gets that go through the log.

The disk holds a BALLOT, followed by the log. Each change is synced before any message depends on it.
"""
from __future__ import annotations

import enum
import json
import struct
from typing import NamedTuple

from raft_api import KEYS, Env, Operation, Request, Status

ELECTION_MS = 150
HEARTBEAT_MS = 50
BATCH_MAX = 14
NOBODY = 0
ELECTION_TIMER, HEARTBEAT_TIMER = range(2)
BALLOT, ENTRY = struct.Struct("<2Q"), struct.Struct("<5Q")


class Role(enum.Enum):
    FOLLOWER = enum.auto()
    CANDIDATE = enum.auto()
    LEADER = enum.auto()


class Entry(NamedTuple):
    term: int
    request_id: int
    operation: int
    key: int
    value: int


SENTINEL = Entry(0, 0, 0, 0, 0)


class Raft:
    def __init__(self, env: Env, node_id: int, nodes: int) -> None:
        self.env, self.id, self.nodes = env, node_id, nodes
        self.peers = [peer for peer in range(1, nodes + 1) if peer != node_id]
        self.role = Role.FOLLOWER
        self.term, self.voted_for = BALLOT.unpack(env.disk_read(0, BALLOT.size) or bytes(BALLOT.size))
        self.log = [SENTINEL]
        self.log += [Entry(*fields) for fields in ENTRY.iter_unpack(env.disk_read(BALLOT.size))]
        self.commit = 0
        self.voters: set[int] = set()
        self.next: dict[int, int] = {}
        self.match: dict[int, int] = {}
        self.values = [0] * KEYS
        self.reset_election_timer()

    @property
    def last(self) -> int:
        return len(self.log) - 1

    def is_majority(self, count: int) -> bool:
        return count > self.nodes // 2

    def send(self, to: int, label: str, kind: str, *fields: object) -> None:
        self.env.send(to, json.dumps([kind, self.term, *fields]).encode(), label)

    def reset_election_timer(self) -> None:
        self.env.set_timer(ELECTION_TIMER, ELECTION_MS + self.env.random(ELECTION_MS))

    # ---- The disk

    def save_ballot(self, term: int, voted_for: int) -> None:
        self.term, self.voted_for = term, voted_for
        self.env.disk_write(0, BALLOT.pack(term, voted_for))
        self.env.disk_sync()

    def save_entries(self, index: int, entries: list[Entry]) -> None:
        """Replaces the log from `index` on."""
        self.log[index:] = entries
        offset = BALLOT.size + (index - 1) * ENTRY.size
        self.env.disk_truncate(offset)
        self.env.disk_write(offset, b"".join(ENTRY.pack(*entry) for entry in entries))
        self.env.disk_sync()

    # ---- Replication (section 5.3)

    def send_entries(self, to: int) -> None:
        previous = self.next[to] - 1
        entries = self.log[previous + 1:previous + 1 + BATCH_MAX]
        self.send(to, f"Append t{self.term}: {len(entries)} after {previous}",
                  "append", previous, self.log[previous].term, self.commit, entries)

    def send_heartbeats(self) -> None:
        for peer in self.peers:
            self.send_entries(peer)
        self.env.set_timer(HEARTBEAT_TIMER, HEARTBEAT_MS)

    def commit_up_to(self, index: int) -> None:
        while self.commit < index:
            self.commit += 1
            entry = self.log[self.commit]
            if entry.operation == Operation.PUT:
                self.values[entry.key] = entry.value
            self.env.applied(self.commit, entry.request_id)
            self.env.reply(entry.request_id, self.values[entry.key])

    def merge_entries(self, first: int, entries: list[Entry]) -> None:
        """Entries that match stay, because a late message must not remove what a later one has added."""
        for index, entry in enumerate(entries, first):
            if index > self.last or self.log[index].term != entry.term:
                self.save_entries(index, entries[index - first:])
                return

    def on_append(self, sender: int, term: int, previous: int, previous_term: int, commit: int,
                  entries: list[list[int]]) -> None:
        # Committed entries are in every leader's log, so a leader never has to go back further.
        success, index = False, self.commit
        if term == self.term:
            self.role = Role.FOLLOWER
            self.reset_election_timer()
            success = previous <= self.last and self.log[previous].term == previous_term
        if success:
            index = previous + len(entries)
            self.merge_entries(previous + 1, [Entry(*fields) for fields in entries])
            self.commit_up_to(min(commit, index))
        self.send(sender, f"appended: {'yes' if success else 'no'}, {index}", "appended", success, index)

    def advance_commit(self) -> None:
        """Only an entry of the current term is committed by counting its replicas (section 5.4.2)."""
        for index in range(self.last, self.commit, -1):
            replicas = 1 + sum(match >= index for match in self.match.values())
            if self.is_majority(replicas) and self.log[index].term == self.term:
                self.commit_up_to(index)
                return

    def on_appended(self, sender: int, term: int, success: bool, index: int) -> None:
        if self.role != Role.LEADER or term != self.term:
            return
        if success and index > self.match[sender]:
            self.match[sender] = index
            self.advance_commit()
        following = min(max(index, self.match[sender]), self.last) + 1
        if following == self.next[sender]:
            return  # If a duplicate caused another message, messages would multiply.
        self.next[sender] = following
        if following <= self.last:
            self.send_entries(sender)

    # ---- Election (sections 5.2 and 5.4.1)

    def campaign(self) -> None:
        self.save_ballot(self.term + 1, self.id)
        self.role, self.voters = Role.CANDIDATE, {self.id}
        for peer in self.peers:
            self.send(peer, f"RequestVote t{self.term}", "request_vote", self.last, self.log[-1].term)

    def on_request_vote(self, sender: int, term: int, last: int, last_term: int) -> None:
        up_to_date = (last_term, last) >= (self.log[-1].term, self.last)
        granted = term == self.term and self.voted_for in (NOBODY, sender) and up_to_date
        if granted:
            self.save_ballot(term, sender)
            self.reset_election_timer()
        self.send(sender, f"vote t{self.term}: {'yes' if granted else 'no'}", "vote", granted)

    def on_vote(self, sender: int, term: int, granted: bool) -> None:
        if self.role != Role.CANDIDATE or term != self.term or not granted:
            return
        self.voters.add(sender)
        if self.is_majority(len(self.voters)):
            self.role = Role.LEADER
            self.next = dict.fromkeys(self.peers, self.last + 1)
            self.match = dict.fromkeys(self.peers, 0)
            self.send_heartbeats()

    # ---- Events

    def on_message(self, sender: int, data: bytes) -> None:
        kind, term, *fields = json.loads(data)
        if term > self.term:
            self.save_ballot(term, NOBODY)
            self.role = Role.FOLLOWER
        getattr(self, f"on_{kind}")(sender, term, *fields)

    def on_timer(self, timer: int) -> None:
        if timer == ELECTION_TIMER:
            self.reset_election_timer()
            if self.role != Role.LEADER:
                self.campaign()
        elif self.role == Role.LEADER:
            self.send_heartbeats()

    def on_request(self, request: Request) -> None:
        if self.role != Role.LEADER:
            self.env.refuse(request.id)
            return
        self.save_entries(self.last + 1, [Entry(self.term, request.id, request.operation, request.key, request.value)])
        for peer in self.peers:
            if self.next[peer] == self.last:  # A follower that is further behind gets the entry after its next reply.
                self.send_entries(peer)

    def status(self) -> Status:
        return Status(self.term, self.role == Role.LEADER)
