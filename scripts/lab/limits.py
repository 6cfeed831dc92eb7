"""Runs a process that may loop, block, or produce output or allocate memory without end.

The limits protect the grader from mistakes. sandbox.py protects the machine.
"""
from __future__ import annotations

import contextlib
import enum
import os
import re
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
FOLDER_MB = 256
FILES_MAX = 256  # in that folder
BLOCKED_SECONDS = 3.0
OUTPUT_KEPT_BYTES = 1 << 16
POLL_SECONDS = 0.02


class Limit(enum.Enum):
    CPU = enum.auto()
    MEMORY = enum.auto()
    OUTPUT = enum.auto()
    FOLDER = enum.auto()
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


def _family(pid: int) -> Iterator[tuple[list[bytes], int]]:
    """Yields the fields of proc_pid_stat(5), from the state on, and the bytes in memory or swap, of a process tree."""
    pending = [pid]
    while pending:
        folder = Path(f"/proc/{pending.pop()}")
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            kilobytes = re.findall(rb"(?m)^Vm(?:RSS|Swap|PTE):\s*(\d+)", (folder / "status").read_bytes())
            yield (folder / "stat").read_bytes().rpartition(b")")[2].split(), sum(map(int, kilobytes)) << 10
            for task in (folder / "task").iterdir():
                pending += map(int, (task / "children").read_bytes().split())


def _is_overfull(folder: Path) -> bool:
    """The kernel limits the size of each file, but not their number."""
    count, size = 0, 0
    for parent, folders, files in os.walk(folder):
        count += len(folders) + len(files)
        with contextlib.suppress(OSError):
            size += sum(Path(parent, name).lstat().st_size for name in files)
        if count > FILES_MAX or size > FOLDER_MB << 20:
            return True
    return False


def _watch(pid: int, cpu_seconds: int, blocked_seconds: float, folder: Path) -> tuple[Limit | None, float]:
    """Waits until the process has ended or has exceeded a limit that the kernel does not enforce.

    Also returns the CPU time seen last, because wait4() omits the descendants of a process that was killed.
    Wall time is not limited, so a busy machine changes no grade: a process that waits for a processor is not asleep.
    """
    asleep_seconds, used, pause = 0.0, 0.0, POLL_SECONDS / 8
    while not os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
        asleep, used_before, used, memory = True, used, 0.0, 0
        for fields, size in _family(pid):
            asleep = asleep and fields[0] not in (b"R", b"D")
            used += sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
            memory += size
            if memory > MEMORY_MB << 20:
                return Limit.MEMORY, used
        if _is_overfull(folder):
            return Limit.FOLDER, used
        # Two processes that take turns can both seem asleep, because their states are read one after the other.
        asleep_seconds += pause if asleep and used == used_before else 0
        if asleep_seconds > blocked_seconds:
            return Limit.BLOCKED, used
        if used > cpu_seconds + 1:
            return Limit.CPU, used
        time.sleep(pause)
        pause = min(2 * pause, POLL_SECONDS)
    return None, used


def run_limited(command: list[str], workload: Workload, cpu_seconds: int, environment: dict[str, str],
                folder: Path) -> Outcome:
    """Runs the command in the repository's root. The limits cover its descendants, and their files in `folder`."""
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
                                    BLOCKED_SECONDS if workload is Workload.CHECK else 10.0 * cpu_seconds, folder)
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
