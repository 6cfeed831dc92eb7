"""The suites with two data centres, eu and us."""

import time
from pathlib import Path

from cluster import Cluster, gureum
from loads import Kvbench, fill
from report import Sample
from rounds import Turn, measure, require_success
from settings import Bench
from system import run, wait_for

EU, US = (1, 2, 3), (4, 5, 6)


def converge(cluster: Cluster) -> int:
    """Returns the bytes that have crossed the link."""
    wait_for("the sites to converge", lambda: cluster.counter("datacenter_us_(?:lag_ms|relay_queued)", *EU) == 0)
    cluster.wait_until_healthy(120)
    return cluster.counter("datacenter_us_bytes_(?:in|out)", *EU)


def lower_priority(pid: int) -> None:
    run("chrt", "--all-tasks", "--idle", "--pid", 0, pid)
    if (group := Path(f"/proc/{pid}/autogroup")).exists():
        time.sleep(0.1)  # The kernel allows ten changes per second.
        group.write_text("19")


def datacenters(bench: Bench) -> None:
    """Compares the latency of local quorums with that of a single site, with the link up and down.

    Each site has three nodes. Half of the operations are gets, and --rate 0 runs one client without pauses."""
    bench = bench.but(needs_all_keys=True)
    common = "--clients 8 --pipeline 1 --timeout 20000" + " --through-nodes" * bench.through_nodes
    local = f"{common} --datacenter eu --local-quorum"
    pace = f"--rate {bench.rate}" if bench.rate else "--clients 1"
    results: dict[str, list[Sample]] = {}

    def take(name: str, cluster: Cluster, options: str) -> None:
        load = Kvbench(f"{options} --workload a --warm-up 0.2 {pace}", latencies=True)
        results.setdefault(name, []).append(measure(bench, Turn(cluster, load)))
        require_success(name, results[name])

    sites = f"--datacenters eu:3,us:3 --latency {bench.latency}"
    with gureum(bench, "--nodes 3", "one") as one, gureum(bench, sites, "two") as two:
        for node in US if bench.idle_remote else ():
            lower_priority(two.pid(node))
        fill(bench, one, common)
        before = converge(two)
        fill(bench, two, local)
        per_value = (converge(two) - before) / bench.records
        for _ in range(bench.rounds):
            take("single site", one, common)
            take("link up", two, local)
            two.control("partition", "eu/us")
            take("link down", two, local)
            two.control("heal")
            converge(two)
    for name, samples in results.items():
        bench.report.row(name, samples)
    for name in ("link up", "link down"):
        for field in ("read_p50_us", "read_p99_us", "update_p50_us", "update_p99_us"):
            bench.report.ratio(f"{name} over single site", results[name], results["single site"], field)
    bench.report.fact("across the link", "bytes per value, times its size", per_value, per_value / bench.value_size)


def fill_datacenter(bench: Bench) -> None:
    """Counts the bytes that cross the link while a new data centre gets three replicas.

    The count is an upper bound, since it includes the traffic among the nodes of the first data centre."""
    with gureum(bench, f"--datacenters eu:3 --latency {bench.latency}") as cluster:
        fill(bench, cluster, "-w 3 --pipeline 50")
        data = len(cluster.kvcli("scan", "--timeout", 20000).replace("\n", "")) + bench.records * bench.value_size
        cluster.control("add", "--datacenter", "us", "--nodes", 3)
        cluster.wait_until_healthy(300)
        before, begin = cluster.counter("tcp_bytes_(?:in|out)", *EU), time.monotonic()
        cluster.kvcli("datacenter", "add", "us=3", "--json")
        bench.report.fact("filled in", "s", time.monotonic() - begin)
        cluster.wait_until_healthy(300)
        link = cluster.counter("tcp_bytes_(?:in|out)", *EU) - before
    bench.report.fact("data, link at most", "MB", data / 1e6, link / 1e6)
    bench.report.fact("ratio", "", link / data)
