"""Processes of `kvcli lock` that compete for one lock through all rounds, and that are killed and paused themselves.

All commands write to one pipe for as long as they run, so the order of the lines shows every overlap without a clock.
"""
import itertools
import os
import random
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager, suppress
from typing import Optional

from cluster import Cluster
from history import Round, Violation, now
from holders import GRANT_S, TTL_S, Blow, Contender, Holders

SEATS = 4
NAME = "chaos/lock"
BEAT_S = 0.02
LONG_S = 2.5 * TTL_S  # Such a command needs renewals, and outlasts a lease that is not renewed.
LONG_SHARE = 0.08
POLL_S = 0.05
# The command ignores SIGTERM, so only SIGKILL ends it early. Its input stays empty, so `read` sleeps without a fork.
COMMAND = f"""trap '' TERM
for ((beat = 0; beat < $2; beat++)); do echo "$1 $KV_LOCK_TOKEN"; read -rt {BEAT_S}; done; exit 0"""
Process = subprocess.Popen[bytes]


def signal_helpers(process: Process, number: int, gap_s: float = 0) -> None:
    """The guard and the command have their own process groups, but stay in the session of their kvcli."""
    for pid in (int(name) for name in os.listdir("/proc") if name.isdigit()):
        with suppress(OSError):
            if pid != process.pid and os.getsid(pid) == process.pid:
                os.kill(pid, number)
                time.sleep(gap_s)


class Contenders:
    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster, self.seed = cluster, seed
        self.holders = Holders()
        self.by_number: dict[int, Contender] = {}
        self.numbers = itertools.count(1)
        self.leaving, self.aborted = threading.Event(), threading.Event()
        self.seats: list[Future[None]] = []

    def listen(self, lines: int) -> None:
        with open(lines, "rb") as pipe:
            for line in pipe:
                number, token = map(int, line.split())
                contender = self.by_number[number]
                contender.last = now()
                if contender.token is None:
                    contender.first, contender.token = contender.last, token

    def strike(self, kind: str, contender: Contender, process: Process, draw: random.Random) -> None:
        blow = Blow(kind, now())
        contender.blows.append(blow)
        os.kill(process.pid, signal.SIGKILL if kind == "kill" else signal.SIGSTOP)
        if kind == "stop":
            self.aborted.wait(draw.uniform(0.5, 2) * TTL_S)
        elif kind == "pause":
            os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)  # kvcli would wake its guard.
            signal_helpers(process, signal.SIGSTOP)
            self.aborted.wait(draw.uniform(1.1, 1.7) * TTL_S)
            signal_helpers(process, signal.SIGCONT, 5 * BEAT_S)  # The command may run before its guard does.
        os.kill(process.pid, signal.SIGCONT)
        blow.end = now()

    def contend(self, draw: random.Random, lines: int, silence: int) -> None:
        """Runs one contender. A fault hits it either at some time after its start, or while it holds the lock."""
        contender = Contender(next(self.numbers), now())
        self.by_number[contender.number] = contender
        self.holders.contenders.append(contender)
        kind = draw.choices(["", "kill", "stop", "pause"], [12, 1, 1, 1])[0]
        as_holder, delay_s = draw.random() < 0.6, draw.uniform(0, TTL_S / 2)
        seconds = LONG_S if (kind and as_holder) or draw.random() < LONG_SHARE else draw.uniform(BEAT_S, 0.2)
        command = [str(self.cluster.programs / "kvcli"), "lock", "--ttl", str(TTL_S), NAME, "--",
                   "bash", "-c", COMMAND, "holder", str(contender.number), str(int(seconds / BEAT_S))]
        with tempfile.TemporaryFile() as errors, subprocess.Popen(
                command, stdin=silence, stdout=lines, stderr=errors, env=self.cluster.environment(),
                start_new_session=True) as process:
            try:
                while process.poll() is None and not self.aborted.wait(POLL_S):
                    since = contender.first if as_holder else contender.start
                    if kind and since and now() > since + delay_s and not contender.blows:
                        self.strike(kind, contender, process, draw)
            finally:
                if process.returncode is None:
                    signal_helpers(process, signal.SIGKILL)
                    process.kill()
            errors.seek(0)
            contender.message = " ".join(errors.read().decode(errors="replace").split())
            contender.status = None if self.aborted.is_set() else process.returncode

    def fill_seat(self, seat: int, lines: int, silence: int) -> None:
        draw = random.Random(f"{self.seed} lock {seat}")
        while not self.leaving.wait(draw.uniform(0, 0.5)):
            self.contend(draw, lines, silence)

    @contextmanager
    def running(self) -> Iterator[None]:
        """Programs from before `kvcli lock` have no contenders."""
        if "kvcli lock" not in self.cluster.kvcli("--help"):
            yield
            return
        (heard, lines), (silence, unused) = os.pipe(), os.pipe()
        with ThreadPoolExecutor(SEATS + 1) as pool:
            listener = pool.submit(self.listen, heard)
            try:
                self.seats = [pool.submit(self.fill_seat, seat, lines, silence) for seat in range(SEATS)]
                yield
            finally:
                self.leaving.set()
                self.aborted.set()
                problems = [seat.exception() for seat in self.seats]
                for descriptor in (lines, silence, unused):
                    os.close(descriptor)
        for problem in filter(None, [*problems, listener.exception()]):
            raise problem

    def all_left(self) -> bool:
        return all(seat.done() for seat in self.seats)

    def await_grant(self, since: float) -> Optional[Violation]:
        while not self.all_left() and not self.holders.has_grant(since) and now() < since + GRANT_S:
            time.sleep(POLL_S)
        return None if self.all_left() else self.holders.check_grant(since)

    def judge(self, history: Round) -> Optional[Violation]:
        """Waits for the first grant after the faults of the round."""
        stuck = self.await_grant(max([history.start, *(event.end for event in history.events)]))
        return self.holders.check() or stuck

    def finish(self) -> Optional[Violation]:
        """Starts no more contenders. Those that still wait must all get their turn."""
        self.leaving.set()
        stuck = None
        while not stuck and not self.all_left():
            stuck = self.await_grant(now())
        return self.holders.check() or stuck
