"""The suites that measure joins, re-replication and restarts."""

import shutil
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from statistics import mean

import rows
from cluster import HOUR_S, Cluster, addresses, gureum
from loads import Kvbench, RedisBenchmark, fill, parse_kvbench
from peers import CLI
from report import Sample
from settings import Bench
from system import background, proc_field, run, wait_for

RATE = 1000
STEADY = Kvbench(f"--workload a --distribution zipfian --clients 16 --rate {RATE}", latencies=True)


def memory(bench: Bench, cluster: Cluster, when: str) -> None:
    kib = proc_field(cluster.pids(), "VmRSS")
    bench.report.fact(f"resident memory of a node, {when}", "KiB, mean and largest", mean(kib), max(kib))


def undisturbed(bench: Bench, cluster: Cluster) -> Sample:
    longer = bench.but(seconds=2 * bench.seconds)
    STEADY.run(longer, cluster)  # The disks finish writing the loaded keys meanwhile.
    return STEADY.run(longer, cluster)


def under_load(bench: Bench, cluster: Cluster, before: Sample, name: str, change: Callable[[], object]) -> float:
    """Reports the effect of a change on latency, and returns its duration."""
    log, begin = bench.work / "load.json", time.monotonic()
    with background(log, *STEADY.command(bench.but(seconds=HOUR_S), cluster)):
        change()
        took_s = time.monotonic() - begin
    during = parse_kvbench(log.read_text(), latencies=True)
    bench.report.fact(name, "s", took_s)
    for kind in ("update", "read"):
        bench.report.fact(f"p99 of each {kind}, {RATE} operations a second", "us, before and meanwhile",
                          *(sample.get(f"{kind}_p99_us", 0) for sample in (before, during)))
    bench.report.fact("operations that failed meanwhile", "", during["failures"])
    return took_s


def restart_ms(cluster: Cluster, nodes: list[int]) -> float:
    """Measures until the nodes serve their own rows, which is earlier than cluster.sh returns."""
    cluster.control("kill", *nodes)
    with ThreadPoolExecutor() as pool:
        begin, started = time.monotonic(), pool.submit(cluster.control, "start", *nodes)
        for node in (addresses([cluster.base + node]) for node in nodes):
            probe = (cluster.bin / "kvcli", "-n", node, "--via", node, "--timeout", "500", "get", "--local", "user1")
            wait_for(node, lambda: subprocess.run(probe, capture_output=True).returncode in (0, 1), pause_s=0.01)
        took_s = time.monotonic() - begin
        started.result()
    return 1000 * took_s


def million(bench: Bench, cluster: Cluster) -> None:
    keys = f"{bench.records:,} keys"
    fill(bench, cluster)
    memory(bench, cluster, keys)
    before, given = undisturbed(bench, cluster), cluster.counter("transfer_bytes_given")
    took_s = under_load(bench, cluster, before, f"a sixth node joins {keys}", lambda: cluster.control("add"))
    megabytes = (cluster.counter("transfer_bytes_given") - given) / 1e6
    bench.report.fact("it takes over", "MB, MB/s", int(megabytes), megabytes / took_s)
    for name, nodes in (("one node", [1]), ("all nodes", [1, 2, 3, 4, 5])):
        bench.report.fact(f"start after SIGKILL, {keys}, {name}", "ms", restart_ms(cluster, nodes))


def copies(bench: Bench) -> None:
    """Measures re-replication after a node is killed, under 1,000 operations per second."""
    with gureum(bench) as cluster:
        if bench.heavy:
            cluster.kvcli("node", "weight", "n2", 16)
        fill(bench, cluster, "--clients 16 --pipeline 16" + " --in-order" * bench.heavy)
        cluster.wait_until_healthy()
        bench.report.fact("n2 has on its disk", "MiB", cluster.disk_mib(2))
        before = undisturbed(bench, cluster)
        cluster.control("kill", 2)
        cluster.control("wait", "dead", 2)
        if bench.heavy:
            shutil.rmtree(cluster.dir / "n2/data")
        under_load(bench, cluster, before, "n2 is dead, until every key has 3 replicas again",
                   cluster.wait_until_healthy)


def join_reads(bench: Bench) -> None:
    """Measures GET and an MGET of ten keys before and after a sixth node joins.

    The commands read a tenth of the keys. The last measurement begins when fewer than one in a hundred of the strictly
    read keys still cause a rewrite."""
    keys, tenth = bench.records, bench.but(records=max(1, bench.records // 10))
    get = RedisBenchmark("-t get", requests=keys // 5 + 1)
    mget = RedisBenchmark(rows.MGET.arguments, requests=keys // 100 + 1)

    def report(moment: str) -> None:
        bench.report.fact(moment, "GET/s, MGET/s", *(load.run(tenth, cluster)["ops_per_s"] for load in (get, mget)))

    with gureum(bench) as cluster:
        run(CLI, "-p", cluster.ports[0], "--pipe", stdin="".join(f"SET key:{i:012} value\r\n" for i in range(keys)))
        cluster.restart()
        RedisBenchmark("-t get", 16, keys).run(tenth, cluster)  # The nodes load their caches meanwhile.
        report("before the join")
        cluster.control("add")
        joined_at = time.monotonic()
        report("right after the join")
        rewrites = -keys
        while rewrites + keys // 1000 < (rewrites := cluster.counter("replica_rewrites")):
            mget.run(tenth, cluster)
        report(f"{time.monotonic() - joined_at:.0f} s after the join")
        bench.report.fact("background rewrites", "", cluster.counter("replica_rewrites"))
