"""The tables and rows that `make benchmarks` measures. layout.py formats their results."""

from enum import Enum, auto
from typing import NamedTuple

from rows import FULL_LOAD, HALF_LOAD

HEALING_PICTURE, TOPOLOGIES_PICTURE = "healing.svg", "availability.svg"


class Place(Enum):
    README = auto()
    PAGE = auto()
    ON_REQUEST = auto()  # Only --only selects such a row.


class Row(NamedTuple):
    name: str
    table: str
    label: str
    source: str  # A row of the part's suite, or a phase of healing.py.
    field: str = "ops_per_s"
    divisor: int = 1
    place: Place = Place.PAGE
    short: str = ""  # The label in the README, which has no subject above it.


class Table(NamedTuple):
    part: str  # Of parts.py.
    subject: str
    unit: str
    decimals: int
    better: str
    ours: str = "Gureum"
    theirs: str = ""  # By default, the name of the peer.
    has_verdict: bool = False  # Only a table whose noise the controls measure can have one.
    shows_client: bool = False


TABLES = {
    "control": Table("valkey", "Control: a store against itself", "per second", 0, "", "One turn", "Another turn"),
    "throughput": Table("valkey", "Operations", "per second", 0, "higher", has_verdict=True),
    "cpu": Table("valkey", "CPU time of all servers", "ms", 2, "lower"),
    "kvrocks": Table("kvrocks", "One server with a cache of 16 MiB", "per second", 0, "higher", has_verdict=True),
    "linearizable": Table("etcd", "Linearizable operations, 50 in flight", "per second", 0, "higher", has_verdict=True,
                          shows_client=True),
    "txn": Table("etcd", "Transactions on two keys", "per second", 0, "higher", has_verdict=True),
    **{f"http-{peer}": Table("http", "Linearizable operations over HTTP", "per second", 0, "higher", has_verdict=True)
       for peer in ("etcd", "consul")},
    "python": Table("python", "Operations in Python", "per second", 0, "higher", ours="Our package"),
    "latency": Table("valkey", "Latency", "ms", 2, "lower"),
    "healing": Table("healing", "p99 of Gureum", "ms", 1, "lower", ours="While healing"),
    "memory": Table("valkey", "Resident memory after the load", "MiB", 0, "lower"),
    "tls": Table("tls", "Operations of 50 clients", "per second", 0, "higher", "With TLS", "Without TLS"),
    "handover": Table("locks", "Handover to one waiter", "ms", 1, "lower", has_verdict=True),
    "crowd": Table("locks", "Handovers among many waiters", "per second", 0, "higher", has_verdict=True),
    "fairness": Table("locks", "Unfairness: turns of others during one wait, at most", "turns", 0, "lower"),
}
PACED_GET = "latency, 5000 gets by the gate vs redis"
ROWS = [
    Row("control-get", "control", "`GET` on {peer}", "control GET"),
    Row("control-set", "control", "`SET` on Gureum", "control SET"),
    Row("gateway-get", "throughput", "`GET`", "get 50 by the gate vs redis", place=Place.README),
    Row("redis-get-pipelined", "throughput", "`GET` in pipelines of 16", "redis-benchmark GET x16"),
    Row("redis-set", "throughput", "`SET`", "redis-benchmark SET", place=Place.README),
    Row("redis-incr", "throughput", "`INCR`", "redis-benchmark INCR"),
    Row("redis-mget", "throughput", "`MGET` of ten keys", "redis-benchmark MGET"),
    Row("redis-mset", "throughput", "atomic `MSET` of ten keys", "redis-benchmark MSET"),
    Row("redis-mset-off", "throughput", "`MSET` of ten keys with `--atomicity off`", "MSET key by key"),
    Row("queue-jobs", "throughput", "BullMQ jobs, 50 at a time", "BullMQ jobs vs redis"),
    Row("libkv-get", "throughput", "C library get, one client with 50 in flight",
        "get 50, one handle vs redis"),
    Row("libkv-put", "throughput", "C library put, one client with 50 in flight",
        "put 50, one handle vs redis"),
    Row("handles-put", "throughput", "C library put, 50 clients", FULL_LOAD),
    Row("queue-cpu", "cpu", "one BullMQ job, beside a single {peer}", "BullMQ jobs vs one redis",
        field="server_cpu_us_per_op", divisor=1000),
    Row("kvrocks-get", "kvrocks", "`GET`", "GET vs kvrocks"),
    Row("kvrocks-set", "kvrocks", "`SET`", "SET vs kvrocks"),
    Row("etcd-put", "linearizable", "put", "strict put 50 vs etcd", place=Place.README, short="C library put"),
    Row("etcd-get", "linearizable", "get", "strict get 50 vs etcd", place=Place.README, short="C library get"),
    Row("txn-put-50", "txn", "put, 50 in flight", "txn put 50 vs etcd", short="two-key transaction"),
    Row("txn-hot-put", "txn", "put, 16 in flight, contending for 10 keys", "txn put 16, 10 keys vs etcd",
        short="contended transaction"),
    *(Row(f"http-{operation}-{peer}", f"http-{peer}", operation, f"{operation} vs {peer}", place=Place.README,
          short=f"HTTP {operation}") for peer in ("etcd", "consul") for operation in ("put", "get")),
    Row("python-get", "python", "get, one thread", "get, 100 B, 1 thread"),
    Row("python-put", "python", "put, one thread", "put, 100 B, 1 thread"),
    Row("python-get-many", "python", "get of 100 keys, one thread", "get of 100 keys, 1 thread"),
    Row("python-incr", "python", "increment of one key, 16 threads", "increment of one key, 16 threads"),
    Row("python-get-tasks", "python", "get of 100 kB, 16 asyncio tasks", "get, 100 kB, 16 tasks"),
    Row("python-put-tasks", "python", "put, 16 asyncio tasks", "put, 100 B, 16 tasks"),
    Row("latency-get-p50", "latency", "p50 at 5,000 `GET`s per second", PACED_GET, field="p50_us", divisor=1000),
    Row("latency-get-p99", "latency", "p99 at that rate", PACED_GET, field="p99_us", divisor=1000),
    Row("latency-p50", "latency", "p50 at {rate:,} puts per second, half of the slower store's throughput", HALF_LOAD,
        field="p50_us", divisor=1000),
    Row("latency-p99", "latency", "p99 at that rate", HALF_LOAD, field="p99_us", divisor=1000),
    Row("healing-rebuild", "healing", "from a kill until the replicas are rebuilt", "after the kill", field="p99_ms"),
    Row("healing-return", "healing", "while the node returns", "after the return", field="p99_ms"),
    Row("memory-total", "memory", "sum of five nodes, or of three servers", "memory vs redis", field="total_mib"),
    Row("tls-get", "tls", "`GET`", "GET with TLS"),
    Row("tls-set", "tls", "`SET`", "SET with TLS"),
    Row("tls-library-get", "tls", "C library get", "get with TLS"),
    Row("tls-library-put", "tls", "C library put", "put with TLS"),
    Row("lock-release", "handover", "after a release", "release", field="handover_ms"),
    Row("lock-death", "handover", "after `kill -9`", "death", field="handover_ms"),
    Row("lock-10-once", "crowd", "10 waiters, once each", "10 waiters, once each"),
    Row("lock-10-looping", "crowd", "10 waiters, looping", "10 waiters, looping"),
    Row("lock-100-once", "crowd", "100 waiters, once each", "100 waiters, once each"),
    Row("lock-100-looping", "crowd", "100 waiters, looping", "100 waiters, looping"),
    Row("lock-fairness", "fairness", "10 waiters, looping", "10 waiters, looping", field="most_grants_during_a_wait"),
    Row("lock-fairness-python", "fairness", "10 waiters, looping, of which 5 use Gureum's Python package",
        "10 waiters, half in Python", field="most_grants_during_a_wait"),
] + [row._replace(place=Place.ON_REQUEST) for row in (
    Row("handles-get", "throughput", "C library get, 50 clients", "get 50 handles vs redis"),
    Row("redis-get", "throughput", "`GET` from redis-benchmark", "redis-benchmark GET"),
    Row("redis-set-pipelined", "throughput", "`SET` in pipelines of 16", "redis-benchmark SET x16"),
    Row("redis-hset", "throughput", "`HSET`", "redis-benchmark HSET"),
    Row("large-list", "throughput", "`LRANGE` of 100 elements of a large list", "large list, LRANGE vs redis"),
    Row("large-zset", "throughput", "`ZADD` to a large sorted set", "large sorted set, ZADD vs redis"),
    Row("etcd-cas", "linearizable", "get and compare-and-set", "compare-and-set 50 vs etcd"),
    Row("txn-put-1", "txn", "put, 1 in flight", "txn put 1 vs etcd", short="lone transaction"),
    Row("txn-put-500", "txn", "put, 500 in flight", "txn put 500 vs etcd", short="two-key transaction"),
    Row("txn-transfer", "txn", "transfer, 50 in flight", "txn transfer 50 vs etcd", short="transfer"),
    Row("txn-hot-transfer", "txn", "transfer, 16 in flight, contending for 10 keys",
        "txn transfer 16, 10 keys vs etcd", short="contended transfer"),
    Row("memory-node", "memory", "mean of one server", "memory vs redis", field="mean_mib"),
)]
