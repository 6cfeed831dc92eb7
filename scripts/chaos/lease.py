"""Renews a key and a hash field, while readers, coordinator and holder pause in turn for longer than the TTL.

A pause must begin while a read is in flight, so the readers send their requests back to back just before it.
"""
import json
import signal
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass
from functools import partial
from http.client import HTTPException
from typing import Optional

from cluster import Cluster
from history import Round, Violation, now
from interfaces import Gateway, Library, Rejected
from renewals import Renewals

TTL_MS = 1500
CLOCK_ERROR_S = 0.5
RENEW_S = 0.1
BURST_S = 0.3
RIVALS = 8  # With fewer clients, a pause rarely finds an answer on its way.
PAUSE_S = 3.8  # libkv leaves a transaction's read to a node within 2 s of the expiry.
RENEW_FIELD = "redis.call('HSET', KEYS[1], 'f', 'mine') redis.call('HPEXPIRE', KEYS[1], ARGV[1], 'FIELDS', 1, 'f')"
ERRORS = (OSError, HTTPException, Rejected)


@dataclass
class Miss:
    """A linearizable read that has reported the lease as absent."""
    verb: str
    start: float
    end: float


class Lease:
    def __init__(self, cluster: Cluster, history: Round, nodes: list[int]) -> None:
        self.cluster, self.history = cluster, history
        self.key, self.hash = f"lease/{history.number}", f"lease/{history.number}/hash"
        place = cluster.ask([f"where {self.key}"])[0]
        self.coordinator = next((node for node in nodes if f"n{node}" not in place["homes"]), nodes[0])
        self.holder, self.reader = nodes[:2]
        self.renewals = Renewals(TTL_MS / 1000, CLOCK_ERROR_S)
        self.misses: list[Miss] = []
        self.reading, self.over = threading.Event(), threading.Event()

    def hold(self, gateway: Gateway) -> None:
        while not self.over.wait(RENEW_S):
            sent = now()
            with suppress(*ERRORS):
                gateway.call("SET", self.key, "mine", "PX", TTL_MS, "GET")  # With GET, the write is always ordered.
                gateway.call("EVAL", RENEW_FIELD, 1, self.hash, TTL_MS)
                self.renewals.acknowledge(sent, now())

    def read(self, verb: str, is_absent: Callable[[], bool]) -> None:
        while self.reading.wait() and not self.over.is_set():
            start = now()
            with suppress(*ERRORS):
                if is_absent():
                    self.misses.append(Miss(verb, start, now()))

    def get_is_absent(self, gateway: Gateway) -> bool:
        return gateway.fetch("GET", f"/kv/{self.key}?strict=1")[0].status == 404

    def takes_over(self, gateway: Gateway) -> bool:
        body = json.dumps({"conditions": [{"key": self.key, "exists": False}]})
        return bool(json.loads(gateway.fetch("POST", "/txn", body)[1]).get("outcome") == "committed")

    def field_is_absent(self, gateway: Gateway) -> bool:
        return not gateway.call("EVAL_RO", "return redis.call('HEXISTS', KEYS[1], 'f')", 1, self.hash)

    def node_finds_none(self, client: Library) -> bool:
        return bool(client.call(f"get {self.key} --strict")["status"] == "not_found")

    def pause(self, node: int, program: str) -> None:
        time.sleep(BURST_S)
        self.reading.set()
        time.sleep(BURST_S)
        try:
            self.cluster.signal(node, program, signal.SIGSTOP)
            self.reading.clear()
            time.sleep(PAUSE_S)
        finally:
            self.cluster.signal(node, program, signal.SIGCONT)

    def race(self, clients: ExitStack, pool: ThreadPoolExecutor) -> None:
        holder, *gateways = (clients.enter_context(closing(Gateway(self.cluster, node)))
                             for node in [self.holder] + [self.reader] * (2 + RIVALS))
        options = ("--timeout", "10000", "--via", self.cluster.address(self.coordinator))
        library = clients.enter_context(closing(Library(self.cluster, *options)))
        jobs = [pool.submit(self.hold, holder),
                pool.submit(self.read, "a strict get", partial(self.get_is_absent, gateways[0])),
                *(pool.submit(self.read, "a transaction", partial(self.takes_over, rival)) for rival in gateways[2:]),
                pool.submit(self.read, "a script on the hash field", partial(self.field_is_absent, gateways[1])),
                pool.submit(self.read, f"a strict get at n{self.coordinator}", partial(self.node_finds_none, library))]
        try:
            self.pause(self.reader, "kvgate")
            self.pause(self.coordinator, "kvd")
            self.pause(self.holder, "kvgate")
        finally:
            self.over.set()
            self.reading.set()
        for job in jobs:
            job.result()

    def play(self) -> Optional[Violation]:
        """A gateway refuses connections while its node restarts, which ends the race early."""
        with suppress(*ERRORS), ExitStack() as clients, ThreadPoolExecutor(4 + RIVALS) as pool:
            self.race(clients, pool)
        for miss in self.misses:
            if self.renewals.cover(miss.start, miss.end):
                return Violation("leased", f"{miss.verb} from {miss.start:.3f} to {miss.end:.3f} s found {self.key} "
                                 "absent, although the lease was renewed in time throughout", miss.end)
        return None
