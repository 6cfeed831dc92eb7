"""The parts of `make benchmarks`. Each starts its own servers, so it can be repeated without the others."""

import math
import shutil
import subprocess
import sys
from collections.abc import Callable
from typing import NamedTuple

import http_stores
import locks
import python_package
import ranges
from cluster import HOUR_S, gureum
from compare import measure_rows, obstacle, peer_of
from healing import heal_under_load, plot_phases, summary
from loads import fill
from pages import HEALING_PICTURE, TABLES, TOPOLOGIES_PICTURE, Row
from peers import missing, title
from report import Report, Sample, column
from results import Result, Results
from settings import Bench
from stores import padded
from system import TOP, proc_field, progress, run

HEALING_RATE = 2000


class Part(NamedTuple):
    measure: Callable[[Bench, list[Row], Results], None]
    minutes: int  # With the default options, on two cores.
    peers: tuple[str, ...] = ()
    programs: tuple[str, ...] = ()


def result(row: Row, peer: str, sides: list[list[Sample]]) -> Result:
    ours, theirs, *again = ([sample.get(row.field, 0) / row.divisor for sample in side] for side in sides)
    return Result(peer=peer, ours=ours, theirs=theirs, again=sum(again, []), rate=int(sides[0][0].get("rate", 0)),
                  failed=int(sum(column(sum(sides, []), "failures"))),
                  client_cpu_percent=[column(side, "client_cpu_percent") for side in sides])


def compare(bench: Bench, rows: list[Row], results: Results) -> None:
    samples = measure_rows(bench.but(restart=True, settle=min(10, 5 * bench.seconds), idle_limit_s=bench.seconds),
                           [row.source for row in rows])
    for row in rows:
        results.rows[row.name] = result(row, title(peer_of(bench, row.source)), samples[row.source])


def compare_tls(bench: Bench, rows: list[Row], results: Results) -> None:
    """Overwrites before the rounds would cost minutes, and affect both sides alike."""
    compare(bench.but(puts=0), rows, results)


def compare_locks(bench: Bench, rows: list[Row], results: Results) -> None:
    samples = locks.measure_locks(bench.but(seconds=bench.seconds / 2), {row.source for row in rows}, controls=True)
    results.rows.update({row.name: result(row, title("etcd"), samples[row.source]) for row in rows})


def compare_http(bench: Bench, rows: list[Row], results: Results) -> None:
    samples = http_stores.measure_http(bench.but(seconds=bench.seconds / 2))
    results.rows.update({row.name: result(row, title(row.source.split()[-1]), samples[row.source]) for row in rows})


def compare_python(bench: Bench, rows: list[Row], results: Results) -> None:
    interpreter = python_package.INTERPRETER
    samples = python_package.measure_python(bench.but(seconds=bench.seconds / 5, interpreter=interpreter),
                                            [row.source for row in rows])
    results.rows.update({row.name: result(row, "redis-py", samples[row.source]) for row in rows})
    results.versions["redis-py"] = run(interpreter, "-c", "import redis; print('redis-py', redis.__version__)").strip()


def measure_healing(bench: Bench, rows: list[Row], results: Results) -> None:
    rounds = []
    for number in range(bench.healing_rounds):
        progress(f"round {number + 1} of {bench.healing_rounds}")
        phases, _ = heal_under_load(bench.but(seconds=math.ceil(bench.seconds), rate=HEALING_RATE))
        rounds.append({name: summary(samples) for name, samples in phases.items()})
    results.pictures[HEALING_PICTURE] = plot_phases(phases)
    for row in rows:
        results.rows[row.name] = result(row, "Without failures", [
            [{**each[phase], "failures": each[phase]["failed"]} for each in rounds] for phase in (row.source, "quiet")])


def measure_size(bench: Bench, rows: list[Row], results: Results) -> None:
    with gureum(bench) as cluster:
        fill(padded(bench, bench.records), cluster)
        cluster.wait_until_healthy(HOUR_S)
        cluster.wait_until_idle(12 * bench.seconds)
        size = {"resident": 1024.0 * sum(proc_field(cluster.pids(), "VmRSS")),
                "cache": cluster.counter("memory_rows_bytes")}
        cluster.restart()  # This moves the rows from the log into tables.
        cluster.wait_until_idle(12 * bench.seconds)
        cluster.control("down")
        usage = run("du", "-cs", "--block-size=1", *cluster.dir.glob("n*/data"))
        size["directory"] = int(usage.split()[-2])
        size["tables"] = sum(table.stat().st_size for table in cluster.dir.rglob("*.sst"))
    results.size = size


def measure_ranges(bench: Bench, rows: list[Row], results: Results) -> None:
    silent = Report(as_json=True)  # publish prints all tables at the end.
    results.ranges = ranges.measure_ranges(bench.but(**ranges.DEFAULTS, seconds=bench.seconds / 20,
                                                     only="|".join(ranges.PUBLISHED),
                                                     memory=max(1, 64 * bench.records // 10**6), report=silent))


def run_contrast(bench: Bench, rows: list[Row], results: Results) -> None:
    out = bench.dir / "contrast"
    length = [] if bench.contrast == "full" else [f"--{bench.contrast}"]
    with subprocess.Popen([TOP / "scripts/contrast.sh", "--bin", bench.bin, "--out", out, *length],
                          stdout=sys.stderr) as script:
        try:
            script.wait()
        finally:
            script.terminate()  # The script then stops its nodes.
    if script.returncode:
        raise RuntimeError(f"contrast.sh exited with {script.returncode}; its data is in {out}")
    claims = [line.split("\t")[:6] for line in (out / "claims.tsv").read_text().splitlines()]
    if bench.contrast == "full" and (open_claims := [claim[1] for claim in claims if "not measured" in claim[5]]):
        raise RuntimeError(f"the data in {out} lacks the figures for: {'; '.join(open_claims)}")
    results.pictures[TOPOLOGIES_PICTURE] = (out / TOPOLOGIES_PICTURE).read_text()
    results.claims = claims


PARTS = {
    "size": Part(measure_size, 1, programs=("du",)),
    "locks": Part(compare_locks, 8, ("etcd",)),
    "tls": Part(compare_tls, 8),
    "kvrocks": Part(compare, 6, ("kvrocks",)),
    "etcd": Part(compare, 9, ("etcd",)),
    "http": Part(compare_http, 4, http_stores.PEERS),
    "python": Part(compare_python, 4),
    "valkey": Part(compare, 24, ("redis",)),
    "ranges": Part(measure_ranges, 8, ("etcd",)),
    "healing": Part(measure_healing, 4),
    "contrast": Part(run_contrast, 10, programs=("gnuplot",)),
}


def part_of(row: Row) -> str:
    return TABLES[row.table].part


def obstacles(bench: Bench, name: str, rows: list[Row]) -> set[str]:
    """Returns why the part cannot run on this machine."""
    found = {f"not installed: {program}; run scripts/deps.sh --benchmarks"
             for program in ("pgrep", *PARTS[name].programs)
             if not shutil.which(program) and not (TOP / ".deps/run" / program).exists()}
    found |= {f"{bench.bin / program} does not exist; run make" for program in
              ("kvd", "kvgate", "kvcli", "kvbench", "kvsim") if not (bench.bin / program).exists()}
    if own_check := {"locks": locks.missing, "http": http_stores.missing, "python": python_package.missing}.get(name):
        found.add(own_check())
    elif name == "ranges":
        found.add(missing("etcd"))
    elif name != "healing":
        found |= {obstacle(bench, row.source) for row in rows}
    return found - {""}
