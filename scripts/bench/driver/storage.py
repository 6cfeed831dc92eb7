"""Small jobs on a store that is larger than its cache, beside Kvrocks."""

import os
import time
from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack, closing
from pathlib import Path

from cluster import HOUR_S, Cluster, Store, gureum
from loads import Kvbench, fill
from peers import BENCHMARK, KVROCKS, Kvrocks
from report import Sample, column, ratios, spread
from rounds import Turn, alternate, require_success
from settings import Bench
from system import background, cpu_us, proc_field, progress, run, wait_for
from wire import Redis

LISTED_KEYS = 10
EXPIRIES_PER_S = 100
INDEX_BUILDING, INDEX_READY = 1, 2
BATCH_KEYS, BATCH_BYTES = 1000, 4 << 20
Cost = tuple[float, float]  # The MB that were read, and the seconds of CPU time.


def settle(store: Store) -> None:
    """Waits until compactions and the loading of caches leave the servers under 10 % of a processor."""
    def is_idle() -> bool:
        before = cpu_us(store.pids(gateways=True))
        time.sleep(2)
        is_building = isinstance(store, Cluster) and store.counter("index_state") == INDEX_BUILDING
        return cpu_us(store.pids(gateways=True)) - before < 200_000 and not is_building
    wait_for("idle servers", is_idle, 24 * HOUR_S)


def consumed(store: Store) -> Cost:
    return sum(proc_field(store.pids(), "rchar", "io")) / 1e6, cpu_us(store.pids(gateways=True)) / 1e6


def load(bench: Bench, store: Store) -> None:
    """Writes plain puts. A batch is a pipeline of SET, because an MSET would be a transaction."""
    batch = max(1, min(BATCH_KEYS, BATCH_BYTES // bench.value_size))
    with closing(Redis(store.ports[0])) as client:
        for first in range(0, bench.records, batch):
            keys = range(first, min(first + batch, bench.records))
            client.require(("SET", f"key:{key:012}", os.urandom(bench.value_size)) for key in keys)
        client.require(("SET", f"service/{key}", os.urandom(bench.value_size)) for key in range(LISTED_KEYS))


def restart(bench: Bench, store: Store) -> None:
    assert isinstance(store, (Cluster, Kvrocks))
    store.restart()


def list_keys(bench: Bench, store: Store) -> None:
    found, cursor = set(), None
    with closing(Redis(store.ports[0])) as client:
        while cursor != b"0":
            cursor, keys = client.call("SCAN", cursor or 0, "MATCH", "service/*", "COUNT", 1000)
            found.update(keys)
    if len(found) != LISTED_KEYS:
        raise RuntimeError(f"the scan found {len(found)} keys instead of {LISTED_KEYS}")


def watch_keys(bench: Bench, store: Store) -> None:
    assert isinstance(store, Cluster)
    events = bench.work / "watch/events"
    with background(events, bench.bin / "kvcli", "--json", "follow", "service/", env={**os.environ, **store.env}):
        wait_for("the watched keys", lambda: events.read_bytes().count(b'"service/') >= LISTED_KEYS, HOUR_S)


def expire_keys(store: Store, keys: int, per_s: int) -> None:
    purged = store.counter("purge_rows_purged") if isinstance(store, Cluster) else 0
    began = time.monotonic()
    with closing(Redis(store.ports[0])) as client:
        for first in range(0, keys, per_s):
            time.sleep(max(0, began + first / per_s - time.monotonic()))
            client.require(("SET", f"session/{key}", "x", "EX", 1) for key in range(first, min(first + per_s, keys)))
    if isinstance(store, Cluster):
        counter = store.counter
        wait_for("the collection of the expired keys", lambda: counter("purge_rows_purged") >= purged + keys,
                 24 * HOUR_S, pause_s=2)


def expire(bench: Bench, store: Store) -> None:
    expire_keys(store, bench.expiring, bench.expiring)


def expire_steadily(bench: Bench, store: Store) -> None:
    expire_keys(store, bench.expiring, EXPIRIES_PER_S)


def get(bench: Bench, store: Store) -> None:
    run(BENCHMARK, "-p", store.ports[0], "-t", "get", "-r", bench.records, "-n", bench.requests, "-q")


JOBS: dict[str, Callable[[Bench, Store], None]] = {
    "load": load, "restart": restart, "list ten keys by prefix": list_keys, "watch ten keys": watch_keys,
    "keys expire": expire, "100 keys expire per second": expire_steadily, "gets": get}


def measure(bench: Bench, store: Store, job: Callable[[Bench, Store], None]) -> Cost:
    read_mb, cpu_s = (0.0, 0.0) if job is restart else consumed(store)  # New processes count from zero.
    job(bench, store)
    settle(store)
    return consumed(store)[0] - read_mb, consumed(store)[1] - cpu_s


def tables_mb(directory: Path) -> float:
    return sum(table.stat().st_size for table in directory.rglob("*.sst")) / 1e6


def one_node(bench: Bench, name: str = "ours") -> AbstractContextManager[Cluster]:
    # The daily scrub would add its share of the store to every job that lasts for minutes.
    options = f"--memory {bench.memory} --scrub-interval {365 * 24 * HOUR_S}"
    return gureum(bench, "--nodes 1 --replicas 1", name, options)


def storage(bench: Bench) -> None:
    """Measures what small jobs cost on a store that is larger than its cache, beside Kvrocks.

    One node with its gateway, and Kvrocks, take turns at each job. Both sync their writes. A job lasts until its server
    is idle again, and its bytes are all that the node has read, also from the page cache and from sockets. Kvrocks
    leaves expired keys to a later compaction. Without Kvrocks (scripts/deps.sh --kvrocks), only Gureum is measured."""
    if not KVROCKS and not bench.alone:
        progress("Kvrocks is not installed, so only Gureum is measured; run scripts/deps.sh --kvrocks")
    with ExitStack() as stack:
        ours = stack.enter_context(one_node(bench))
        theirs = Kvrocks(bench, ours.base + 351, stack) if KVROCKS and not bench.alone else None
        peak_kib = 0
        for name, job in JOBS.items():
            if job is not load and not bench.selects(name):
                continue
            read_mb, cpu_s = measure(bench, ours, job)
            peak_kib = max(peak_kib, proc_field(ours.pids(), "VmHWM")[0])
            bench.report.fact(f"ours: {name}", "MB read, s of CPU", read_mb, cpu_s)
            if theirs and job not in (watch_keys, expire_steadily):
                their_mb, their_s = measure(bench, theirs, job)
                bench.report.fact(f"Kvrocks: {name}", "MB read, s of CPU", their_mb, their_s)
                bench.report.fact(f"ratio of {name}", "x CPU", cpu_s / max(their_s, 0.001))
        bench.report.fact("ours: tables", "MB", tables_mb(ours.dir))
        bench.report.fact("ours: the index's part of them", "MB", ours.counter("index_bytes") / 1e6)
        bench.report.fact("ours: key space in memory", "%", ours.counter("memory_rows_whole"))
        bench.report.fact("ours: peak memory of the node", "MiB", peak_kib / 1024)
        if theirs:
            bench.report.fact("Kvrocks: tables", "MB", tables_mb(theirs.dir))


LOADING = ("load", "gets", "restart after a kill")


def load_once(bench: Bench, name: str) -> Sample:
    """The keys of the result are the names of the figures."""
    with one_node(bench, name) as store:
        read_mb, cpu_s = measure(bench, store, load)
        sample = {"load, s of CPU": cpu_s, "load, MB read": read_mb,
                  "load, MB written": proc_field(store.pids(), "wchar", "io")[0] / 1e6,
                  "load, peak MiB of the node": proc_field(store.pids(), "VmHWM")[0] / 1024}
        if bench.selects("gets"):
            sample["gets, MB read"], sample["gets, s of CPU"] = measure(bench, store, get)
        if bench.selects("restart after a kill"):
            store.control("kill", 1)
            began = time.monotonic()
            store.control("start", 1)
            sample["restart after a kill, s until it serves"] = time.monotonic() - began
    progress(f"{name}: " + "; ".join(f"{figure}: {value:.1f}" for figure, value in sample.items()))
    return sample


def loading(bench: Bench) -> None:
    """Repeats the load of the suite storage on new nodes, in rounds that alternate with another build.

    The load lasts until the servers are idle. The gets and the restart that follow it show whether it has left work
    behind. Compactions come in large steps, so the ratios depend on where a load ends; try several --records."""
    builds = {"ours": bench} | ({"baseline": bench.but(bin=bench.baseline)} if bench.baseline else {})
    samples: dict[str, list[Sample]] = {name: [] for name in builds}
    for number in range(bench.rounds):
        progress(f"round {number + 1} of {bench.rounds}")
        for name in sorted(builds, reverse=number % 2 == 1):
            samples[name].append(load_once(builds[name], name))
    for figure in samples["ours"][0]:
        columns = {name: column(samples[name], figure) for name in builds}
        for name, values in columns.items():
            bench.report.fact(f"{name}: {figure}", "median, least, most", *spread(values))
        if quotients := ratios(columns["ours"], columns.get("baseline", [])):
            bench.report.fact(f"ratio of {figure}", "x, median, least, most", *spread(quotients))


class NewKeys(Kvbench):
    def run(self, bench: Bench, store: Store) -> Sample:
        return super().run(bench.but(records=10**9), store)


def index(bench: Bench) -> None:
    """Compares the puts of one node whose keys exceed its cache, with the index and with --index off."""
    options = f"--workload put --clients {bench.clients} --pipeline {bench.pipeline} --timeout 20000"
    with ExitStack() as stack:
        stores = [stack.enter_context(gureum(bench, "--nodes 1 --replicas 1", mode,
                                             f"--memory {bench.memory} --index {mode}")) for mode in ("on", "off")]
        for store in stores:
            fill(bench, store, "--in-order --pipeline 400")
            settle(store)
        wait_for("the index", lambda: stores[0].counter("index_state") == INDEX_READY)
        loads = {"overwrites": Kvbench(options), "new keys": NewKeys(options)}
        results = alternate(bench, {name: [Turn(store, load) for store in stores] for name, load in loads.items()})
    for name, (indexed, plain) in results.items():
        require_success(name, indexed + plain)
        bench.report.row(f"{name}, no index", plain)
        bench.report.row(f"{name}, index", indexed)
        bench.report.ratio(f"{name}: with index over without", indexed, plain)
