"""Starts and loads the stores that the rows of rows.py name, each when it is first needed."""

import copy
from collections.abc import Iterable
from contextlib import ExitStack
from functools import cached_property
from statistics import mean

from cluster import Cluster, Store, gureum
from loads import Etcd, Load, RedisBenchmark, fill
from peers import Kvrocks, Peers, wait_for_reply
from report import Sample
from settings import Bench
from system import background, proc_field, progress, with_children

SMALL_CACHE_MIB = 16
ADDED_CACHE_MIB = 8  # kvd adds this to its --memory.


def padded(bench: Bench, records: int) -> Bench:
    """redis-benchmark pads a key's number to 12 digits. This prefix gives kvbench's longest numbers the same names."""
    return bench.but(records=records, key_prefix="key:" + "0" * (12 - len(str(records - 1))))


def load_keys(bench: Bench, store: Store, loads: Iterable[Load]) -> Sample:
    """Returns the servers' memory after the keys are written, and before they are overwritten."""
    fill(bench, store)
    kib = proc_field(store.pids(), "VmRSS")
    if any(isinstance(load, RedisBenchmark) for load in loads):
        for digits in range(1, len(str(bench.records - 1))):
            fill(padded(bench, 10**digits), store)
    if bench.puts and isinstance(store, (Cluster, Kvrocks)):
        fill(bench, store, overwrites=bench.puts)
    return {"mean_mib": mean(kib) / 1024, "total_mib": sum(kib) / 1024}


class Gateway(Store):
    """A further gateway of a cluster."""

    def __init__(self, bench: Bench, cluster: Cluster, port: int, stack: ExitStack, *command: object) -> None:
        process = stack.enter_context(background(bench.work / f"{port}.log", *command, "--redis", port,
                                                 "--nodes", cluster.env["KV_NODES"]))
        super().__init__([port], [process.pid])
        wait_for_reply([port], "SET ready 1", "OK")

    def pids(self, gateways: bool = False) -> list[int]:
        return with_children(self.servers)


class Stores:
    """The servers stop when `stack` closes."""

    def __init__(self, bench: Bench, loads: list[Load], stack: ExitStack) -> None:
        self.bench, self.loads, self.stack = bench, loads, stack
        self.memory: dict[Store, Sample] = {}
        self.five = stack.enter_context(gureum(bench))  # The other stores use its range of ports.
        self.peers = Peers(bench, self.five.base, stack)

    def __getitem__(self, name: str) -> Store:
        store: Store = getattr(self, name)
        return store

    def loaded(self, name: str, store: Store) -> Store:
        progress(f"{name}: loading {self.bench.records} keys")
        self.memory[store] = load_keys(self.bench, store, self.loads)
        if self.bench.restart and isinstance(store, (Cluster, Kvrocks)):
            store.restart()
        return store

    @cached_property
    def ours(self) -> Store:
        return self.loaded("ours", self.five)

    @cached_property
    def with_tls(self) -> Store:
        return self.loaded("with TLS", self.stack.enter_context(gureum(self.bench, "--secure", "secure")))

    @cached_property
    def baseline(self) -> Store:
        cluster = gureum(self.bench.but(bin=self.bench.baseline), name="baseline")
        return self.loaded("baseline", self.stack.enter_context(cluster))

    @cached_property
    def without_atomicity(self) -> Store:
        assert isinstance(self.ours, Cluster)
        return Gateway(self.bench, self.ours, self.ours.base + 357, self.stack, self.bench.bin / "kvgate",
                       "--atomicity", "off")

    @cached_property
    def one_node(self) -> Store:
        cluster = gureum(self.bench, "--nodes 1", "one", f"--memory {SMALL_CACHE_MIB - ADDED_CACHE_MIB}")
        return self.loaded("one node", self.stack.enter_context(cluster))

    @cached_property
    def kvrocks(self) -> Store:
        return self.loaded("kvrocks", Kvrocks(self.bench.but(memory=SMALL_CACHE_MIB), self.five.base + 358, self.stack))

    @cached_property
    def redis(self) -> Store:
        return self.loaded("redis", self.peers.redis())

    @cached_property
    def one_redis(self) -> Store:
        """An empty server without replicas or persistence."""
        port = self.five.base + 359
        return Store([port], [self.peers.server(port)])

    @cached_property
    def cluster(self) -> Store:
        return self.loaded("cluster", self.peers.cluster())

    @cached_property
    def etcd(self) -> Store:
        self.peers.build_etcd_load()
        store = self.peers.etcd()
        progress(f"etcd: loading {self.bench.records} keys")
        Etcd(1, 1, "fill").run(self.bench, store)
        return store

    # A control measures the same servers twice. The copy keeps its two turns from being taken for one.
    @cached_property
    def ours_again(self) -> Store:
        return copy.copy(self.ours)

    @cached_property
    def redis_again(self) -> Store:
        return copy.copy(self.redis)
