"""A job queue in paged collections, which lives through all rounds. Each job must be either waiting or done, once."""
import itertools
import random
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from http.client import HTTPException

from cluster import Cluster, Failure, retry
from history import Outcome
from interfaces import Gateway, Rejected

TINY_PAGES = "--lab-page-bytes 128 --lab-page-cache 2000 --lab-page-grace 0"
CLIENTS = 2
PAUSE_S = 0.1
STEPS_PER_CONNECTION = 20
FINISH = """local job = redis.call('LPOP', KEYS[1])
if job then redis.call('ZREM', KEYS[2], job) redis.call('HINCRBY', KEYS[3], job, 1) end"""
ERRORS = (OSError, HTTPException, Rejected)


class Jobs:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.numbers = itertools.count(1)
        self.acknowledged: set[int] = set()
        self.unknown: set[int] = set()

    def add(self, gateway: Gateway) -> None:
        job = next(self.numbers)
        self.unknown.add(job)
        try:
            gateway.multi(("RPUSH", "jobs:waiting", f"{job:020}"), ("ZADD", "jobs:index", str(job % 7), f"{job:020}"))
        except Rejected as error:
            if error.outcome is Outcome.NOT_APPLIED:
                self.unknown.remove(job)
            raise
        self.unknown.remove(job)
        self.acknowledged.add(job)

    def step(self, gateway: Gateway, choice: float) -> None:
        if choice < 0.53:
            self.add(gateway)
        elif choice < 0.98:
            gateway.call("EVAL", FINISH, 3, "jobs:waiting", "jobs:index", "jobs:done")
        else:
            gateway.multi(("COPY", "jobs:waiting", "jobs:copy", "REPLACE"),
                          ("SORT", "jobs:waiting", "STORE", "jobs:sorted"))

    def drive(self, draw: random.Random, stop: threading.Event) -> None:
        while not stop.wait(PAUSE_S):
            with suppress(*ERRORS), closing(Gateway(self.cluster, draw.choice(self.cluster.members))) as gateway:
                for _ in range(STEPS_PER_CONNECTION):
                    if not stop.wait(PAUSE_S):
                        self.step(gateway, draw.random())

    def check(self) -> None:
        replies: list[list[bytes]] = []

        def read() -> None:
            try:
                with closing(Gateway(self.cluster, self.cluster.members[0])) as gateway:
                    replies.extend(gateway.multi(
                        ("SORT", "jobs:waiting"), ("SORT", "jobs:index"), ("HKEYS", "jobs:done"),
                        ("HVALS", "jobs:done"), ("SORT", "jobs:copy"), ("LRANGE", "jobs:sorted", "0", "-1")))
            except ERRORS as error:
                raise Failure(f"the job queue cannot be read: {error}") from None
        retry(read)
        waiting, index, done, runs, copy, ordered = ([int(word) for word in reply] for reply in replies)
        found = {*waiting, *done}
        problems = {"are lost": self.acknowledged - found,
                    "were refused, and yet exist": found - self.acknowledged - self.unknown,
                    "are repeated": {job for job, count in zip(done, runs) if count > 1 or job in waiting},
                    "differ from their index": waiting != index and (waiting, index),
                    "differ between two copies": ordered and copy != ordered and (copy, ordered)}
        for text, jobs in problems.items():
            if jobs:
                raise Failure(f"jobs {text}: {jobs}")

    @contextmanager
    def running(self, seed: str) -> Iterator[None]:
        stop = threading.Event()
        with ThreadPoolExecutor(CLIENTS) as pool:
            clients = [pool.submit(self.drive, random.Random(f"{seed} {i}"), stop) for i in range(CLIENTS)]
            try:
                yield
            finally:
                stop.set()
        for client in clients:
            client.result()
        self.check()
