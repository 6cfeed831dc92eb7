"""Contenders for one lock: `kvcli lock` on several machines, and the Python package.

Each holder appends its fencing token to a shared journal when it begins, and again and again while it works. If two
holders overlap, a line of the earlier holder follows a line of the later one.
"""
import random
import signal
import subprocess
import time
from contextlib import contextmanager, nullcontext

import gureum
from applications import Application, require
from cluster import PATIENCE_S, retry
from interfaces import Rejected
from libraries import PythonApplication

NAME = "leader"
WAIT_S, TICK_S = 20, 0.2
WORK = f"""echo "$KV_LOCK_TOKEN begins $0" >>"$1"
for tick in $(seq "$2"); do sleep {TICK_S}; echo "$KV_LOCK_TOKEN works $0" >>"$1"; done"""
LOCK_BUSY, LOCK_LOST = 121, 122
TEMPORARY = {3: "UNAVAILABLE", 4: "TIMEOUT", 7: "UNAVAILABLE", LOCK_BUSY: "BUSY", LOCK_LOST: "LOST"}


def draw_ticks():
    """Some turns outlast a third of the TTL, so that their lease is renewed."""
    return 20 if random.randrange(20) == 0 else 1


class Journal:
    def __init__(self, path):
        self.path, self.void = path, set()
        path.touch()

    def lines(self):
        return [line.split() for line in self.path.read_text().split("\n")[:-1]]

    def append(self, line):
        with self.path.open("a") as file:
            file.write(line + "\n")

    def holders(self):
        return [holder for _, verb, holder in self.lines() if verb == "begins"]

    def command(self, cluster, node, holder, ticks, *options):
        return ["bash", "-c", 'on "$@"', "-", *map(str, (node, cluster.programs / "kvcli", "lock", *options, NAME, "--",
                                                         "sh", "-c", WORK, holder, self.path, ticks))]

    def require_exclusive(self):
        highest = 0
        for number, (token, verb, holder) in enumerate(self.lines(), 1):
            if int(token) not in self.void:
                require(int(token) > highest if verb == "begins" else int(token) == highest,
                        f"in line {number} of {self.path}, {holder} {verb} with the token {token} after {highest}")
                highest = int(token)
        require(highest, "nobody has held the lock")

    @contextmanager
    def held_until_cut_off(self, cluster, node):
        """The block cuts the machine off. Its holder must then give up, and another holder must follow."""
        holder = f"cut-off-kv{node}"
        with subprocess.Popen(self.command(cluster, node, holder, round(PATIENCE_S / TICK_S), "--wait", PATIENCE_S),
                              env=cluster.environment(), stderr=subprocess.DEVNULL) as process:
            retry(lambda: require(holder in self.holders(), f"kv{node} does not get the lock"))
            yield
        require(process.returncode == LOCK_LOST, f"kvcli lock on kv{node} has exited with {process.returncode}")
        retry(lambda: require(self.holders()[-1] != holder, f"nobody takes the lock after kv{node}"))


class Contender(Application):
    PAUSE_S = 3
    REJECTIONS = tuple(TEMPORARY.values())

    def __init__(self, journal, node):
        super().__init__()
        self.journal, self.node = journal, node

    def __str__(self):
        return f"kv{self.node}'s {super().__str__()}"

    def can_run(self, cluster):
        return self.node in cluster.members

    def connect(self, cluster):
        return nullcontext(cluster)

    def step(self, cluster):
        command = self.journal.command(cluster, self.node, f"kv{self.node}", draw_ticks(), "--wait", WAIT_S)
        done = subprocess.run(command, env=cluster.environment(), capture_output=True, text=True, timeout=PATIENCE_S)
        if done.returncode in (128 + signal.SIGKILL, -signal.SIGKILL) and not self.can_run(cluster):
            raise ConnectionError("the machine has crashed")
        if done.returncode:
            require(done.returncode in TEMPORARY, f"{self}: kvcli lock exited with {done.returncode}: {done.stderr}")
            raise Rejected(TEMPORARY[done.returncode], unknown=False)


class PythonContender(PythonApplication):
    PAUSE_S, REJECTIONS = Contender.PAUSE_S, Contender.REJECTIONS

    def __init__(self, journal):
        super().__init__()
        self.journal = journal

    def step(self, db):
        try:
            with db.lock(NAME, wait=WAIT_S) as lock:
                for verb in ["begins"] + ["works"] * draw_ticks():
                    self.journal.append(f"{lock.token} {verb} python")
                    if lock.lost:  # Nothing ends a Python holder, so its last line may have come too late.
                        self.journal.void.add(lock.token)
                        break
                    time.sleep(TICK_S)
        except (gureum.LockBusy, gureum.LockLost) as error:
            raise Rejected("BUSY" if isinstance(error, gureum.LockBusy) else "LOST", unknown=False) from None
