"""What `make benchmarks` has measured so far. All results in one file share their commit, machine and options."""

import json
import os
import platform
import re
import time
from contextlib import suppress
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any, TypedDict

from settings import Bench
from system import TOP, commit, run

OPTIONS = ("records", "rounds", "seconds", "healing_rounds", "trials", "ttl", "contrast")


class Result(TypedDict):
    """The figures of one row, with one entry per round."""
    peer: str
    ours: list[float]
    theirs: list[float]
    again: list[float]  # A second turn of Gureum, if the row has its own control.
    failed: int
    client_cpu_percent: list[list[float]]  # Of Gureum's load generator, and of the peer's.
    rate: int  # The operations per second of a paced row.


def source_version() -> str:
    with suppress(OSError, RuntimeError):
        if run("git", "-C", TOP, "status", "--porcelain", "--", "src", "include"):
            return f"{commit()}-dirty"
    return commit()


def current_machine() -> dict[str, Any]:
    model = re.findall(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text()) or [platform.machine()]
    return {"commit": source_version(), "processors": len(os.sched_getaffinity(0)), "model": model[0],
            "memory_gib": round(os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30)}


def current_stamp(bench: Bench) -> dict[str, Any]:
    return current_machine() | {option: getattr(bench, option) for option in OPTIONS}


@dataclass
class Results:
    stamp: dict[str, Any] = field(default_factory=dict)
    versions: dict[str, str] = field(default_factory=dict)  # Of the other stores.
    date: str = ""  # Of the latest measurement.
    rows: dict[str, Result] = field(default_factory=dict)
    size: dict[str, float] = field(default_factory=dict)  # Bytes in all nodes together.
    claims: list[list[str]] = field(default_factory=list)  # The contrast's table.
    ranges: list[str] = field(default_factory=list)  # The paragraphs of ranges.py.
    pictures: dict[str, str] = field(default_factory=dict)  # SVG, by file name.

    @staticmethod
    def load(path: Path) -> "Results":
        try:
            return Results(**json.loads(path.read_text()))
        except (TypeError, ValueError):
            raise RuntimeError(f"{path} is not a file of results that this program has saved") from None

    def save(self, path: Path) -> None:
        self.date = time.strftime("%Y-%m-%d", time.gmtime())
        path.parent.mkdir(parents=True, exist_ok=True)
        draft = path.with_name(f"{path.name}.new")
        draft.write_text(json.dumps(asdict(self), indent=1) + "\n")
        draft.replace(path)

    def continue_with(self, stamp: dict[str, Any], versions: dict[str, str]) -> None:
        saved = self.stamp | self.versions
        if differences := [f"{name} was {saved[name]}, and is {value}" for name, value in (stamp | versions).items()
                           if saved.get(name, value) != value]:
            raise RuntimeError(f"the saved results are from another run: {'; '.join(differences)}. "
                               "Without --resume and --only, all parts are measured again")
        self.stamp, self.versions = stamp, self.versions | versions
