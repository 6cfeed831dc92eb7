"""The loads that other programs generate: kvbench, redis-benchmark, etcd-load.go and job-queues.mjs."""

import csv
import itertools
import json
import re
import shlex
import shutil
from abc import ABC, abstractmethod
from contextlib import closing
from dataclasses import dataclass

from cluster import HOUR_S, Cluster, Store, addresses
from peers import BENCHMARK, call, http_get
from report import Sample
from settings import Bench
from system import HERE, progress, run
from wire import Redis

SEEDS = itertools.count(2)  # With one seed, each run would read just the keys that its predecessor has cached.


class Load(ABC):
    gateway = True  # Whether the load reaches Gureum through the Redis protocol.

    def missing(self, bench: Bench) -> str:
        """Returns why the load cannot run, or an empty string."""
        return ""

    def prepare(self, bench: Bench, store: Store) -> None:
        """Runs before each round, and is not measured."""

    @abstractmethod
    def run(self, bench: Bench, store: Store) -> Sample:
        """Returns at least ops, ops_per_s and failures."""


def parse_kvbench(output: str, latencies: bool = False) -> Sample:
    """`ops` includes the writes of --load, because the servers' CPU time does too."""
    phases = [json.loads(line) for line in output.splitlines() if line.startswith("{")]
    last = phases[-1]
    sample = {"ops": sum(phase["ops"] for phase in phases),
              "failures": sum(sum(phase["failures"].values()) for phase in phases),
              **{field: last[field] for field in ("ops_per_s", "client_cpu_us_per_op") if field in last}}
    for kind, figures in last.items():
        if isinstance(figures, dict) and "p50_us" in figures:
            sample = {"p50_us": figures["p50_us"], "p99_us": figures["p99_us"], **sample}
            sample.update({f"{kind}_{name}": figures[name] for name in ("p50_us", "p99_us", "p999_us") if latencies})
    return sample


@dataclass
class Kvbench(Load):
    options: str
    gateway: bool = False
    latencies: bool = False  # Adds the percentiles of each kind of operation.

    def command(self, bench: Bench, store: Store) -> list[object]:
        """A cluster uses its own kvbench, which contains its libkv."""
        if not isinstance(store, Cluster):
            start = [bench.bin / "kvbench", "--redis", addresses(store.ports[:3])]
        elif self.gateway:
            start = [store.bin / "kvbench", "--redis", addresses(store.ports[:1]), "--redis-wait", "none"]
        else:
            start = [store.bin / "kvbench", "--nodes", store.env["KV_NODES"]]
        return [*start, "--json", "--quiet", "--records", bench.records, "--value-size", bench.value_size,
                "--key-prefix", bench.key_prefix, "--duration", bench.seconds or HOUR_S, "--distribution", "uniform",
                "--seed", next(SEEDS), *self.options.split()]

    def run(self, bench: Bench, store: Store) -> Sample:
        return parse_kvbench(run(*self.command(bench, store), env=store.env), self.latencies)


def fill(bench: Bench, store: Store, options: str = "", overwrites: int = 0) -> None:
    """Writes every key once, or else overwrites random keys."""
    how = "--clients 1 --pipeline 800" if isinstance(store, Cluster) else "--redis-wait none --pipeline 16"
    what = f"--ops {overwrites} --duration {HOUR_S}" if overwrites else "--load --ops 1"
    if failed := Kvbench(f"--workload put --timeout 20000 {how} {what} {options}").run(bench, store)["failures"]:
        if bench.needs_all_keys:
            raise RuntimeError(f"{failed} writes failed during the load")
        progress(f"warning: {failed} writes failed during the load")


def redis_benchmark(port: int, requests: int, *words: object) -> dict[str, Sample]:
    """Returns the result of each test. The program fails after an error reply."""
    lines = run(BENCHMARK, "-h", "127.0.0.1", "-p", port, "--csv", "-n", requests, *words).splitlines()
    return {test["test"]: {"ops": requests, "ops_per_s": float(test["rps"]), "failures": 0,
                           **{f"{name}_us": 1000 * float(test[f"{name}_latency_ms"]) for name in ("p50", "p99")}}
            for test in csv.DictReader(lines)}


@dataclass
class RedisBenchmark(Load):
    arguments: str
    pipeline: int = 1
    requests: int = 0  # By default a trial chooses the number, since older versions have no option for the duration.
    finds_keys: bool = False

    def run(self, bench: Bench, store: Store) -> Sample:
        def send(requests: int) -> Sample:
            return redis_benchmark(store.ports[0], requests, *store.login, "-d", bench.value_size, "-r", bench.records,
                                   "-P", self.pipeline, *shlex.split(self.arguments)).popitem()[1]

        def misses() -> object:
            return self.finds_keys and re.findall(rb"keyspace_misses:\d+", call(store.ports[0], "INFO", "stats"))

        # In a short trial, the TLS handshakes would hide the rate, and the measurement would end too early.
        enough = max(1000, int(2000 * bench.seconds)) if store.login else 1000
        before, trial = misses(), 0 if self.requests else enough * self.pipeline
        sample = send(self.requests or max(trial, int(send(trial)["ops_per_s"] * bench.seconds)))
        if misses() != before:
            raise RuntimeError(f"redis-benchmark {self.arguments} has read absent keys")
        return {**sample, "ops": sample["ops"] + trial}


@dataclass
class LargeCollection(Load):
    """Runs redis-benchmark on a collection with a tenth as many elements as there are keys, and at least 100."""
    command: str
    add: str
    element: str  # The arguments that add one element.

    @staticmethod
    def size(bench: Bench) -> int:
        return max(100, bench.records // 10)

    def prepare(self, bench: Bench, store: Store) -> None:
        key = self.command.split()[1]
        with closing(Redis(store.ports[0])) as connection:
            if connection.call("EXISTS", key) != 1:
                elements = [self.element.replace("__rand_int__", f"{i:012}") for i in range(self.size(bench))]
                for first in range(0, len(elements), 500):
                    connection.require([(self.add, key, *" ".join(elements[first:first + 500]).split())])

    def run(self, bench: Bench, store: Store) -> Sample:
        return RedisBenchmark(self.command).run(bench.but(records=self.size(bench)), store)


@dataclass
class Etcd(Load):
    clients: int
    pipeline: int
    workload: str  # The last arguments of etcd-load.go.
    records: int = 0

    def run(self, bench: Bench, store: Store) -> Sample:
        return parse_kvbench(run(bench.work / "etcd-load", addresses(store.ports), self.clients, self.pipeline,
                                 bench.seconds, self.records or bench.records, *self.workload.split()))


@dataclass
class Jobs(Load):
    """Adds jobs to a queue, and then processes them."""
    library: str
    at_a_time: int
    jobs: int = 0  # By default, 500 for each second of --seconds.

    def missing(self, bench: Bench) -> str:
        if not shutil.which("node"):
            return "not installed: node; install Node.js and npm"
        installed = (bench.bin.parent / "node/node_modules" / self.library).exists()
        return "" if installed else f"not installed: {self.library}; run scripts/deps.sh --web"

    def run(self, bench: Bench, store: Store) -> Sample:
        def commits() -> list[str]:
            metrics = http_get(store.base + 301, "/metrics") if isinstance(store, Cluster) else ""
            return re.findall(r"^gureum_gate_commits_total (\d+)", metrics, re.M)

        jobs, before = self.jobs or max(1, int(500 * bench.seconds)), commits()
        took = json.loads(run("node", HERE / "job-queues.mjs", bench.bin.parent / "node", self.library, store.ports[0],
                              jobs, self.at_a_time).splitlines()[-1])
        return {"ops": jobs, "ops_per_s": jobs / (took["add"] + took["work"]), "failures": 0,
                "added_per_s": jobs / took["add"], "processed_per_s": jobs / took["work"],
                **({"commits_per_job": (int(commits()[0]) - int(before[0])) / jobs} if before else {})}
