"""The suites that measure how the cost of Redis commands grows with a collection, a batch or a transaction."""

import math
import random
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing

from cluster import Cluster, gureum
from loads import redis_benchmark
from peers import CLI, Peers, call, version
from report import Sample
from settings import Bench
from system import cpu_us, proc_field, run
from wire import Redis, Refusal

# The arguments for one element. The first command of a type adds an element.
TYPES = {
    "list": {"RPUSH": "item:{n:09}:{text}", "LPOP": ""},
    "hash": {"HSET": "field:{n:09} {text}", "HGET": "field:{n:09}"},
    "set": {"SADD": "item:{n:09}:{text}"},
    "zset": {"ZADD": "{score} item:{n:09}:{text}", "ZRANK": "item:{n:09}:{text}"},
    "stream": {"XADD": "* job {text}"},
}
READS = ("HGET", "ZRANK")
SMALL = 1000
PER_SMALL = 200  # After this many commands, the next small collection takes over, so that none grows much.
GRACE_S = 11  # The collector waits this long, and would delete the garbage of one measurement during the next.
BATCHES = ("RPUSH k {0}", "HSET k {0} v", "SADD k {0}", "ZADD k {0} {0}", "APPEND k {0}", "SETBIT k {0} 1")


def generate(kind: str, command: str, key: str, numbers: Sequence[int], per_command: int = 1) -> Iterator[str]:
    def element(n: int) -> str:
        text = f"{n * 48271 % 2147483647:08x}{n * 69621 % 2147483629:08x}{n * 16807 % 2147483587:08x}"
        return TYPES[kind][command].format(n=n, text=text, score=random.randrange(10**9))

    step = 1 if command == "XADD" else per_command
    return (" ".join([command, key, *map(element, numbers[i:i + step])]) for i in range(0, len(numbers), step))


def pipe(port: int, *commands: str) -> None:
    run(CLI, "-p", port, "--pipe", stdin="\n".join(commands) + "\n")


def one_by_one(port: int, *commands: str) -> None:
    with closing(Redis(port)) as connection:
        for command in commands:
            reply = connection.call(*command.split())
            if reply is None or isinstance(reply, Refusal):
                raise RuntimeError(f"{command[:40]} returned {reply}")


def cost(cluster: Cluster, gateway: int, commands: list[str]) -> tuple[float, float]:
    """Returns the microseconds of CPU time and the kilobytes written to the disk, per command."""
    cluster.wait_until_idle()
    pids = cluster.pids(gateways=True)
    used, written = cpu_us(pids), sum(proc_field(cluster.pids(), "write_bytes", "io"))
    one_by_one(cluster.ports[gateway], *commands)
    used, written = cpu_us(pids) - used, sum(proc_field(cluster.pids(), "write_bytes", "io")) - written
    return used / len(commands), written / 1000 / len(commands)


def measure_type(bench: Bench, cluster: Cluster, source: int, kind: str) -> None:
    def sample(command: str, key: str, count: int, size: int) -> list[str]:
        numbers = range(size) if command in READS else range(size, size + 900_000_000)
        return list(generate(kind, command, key, random.choices(numbers, k=count)))

    add, size = next(iter(TYPES[kind])), bench.elements
    small_keys = [f"{kind}:{i}" for i in range(math.ceil(bench.commands / PER_SMALL))]
    pipe(source, "FLUSHALL", *generate(kind, add, kind, range(size), 500))
    cluster.kvcli("import", f"redis://127.0.0.1:{source}")
    if kind not in ("list", "stream"):
        one_by_one(cluster.ports[0], *generate(kind, add, kind, range(size, size + min(size // 10, 100000)), 500))
    pipe(cluster.ports[0], *(line for key in small_keys for line in generate(kind, add, key, range(SMALL), 100)))
    for cold_gateway, command in enumerate(TYPES[kind], 1):
        time.sleep(GRACE_S)
        large_us, large_kb = cost(cluster, 0, sample(command, kind, bench.commands, size))
        cold_us, _ = cost(cluster, cold_gateway, sample(command, kind, math.ceil(bench.commands / 10), size))
        small_us, small_kb = cost(cluster, 0, sum((sample(command, key, PER_SMALL, SMALL) for key in small_keys), []))
        sizes = f"at {SMALL} and {size} elements, ratio"
        bench.report.fact(command, f"us {sizes}, cold", small_us, large_us, large_us / small_us, cold_us / small_us)
        if small_kb and command not in READS:
            bench.report.fact(f"{command}, written", f"KB {sizes}", small_kb, large_kb, large_kb / small_kb)


def collections(bench: Bench) -> None:
    """Compares the CPU time and the written bytes of a command on a large collection and on a small one.

    An element has about 40 bytes. The large hash, set and sorted set first get changes, which fill the buffers of their
    trees and the gateway's cache. The cold ratio is for the first commands of another gateway. The row peer runs all
    tests of redis-benchmark on Gureum, and on Redis with two replicas and appendfsync always."""
    with gureum(bench) as cluster, ExitStack() as stack:
        servers, source = Peers(bench, cluster.base, stack), cluster.base + 360
        servers.server(source)
        for kind in filter(bench.selects, TYPES):
            measure_type(bench, cluster, source, kind)
        if bench.selects("peer"):
            theirs, ours = (redis_benchmark(store.ports[0], bench.requests) for store in (servers.redis(), cluster))
            unit = f"per second on Gureum and {version('redis')}, ratio"
            for test in ours:
                rate, other = ours[test]["ops_per_s"], theirs[test]["ops_per_s"]
                bench.report.fact(test.split()[0], unit, rate, other, rate / other)
        bench.report.fact("gateway's peak memory", "MiB", proc_field([cluster.pid(1, "gate.pid")], "VmHWM")[0] >> 10)


def batches(bench: Bench) -> None:
    """Compares transactions of 40,000 and 10,000 commands on one key, and a pipeline with a transaction."""
    def batch(template: str, count: int, atomic: bool = True) -> Sample:
        commands = [template.format(i * 7919 % count) for i in range(count)]
        call(cluster.ports[0], "DEL", "k")
        before, begin = cpu_us(gateway), time.monotonic()
        pipe(cluster.ports[0], *(["MULTI", *commands, "EXEC"] if atomic else commands))
        return {"gateway CPU time": cpu_us(gateway) - before, "duration": time.monotonic() - begin}

    with gureum(bench, "--nodes 3") as cluster:
        gateway = [cluster.pid(1, "gate.pid")]
        for template in BATCHES:
            rounds = [(batch(template, 10000), batch(template, 40000), batch(template, 1000, atomic=False),
                       batch(template, 1000)) for _ in range(bench.rounds)]
            short, long, pipeline, transaction = (list(samples) for samples in zip(*rounds))
            bench.report.ratio(f"{template.split()[0]}, 40,000 over 10,000", long, short, "gateway CPU time")
            bench.report.ratio(f"{template.split()[0]}, pipeline over transaction", pipeline, transaction, "duration")


def transactions(bench: Bench) -> None:
    """Compares the CPU time of a MULTI and a script that write 2,000 new keys with that for 200."""
    def cpu_ms(form: str, writes: int, count: int) -> float:
        before = cpu_us(cluster.pids(gateways=True))
        for prefix in (f"{form}:{writes}:{i}:" for i in range(count)):
            if form == "MULTI":
                one_by_one(cluster.ports[0], "MULTI", *(f"INCR {prefix}{i}" for i in range(writes)), "EXEC")
            else:
                script = f"for i = 1, {writes} do redis.call('INCR', ARGV[1] .. i) end"
                pipe(cluster.ports[0], f'EVAL "{script}" 0 {prefix}')
        return (cpu_us(cluster.pids(gateways=True)) - before) / count / 1000

    with gureum(bench) as cluster:
        for form in ("MULTI", "script"):
            small, large = cpu_ms(form, 200, 3 * bench.rounds), cpu_ms(form, 2000, bench.rounds)
            bench.report.fact(form, "ms of CPU time for 200 and 2,000 writes, ratio", small, large, large / small)
