"""Confines the processes that handle a student's file: the compiler, the linker and the checks.

Each process gets a sandbox of its own, which contains the system's programs and the few paths that the caller names.
The grader stays outside with the secret, so it must distrust every file that such a process could write.
"""
from __future__ import annotations

import enum
import functools
import os
import re
import shutil
import signal
import subprocess
from dataclasses import replace
from pathlib import Path
from typing import Sequence

from assignment import TOP
from limits import OUTPUT_MB, Outcome, Workload, run_limited

# The whole of a prefix would be too much, because the repository or the submissions may be in /usr/src.
PREFIX_FOLDERS = ("bin", "include", "lib", "lib64", "libexec")
SYSTEM_PATHS = [*(f"{prefix}/{name}" for prefix in ("", "/usr", "/usr/local") for name in PREFIX_FOLDERS),
                "/etc/alternatives", "/etc/ld.so.cache", str(TOP / ".deps")]
UNPACKED_PROGRAMS = TOP / ".deps" / "run"
APPARMOR_RESTRICTION = Path("/proc/sys/kernel/apparmor_restrict_unprivileged_userns")
APPARMOR_ADVICE = """
AppArmor restricts user namespaces here, as on Ubuntu 24.04. Load its profile for bubblewrap:
    sudo apt-get install apparmor-profiles
    sudo apparmor_parser -r /usr/share/apparmor/extra-profiles/bwrap-userns-restrict"""


def find_program(name: str) -> str | None:
    """Also finds a program that `scripts/deps.sh` has unpacked."""
    return shutil.which(name) or shutil.which(name, path=f"{UNPACKED_PROGRAMS}:{TOP}/build/similarity/usr/bin")


@functools.cache
def _compiler() -> Path:
    return Path(find_program("gcc") or "/usr/bin/gcc").absolute()


@functools.cache
def _system_paths() -> tuple[str, ...]:
    """A system whose own GCC is too old has the compiler under another prefix, often behind a script."""
    search = subprocess.run([_compiler(), "-print-search-dirs"], env={**os.environ, "LC_ALL": "C"}, capture_output=True,
                            text=True, check=False).stdout if _compiler().exists() else ""
    paths = list(SYSTEM_PATHS)
    for prefix, target in re.findall(r"(?m)^install: (.+)/lib\w*/gcc/([^/]+)/[^/]+/$", search):
        paths += [os.path.normpath(f"{prefix}/{name}") for name in (*PREFIX_FOLDERS, target)]
    if not any(_compiler().is_relative_to(path) for path in paths):
        paths.append(str(_compiler()))
    return tuple(dict.fromkeys(paths))


def _environment() -> dict[str, str]:
    return {"PATH": f"{UNPACKED_PROGRAMS}:{_compiler().parent}:/usr/local/bin:/usr/bin:/bin", "LC_ALL": "C.UTF-8"}


@functools.cache
def _temporary_folder() -> tuple[str, ...]:
    """A tmpfs takes memory that belongs to no process. An old bubblewrap cannot limit it, so /tmp is then read-only."""
    usage = subprocess.run([find_program("bwrap") or "bwrap", "--help"], capture_output=True, check=False).stdout
    return ("--size", str(OUTPUT_MB << 20), "--tmpfs", "/tmp") if b"--size" in usage else ("--dir", "/tmp")


def _confined(command: list[str], readable: Sequence[Path], writable: Sequence[Path]) -> list[str]:
    words = [find_program("bwrap") or "bwrap", "--unshare-all", "--die-with-parent", "--cap-drop", "ALL",
             "--proc", "/proc", "--dev", "/dev", *_temporary_folder(), "--dir", str(TOP), "--chdir", str(TOP)]
    for option, paths in (("--ro-bind-try", _system_paths()), ("--ro-bind", readable), ("--bind", writable)):
        for path in paths:
            words += [option, str(path), str(path)]
    # Bubblewrap does not wait for its own init process, which loses the CPU time. The command cannot be process 1
    # either, because that process ignores the signals of the limits. timeout(1) without a limit only waits.
    return [*words, "--remount-ro", "/dev", "--remount-ro", "/",
            "--as-pid-1", "timeout", "--foreground", "0", *command]


def why_unavailable() -> str:
    """Returns "" if bubblewrap works on this machine."""
    if not find_program("bwrap"):
        return "bubblewrap is not installed; scripts/deps.sh --teaching installs it"
    if not Path("/proc/thread-self/children").exists():
        return "the kernel lacks CONFIG_PROC_CHILDREN, which the limits in a sandbox need"
    done = subprocess.run(_confined(["true"], [], []), env=_environment(), stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, errors="replace", check=False)
    if done.returncode == 0:
        return ""
    reason = done.stderr.strip() or f"bwrap exited with status {done.returncode}"
    restricted = read_untrusted(APPARMOR_RESTRICTION).strip() == "1"
    return reason + APPARMOR_ADVICE if restricted else reason


def read_untrusted(path: Path) -> str:
    """Returns "" unless the path is a regular file. A symbolic link could lead the grader out of the sandbox."""
    try:
        return path.read_text("utf-8", "replace") if not path.is_symlink() and path.is_file() else ""
    except PermissionError:
        return ""


class Sandbox(enum.Enum):
    NONE = enum.auto()
    BUBBLEWRAP = enum.auto()

    def run(self, command: list[str], workload: Workload, cpu_seconds: int, *, readable: Sequence[Path],
            writable: Path, variables: dict[str, str]) -> Outcome:
        if self is Sandbox.NONE:
            return run_limited(command, workload, cpu_seconds, {**os.environ, **variables}, writable)
        outcome = run_limited(_confined(command, readable, [writable]), workload, cpu_seconds,
                              {**_environment(), "TMPDIR": str(writable), **variables}, writable)
        fatal_signal = outcome.status - 128  # Bubblewrap reports a signal as a shell does.
        return replace(outcome, status=-fatal_signal) if 0 < fatal_signal < signal.SIGRTMIN else outcome
