"""The suite that compares the Python package with redis-py. Both reach one cluster through the same gateway."""

from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass

from cluster import Store, gureum
from loads import Load
from locks import HTTP_PORT_OFFSET
from report import Sample
from rounds import Turn, alternate
from settings import Bench
from system import HERE, TOP, run

PRIVATE_INTERPRETER = TOP / "build/redis-py/bin/python3"
INTERPRETER = str(PRIVATE_INTERPRETER) if PRIVATE_INTERPRETER.exists() else "/usr/bin/python3"
VERSIONS = ("import sys, redis, redis.utils; print(f'Python {sys.version.split()[0]}, redis-py {redis.__version__}',"
            "'with' if redis.utils.HIREDIS_AVAILABLE else 'without', 'hiredis')")
ROWS = {f"{name}, {clients} {form.removesuffix('s' * (clients == 1))}": (operation, size, form, clients)
        for clients, form in [(1, "threads"), (16, "threads"), (16, "tasks")]
        for name, operation, size in [("get, 100 B", "get", 100), ("get, 100 kB", "get", 100000),
                                      ("put, 100 B", "put", 100), ("put, 100 kB", "put", 100000),
                                      ("increment of one key", "incr", 100), ("get of 100 keys", "get_many", 100)]}


@dataclass
class Client(Load):
    library: str
    arguments: tuple[object, ...]

    def run(self, bench: Bench, store: Store) -> Sample:
        port = store.ports[0] + (HTTP_PORT_OFFSET if self.library == "gureum" else 0)
        count, rate = run(bench.interpreter, "-B", HERE / "python-load.py", self.library, port, *self.arguments,
                          bench.seconds, env={"PYTHONPATH": str(TOP / "src/python")}).split()
        return {"ops": int(count), "ops_per_s": float(rate), "failures": 0}


def missing() -> str:
    with suppress(OSError, RuntimeError):
        run(INTERPRETER, "-c", "import redis.asyncio")
        return ""
    return "not installed: redis-py; run scripts/deps.sh --benchmarks"


def measure_python(bench: Bench, names: Collection[str]) -> dict[str, list[list[Sample]]]:
    with gureum(bench, "--nodes 3") as cluster:
        return alternate(bench, {name: [Turn(cluster, Client(library, ROWS[name])) for library in ("gureum", "redis")]
                                 for name in names})


def python(bench: Bench) -> None:
    """Compares the Python package with redis-py on the same three nodes, with threads and with asyncio tasks.

    Each client waits for one request at a time, and a failure ends the run. redis-py's MGET is atomic, whereas
    get_many() is not. The CPU times include the start of Python and the writing of 100 keys."""
    bench.report.text(run(bench.interpreter, "-c", VERSIONS).strip() + ". The rows without `ours` are redis-py's.")
    for name, (ours, theirs) in measure_python(bench, list(filter(bench.selects, ROWS))).items():
        bench.report.comparison(name, ours, theirs)
