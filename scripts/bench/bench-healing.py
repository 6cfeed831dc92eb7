#!/usr/bin/env -S python3 -B
"""Measures the latency of requests while a cluster of five nodes heals.

YCSB workload A runs at a steady rate. After a quiet phase, one node is killed and the others re-replicate its
partitions. Then the node returns and catches up. Latency is counted from when each request was due. A second run
measures the same re-replication on an idle cluster. Each run starts from a copy of the same loaded data."""

import argparse
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from healing_plot import Sample, percentile, plot

EXAMPLES = """examples:
  scripts/bench/bench-healing.py build/release --plot docs/images/healing.svg
  scripts/bench/bench-healing.py build/release --value-size 10000 --mib 1024
  scripts/bench/bench-healing.py OLD_BIN_DIR --data /var/tmp/loaded --only idle"""
CLUSTER = Path(__file__).resolve().parents[1] / "cluster.sh"
NODES = 5
REPLICAS = 3
VICTIM = 2
HEAL_TIMEOUT_S = 3600


@dataclass
class Phase:
    name: str
    begin_ns: int
    end_ns: int


class Cluster:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.dir: Path = options.dir

    def command(self, *words: str) -> None:
        subprocess.run([CLUSTER, *words, "--dir", self.dir, "--timeout", "120"], check=True, stdout=subprocess.DEVNULL,
                       env={**os.environ, "KV_BIN": str(self.options.bin)})

    def addresses(self) -> list[str]:
        base = int(re.findall(r"^BASE=(\d+)", (self.dir / "cluster.conf").read_text(), re.M)[0])
        return [f"127.0.0.1:{base + node}" for node in range(1, NODES + 1)]

    def kvbench(self, *words: str) -> list[str]:
        return [str(self.options.bin / "kvbench"), "--nodes", ",".join(self.addresses()), "--quiet", "--json",
                "--records", str(self.options.records), "--value-size", str(self.options.value_size),
                "--distribution", "uniform", *words]

    def wait_until_healthy(self) -> None:
        deadline = time.monotonic() + HEAL_TIMEOUT_S
        while subprocess.run([self.options.bin / "kvcli", "--nodes", ",".join(self.addresses()), "health"],
                             capture_output=True).returncode != 0:
            if time.monotonic() > deadline:
                sys.exit(f"bench-healing.py: the cluster is not healthy after {HEAL_TIMEOUT_S} s")
            time.sleep(0.2)

    def cpu_ticks(self) -> int:
        stats = [Path("/proc", pid.read_text().strip(), "stat").read_text() for pid in self.dir.glob("n[1-9]/pid")]
        return sum(int(field) for stat in stats for field in stat.rpartition(") ")[2].split()[11:13])

    def wait_until_settled(self) -> None:
        """Waits for the loading and the compactions that follow a start: the nodes use under 10 % of a processor."""
        self.wait_until_healthy()
        for _ in range(20 * self.options.seconds):
            before = self.cpu_ticks()
            time.sleep(1)
            if self.cpu_ticks() - before <= os.sysconf("SC_CLK_TCK") // 10:
                return
        print("bench-healing.py: warning: the nodes are still busy, which distorts the results", file=sys.stderr)

    def wait_until_replicated(self) -> float:
        """Returns the seconds that the slowest node took to re-replicate its share, according to its log."""
        deadline = time.monotonic() + HEAL_TIMEOUT_S
        while time.monotonic() < deadline:
            # The victim may have begun to stand in for a node that started late, and never finishes that.
            logs = [log.read_text() for log in self.dir.glob("n[1-9]/log") if log.parent.name != f"n{VICTIM}"]
            took_ms = [re.findall(r"event=stands_in .*ms=(\d+)", log) for log in logs if "event=standing_in" in log]
            if took_ms and all(took_ms):
                return max(int(ms[-1]) for ms in took_ms) / 1000
            time.sleep(0.2)
        sys.exit(f"bench-healing.py: re-replication has not finished after {HEAL_TIMEOUT_S} s")


def link_or_copy(source: str, target: str) -> None:
    """Table files never change, so the copies of a data set can share them."""
    if source.endswith(".sst") and os.stat(source).st_dev == os.stat(os.path.dirname(target)).st_dev:
        os.link(source, target)
    else:
        shutil.copy2(source, target)


def load(cluster: Cluster, data: Path) -> None:
    try:
        cluster.command("up", "--base-port", "auto")
        subprocess.run(cluster.kvbench("--load", "--in-order", "--clients", "16", "--pipeline", "16", "--ops", "1"),
                       check=True, stdout=subprocess.DEVNULL)
        if cluster.options.puts:
            subprocess.run(cluster.kvbench("--workload", "put", "--clients", "1", "--pipeline", "800", "--duration",
                                           str(HEAL_TIMEOUT_S), "--ops", str(cluster.options.puts)),
                           check=True, stdout=subprocess.DEVNULL)
        cluster.wait_until_settled()
        cluster.command("down")
        shutil.copytree(cluster.dir, data, copy_function=link_or_copy, ignore=shutil.ignore_patterns("log"))
    finally:
        cluster.command("clean")


@contextmanager
def started(cluster: Cluster, data: Path) -> Iterator[None]:
    shutil.copytree(data, cluster.dir, copy_function=link_or_copy, dirs_exist_ok=True)
    try:
        cluster.command("up", "--bin", str(cluster.options.bin))
        cluster.wait_until_settled()
        yield
    finally:
        cluster.command("clean")


def read_history(path: Path, rate: int) -> list[Sample]:
    """The history has the time at which each request was sent. Requests are due at even intervals, in that order."""
    with path.open() as lines:
        requests = sorted((r["start_ns"], r["end_ns"], r["status"]) for r in map(json.loads, lines))
    first_ns = min(start_ns - i * 10**9 // rate for i, (start_ns, _, _) in enumerate(requests))
    samples = []
    for i, (_, end_ns, status) in enumerate(requests):
        due_ns = first_ns + i * 10**9 // rate
        samples.append(Sample(due_ns, (end_ns - due_ns) / 1e6, status not in ("ok", "not_found")))
    return samples


def run_phases(cluster: Cluster) -> tuple[list[Phase], float]:
    seconds: float = cluster.options.seconds
    time.sleep(seconds / 5)  # The clients connect.
    begin_ns = time.monotonic_ns()
    time.sleep(seconds)
    kill_ns = time.monotonic_ns()
    cluster.command("kill", str(VICTIM))
    time.sleep(2 * seconds)
    took_s = cluster.wait_until_replicated()
    return_ns = time.monotonic_ns()
    cluster.command("start", str(VICTIM))
    time.sleep(max(0, seconds - (time.monotonic_ns() - return_ns) / 1e9))
    return [Phase("quiet", begin_ns, kill_ns), Phase("after the kill", kill_ns, return_ns),
            Phase("after the return", return_ns, time.monotonic_ns())], took_s


def measure_under_load(cluster: Cluster) -> float:
    options = cluster.options
    history = cluster.dir / "history.jsonl"
    with subprocess.Popen(cluster.kvbench("--workload", "a", "--clients", "20", "--rate", str(options.rate),
                                          "--duration", str(2 * HEAL_TIMEOUT_S), "--history", str(history)),
                          stdout=subprocess.DEVNULL) as clients:
        try:
            phases, took_s = run_phases(cluster)
        finally:
            clients.terminate()  # A job that a script starts in the background ignores SIGINT.
    samples = read_history(history, options.rate)
    print(f"{'':<26} {'p50 ms':>8} {'p99 ms':>8} {'p99.9 ms':>9} {'p99 / quiet':>12} {'failed':>7}")
    quiet_ms = 0.0
    results = {}
    for phase in phases:
        inside = [s for s in samples if phase.begin_ns <= s.due_ns < phase.end_ns]
        p50, p99, p999 = (percentile(inside, fraction) for fraction in (0.5, 0.99, 0.999))
        quiet_ms = quiet_ms or p99
        name = f"{phase.name}, {(phase.end_ns - phase.begin_ns) / 1e9:.0f} s"
        print(f"{name:<26} {p50:8.1f} {p99:8.1f} {p999:9.1f} {p99 / quiet_ms:12.1f} {sum(s.failed for s in inside):7}")
        results[phase.name] = {"p99_ms": p99, "failed": sum(s.failed for s in inside)}
    if options.json:
        options.json.write_text(json.dumps(results))
    if options.plot:
        shown = [s for s in samples if phases[0].begin_ns <= s.due_ns < phases[-1].end_ns]
        events = {"node killed": phases[1].begin_ns, "node returns": phases[2].begin_ns}
        options.plot.write_text(plot(shown, events, quiet_ms))
    return took_s


def measure_idle(cluster: Cluster) -> float:
    cluster.command("kill", str(VICTIM))
    return cluster.wait_until_replicated()


def positive(text: str) -> int:
    if not text.isdigit() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"expected a whole number above 0, but got '{text}'")
    return int(text)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, epilog=EXAMPLES,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", type=Path, metavar="BIN_DIR", help="directory of kvd, kvcli and kvbench")
    size = parser.add_mutually_exclusive_group()
    size.add_argument("--records", type=positive, default=1000000, metavar="N", help="keys (default: 1000000)")
    size.add_argument("--mib", type=positive, metavar="N", help="choose --records so that each node holds N MiB")
    parser.add_argument("--value-size", type=positive, default=100, metavar="BYTES", help="(default: 100)")
    parser.add_argument("--puts", type=positive, metavar="N", help="overwrite N random keys after the load")
    parser.add_argument("--rate", type=positive, default=2000, metavar="OPS", help="per second (default: 2000)")
    parser.add_argument("--seconds", type=positive, default=10, metavar="S",
                        help="length of the quiet phase and of the phase after the return (default: 10); the node is "
                        "down for twice as long, or until re-replication has finished")
    parser.add_argument("--only", choices=("load", "idle"), help="make only one of the two runs")
    parser.add_argument("--plot", type=Path, metavar="FILE", help="draw the latency over time as SVG")
    parser.add_argument("--json", type=Path, metavar="FILE", help="save the p99 and the failures of each phase")
    parser.add_argument("--dir", type=Path, default=Path("build/bench-healing"),
                        help="directory of the nodes, deleted at the end (default: build/bench-healing)")
    parser.add_argument("--data", type=Path, metavar="DIR", help="keep the loaded data in DIR for later runs")
    options = parser.parse_args()
    options.bin, options.dir = options.bin.resolve(), options.dir.resolve()
    if options.mib:
        options.records = max(1, (options.mib << 20) * NODES // REPLICAS // options.value_size)
    for program in ("kvd", "kvcli", "kvbench"):
        if not os.access(options.bin / program, os.X_OK):
            parser.error(f"{options.bin / program} is not built")
    if options.dir.exists():
        parser.error(f"{options.dir} exists already; delete it or choose another --dir")
    if options.plot and (options.only == "idle" or not options.plot.parent.is_dir()):
        parser.error(f"--plot {options.plot} needs an existing directory and the run under load")
    return options


def measure(options: argparse.Namespace) -> None:
    cluster = Cluster(options)
    aged = f"+{options.puts}" if options.puts else ""
    data = (options.data or options.dir) / f"{options.records}x{options.value_size}{aged}"
    cluster.dir = options.dir / "nodes"
    if not data.exists():
        load(cluster, data)
    print(f"{options.records} keys of {options.value_size} bytes, YCSB A at {options.rate} per second", flush=True)
    took_s = {}
    for run, name, function in (("load", "under load", measure_under_load), ("idle", "idle", measure_idle)):
        if options.only in (None, run):
            with started(cluster, data):
                took_s[run] = function(cluster)
            print(f"re-replication, {name}: {took_s[run]:.1f} s", flush=True)
    if len(took_s) == 2:
        print(f"re-replication, under load / idle: {took_s['load'] / max(took_s['idle'], 0.001):.2f}")


def main() -> None:
    options = parse_options()
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))  # The nodes are stopped on the way out.
    try:
        measure(options)
    except subprocess.CalledProcessError as error:
        sys.exit(f"bench-healing.py: {error}")
    finally:
        shutil.rmtree(options.dir, ignore_errors=True)


if __name__ == "__main__":
    main()
