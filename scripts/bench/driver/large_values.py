"""The suite that overloads a cluster with large values."""

import time
from dataclasses import dataclass
from statistics import median

from cluster import Cluster, Store, gureum
from loads import Kvbench, Load
from report import Sample, column, ratios
from rounds import Turn, alternate, require_success
from settings import Bench
from system import proc_field, wait_for

FEW = 4
GETS_PER_PUT = 10  # Gets are faster, so the start of the clients would dominate a run of the same size.
TIMEOUT_MS = 60000
LEAST_THROUGHPUT = 0.7
MOST_TRAFFIC = 1.3
CACHE_MIB = 64
MOST_RESIDENT_MIB = CACHE_MIB + 1024
RESERVED_S = 4  # A node that has just started rejects puts, whose confirmation sends them again.

# The options of kvbench, the counter of the bytes, and how often it must count each value.
KINDS = {
    "put": ("--workload put --unique", "tcp_bytes_in", 3),
    "strict put": ("--workload put --unique --strict", "tcp_bytes_in", 3),
    "conditional write": ("--workload cas --unique", "tcp_bytes_in", 3),
    "get": ("--workload c --through-nodes", "tcp_bytes_out", 2),
}
ROWS = {f"{kind}, {mib} MiB": (kind, mib) for mib in (1, 8) for kind in KINDS}


@dataclass
class Burst(Load):
    kind: str
    clients: int
    ops: int
    gateway = False

    def run(self, bench: Bench, store: Store) -> Sample:
        assert isinstance(store, Cluster)
        cluster = store
        options, counter, copies = KINDS[self.kind]
        if self.kind != "get":
            bench = bench.but(key_prefix=f"{time.monotonic_ns()}-")
        before = store.counter(counter)
        load = Kvbench(f"{options} --clients {self.clients} --ops {self.ops} --timeout {TIMEOUT_MS}")
        sample = load.run(bench, store)
        wait_for("the delivery of the hints", lambda: cluster.counter("hints_waiting|bytes_in_flight") == 0, 120)
        needed = self.ops * bench.value_size * copies
        return {**sample, "traffic_over_needed": (store.counter(counter) - before) / needed}


def measure_row(bench: Bench, name: str) -> list[str]:
    """Returns the bounds that the row has missed."""
    kind, mib = ROWS[name]
    bench = bench.but(value_size=mib << 20, records=bench.clients)
    ops = max(bench.clients, bench.total_mib // mib) * (GETS_PER_PUT if kind == "get" else 1)
    with gureum(bench, kvd_args=f"--memory {CACHE_MIB}") as cluster:
        time.sleep(RESERVED_S)
        if kind == "get":
            Kvbench(f"--workload put --load --ops 1 --clients {FEW} --timeout {TIMEOUT_MS}").run(bench, cluster)
        turns = [Turn(cluster, Burst(kind, clients, ops)) for clients in (FEW, bench.clients)]
        few, many = alternate(bench, {name: turns})[name]
        peak_mib = max(proc_field(cluster.pids(), "VmHWM")) >> 10
    bench.report.row(f"{name}, {FEW} clients", few)
    bench.report.row(f"{name}, {bench.clients} clients", many)
    bench.report.ratio(f"{name}, {bench.clients} clients over {FEW}", many, few)
    bench.report.fact(f"{name}, a node's peak memory", "MiB", peak_mib)
    require_success(name, few + many)
    bounds = {
        "throughput": median(ratios(column(many, "ops_per_s"), column(few, "ops_per_s"))) >= LEAST_THROUGHPUT,
        "traffic": median(column(many, "traffic_over_needed")) <= MOST_TRAFFIC,
        "memory": peak_mib <= MOST_RESIDENT_MIB,
    }
    return [f"{name}: {bound}" for bound, holds in bounds.items() if not holds]


def large_values(bench: Bench) -> None:
    """Compares many clients of large values with four, in alternating rounds on a fresh cluster for each row.

    Each client has one request in flight, and a timeout of a minute. The traffic is what the nodes receive for a
    write, or send for a get. The suite fails if a request fails, if the median throughput falls below 0.7 of that of
    four clients, if the median traffic exceeds 1.3 times the necessary bytes, or if a node exceeds the memory bound of
    docs/limits.md. A new client does not know the ring, so its first request often takes one more transfer."""
    if missed := [miss for name in filter(bench.selects, ROWS) for miss in measure_row(bench, name)]:
        raise RuntimeError(f"these figures are out of bounds: {'; '.join(missed)}")
