"""The options of all suites, and the state that one run shares."""

import argparse
import math
import re
from collections.abc import Callable
from pathlib import Path
from typing import Optional

from report import Report


class UsageError(Exception):
    """The options do not fit together."""


class Bench(argparse.Namespace):
    """Has an attribute for each option of the suite. The values below apply to a suite that lacks the option."""
    bin: Path
    work: Path  # Deleted at the end of the run.
    report: Report
    records = 0
    seconds = 0.0
    value_size = 100
    sync = "always"
    only = ""
    baseline: Optional[Path] = None
    data: Optional[Path] = None
    json_file: Optional[Path] = None
    plot: Optional[Path] = None
    mib = 0
    key_prefix = "user"
    idle_limit_s = 0.0  # How long a turn waits for the background work of all stores.
    needs_all_keys = False  # Whether a write that fails during the load ends the run.

    def but(self, **changes: object) -> "Bench":
        return Bench(**{**vars(self), **changes})

    def selects(self, name: str) -> bool:
        return bool(re.search(self.only, name))


def matching(expected: str, regex: str, convert: Callable[[str], object] = str) -> Callable[[str], object]:
    def parse(text: str) -> object:
        if not re.fullmatch(regex, text):
            raise argparse.ArgumentTypeError(f"expected {expected}, but got '{text}'")
        return convert(text)
    return parse


def some_of(*words: str) -> Callable[[str], object]:
    return matching(f"some of '{' '.join(words)}'", f"(({'|'.join(words)})( |$))+", str.split)


def duration(text: str) -> float:
    if not 0 < float(text) < math.inf:
        raise ValueError(text)
    return float(text)


def pattern(text: str) -> str:
    try:
        return re.compile(text).pattern
    except re.error as error:
        raise argparse.ArgumentTypeError(f"'{text}' is not a regular expression: {error}") from None


def path(text: str) -> Path:
    return Path(text).resolve()


NUMBER = matching("a whole number", r"\d+", int)
POSITIVE = matching("a whole number above 0", r"[1-9]\d*", int)

# The parser and the help of each option. A flag has no parser.
OPTIONS: dict[str, tuple[Optional[Callable[[str], object]], str]] = {
    "alone": (None, "measure only Gureum"),
    "at_a_time": (matching("numbers", r"([1-9]\d*( |$))+", str.split), "numbers of concurrent jobs"),
    "baseline": (path, "compare with this build, such as that of the last release"),
    "beats": (POSITIVE, "number of heartbeats"),
    "clients": (POSITIVE, "number of clients"),
    "commands": (POSITIVE, "commands per measurement; a cold gateway gets a tenth of them"),
    "contrast": (matching("full, quick or tiny", "full|quick|tiny"), "length of the contrast of the topologies"),
    "data": (path, "keep the loaded data in this directory for later runs"),
    "deleted": (POSITIVE, "number of lists to delete"),
    "dir": (path, "the servers keep their data in a temporary directory below this one"),
    "elements": (POSITIVE, "size of the large collections"),
    "expiring": (POSITIVE, "number of keys that expire"),
    "few_records": (POSITIVE, "number of keys in the small prefix"),
    "healing_rounds": (POSITIVE, "rounds of the healing rows"),
    "heavy": (None, "for many GiB: the killed node is a replica of nearly every key, and its data is deleted"),
    "idle_remote": (None, "run the nodes of us at idle priority, so that they leave the processors to eu"),
    "interpreter": (str, "the Python that runs both clients; it needs redis-py"),
    "jobs": (POSITIVE, "jobs per run; a tenth of them with one job at a time"),
    "json": (None, "print JSON lines"),
    "json_file": (path, "save the p99 and the failures of each phase in this file"),
    "latency": (NUMBER, "one-way delay between the data centres, in ms"),
    "libraries": (some_of("redis-py", "ioredis", "node-redis", "go-redis", "jedis"), "client libraries, if installed"),
    "memory": (POSITIVE, "MiB of cache for each server"),
    "mib": (POSITIVE, "choose --records so that each node holds this many MiB"),
    "million": (None, "afterwards load 1,000,000 keys, and measure memory, a join, and restarts after SIGKILL"),
    "names": (POSITIVE, "names in the zone"),
    "nodes": (matching("a number from 1 to 9", "[1-9]", int), "number of nodes"),
    "only": (pattern, "measure only what matches this regular expression"),
    "page": (path, "the page for all tables"),
    "partial": (None, "write the pages even if some rows have no results"),
    "parts": (some_of("gureum", "redis", "hot-key"), "the parts to run"),
    "pipeline": (POSITIVE, "operations in flight per client"),
    "plot": (path, "draw the latency over time in this SVG file"),
    "puts": (NUMBER, "overwrite this many random keys after the load"),
    "queues": (some_of("bull", "bullmq", "bee-queue"), "job queue libraries"),
    "rate": (NUMBER, "operations per second, each timed from its scheduled start"),
    "readme": (path, "the page for the headline table"),
    "records": (POSITIVE, "number of keys or DNS records"),
    "redis_timeout": (POSITIVE, "Redis's down-after-milliseconds and cluster-node-timeout"),
    "requests": (POSITIVE, "requests per row of redis-benchmark"),
    "restart": (None, "restart the nodes before the first round"),
    "results": (path, "the file of saved results"),
    "resume": (None, "measure only the parts that have no saved results, or failed operations"),
    "rewrite": (None, "measure nothing, and use the saved results"),
    "rounds": (POSITIVE, "number of rounds"),
    "scripts": (POSITIVE, "scripts per round"),
    "seconds": (duration, "length of each measurement"),
    "settle": (matching("seconds", r"\d+(\.\d+)?", float), "seconds to wait after the restart"),
    "sync": (matching("always, interval or none", "always|interval|none"), "kvd's --sync"),
    "through_nodes": (None, "let the nodes coordinate instead of the clients"),
    "total_mib": (POSITIVE, "MiB to write per measurement, at least a value per client; gets read ten times that"),
    "trials": (POSITIVE, "handovers per round, after a release and after a death"),
    "ttl": (matching("a whole number of at least 2", r"[2-9]|[1-9]\d+", int), "seconds of a lease"),
    "value_size": (POSITIVE, "bytes per value"),
}
