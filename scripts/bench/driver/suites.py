"""The suites, each with its options and their defaults. The docstring of a suite's function is its help."""

from collections.abc import Callable, Iterable

import compare
import http_stores
import large_values
import locks
import pages
import python_package
import ranges
import rebalancing
import rows
import sizes
import storage
import throughput
import zones
from collector import collector
from datacenters import datacenters, fill_datacenter
from failover import failover
from gossip import gossip
from healing import healing
from isolation import careless
from parts import PARTS
from publish import publish
from settings import Bench

REQUIRED = object()


class Suite:
    def __init__(self, run: Callable[[Bench], None], choices: Iterable[str] = (), /, **defaults: object) -> None:
        """`choices` are the names that --only selects from."""
        self.run, self.choices = run, list(choices)
        self.defaults = dict(defaults, dir="build")
        if self.choices:
            self.defaults["only"] = ""


COMMON = dict(rounds=5, seconds=5, records=10000, value_size=100, sync="always", only="", json=False)
SUITES = {
    "basic": Suite(throughput.basic, rows.BASIC, **COMMON, million=False),
    "peers": Suite(compare.peers, [*rows.HEALING, *rows.PEERS, rows.MEMORY], rounds=5, seconds=5, records=10000, puts=0,
                   restart=False, settle=10, baseline=None, json=False),
    "publish": Suite(publish, [*PARTS, *(row.name for row in pages.ROWS)], resume=False, rewrite=False, partial=False,
                     records=1000000, seconds=10, rounds=5, healing_rounds=3, trials=9, ttl=10, contrast="full",
                     results="build/benchmarks.json", page="docs/benchmarks.md", readme="README.md", plot=None),
    "tls": Suite(throughput.tls, rows.TLS, **COMMON),
    "cold": Suite(throughput.cold, **COMMON | dict(records=1500000, value_size=1000)),
    "storage": Suite(storage.storage, storage.JOBS, records=3000000, value_size=200, memory=64, expiring=10000,
                     requests=100000, alone=False, only="", json=False),
    "loading": Suite(storage.loading, storage.LOADING, baseline=None, records=2000000, value_size=200, memory=64,
                     requests=100000, rounds=5, json=False),
    "index": Suite(storage.index, records=2000000, value_size=200, memory=64, clients=50, pipeline=16, rounds=5,
                   seconds=10, json=False),
    "entropy": Suite(throughput.entropy, throughput.ENTROPY, **COMMON | dict(seconds=10)),
    "mergeable": Suite(throughput.mergeable, records=1000000, seconds=10, rounds=3, nodes=5, clients=50, pipeline=16),
    "ordering": Suite(compare.ordering, rows.ORDERING, baseline=REQUIRED, records=1000000, puts=0, seconds=5, rounds=3),
    "queues": Suite(compare.queues, baseline=None, jobs=2000, at_a_time="1 10 50", queues="bull bullmq bee-queue",
                    rounds=1),
    "scripts": Suite(compare.scripts, baseline=REQUIRED, rounds=5, scripts=5000),
    "collections": Suite(sizes.collections, [*sizes.TYPES, "peer"], elements=1000000, commands=4000, requests=100000),
    "collector": Suite(collector, records=20000, deleted=200, seconds=60),
    "batches": Suite(sizes.batches, rounds=5),
    "transactions": Suite(sizes.transactions, rounds=5),
    "large-values": Suite(large_values.large_values, large_values.ROWS, rounds=3, clients=50, total_mib=400),
    "locks": Suite(locks.locks, locks.ROWS, rounds=5, trials=9, seconds=5, ttl=10, json=False),
    "python": Suite(python_package.python, python_package.ROWS, interpreter=python_package.INTERPRETER, rounds=5,
                    seconds=2, sync="always", json=False),
    "http": Suite(http_stores.http, rounds=5, seconds=5, records=http_stores.KEYS_MAX, value_size=100, json=False),
    "ranges": Suite(ranges.ranges, ranges.PARTS, records=1000000, **ranges.DEFAULTS, memory=64, rounds=3,
                    seconds=0.5, baseline=None, page=None),
    "careless": Suite(careless, **COMMON | dict(seconds=0)),
    "gossip": Suite(gossip, ("n1", "n2", "n3", "n4", "n5"), **COMMON | dict(seconds=120)),
    "copies": Suite(rebalancing.copies, **COMMON, heavy=False),
    "healing": Suite(healing, ("load", "idle"), records=1000000, mib=0, value_size=100, puts=0, rate=2000, seconds=10,
                     plot=None, json_file=None, data=None),
    "join-reads": Suite(rebalancing.join_reads, records=1000000),
    "failover": Suite(failover, parts="gureum redis hot-key", libraries="redis-py ioredis node-redis go-redis jedis",
                      nodes=5, redis_timeout=5000, seconds=5, rounds=3),
    "datacenters": Suite(datacenters, latency=60, rate=500, records=5000, value_size=1024, seconds=10, rounds=3,
                         through_nodes=False, sync="always", idle_remote=False),
    "fill-datacenter": Suite(fill_datacenter, records=100000, value_size=1000, latency=0, sync="none"),
    "dns": Suite(zones.dns, names=100000, seconds=10),
    "dns-heartbeat": Suite(zones.dns_heartbeat, beats=300, sync="none"),
    "dns-large": Suite(zones.dns_large, records=200000, sync="none"),
}
