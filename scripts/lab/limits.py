"""Runs a process that may loop, block, or produce output or allocate memory without end.

The limits protect the grader from mistakes. They are not a sandbox.
"""
from __future__ import annotations

import contextlib
import enum
import os
import resource
import signal
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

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


@dataclass(frozen=True)
class Outcome:
    status: int  # the exit status, or the negated number of the fatal signal
    exceeded: Limit | None
    cpu_seconds: float
    head: str    # the first and the last OUTPUT_KEPT_BYTES of standard output and standard error
    tail: str


def _sample(pid: int) -> tuple[bool, int]:
    """Returns whether the process is asleep or stopped, and its resident memory in bytes."""
    fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
    return fields[0] in (b"S", b"T"), int(fields[21]) * resource.getpagesize()


def _watch(pid: int, blocked_seconds: float) -> Limit | None:
    """Waits until the process has ended or has exceeded a limit that the kernel does not enforce.

    Wall time is not limited, so a busy machine changes no grade: a process that waits for a processor is not asleep.
    """
    asleep_seconds, pause = 0.0, POLL_SECONDS / 8
    while not os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
        asleep, resident = _sample(pid)
        asleep_seconds += pause if asleep else 0
        if resident > MEMORY_MB << 20:
            return Limit.MEMORY
        if asleep_seconds > blocked_seconds:
            return Limit.BLOCKED
        time.sleep(pause)
        pause = min(2 * pause, POLL_SECONDS)
    return None


def run_limited(command: list[str], log: Path, cpu_seconds: int, environment: dict[str, str], *,
                has_children: bool = False, limit_address_space: bool = False) -> Outcome:
    """Runs the command in the repository's root, with its output in the file `log`.

    A process that has children sleeps while they work, and _watch() does not see their memory. A limit on the address
    space covers the children, but AddressSanitizer cannot start under such a limit.
    """
    def set_limits() -> None:
        resource.setrlimit(resource.RLIMIT_CPU, (cpu_seconds, cpu_seconds + 1))
        resource.setrlimit(resource.RLIMIT_FSIZE, (OUTPUT_MB << 20, OUTPUT_MB << 20))
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        if limit_address_space:
            resource.setrlimit(resource.RLIMIT_AS, (MEMORY_MB << 20, MEMORY_MB << 20))

    with log.open("w+b") as output:
        process = subprocess.Popen(command, cwd=TOP, env=environment, stdin=subprocess.DEVNULL, stdout=output,
                                   stderr=output, start_new_session=True, preexec_fn=set_limits)
        try:
            exceeded = _watch(process.pid, 10.0 * cpu_seconds if has_children else BLOCKED_SECONDS)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            _, wait_status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(wait_status)
        output.seek(0)
        head = output.read(OUTPUT_KEPT_BYTES)
        output.seek(max(0, output.seek(0, os.SEEK_END) - OUTPUT_KEPT_BYTES))
        tail = output.read()
    used = usage.ru_utime + usage.ru_stime
    if process.returncode == -signal.SIGXFSZ:
        exceeded = Limit.OUTPUT
    elif process.returncode == -signal.SIGXCPU or used > cpu_seconds + 0.5:
        exceeded = Limit.CPU
    return Outcome(process.returncode, exceeded, used, head.decode(errors="replace"), tail.decode(errors="replace"))
