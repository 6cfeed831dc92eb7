"""The rows of the throughput suites. Released manuals select rows by these names, so the names stay as they are."""

from typing import NamedTuple, Optional

from loads import Etcd, Jobs, Kvbench, LargeCollection, Load, RedisBenchmark
from redis_loads import VALUE, Notifications, Steps


class Row(NamedTuple):
    ours: Load
    peer: str = "redis"  # The names of the stores are those of stores.py.
    theirs: Optional[Load] = None  # If the peer needs another load than Gureum.
    store: str = "ours"


def one_client(workload: str, in_flight: int = 1) -> Kvbench:
    return Kvbench(f"--workload {workload} --clients 1 --pipeline {in_flight}")


def fifty_clients(workload: str, in_flight: int = 1, gateway: bool = False) -> Kvbench:
    return Kvbench(f"--workload {workload} --clients 50 --pipeline {in_flight}", gateway)


def paced(workload: str, rate: int, gateway: bool = False) -> Kvbench:
    return Kvbench(f"--workload {workload} --rate {rate} --warm-up {WARM_UP_S}", gateway, latencies=True)


def hset(keys: int, fields: int) -> Steps:
    return Steps([f"HSET hash{fields}:{{key}} field{{field}} {VALUE}"], keys, fields)


def linearizable(workload: str, etcd_workload: str) -> Row:
    return Row(Kvbench(f"--workload {workload} --strict --clients 5 --pipeline 10"), "etcd", Etcd(5, 10, etcd_workload))


def txn(workload: str, in_flight: int, etcd_clients: int, keys: int = 0) -> Row:
    ours = f"txn --workload {workload} --clients 1 --pipeline {in_flight}" + (f" --records {keys}" if keys else "")
    return Row(Kvbench(ours), "etcd", Etcd(etcd_clients, in_flight // etcd_clients, f"txn-{workload}", keys))


WARM_UP_S = 0.5
PUT, GET = fifty_clients("put"), fifty_clients("get")
MGET = RedisBenchmark("MGET" + " key:__rand_int__" * 10, finds_keys=True)
MSET = RedisBenchmark("MSET" + f" key:__rand_int__ {VALUE}" * 10)
SCORED = "__rand_int__ item:__rand_int__"
QUEUE = [f"LPUSH queue{{key}} {VALUE}", "RPOP queue{key}"]
UNLOCK = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0"
LOCK = ["SET lock{key} {client} NX PX 30000", f'EVAL "{UNLOCK}" 1 lock{{key}} {{client}}']
LIMITER = "local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('PEXPIRE', KEYS[1], 60000) end"

BASIC = {
    "put 1": one_client("put"),
    "put 50": PUT,
    "put 50x16": fifty_clients("put", 16),
    "get 1": one_client("get"),
    "get 50": GET,
    "get 50x16": fifty_clients("get", 16),
    "get 1 R=1": one_client("get -r 1"),
    "get 50 R=1": fifty_clients("get -r 1"),
    "get 50x16 R=1": fifty_clients("get -r 1", 16),
    "a 50": fifty_clients("a --distribution zipfian"),
}
TLS = {
    "put 50": PUT,
    "get 50": GET,
    "put 1x50": one_client("put", 50),
    "get 1x50": one_client("get", 50),
    "put 50x16": fifty_clients("put", 16),
    "get 50x16": fifty_clients("get", 16),
    "1000 clients come, and get once": Kvbench("--workload get --clients 1000 --ops 1000 --timeout 20000"),
}
ORDERING = {
    "put": PUT,
    "set": fifty_clients("put", gateway=True),
    "hot": Steps([f"SET hot {VALUE}"], all_gateways=True),
    "mset": MSET,
    "mget": MGET,
}
PEERS = {
    "put 1 vs redis": Row(one_client("put")),
    "put 50, one handle vs redis": Row(one_client("put", 50), theirs=PUT),
    "put 800, one handle vs redis each": Row(one_client("put", 800), theirs=fifty_clients("put", 16)),
    "put 800, one handle vs redis batch":
        Row(one_client("put", 800), theirs=fifty_clients("put --redis-wait batch", 16)),
    "put 50 handles vs redis": Row(PUT),
    "latency, 5000 puts vs redis": Row(paced("put", 5000)),
    "latency, 5000 gets by the gate vs redis": Row(paced("get", 5000, gateway=True)),
    "latency, 2000 YCSB A vs redis": Row(paced("a --clients 20", 2000)),
    "set 50 by the gate vs redis": Row(fifty_clients("put", gateway=True)),
    "set 50x16 by the gate vs redis": Row(fifty_clients("put", 16, gateway=True)),
    "hset 10000 keys vs redis": Row(hset(10000, 10)),
    "hset 1 key vs redis": Row(hset(1, 10)),
    "hset 1000 keys, 10 KB vs redis": Row(hset(1000, 100)),
    "hset 100 keys, 100 KB vs redis": Row(hset(100, 1000)),
    "queue, 1 list vs redis": Row(Steps(QUEUE)),
    "queue, 1000 lists vs redis": Row(Steps(QUEUE, 1000)),
    "lock and release vs redis": Row(Steps(LOCK, 10000)),
    "get 1 R=2 vs cluster": Row(one_client("get"), "cluster"),
    "get 50 R=1, one handle vs cluster": Row(one_client("get -r 1", 50), "cluster", GET),
    "get 50 R=2, one handle vs cluster": Row(one_client("get", 50), "cluster", GET),
    "get 50 handles R=1 vs cluster": Row(fifty_clients("get -r 1"), "cluster", GET),
    "get 50 handles R=2 vs cluster": Row(GET, "cluster"),
    "get 50 by the gate vs cluster": Row(fifty_clients("get", gateway=True), "cluster"),
    "get 50, one handle vs redis": Row(one_client("get", 50), theirs=GET),
    "get 50 handles vs redis": Row(GET),
    "get 50 by the gate vs redis": Row(fifty_clients("get", gateway=True), theirs=GET),
    "redis-benchmark GET x16": Row(RedisBenchmark("-t get", 16, finds_keys=True)),
    "redis-benchmark SET x16": Row(RedisBenchmark("-t set", 16)),
    "redis-benchmark MGET": Row(MGET),
    "redis-benchmark GET": Row(RedisBenchmark("-t get", finds_keys=True)),
    "redis-benchmark SET": Row(RedisBenchmark("-t set")),
    "redis-benchmark MSET": Row(MSET),
    "redis-benchmark INCR": Row(RedisBenchmark("-t incr")),
    "redis-benchmark HSET": Row(RedisBenchmark("HSET hash:__rand_int__ field value")),
    "large list, LRANGE vs redis": Row(LargeCollection("LRANGE large-list 0 99", "RPUSH", "item:__rand_int__")),
    "large sorted set, ZADD vs redis": Row(LargeCollection(f"ZADD large-zset {SCORED}", "ZADD", SCORED)),
    "BullMQ jobs vs redis": Row(Jobs("bullmq", 50)),
    "told 9900, 10 a second vs redis": Row(Notifications(9900, 10)),
    "put 50, one handle vs etcd": Row(one_client("put", 50), "etcd", Etcd(50, 1, "put")),
    "strict put 50 vs etcd": linearizable("put", "put"),
    "strict get 50 vs etcd": linearizable("get", "get"),
    "compare-and-set 50 vs etcd": linearizable("cas", "compare-and-set"),
    "txn put 1 vs etcd": txn("put", 1, 1),
    "txn put 50 vs etcd": txn("put", 50, 5),
    "txn put 500 vs etcd": txn("put", 500, 5),
    "txn transfer 50 vs etcd": txn("transfer", 50, 5),
    "txn put 16, 10 keys vs etcd": txn("put", 16, 4, keys=10),
    "txn transfer 16, 10 keys vs etcd": txn("transfer", 16, 4, keys=10),
    **{f"follow {watchers}, {rate} a second vs etcd":
       Row(Kvbench(f"follow --clients {watchers} --rate {rate}"), "etcd", Etcd(watchers, 1, f"{rate} 1"))
       for rate in (1000, 20000) for watchers in (1, 100)},
    **{f"follow 9900, {rate} a second vs etcd":
       Row(Notifications(9900, rate, 990), "etcd", Etcd(99, 100, f"{rate} 990")) for rate in (1000, 20000)},
}
# `make benchmarks` also has rows for which a baseline makes no sense.
ALL = {
    **PEERS,
    "control GET": Row(GET, store="redis_again"),
    "control SET": Row(RedisBenchmark("-t set"), "ours_again"),
    "MSET key by key": Row(MSET, store="without_atomicity"),
    "BullMQ jobs vs one redis": Row(Jobs("bullmq", 50), "one_redis"),
    "GET vs kvrocks": Row(RedisBenchmark("-t get", finds_keys=True), "kvrocks", store="one_node"),
    "SET vs kvrocks": Row(RedisBenchmark("-t set"), "kvrocks", store="one_node"),
    "GET with TLS": Row(RedisBenchmark("-t get"), "ours", store="with_tls"),
    "SET with TLS": Row(RedisBenchmark("-t set"), "ours", store="with_tls"),
    "get with TLS": Row(GET, "ours", store="with_tls"),
    "put with TLS": Row(PUT, "ours", store="with_tls"),
}
# This row paces the load of FULL_LOAD at half of the slower store's throughput.
HALF_LOAD, FULL_LOAD = "latency at half load vs redis", "put 50 handles vs redis"
MEMORY = "memory vs redis"  # This row has no load. It is measured once, after the keys are written.
# The divisor of --records, the size of a value, and the operations per second.
HEALING = {"healing, 100-byte values": (1, 100, 2000), "healing, 10 KB values": (10, 10000, 1000)}
