"""Clients that race on the keys of a round. They all start on a common beat, so even a low rate has many conflicts."""
import itertools
import random
import threading
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from http.client import HTTPException
from typing import Optional, Union

from cluster import Cluster, Failure, retry
from history import ABSENT, KEYS, NEW_TTL, Op, Outcome, Round, now
from interfaces import Gateway, Library, Rejected, Request

LIBRARY_CLIENTS = 2
BURST = 2  # A client sends so many operations in a row.
JITTER_S = 0.02
ROUND_OPS = 3000  # Beyond this number, the clients slow down to one burst in SLOW_BEAT_S.
SLOW_BEAT_S = 5.0


class Client:
    def __init__(self, cluster: Cluster, kind: Union[type[Gateway], type[Library]], number: int) -> None:
        self.cluster, self.kind, self.number = cluster, kind, number
        self.connection: Union[Gateway, Library, None] = None
        self.served_at = 0.0
        self.problem = ""

    def close(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection = None

    def perform(self, request: Request) -> None:
        op: Optional[Op] = None
        try:
            if not self.connection:
                self.connection = Gateway(self.cluster, self.number) if self.kind is Gateway else Library(self.cluster)
            op = request.op
            op.start = now()
            request.history.ops.append(op)
            self.connection.perform(request)
        except (OSError, HTTPException, Rejected) as error:
            request.op.error = request.op.error or f"connection lost: {error}"
            self.close()
        if request.op.degraded():
            self.problem = request.op.line()
        elif op and op.outcome is Outcome.ORDERED:
            self.served_at = op.start


class Workload:
    def __init__(self, cluster: Cluster, seed: int, rate: float) -> None:
        self.cluster, self.seed, self.rate = cluster, seed, rate
        # The handles of libkv live through all rounds, and so through all changes of the ring.
        self.libraries = [Client(cluster, Library, number + 1) for number in range(LIBRARY_CLIENTS)]
        self.tokens = itertools.count(1)

    def close(self) -> None:
        for client in self.libraries:
            client.close()

    def drive(self, client: Client, history: Round, beat_s: float, stop: threading.Event) -> None:
        draw = random.Random(f"{self.seed} {history.number} {client.kind.__name__} {client.number}")
        while not stop.wait(beat_s - now() % beat_s + draw.random() * JITTER_S):
            for _ in range(BURST):
                interface, verb = draw.choice(client.kind.VERBS)
                key, other = draw.sample(KEYS, 2)
                recent = (op.writes.get(key, NEW_TTL) for op in history.ops[:-20:-1])
                guess = next((value for value in recent if value != NEW_TTL), ABSENT)
                op = Op(f"{interface} {client.number}", verb, now())
                request = Request(history, op, key, other, f"{next(self.tokens)}.", guess)
                if verb == "pipeline":
                    request.followers = [Request(history, replace(op), other, third, f"{next(self.tokens)}.")
                                         for third in KEYS if third not in (key, other)]
                client.perform(request)
            if len(history.ops) > ROUND_OPS:
                beat_s = SLOW_BEAT_S

    def await_service(self, clients: list[Client], jobs: list["Future[None]"]) -> None:
        since = now()

        def require_served() -> None:
            for client, job in zip(clients, jobs):
                retired = client.kind is Gateway and client.number not in self.cluster.members
                if client.served_at < since and not retired and not job.done():
                    raise Failure(f"a client is not served although the cluster is healthy: {client.problem}")
        time.sleep(1)
        retry(require_served)

    @contextmanager
    def running(self, history: Round) -> Iterator[None]:
        """Runs the clients. Each of them must be served before the body begins, and after it ends."""
        gateways = [Client(self.cluster, Gateway, node) for node in self.cluster.members]
        clients, stop = gateways + self.libraries, threading.Event()
        beat_s = BURST * len(clients) / self.rate
        with ThreadPoolExecutor(len(clients)) as pool:
            jobs = [pool.submit(self.drive, client, history, beat_s, stop) for client in clients]
            try:
                self.await_service(clients, jobs)
                yield
                self.await_service(clients, jobs)
            finally:
                stop.set()
        for client in gateways:
            client.close()
        for job in jobs:
            job.result()

    def read_all(self, history: Round) -> Op:
        def read() -> None:
            op = Op("libkv 1", "txn read", now())
            self.libraries[0].perform(Request(history, op))
            if op.error:
                raise Failure(f"the keys of round {history.number} cannot be read: {op.error}")
        retry(read)
        return history.ops[-1]
