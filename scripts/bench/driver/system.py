"""Runs processes, and reads what they consume."""

import os
import re
import resource
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, Optional

HERE = Path(__file__).resolve().parent
TOP = HERE.parents[2]
Environment = Optional[dict[str, str]]


def progress(text: str) -> None:
    print(text, file=sys.stderr)


def run(*command: object, env: Environment = None, stdin: str = "", check: bool = True) -> str:
    words = [str(word) for word in command]
    done = subprocess.run(words, input=stdin, capture_output=True, text=True, env={**os.environ, **(env or {})})
    if check and done.returncode:
        raise RuntimeError(f"{' '.join(words)} exited with {done.returncode}: {(done.stderr or done.stdout)[-2000:]}")
    return done.stdout


@contextmanager
def background(log: Path, *command: object, **popen: Any) -> Iterator["subprocess.Popen[bytes]"]:
    """Runs the command in the directory of its log. The process gets ten seconds to stop at the end of the block."""
    log.parent.mkdir(exist_ok=True)
    with log.open("w") as output, subprocess.Popen([str(word) for word in command], cwd=log.parent, stdout=output,
                                                   stderr=output, **popen) as process:
        try:
            yield process
        finally:
            process.terminate()
            with suppress(subprocess.TimeoutExpired):
                process.wait(10)
            process.kill()


def wait_for(what: str, condition: Callable[[], object], timeout_s: float = 120, pause_s: float = 0.2) -> None:
    """A condition that fails, such as a request to a server that is still starting, counts as false."""
    deadline, reason = time.monotonic() + timeout_s, ""
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except (OSError, RuntimeError) as error:
            reason = f": {error}"
        time.sleep(pause_s)
    raise RuntimeError(f"timed out after {timeout_s:g} s waiting for {what}{reason}")


def with_children(pids: list[int]) -> list[int]:
    return pids + [int(pid) for pid in run("pgrep", "-P", ",".join(map(str, pids)), check=False).split()]


def cpu_us(pids: Iterable[int]) -> float:
    """Python lacks clock_getcpuclockid(3), so this computes Linux's ID of each process's clock."""
    try:
        return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids) * 1e6
    except OSError:
        raise RuntimeError("a server has exited during the measurement") from None


def own_cpu_us(whose: Iterable[int] = (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN)) -> float:
    """Includes the commands that have finished, and therefore no running server."""
    return sum(usage.ru_utime + usage.ru_stime for usage in map(resource.getrusage, whose)) * 1e6


def proc_field(pids: Iterable[int], name: str, file: str = "status") -> list[int]:
    return [int(re.findall(rf"^{name}:\s*(\d+)", Path(f"/proc/{pid}/{file}").read_text(), re.M)[0]) for pid in pids]


def commit() -> str:
    with suppress(OSError, RuntimeError):
        return run("git", "-C", TOP, "rev-parse", "--short", "HEAD").strip()
    return "unknown"
