"""The applications of the rehearsal. Each checks the replies that it gets, and raises Failure at a wrong one.

Their data has a bounded size, so any lasting growth of a server is a leak.
"""
import hashlib
import itertools
import random
from collections import Counter, deque
from contextlib import closing, contextmanager

import wire
from cluster import Failure
from history import Outcome, now
from interfaces import Gateway, Rejected
from jobs import ERRORS

STEPS_PER_CONNECTION = 100


def require(holds, text):
    if not holds:
        raise Failure(text)


def value_of(key, size):
    """LZ4 cannot compress these values, so they take their full size on disk."""
    return hashlib.shake_128(key.encode()).hexdigest(size // 2).encode()


def pipeline(gateway, commands):
    gateway.redis.socket.sendall(b"".join(wire.encode(*words) for words in commands))
    return [gateway.read() for _ in commands]


class Tally:
    """Bounds the number of writes that have taken effect. Several threads may count, because appends are atomic."""

    def __init__(self):
        self.sent, self.acknowledged, self.refused = [], [], []

    @contextmanager
    def counting(self):
        self.sent.append(1)
        try:
            yield
        except Rejected as error:
            if error.outcome is Outcome.NOT_APPLIED:
                self.refused.append(1)
            raise
        self.acknowledged.append(1)

    def at_least(self):
        return len(self.acknowledged)

    def require(self, what, found, at_least):
        at_most = -len(self.refused) + len(self.sent)
        require(at_least <= found <= at_most, f"{found} {what} were applied, but expected {at_least} to {at_most}")


class Application:
    CLIENTS = 1
    PAUSE_S = 0.2
    REJECTIONS = ("TIMEOUT", "UNAVAILABLE", "OVERLOADED", "LOADING", "CLOSING")

    def __init__(self):
        self.steps, self.errors = 0, Counter()
        self.served_at, self.longest_pause_s = 0, 0

    def can_run(self, cluster):
        return True

    def connect(self, cluster):
        return closing(Gateway(cluster, random.choice(cluster.gateways())))

    def drive(self, cluster, stop):
        while not stop.wait(self.PAUSE_S):
            if not self.can_run(cluster):
                continue
            try:
                with self.connect(cluster) as connection:
                    for _ in range(STEPS_PER_CONNECTION):
                        self.step(connection)
                        self.longest_pause_s = max(self.longest_pause_s, now() - (self.served_at or now()))
                        self.steps, self.served_at = self.steps + 1, now()
                        if stop.wait(self.PAUSE_S) or not self.can_run(cluster):
                            break
            except Rejected as error:
                word = str(error).split()[0]
                require(word in self.REJECTIONS, f"{self}: {error}")
                self.errors[word] += 1
            except ERRORS:
                self.errors["connection"] += 1

    def __str__(self):
        return (f"{type(self).__name__}: {self.steps} steps, longest pause {self.longest_pause_s:.1f} s, "
                f"errors {dict(self.errors)}")


class Catalogue(Application):
    """The bulk of the data. Random reads of it miss the cache."""
    VALUE_BYTES = 2000

    def __init__(self, size):
        super().__init__()
        self.keys = [f"item/{n}" for n in range(size // self.VALUE_BYTES + 1)]

    def export(self, path):
        with path.open("wb") as file:
            file.writelines(b"%s\t%s\n" % (key.encode(), value_of(key, self.VALUE_BYTES)) for key in self.keys)

    def step(self, gateway):
        keys = random.sample(self.keys, 10)
        for key, value in zip(keys, pipeline(gateway, [("GET", key) for key in keys])):
            require(value == value_of(key, self.VALUE_BYTES), f"{key} is {'wrong' if value else 'missing'}")


class Sessions(Application):
    """Writes keys that expire. In an hour, they add up to twice the catalogue."""
    VALUE_BYTES = 4000
    TTL_S = 60
    CLOCK_ERROR_S = 2

    def __init__(self):
        super().__init__()
        self.numbers = itertools.count()
        self.live, self.expired = deque(), []

    def step(self, gateway):
        keys, sent_at = [f"session/{next(self.numbers)}" for _ in range(10)], now()
        pipeline(gateway, [("SET", key, value_of(key, self.VALUE_BYTES), "EX", self.TTL_S) for key in keys])
        self.live.append((keys[0], sent_at, now()))
        key, sent_at, _ = random.choice(self.live)
        value = gateway.call("GET", key)
        if now() < sent_at + self.TTL_S - self.CLOCK_ERROR_S:
            require(value == value_of(key, self.VALUE_BYTES), f"{key} is lost or wrong before its TTL has ended")
        while self.live and now() > self.live[0][2] + self.TTL_S + self.CLOCK_ERROR_S:
            self.expired.append(self.live.popleft()[0])
        for key in self.expired and (self.expired[-1], random.choice(self.expired)):
            require(gateway.call("GET", key) is None, f"{key} exists after its TTL has ended")


class Queue(Application):
    """A paged list with a steady backlog. The jobs are numbered, so each must come out once and in its turn."""
    CLIENTS = 2
    PAUSE_S = 0.4
    BACKLOG = 2000
    KEYS = ("queue/jobs", "queue/added", "queue/taken")
    ADD = "return redis.call('RPUSH', KEYS[1], redis.call('INCR', KEYS[2]) .. ' ' .. ARGV[1])"
    TAKE = "return {redis.call('INCR', KEYS[3]), redis.call('LPOP', KEYS[1]), redis.call('LLEN', KEYS[1])}"

    def __init__(self):
        super().__init__()
        self.writes, self.taken, self.length = Tally(), set(), self.BACKLOG

    def open(self, gateway):
        jobs = [b"%d %s" % (n, value_of(str(n), 200)) for n in range(1, self.BACKLOG + 1)]
        gateway.multi(("DEL", self.KEYS[0]), ("RPUSH", self.KEYS[0], *jobs),
                      ("MSET", self.KEYS[1], self.BACKLOG, self.KEYS[2], 0))

    def step(self, gateway):
        with self.writes.counting():
            if self.length <= self.BACKLOG:
                self.length = gateway.call("EVAL", self.ADD, 3, *self.KEYS, value_of(str(now()), 200))
                return
            turn, job, self.length = gateway.call("EVAL", self.TAKE, 3, *self.KEYS)
        require(int(job.split()[0]) == turn, f"job {job[:20]} came out in turn {turn}")
        require(turn not in self.taken, f"job {turn} was taken twice")
        self.taken.add(turn)

    def audit(self, gateway, at_least):
        jobs, added, taken = gateway.call("EVAL", "return {redis.call('LRANGE', KEYS[1], 0, -1), "
                                          "unpack(redis.call('MGET', KEYS[2], KEYS[3]))}", 3, *self.KEYS)
        require([int(job.split()[0]) for job in jobs] == list(range(int(taken) + 1, int(added) + 1)),
                f"the queue does not hold exactly the jobs after {taken} up to {added}")
        self.writes.require("changes of the queue", int(added) - self.BACKLOG + int(taken), at_least)


class Bank(Application):
    """A transfer also counts itself, so one that is lost or repeated as a whole shows although it keeps the total."""
    CLIENTS = 2
    PAUSE_S = 0.4
    ACCOUNTS = [f"account/{n}" for n in range(20)]
    COUNTERS = [f"transfers/{n}" for n in range(5)]

    def __init__(self):
        super().__init__()
        self.writes = Tally()

    def step(self, gateway):
        (source, target), amount = random.sample(self.ACCOUNTS, 2), random.randint(1, 50)
        with self.writes.counting():
            gateway.multi(("DECRBY", source, amount), ("INCRBY", target, amount),
                          ("INCR", random.choice(self.COUNTERS)))
        if random.randrange(10) == 0:
            self.audit(gateway, self.writes.at_least())

    def audit(self, gateway, at_least):
        keys = self.ACCOUNTS + self.COUNTERS
        self.require_whole(gateway.call("EVAL", "return redis.call('MGET', unpack(KEYS))", len(keys), *keys), at_least)

    def require_whole(self, values, at_least):
        found = {key: int(value or 0) for key, value in zip(self.ACCOUNTS + self.COUNTERS, values)}
        require(sum(map(found.get, self.ACCOUNTS)) == 0, f"the balances do not add up to 0: {found}")
        self.writes.require("transfers", sum(map(found.get, self.COUNTERS)), at_least)


class Registry(Application):
    """Changes the keys that watcher.py follows: leases that expire, and settings that are replaced and deleted."""
    PAUSE_S = 0.5
    PREFIX = "service/"

    def __init__(self):
        super().__init__()
        self.numbers, self.leases = itertools.count(), []

    def step(self, gateway):
        number = next(self.numbers)
        lease, setting = f"{self.PREFIX}lease/{number}", f"{self.PREFIX}setting/{random.randrange(50)}"
        gateway.call("SET", lease, "up", "EX", 10)
        self.leases.append(lease)
        gateway.call(*(("SET", setting, number) if number % 4 else ("DEL", setting)))
