"""The suites that measure Gureum's throughput in several configurations."""

import math
import os
import shutil
import time
from contextlib import suppress
from statistics import median

import rows
from cluster import Cluster, Store, gureum
from gossip import idle_traffic
from loads import Kvbench, Load, fill
from rebalancing import memory, million
from report import Sample, column, ratios, spread
from rounds import Turn, alternate, measure, require_success
from settings import Bench
from system import progress, run, wait_for

ENTROPY = {"off": "--repair-interval 0", "default": "", "always": "--repair-interval 10"}
ENTROPY_FACTS = {"partitions compared, that differed": ("partitions_compared", "partitions_differed"),
                 "rows repaired, left alone as too young": ("rows_received", "rows_young")}
COLD_IN_FLIGHT = 50


def basic(bench: Bench) -> None:
    """Measures puts, gets and YCSB workload A on five nodes. 50x16 means 50 clients with 16 requests in flight each."""
    with gureum(bench) as cluster:
        memory(bench, cluster, "idle")
        time.sleep(2)
        idle_traffic(bench, cluster, 2 * bench.seconds)
        fill(bench, cluster)
        results = alternate(bench, {name: [Turn(cluster, load)]
                                    for name, load in rows.BASIC.items() if bench.selects(name)})
        for name, (samples,) in results.items():
            bench.report.row(name, samples)
        if bench.million:
            million(bench.but(records=1000000), cluster)


def tls(bench: Bench) -> None:
    """Compares a cluster with TLS ("keys") and one without ("open")."""
    with gureum(bench) as plain, gureum(bench, "--secure", "secure") as secure:
        fill(bench, plain)
        fill(bench, secure)
        results = alternate(bench, {name: (Turn(secure, load), Turn(plain, load))
                                    for name, load in rows.TLS.items() if bench.selects(name)})
    for name, (with_tls, without) in results.items():
        bench.report.row(f"{name}, open", without)
        bench.report.row(f"{name}, keys", with_tls)
        bench.report.ratio(f"{name}: with keys over without", with_tls, without)


def mergeable(bench: Bench) -> None:
    """Compares causal puts and additions to CRDT counters with plain puts, on keys that exist."""
    common = f"--clients {bench.clients} --pipeline {bench.pipeline} --timeout 20000 --in-order --workload"
    workloads = {"put": "put", "causal": "causal --load", "counter": "counter"}  # The load provides the contexts.
    with gureum(bench, f"--nodes {bench.nodes}") as cluster:
        fill(bench, cluster, f"{common} put")
        fill(bench, cluster, f"{common} counter")
        results = alternate(bench, {name: [Turn(cluster, Kvbench(f"{common} {workload}"))]
                                    for name, workload in workloads.items()})
    for name, (samples,) in results.items():
        require_success(name, samples)
        bench.report.row(name, samples)
    for name in ("causal", "counter"):
        bench.report.ratio(f"{name} over put", results[name][0], results["put"][0])


def entropy_round(bench: Bench, name: str) -> Sample:
    with gureum(bench, kvd_args=ENTROPY[name]) as cluster:
        fill(bench, cluster)
        time.sleep(8)  # Nodes compare all that they share five seconds after they meet.
        wait_for("the first anti-entropy", lambda: name == "off" or
                 cluster.counter("entropy_partitions_compared") >= cluster.counter("ring_partitions_owned"))
        before = {field: cluster.counter(f"entropy_{field}") for pair in ENTROPY_FACTS.values() for field in pair}
        sample = measure(bench, Turn(cluster, rows.PUT))
        return {**sample, **{field: cluster.counter(f"entropy_{field}") - before[field] for field in before}}


def entropy(bench: Bench) -> None:
    """Measures puts with anti-entropy off, at its default rate and always running, each on a new cluster."""
    names = list(filter(bench.selects, ENTROPY))
    results: dict[str, list[Sample]] = {name: [] for name in names}
    for _ in range(bench.rounds):
        names.append(names.pop(0))
        for name in names:
            results[name].append(entropy_round(bench, name))
    for name, samples in results.items():
        for fact, fields in ENTROPY_FACTS.items():
            bench.report.fact(f"{name}: {fact}", "in all rounds", *(sum(s.pop(f) for s in samples) for f in fields))
        bench.report.row(f"put 50, {name}", samples)
        if name != "off":
            bench.report.ratio(f"{name} over off (aim: 0.95)", samples, results.get("off", []))


class ColdGets(Kvbench):
    def prepare(self, bench: Bench, store: Store) -> None:
        """Evicts the table files from the kernel's cache. Compactions may delete some of them meanwhile."""
        os.sync()
        for table in bench.work.rglob("*.sst"):
            with suppress(FileNotFoundError), table.open() as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


class DiskReads(Load):
    def run(self, bench: Bench, store: Store) -> Sample:
        fields = run("fio", "--name=reads", "--readonly", f"--filename={bench.work}/random", "--rw=randread", "--bs=4k",
                     "--direct=1", "--ioengine=libaio", f"--iodepth={COLD_IN_FLIGHT}", "--time_based", "--minimal",
                     f"--runtime={math.ceil(bench.seconds)}").split(";")
        return {"ops": 1, "ops_per_s": float(fields[7]), "failures": int(fields[4])}


def load_beyond_memory(bench: Bench, cluster: Cluster) -> None:
    def cached_mib() -> int:
        return cluster.counter("memory_rows_bytes") // len(cluster.nodes()) >> 20

    fill(bench.but(records=max(1, bench.records // 10)), cluster, "--in-order --pipeline 400")
    cluster.kvd_args = f"--memory {max(1, cached_mib() - 8)}"  # A node adds 8 MiB to this limit.
    fill(bench, cluster, "--in-order --pipeline 400")
    cluster.restart()
    cluster.wait_until_healthy()
    cached = -1
    while cached != (cached := cluster.counter("memory_rows_whole")):
        time.sleep(2)
    bench.report.fact("a node has on its disk, and rows in memory", "MiB", cluster.disk_mib(1), cached_mib())


def cold(bench: Bench) -> None:
    """Measures gets while a tenth of the data fits in memory, beside fio on the same disk. Needs several GiB."""
    with gureum(bench) as cluster:
        load_beyond_memory(bench, cluster)
        turns = [Turn(cluster, ColdGets(rows.one_client(f"get -r {quorum}", COLD_IN_FLIGHT).options),
                      ("store_reads_per_op", "store_cold_reads")) for quorum in (1, 2)]
        if shutil.which("fio"):
            run("sh", "-c", 'cat "$0"/n1/data/*.sst >"$1"', cluster.dir, bench.work / "random")
            turns.append(Turn(cluster, DiskReads()))
        else:
            progress("fio is not installed, so the disk alone is not measured")
        results = alternate(bench, {"cold": turns})["cold"]
    if disk := column(sum(results[2:], []), "ops_per_s"):
        bench.report.fact("the disk's random reads", "a second, median, least, most", *spread(disk))
    for name, samples in zip(("R=1", "R=2"), results):
        reads = [sample.pop("store_reads_per_op") for sample in samples]
        bench.report.row(f"get {name}", samples)
        bench.report.fact(f"{name}: reads of the store a get", "median, least, most", *spread(reads))
        if median(reads) < 0.5:
            progress(f"{name}: most gets came from memory, so the disk was not measured; increase --records")
        elif disk:
            bench.report.fact(f"{name}: gets over the disk's reads", "median, least, most",
                              *spread(ratios(column(samples, "ops_per_s"), disk)))
