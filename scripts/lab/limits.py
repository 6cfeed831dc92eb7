"""Runs a process that may loop, block, or produce output or allocate memory without end.

The limits protect the grader from mistakes. sandbox.py protects the machine.
"""
from __future__ import annotations

import contextlib
import enum
import os
import resource
import signal
import subprocess
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Iterator

from assignment import TOP

MEMORY_MB = 1024
OUTPUT_MB = 32
BLOCKED_SECONDS = 3.0
OUTPUT_KEPT_BYTES = 1 << 16
POLL_SECONDS = 0.02


class Limit(enum.Enum):
    CPU = enum.auto()
    MEMORY = enum.auto()
    OUTPUT = enum.auto()
    BLOCKED = enum.auto()


class Workload(enum.Enum):
    CHECK = enum.auto()
    DRAWING = enum.auto()  # Its processes wait for each other.
    TOOL = enum.auto()     # So do a compiler's. A tool has no AddressSanitizer, so its address space can be limited.


@dataclass(frozen=True)
class Outcome:
    status: int  # the exit status, or the negated number of the fatal signal
    measured_excess: Limit | None
    cpu_seconds: float
    head: str    # the first and the last OUTPUT_KEPT_BYTES of standard output and standard error
    tail: str

    @property
    def exceeded(self) -> Limit | None:
        return {-signal.SIGXFSZ: Limit.OUTPUT, -signal.SIGXCPU: Limit.CPU}.get(self.status, self.measured_excess)


def _family(pid: int) -> Iterator[list[bytes]]:
    """Yields the fields of proc_pid_stat(5), from the state on, for the process and for each descendant."""
    pending = [pid]
    while pending:
        folder = Path(f"/proc/{pending.pop()}")
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            yield (folder / "stat").read_bytes().rpartition(b")")[2].split()
            for task in (folder / "task").iterdir():
                pending += map(int, (task / "children").read_bytes().split())


def _watch(pid: int, cpu_seconds: int, blocked_seconds: float) -> tuple[Limit | None, float]:
    """Waits until the process has ended or has exceeded a limit that the kernel does not enforce.

    Also returns the CPU time seen last, because wait4() omits the descendants of a process that was killed.
    Wall time is not limited, so a busy machine changes no grade: a process that waits for a processor is not asleep.
    """
    asleep_seconds, used, pause = 0.0, 0.0, POLL_SECONDS / 8
    while not os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
        asleep, used_before, used, resident = True, used, 0.0, 0
        for fields in _family(pid):
            asleep = asleep and fields[0] not in (b"R", b"D")
            used += sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
            resident += int(fields[21]) * resource.getpagesize()
            if resident > MEMORY_MB << 20:
                return Limit.MEMORY, used
        # Two processes that take turns can both seem asleep, because their states are read one after the other.
        asleep_seconds += pause if asleep and used == used_before else 0
        if asleep_seconds > blocked_seconds:
            return Limit.BLOCKED, used
        if used > cpu_seconds + 1:
            return Limit.CPU, used
        time.sleep(pause)
        pause = min(2 * pause, POLL_SECONDS)
    return None, used


def run_limited(command: list[str], workload: Workload, cpu_seconds: int, environment: dict[str, str]) -> Outcome:
    """Runs the command in the repository's root. The limits cover its descendants as well."""
    def set_limits() -> None:
        resource.setrlimit(resource.RLIMIT_CPU, (cpu_seconds, cpu_seconds + 1))
        resource.setrlimit(resource.RLIMIT_FSIZE, (OUTPUT_MB << 20, OUTPUT_MB << 20))
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        if workload is Workload.TOOL:
            resource.setrlimit(resource.RLIMIT_AS, (MEMORY_MB << 20, MEMORY_MB << 20))

    with tempfile.TemporaryFile() as output:
        process = subprocess.Popen(command, cwd=TOP, env=environment, stdin=subprocess.DEVNULL, stdout=output,
                                   stderr=output, start_new_session=True, preexec_fn=set_limits)
        try:
            exceeded, used = _watch(process.pid, cpu_seconds,
                                    BLOCKED_SECONDS if workload is Workload.CHECK else 10.0 * cpu_seconds)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            _, wait_status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(wait_status)
        output.seek(0)
        head = output.read(OUTPUT_KEPT_BYTES)
        output.seek(max(0, output.seek(0, os.SEEK_END) - OUTPUT_KEPT_BYTES))
        tail = output.read()
    used = max(used, usage.ru_utime + usage.ru_stime)
    if used > cpu_seconds + 0.5:
        exceeded = Limit.CPU
    return Outcome(process.returncode, exceeded, used, head.decode(errors="replace"), tail.decode(errors="replace"))
