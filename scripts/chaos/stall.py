"""Stalls a transaction beyond its grace period, leaves one round on a minority, and lets two strict puts race with it.

A put can pass a lock only if the key has had no round for three seconds, so the transaction uses the quiet keys.
Signals let the client and its coordinator run in turns, which advances the transaction by one step at a time.
"""
import random
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress

from cluster import Cluster, retry
from history import QUIET_KEYS, Op, Round, now
from interfaces import Library, Request

CLIENT_STEPS = ["first LOCK", "second LOCK", "COMMIT", "first RELEASE", "last RELEASE"]
RESOLVER_STEPS = ["seal", "ABORT"]
PRIMARY, SECONDARY = tuple(QUIET_KEYS)
READ_PASSES = 3  # A read locks its keys after they have changed in so many passes.
TURN_S = 0.04
OVERDUE_S = 0.6
UNRESERVED_S = 5.8  # The resolver has given up and its reservation is over, but no other replica has swept the lock.
ACK_DELAY_MS = 200


class Stall:
    def __init__(self, cluster: Cluster, history: Round, nodes: list[int], draw: random.Random) -> None:
        self.cluster, self.history = cluster, history
        self.step = draw.choice(draw.choice([CLIENT_STEPS, RESOLVER_STEPS]))
        self.only_reads = self.step in RESOLVER_STEPS and draw.random() < 0.5
        self.key = SECONDARY if self.step in ("second LOCK", "first RELEASE") else PRIMARY
        place = cluster.ask([f"where {history.name(self.key)}"])[0]
        preferred = [int(name[1:]) for name in place["homes"] + place["fallbacks"]]
        order = [node for node in dict.fromkeys(preferred + nodes) if node in nodes]
        self.first, self.second, self.third, self.coordinator = order[:4]
        self.outsider = order[-1]
        self.clients = ExitStack()

    def connect(self, node: int) -> Library:
        client = Library(self.cluster, "--timeout", "10000", "--via", self.cluster.address(node))
        self.clients.enter_context(closing(client)).call("status")
        return client

    def perform(self, client: Library, verb: str, key: str, token: str) -> None:
        op = Op("stall", verb, now())
        self.history.ops.append(op)
        client.perform(Request(self.history, op, key, SECONDARY, token))

    def inject(self, rule: str, sender: int, *receivers: int) -> None:
        lines = "".join(f"fault --to n{node} {rule} --from n{sender}\n" for node in receivers)
        retry(lambda: self.cluster.kvcli(lines=lines))

    def touch(self, client: Library) -> None:
        """Starts a resolver if the lock is overdue. The coordinator then skips its next prepare."""
        client.call(f"--timeout 40 txn get {self.history.name(self.key)}")

    def take_step(self, holder: Library, is_stranded: bool) -> None:
        if is_stranded:
            self.inject("drop", self.coordinator, self.second)
        try:
            self.cluster.signal(self.coordinator, "kvd", signal.SIGSTOP)
            holder.process.send_signal(signal.SIGCONT)
            time.sleep(TURN_S)
            holder.process.send_signal(signal.SIGSTOP)
        finally:
            self.cluster.signal(self.coordinator, "kvd", signal.SIGCONT)
        time.sleep(TURN_S)

    def strand_resolver(self, prober: Library) -> None:
        self.touch(prober)
        time.sleep(OVERDUE_S)
        if self.step == "ABORT":  # The link fails while the acknowledgement of the seal is on its way.
            self.inject(f"delay {ACK_DELAY_MS}", self.second, self.first)
            self.inject("drop", self.first, self.third)
            self.touch(prober)
            self.inject("drop", self.first, self.second)
        else:
            self.inject("drop", self.first, self.second, self.third)
            self.touch(prober)
        for node in self.second, self.third:  # A resolver that still hears them would keep the key reserved.
            self.inject("drop", node, self.first)

    def race(self, pool: ThreadPoolExecutor) -> None:
        holder, prober, putter = map(self.connect, (self.coordinator, self.first, self.outsider))
        self.perform(holder, "txn move", PRIMARY, "old.")
        holder.process.send_signal(signal.SIGSTOP)
        verb = "txn read two" if self.only_reads else "txn move"
        transaction = pool.submit(self.perform, holder, verb, PRIMARY, "stalled.")
        for number in range(READ_PASSES * self.only_reads):
            self.take_step(holder, False)
            self.perform(putter, "txn move", PRIMARY, f"old{number}.")
        self.inject("drop", self.coordinator, self.third)
        for step in CLIENT_STEPS:
            self.take_step(holder, step == self.step)
            if self.step in (step, *RESOLVER_STEPS):
                break
        stalled = now()
        if self.step in RESOLVER_STEPS:
            self.strand_resolver(prober)
        time.sleep(max(0, stalled + UNRESERVED_S - now()))
        for key in QUIET_KEYS:
            self.perform(putter, "strict put", key, "new.")
        self.inject("drop", self.coordinator, self.first)
        self.inject("drop --percent 0", self.coordinator, self.second, self.third)
        holder.process.send_signal(signal.SIGCONT)
        transaction.result()
        for key in QUIET_KEYS:
            self.perform(putter, "strict get", key, "")

    def play(self) -> None:
        """The caller must clear the fault rules. A kvcli exits if its node is down, which ends the race early."""
        with ThreadPoolExecutor(1) as pool, self.clients, suppress(ConnectionError):
            self.race(pool)
