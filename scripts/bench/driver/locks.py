"""The suite that compares `kvcli lock` with `etcdctl lock`. Both tools run the same commands under the same script."""

import itertools
import os
import select
import shlex
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Collection, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from statistics import median

from cluster import Cluster, Store, addresses, gureum
from loads import Load
from peers import ETCD, ETCDCTL, Peers, version
from report import Sample
from rounds import Turn, alternate, await_idle
from settings import Bench
from system import TOP, with_children

NODES = 3
RENEWALS_PER_TTL = 3  # In both tools.
PATIENCE_S = 120
NAMES = itertools.count(1)
Line = tuple[float, str]  # What a command has printed, with the time of its arrival.
HTTP_PORT_OFFSET = 200  # From a gateway's Redis port.
PYTHON_WAITER = """
import os, sys, gureum
gateway, name, ttl, stop, number = sys.argv[1:]
db = gureum.connect(gateway)
while True:
    with db.lock(name, ttl=int(ttl)):
        os.write(1, f"{number}\\n".encode())
    if os.path.exists(stop):
        break
"""


class Lock:
    """A fresh lock and its contenders, whose commands all print to one pipe. They end when `stack` closes."""

    def __init__(self, bench: Bench, store: Store, stack: ExitStack) -> None:
        self.store, self.stack, self.ttl, self.name = store, stack, bench.ttl, f"lock-{next(NAMES)}"
        tool = ([str(store.bin / "kvcli")] if isinstance(store, Cluster)
                else [ETCDCTL, "--endpoints", addresses(store.ports)])
        self.prefix = shlex.join([*tool, "lock", "--ttl", str(bench.ttl), self.name, "--"])
        self.log, self.gate, self.stop = (bench.work / f"{self.name}.{kind}" for kind in ("log", "gate", "stop"))
        os.mkfifo(self.gate)
        self.heard, self.printed = os.pipe()
        stack.callback(os.close, self.heard)
        stack.callback(os.close, self.printed)
        self.unread = b""
        self.processes: list[subprocess.Popen[bytes]] = []

    def start(self, script: str) -> None:
        with self.log.open("a") as errors:
            self.processes.append(self.stack.enter_context(session(script, self.store, self.printed, errors.fileno())))

    def hear(self) -> Line:
        while b"\n" not in self.unread:
            if not select.select([self.heard], [], [], PATIENCE_S)[0]:
                raise RuntimeError(f"no handover in {PATIENCE_S} s by {self.prefix}: {self.log.read_text()[-2000:]}")
            self.unread += os.read(self.heard, 4096)
        line, self.unread = self.unread.split(b"\n", 1)
        if line == b"failed":
            raise RuntimeError(f"{self.prefix} has failed: {self.log.read_text()[-2000:]}")
        return time.monotonic(), line.decode()

    def hold(self) -> float:
        """Starts the first holder, whose command runs until `release`. Returns the time of the grant."""
        command = shlex.join(["sh", "-c", 'echo held; read line <"$0"; exit 0', str(self.gate)])
        self.start(f"{self.prefix} {command} || echo failed")
        return self.hear()[0]

    def queue(self, waiters: int, in_python: int = 0) -> None:
        """Each waiter prints its number under the lock, and asks again until the file `stop` exists."""
        for number in range(in_python):
            gateway = f"127.0.0.1:{self.store.ports[number % NODES] + HTTP_PORT_OFFSET}"
            self.start(shlex.join(["env", f"PYTHONPATH={TOP / 'src/python'}", sys.executable, "-Bc", PYTHON_WAITER,
                                   gateway, self.name, str(self.ttl), str(self.stop), str(number)])
                       + " || echo failed; echo left")
        for number in range(in_python, waiters):
            self.start(f"until {self.prefix} echo {number} || echo failed; [ -e {shlex.quote(str(self.stop))} ]; "
                       "do :; done; echo left")
        started = with_children([process.pid for process in self.processes])
        try:
            await_idle({self.store, Store([], started)}, PATIENCE_S)
        finally:
            self.require_held()

    def require_held(self) -> None:
        if self.unread or select.select([self.heard], [], [], 0)[0]:
            raise RuntimeError(f"{self.prefix} has lost the lock or its place early: {self.log.read_text()[-2000:]}")

    def release(self) -> float:
        with self.gate.open("w"):
            return time.monotonic()

    def drain(self, waiters: int) -> list[Line]:
        """Returns the remaining grants."""
        grants = []
        while waiters:
            line = self.hear()
            if line[1] == "left":
                waiters -= 1
            else:
                grants.append(line)
        return grants


@contextmanager
def session(script: str, store: Store, output: int, errors: int) -> Iterator["subprocess.Popen[bytes]"]:
    environment = {name: value for name, value in os.environ.items() if not name.startswith("ETCDCTL_")}
    with subprocess.Popen(["sh", "-c", script], stdin=subprocess.DEVNULL, stdout=output, stderr=errors,
                          env={**environment, **store.env}, start_new_session=True) as process:
        try:
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def handovers(seconds: list[float]) -> Sample:
    return {"ops": len(seconds), "ops_per_s": 1 / median(seconds), "failures": 0,
            "handover_ms": 1000 * median(seconds), "slowest_ms": 1000 * max(seconds)}


class Release(Load):
    """From the end of the holder's command to the start of the only waiter's command."""
    gateway = False

    def trial(self, bench: Bench, store: Store) -> float:
        with ExitStack() as stack:
            lock = Lock(bench, store, stack)
            lock.hold()
            lock.stop.touch()
            lock.queue(1)
            released = lock.release()
            granted = lock.drain(1)[0][0]
        return granted - released

    def run(self, bench: Bench, store: Store) -> Sample:
        return handovers([self.trial(bench, store) for _ in range(bench.trials)])


class Death(Load):
    """From SIGKILL to the start of the only waiter's command. The trials run side by side, on separate locks."""
    gateway = False

    def run(self, bench: Bench, store: Store) -> Sample:
        def kill(lock: Lock, at: float) -> float:
            time.sleep(max(0, at - time.monotonic()))
            lock.require_held()
            killed = time.monotonic()
            os.killpg(lock.processes[0].pid, signal.SIGKILL)
            return lock.drain(1)[0][0] - killed

        period_s = bench.ttl / RENEWALS_PER_TTL
        with ExitStack() as stack, ThreadPoolExecutor(bench.trials) as pool:
            trials = []
            for trial in range(bench.trials):
                lock = Lock(bench, store, stack)
                granted = lock.hold()
                lock.stop.touch()
                lock.queue(1)
                # The deaths are spread evenly over the time between the first two renewals.
                trials.append(pool.submit(kill, lock, granted + period_s * (1 + (trial + 0.5) / bench.trials)))
            seconds = [trial.result() for trial in trials]
        return handovers(seconds)


def fairness(begin: float, grants: list[Line], waiters: int) -> Sample:
    """A turn is the time from a waiter's grant, or from the beginning, to its next grant."""
    previous = dict.fromkeys(map(str, range(waiters)), (0, begin))
    passed, seconds = [], []
    for position, (at, waiter) in enumerate(grants, 1):
        passed.append(position - previous[waiter][0] - 1)
        seconds.append(at - previous[waiter][1])
        previous[waiter] = position, at
    return {"median_wait_ms": 1000 * median(seconds), "longest_wait_ms": 1000 * max(seconds),
            "most_grants_during_a_wait": max(passed)}


@dataclass
class Crowd(Load):
    """All waiters are queued before the first release. With `loop`, each starts a new process after its turn."""
    waiters: int
    loop: bool
    in_python: int = 0  # So many of Gureum's waiters are Python programs, which loop within one process.
    gateway = False

    def run(self, bench: Bench, store: Store) -> Sample:
        with ExitStack() as stack:
            lock = Lock(bench, store, stack)
            lock.hold()
            lock.queue(self.waiters, self.in_python if isinstance(store, Cluster) else 0)
            if not self.loop:
                lock.stop.touch()
            begin, grants = lock.release(), list[Line]()
            while self.loop and (not grants or grants[-1][0] < begin + bench.seconds):
                grants.append(lock.hear())
            lock.stop.touch()
            rest = lock.drain(self.waiters)
        timed = grants or rest
        return {"ops": len(grants + rest), "ops_per_s": len(timed) / (timed[-1][0] - begin), "failures": 0,
                **(fairness(begin, grants + rest, self.waiters) if self.loop else {})}


ROWS: dict[str, Load] = {
    "release": Release(), "death": Death(),
    **{f"{waiters} waiters, {'looping' if loop else 'once each'}": Crowd(waiters, loop)
       for waiters in (10, 100) for loop in (False, True)},
    "10 waiters, half in Python": Crowd(10, loop=True, in_python=5)}


def missing() -> str:
    names = [name for name in (ETCD, ETCDCTL) if not shutil.which(name)]
    return f"not installed: {', '.join(names)}; run scripts/deps.sh --etcd" if names else ""


def measure_locks(bench: Bench, names: Collection[str], controls: bool = False) -> dict[str, list[list[Sample]]]:
    """A control is a second turn of Gureum. A death gets none, because it takes long and depends only on the TTL."""
    with ExitStack() as stack:
        ours = stack.enter_context(gureum(bench, f"--nodes {NODES}"))
        theirs = Peers(bench, ours.base, stack).etcd()
        ours.wait_until_healthy(PATIENCE_S)
        results = alternate(bench, {
            name: [Turn(store, load) for store in [ours, theirs] + [ours] * (controls and not isinstance(load, Death))]
            for name, load in ROWS.items() if name in names})
    return results


def locks(bench: Bench) -> None:
    """Compares kvcli lock with etcdctl lock, on three nodes each that sync every write, in alternating rounds.

    A handover lasts from the end of a command, or from SIGKILL to its holder, until the next command prints a line.
    Waiters that take the lock once each are started before the clock. Looping waiters start a new process for every
    turn, and also show how fairly they are served. The CPU times include the preparation of each measurement.
    The rows release and death take the median of --trials, and the deaths are spread evenly between two renewals."""
    if problem := missing():
        raise RuntimeError(problem)
    results = measure_locks(bench, list(filter(bench.selects, ROWS)))
    bench.report.text(f"The other side is {version('etcd')}. The TTL is {bench.ttl} s.")
    for name, (our_samples, their_samples) in results.items():
        bench.report.comparison(name, our_samples, their_samples)
