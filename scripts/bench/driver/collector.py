"""The suite that measures the collector of pages among few and among many live collections."""

import os
import signal
import time

from cluster import Cluster, gureum
from settings import Bench
from sizes import pipe
from system import cpu_us, progress, wait_for

ELEMENTS = " ".join(f"{i:01000}" for i in range(20))
LISTS_PER_PIPE = 1000


def fill(cluster: Cluster, keys: list[str]) -> None:
    """A new list of this size stays inline, so each list gets two pushes."""
    for first in range(0, len(keys), LISTS_PER_PIPE):
        for elements in ("a", ELEMENTS):
            pipe(cluster.ports[0], *(f"RPUSH {key} {elements}" for key in keys[first:first + LISTS_PER_PIPE]))


def live_rows(cluster: Cluster) -> int:
    return cluster.counter("rows") - cluster.counter("dead_rows")


def cpu_percent(pids: list[int], seconds: float) -> float:
    before = cpu_us(pids)
    time.sleep(seconds)
    return (cpu_us(pids) - before) / seconds / 1e4


def nodes_alone_percent(cluster: Cluster, gateways: list[int], seconds: float) -> float:
    try:
        for pid in gateways:
            os.kill(pid, signal.SIGSTOP)
        return cpu_percent(cluster.pids(), seconds)
    finally:
        for pid in gateways:
            os.kill(pid, signal.SIGCONT)


def measure(bench: Bench, cluster: Cluster, lists: int) -> None:
    gateways = [cluster.pid(node, "gate.pid") for node in cluster.nodes()]
    doomed = [f"doomed{i}" for i in range(bench.deleted)]
    cluster.wait_until_idle()
    unrelated = cpu_percent(gateways, bench.seconds / 3)
    progress(f"loading {lists} lists")
    fill(cluster, [f"live{i}" for i in range(lists)])
    cluster.kvcli("collections", "collect")
    cluster.wait_until_idle()
    rows = live_rows(cluster)
    fill(cluster, doomed)
    if cluster.counter("page_rows") < lists:
        raise RuntimeError("the lists were not paged")
    cluster.wait_until_idle()
    total = cpu_percent(cluster.pids() + gateways, bench.seconds)
    unrelated += nodes_alone_percent(cluster, gateways, bench.seconds / 3)
    bench.report.fact(f"{lists} lists: the idle cluster", "% of a core", total)
    bench.report.fact(f"{lists} lists: its collectors", "% of a core", total - unrelated)

    began = time.monotonic()
    for key in doomed:  # No gateway sees these deletes.
        cluster.kvcli("del", key)
    wait_for("the pages to go", lambda: live_rows(cluster) <= rows, 3600, 1)
    bench.report.fact(f"{lists} lists: pages of {len(doomed)} freed after", "s", time.monotonic() - began)


def collector(bench: Bench) -> None:
    """How soon the pages of deleted lists go, and what idle collectors cost, with --records lists and with a tenth."""
    for lists in (bench.records // 10, bench.records):
        with gureum(bench) as cluster:
            measure(bench, cluster, lists)
