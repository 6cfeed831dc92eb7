"""The applications that use a client library: today's Python package, and the libkv of the previous release."""
import itertools
import random
import select
import subprocess
from contextlib import contextmanager

import gureum
from applications import Application, Bank, Tally, require
from cluster import Failure
from interfaces import SILENCE_S, Rejected


@contextmanager
def as_rejections():
    try:
        yield
    except gureum.Unavailable as error:
        raise Rejected(f"UNAVAILABLE {error}", unknown=False) from None
    except gureum.OutcomeUnknown as error:
        raise Rejected(f"TIMEOUT {error}", unknown=True) from None
    except gureum.Error as error:
        raise Failure(f"the Python package raised {error!r}") from None


class PythonApplication(Application):
    PAUSE_S = 1

    @contextmanager
    def connect(self, cluster):
        """The package prefers the first gateway of its list, so each connection gets another order."""
        hosts = [f"kv{node}" for node in cluster.gateways()]
        random.shuffle(hosts)
        with as_rejections(), gureum.connect(hosts, ca=cluster.authority(), password=cluster.password()) as db:
            yield db


class Wallets(PythonApplication, Bank):
    """Transfers with update(), which must take effect exactly once, also through gateways of the previous release."""
    ACCOUNTS = [f"wallet/{n}" for n in range(5)]
    COUNTERS = ["payments"]

    def step(self, db):
        amount = random.randint(1, 50)

        def pay(*keys):
            return {key.key: str(int(key.text or 0) + change) for key, change in zip(keys, (-amount, amount, 1))}

        with self.writes.counting(), as_rejections():
            db.update(random.sample(self.ACCOUNTS, 2) + self.COUNTERS, pay)
        at_least = self.writes.at_least()
        self.require_whole([key.value for key in db.txn(reads=self.ACCOUNTS + self.COUNTERS).reads], at_least)


class Tickets(PythonApplication):
    """Uses an update that keeps a TTL, and a renewal with a condition."""
    TTL_S = 600

    def __init__(self):
        super().__init__()
        self.numbers = itertools.count()

    def can_run(self, cluster):
        """The gateways of the previous release refuse the package's strict and conditional writes."""
        return cluster.has_new_gateway

    def step(self, db):
        key = f"ticket/{next(self.numbers)}"
        issued = db.put(key, "issued", ttl=self.TTL_S, strict=True)
        db.update([key], lambda ticket: {key: f"{ticket.text}, used"})
        try:
            db.renew(key, 2 * self.TTL_S, if_version=issued.version)
            raise Failure(f"{key} was renewed on the condition of an old version")
        except gureum.ConditionFailed:
            ticket = db.get(key, strict=True)
        require(ticket.text == "issued, used" and 0 < (ticket.ttl or 0) <= self.TTL_S, f"{key} is {ticket}")


class LinkedProgram(Application):
    """One process of linked.c, whose libkv handle lives through the whole rehearsal."""
    PAUSE_S = 1
    # A condition fails if an earlier step with an unknown outcome takes effect late.
    NOT_APPLIED = ("unavailable", "no_node", "overloaded", "busy", "condition")

    def __init__(self, program):
        super().__init__()
        self.program, self.process, self.writes = program, None, Tally()

    def drive(self, cluster, stop):
        with subprocess.Popen([self.program], env=cluster.environment(), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              bufsize=0) as self.process:
            try:
                super().drive(cluster, stop)
            finally:
                self.process.kill()

    @contextmanager
    def connect(self, cluster):
        require(self.process.poll() is None, f"{self.program} has exited with {self.process.returncode}")
        yield self.process

    def step(self, process):
        process.stdin.write(b"\n")
        require(select.select([process.stdout], [], [], SILENCE_S)[0], f"{self.program} does not answer")
        *numbers, status = process.stdout.readline().decode().split() or ["an exit"]
        require(status in ("ok", "timeout", *self.NOT_APPLIED), f"{self.program} has failed with {status}")
        if numbers:
            require(numbers[0] == numbers[1], f"{self.program} has read half of a transaction: {numbers}")
            self.writes.require("increments", int(numbers[0]), self.writes.at_least())
        with self.writes.counting():
            if status != "ok":
                unknown = status == "timeout" and bool(numbers)
                raise Rejected("TIMEOUT" if status == "timeout" else "UNAVAILABLE", unknown)
