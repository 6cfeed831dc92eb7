"""The suite that measures latency over time while a node is killed and returns."""

import json
import os
import re
import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from cluster import HOUR_S, Cluster, gureum
from healing_plot import Sample, percentile, plot
from loads import Kvbench, fill
from settings import Bench, UsageError
from system import background, wait_for

NODES, REPLICAS, VICTIM = 5, 3, 2
PHASES = ("quiet", "after the kill", "after the return")


def link_or_copy(source: str, target: str) -> None:
    """Table files never change, so the copies of a data set can share them."""
    if source.endswith(".sst") and os.stat(source).st_dev == os.stat(os.path.dirname(target)).st_dev:
        os.link(source, target)
    else:
        shutil.copy2(source, target)


@contextmanager
def loaded_cluster(bench: Bench) -> Iterator[Cluster]:
    data = (bench.data or bench.work) / (f"{bench.records}x{bench.value_size}" + f"+{bench.puts}" * bool(bench.puts))
    if not data.exists():
        with gureum(bench) as cluster:
            fill(bench, cluster, "--in-order --clients 16 --pipeline 16")
            if bench.puts:
                fill(bench, cluster, overwrites=bench.puts)
            cluster.wait_until_healthy(HOUR_S)
            cluster.wait_until_idle(20 * bench.seconds)
            cluster.control("down")
            shutil.copytree(cluster.dir, data, copy_function=link_or_copy, ignore=shutil.ignore_patterns("log"))
    shutil.copytree(data, bench.work / "copy", copy_function=link_or_copy, dirs_exist_ok=True)
    with gureum(bench, name="copy") as cluster:
        cluster.wait_until_healthy(HOUR_S)
        cluster.wait_until_idle(20 * bench.seconds)
        yield cluster


def rereplicate(cluster: Cluster, at_least_s: float = 0) -> float:
    """Kills a node, and returns the seconds that the slowest other node took for its share, according to its log."""
    def durations() -> list[list[str]]:
        logs = [cluster.log(node) for node in cluster.nodes() if node != VICTIM]
        return [re.findall(r"event=stands_in .*ms=(\d+)", log) for log in logs if "event=standing_in" in log]

    cluster.control("kill", VICTIM)
    time.sleep(at_least_s)
    wait_for("re-replication", lambda: all(durations() or [[]]), HOUR_S)
    return max(int(ms[-1]) for ms in durations() if ms) / 1000


def read_history(path: Path, rate: int) -> list[Sample]:
    """The history has the time at which each request was sent. Requests are due at even intervals, in that order."""
    with path.open() as lines:
        requests = sorted((r["start_ns"], r["end_ns"], r["status"]) for r in map(json.loads, lines))
    path.unlink()
    first_ns = min(start_ns - i * 10**9 // rate for i, (start_ns, _, _) in enumerate(requests))
    due = (first_ns + i * 10**9 // rate for i in range(len(requests)))
    return [Sample(due_ns, (end_ns - due_ns) / 1e6, status not in ("ok", "not_found"))
            for due_ns, (_, end_ns, status) in zip(due, requests)]


def heal_under_load(bench: Bench) -> tuple[dict[str, list[Sample]], float]:
    """Returns the requests of each phase, and the seconds of re-replication."""
    history = bench.work / "history.jsonl"
    load = Kvbench(f"--workload a --clients 20 --rate {bench.rate} --duration {2 * HOUR_S}")
    with loaded_cluster(bench) as cluster:
        with background(bench.work / "load.json", *load.command(bench, cluster), "--history", history):
            time.sleep(bench.seconds / 5)  # The clients connect.
            bounds = [time.monotonic_ns()]
            time.sleep(bench.seconds)
            bounds.append(time.monotonic_ns())
            took_s = rereplicate(cluster, 2 * bench.seconds)
            bounds.append(time.monotonic_ns())
            cluster.control("start", VICTIM)
            time.sleep(max(0, bench.seconds - (time.monotonic_ns() - bounds[-1]) / 1e9))
            bounds.append(time.monotonic_ns())
    samples = read_history(history, bench.rate)
    phases = {name: [sample for sample in samples if begin <= sample.due_ns < end]
              for name, begin, end in zip(PHASES, bounds, bounds[1:])}
    if not all(phases.values()):
        raise RuntimeError("a phase had no requests; raise --seconds or --rate")
    return phases, took_s


def summary(samples: list[Sample]) -> dict[str, float]:
    return {"p99_ms": percentile(samples, 0.99), "failed": sum(sample.failed for sample in samples)}


def plot_phases(phases: dict[str, list[Sample]]) -> str:
    quiet, killed, returned = phases.values()
    events = {"node killed": killed[0].due_ns, "node returns": returned[0].due_ns}
    return plot(quiet + killed + returned, events, percentile(quiet, 0.99))


def report_phases(bench: Bench, phases: dict[str, list[Sample]]) -> None:
    quiet_ms = percentile(phases["quiet"], 0.99)
    for name, samples in phases.items():
        p50, p99, p999 = (percentile(samples, fraction) for fraction in (0.5, 0.99, 0.999))
        bench.report.fact(f"{name}, {len(samples) / bench.rate:.0f} s", "ms p50, p99, p99.9; p99 / quiet; failed",
                          p50, p99, p999, p99 / quiet_ms, summary(samples)["failed"])
    if bench.json_file:
        bench.json_file.write_text(json.dumps({name: summary(samples) for name, samples in phases.items()}))
    if bench.plot:
        bench.plot.write_text(plot_phases(phases))


def healing(bench: Bench) -> None:
    """Measures the latency of YCSB workload A while one of five nodes is killed and returns.

    The node is down for twice --seconds, or until re-replication has finished. A second run measures the same
    re-replication on an idle cluster. Each run starts from a copy of the same data."""
    if bench.mib:
        bench = bench.but(records=max(1, (bench.mib << 20) * NODES // REPLICAS // bench.value_size))
    if not bench.rate:
        raise UsageError("--rate must be above 0")
    if bench.plot and not (bench.selects("load") and bench.plot.parent.is_dir()):
        raise UsageError(f"--plot {bench.plot} needs an existing directory and the run under load")
    bench.report.text(f"{bench.records} keys of {bench.value_size} bytes, YCSB A at {bench.rate} per second")
    loaded_s = 0.0
    if bench.selects("load"):
        phases, loaded_s = heal_under_load(bench)
        report_phases(bench, phases)
        bench.report.fact("re-replication, under load", "s", loaded_s)
    if bench.selects("idle"):
        with loaded_cluster(bench) as cluster:
            idle_s = rereplicate(cluster)
        bench.report.fact("re-replication, idle", "s", idle_s)
        if loaded_s and idle_s:
            bench.report.fact("re-replication, under load / idle", "", loaded_s / idle_s)
