"""The suite that measures how long Redis client libraries pause when a server fails."""

import os
import re
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

import rows
from cluster import Cluster, gureum
from peers import Peers, call, version, wait_for_reply
from redis_loads import Steps
from rounds import Turn, alternate
from settings import Bench, UsageError
from system import TOP, background, progress, run, wait_for

WRITERS_SH = ("bash", "-c", '. "$0" && "$@"', str(TOP / "tests/gate/failover/writers.sh"))
STEPS = 40  # After each fault. So many keys almost certainly include one of the failed server.
GIVE_UP_S = 40
CLUSTER_MODE = 50  # The distance from a gateway's plain port to its port for Cluster mode.


class Writers:
    """One process for each library and mode."""

    def __init__(self, bench: Bench, stack: ExitStack, **ports: list[int]) -> None:
        self.bench, self.processes = bench, stack.enter_context(ExitStack())
        self.pauses: dict[str, dict[str, float]] = {}
        for mode in ports:
            for library in bench.libraries:
                name = f"{library},{mode}"
                self.pauses[name] = {"kill": 0, "pause": 0}
                self.processes.enter_context(background(bench.work / name, *WRITERS_SH, "writer_exec", library,
                                                        bench.work, mode, name, *ports[mode]))
        self.wait_for_steps()

    def step_times(self, name: str) -> list[float]:
        return [int(ms) / 1000 for ms in re.findall(r"^ok (\d+) ", (self.bench.work / name).read_text(), re.M)]

    def wait_for_steps(self) -> None:
        wanted = {name: len(self.step_times(name)) + STEPS for name in self.pauses}
        with suppress(RuntimeError):  # The report shows a client that is stuck.
            wait_for("steps", lambda: all(len(self.step_times(name)) >= wanted[name] for name in wanted), GIVE_UP_S)

    @contextmanager
    def observing(self, fault: str) -> Iterator[None]:
        begin = time.time()
        yield
        self.wait_for_steps()
        for name, longest in self.pauses.items():
            times = [begin, *self.step_times(name), time.time()]
            longest[fault] = max(longest[fault], *(b - a for a, b in zip(times, times[1:]) if b >= begin))

    def report(self, store: str, **port: int) -> None:
        self.processes.close()
        for name, longest in self.pauses.items():
            library, mode = name.split(",")
            lost = int(run(*WRITERS_SH, "writer_lost", self.bench.work / name, name, "-c", "-p", port[mode]))
            stuck = " (stuck)" if max(longest.values()) >= GIVE_UP_S - 2 else ""
            self.bench.report.fact(f"{store}, {library}, {mode}{stuck}", "s after a kill, s in a pause, lost writes",
                                   *longest.values(), lost)


def primary_port(sentinel: int) -> int:
    return int(call(sentinel, "SENTINEL", "get-master-addr-by-name", "gureum")[1])


def wait_for_slots(cluster: Cluster) -> list[int]:
    ports = [port + CLUSTER_MODE for port in cluster.ports]
    wait_for_reply(ports, "CLUSTER INFO", f"cluster_size:{len(ports)}")
    return ports


def fail_gureum(bench: Bench, cluster: Cluster, stack: ExitStack) -> None:
    writers = Writers(bench, stack, sentinel=cluster.ports, cluster=wait_for_slots(cluster))
    for node in cluster.nodes():
        with writers.observing("kill"):
            cluster.control("kill", node)
        cluster.control("start", node)
        cluster.control("wait", "alive", node)
        wait_for_slots(cluster)
        writers.wait_for_steps()
    node = 1 + cluster.ports.index(primary_port(cluster.ports[0]))
    with writers.observing("pause"):
        cluster.control("pause", node)
    cluster.control("resume", node)
    wait_for_slots(cluster)
    writers.report("Gureum", sentinel=cluster.ports[0], cluster=cluster.ports[0])


def fail_redis(bench: Bench, cluster: Cluster, stack: ExitStack) -> None:
    """Each fault hits Sentinel's primary and a primary of Redis Cluster at once. Those servers stay down."""
    servers = Peers(bench, cluster.base, stack)
    sentinels = servers.sentinels(servers.redis("").ports[0], bench.redis_timeout)
    shards = servers.cluster(f"--cluster-node-timeout {bench.redis_timeout}").ports
    writers = Writers(bench, stack, sentinel=sentinels, cluster=shards)
    for shard, fault, number in zip(shards, ("kill", "pause"), (signal.SIGKILL, signal.SIGSTOP)):
        victims = [primary_port(sentinels[0]), shard]
        wait_for_reply(victims, "INFO replication", "state=online")
        if fault == "pause":
            time.sleep(2 * bench.redis_timeout / 1000)  # Sentinel allows no second failover before that.
        with ExitStack() as afterwards, writers.observing(fault):
            for port in victims:
                afterwards.callback(os.kill, servers.pids[port], signal.SIGKILL)
                os.kill(servers.pids[port], number)
    writers.report(version("redis"), sentinel=primary_port(sentinels[0]), cluster=shards[2])


def hot_key(bench: Bench, cluster: Cluster, stack: ExitStack) -> None:
    wait_for_slots(cluster)
    script = [f'EVAL "{rows.LIMITER} return n" 1 limiter']
    results = alternate(bench, {name: [Turn(cluster, Steps(script, all_gateways=True, port_offset=offset))]
                                for name, offset in (("plain ports", 0), ("cluster ports", CLUSTER_MODE))})
    for name, (samples,) in results.items():
        bench.report.row(f"one key, {name}", samples)


def build_writer(bench: Bench, library: str) -> bool:
    built = subprocess.run([*WRITERS_SH, "writer_prepare", library, bench.work, bench.bin.parent / "node/node_modules"],
                           stdout=subprocess.PIPE, text=True)
    if built.returncode == 2:
        progress(f"skipping {library}: {built.stdout.strip()}")
    elif built.returncode:
        raise RuntimeError(built.stdout)
    return built.returncode == 0


def failover(bench: Bench) -> None:
    """Measures the longest pause of Redis client libraries when a server is killed or paused.

    In the parts gureum and redis, each library writes every 20 ms, through Sentinel and in Cluster mode. In the part
    hot-key, 50 clients of all gateways run a Lua rate limiter on one key. KV_GO_REDIS names a GOPATH with go-redis v9,
    and KV_JEDIS a class path with Jedis."""
    if bench.nodes < 3:
        raise UsageError("--nodes must be at least 3")
    if bench.parts != ["hot-key"]:
        bench = bench.but(libraries=[library for library in bench.libraries if build_writer(bench, library)])
        if not bench.libraries:
            raise RuntimeError("none of the libraries is installed")
    with gureum(bench, f"--nodes {bench.nodes}") as cluster, ExitStack() as stack:
        for name, part in (("hot-key", hot_key), ("gureum", fail_gureum), ("redis", fail_redis)):
            if name in bench.parts:
                part(bench, cluster, stack)
