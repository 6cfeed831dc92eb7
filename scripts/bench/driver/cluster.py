"""A temporary Gureum cluster, and what it has in common with the stores that it is compared with."""

import fcntl
import os
import re
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from settings import Bench
from system import TOP, cpu_us, progress, run, wait_for, with_children

HOUR_S = 3600


def addresses(ports: list[int]) -> str:
    return ",".join(f"127.0.0.1:{port}" for port in ports)


class Store:
    """Running servers. Clients connect to `ports`, which for Gureum are the Redis ports of the gateways."""

    def __init__(self, ports: list[int], servers: list[int]) -> None:
        self.ports, self.servers = ports, servers
        self.env: dict[str, str] = {}
        self.login: list[object] = []  # The options with which redis-benchmark connects.

    def pids(self, gateways: bool = False) -> list[int]:
        return self.servers


class Cluster(Store):
    def __init__(self, programs: Path, directory: Path, kvd_args: str) -> None:
        super().__init__([], [])
        self.bin, self.dir, self.kvd_args, self.base = programs, directory, kvd_args, 0

    def control(self, *words: object, check: bool = True) -> str:
        return run(TOP / "scripts/cluster.sh", *words, "--dir", self.dir, "--timeout", 120, check=check,
                   env={"KV_BIN": str(self.bin), "KVD_ARGS": f"{os.environ.get('KVD_ARGS', '')} {self.kvd_args}"})

    def restart(self) -> None:
        self.control("down")
        self.control("up")

    def kvcli(self, *words: object, stdin: str = "") -> str:
        return run(self.bin / "kvcli", *words, env=self.env, stdin=stdin)

    def nodes(self) -> list[int]:
        return sorted(int(node.name[1:]) for node in self.dir.glob("n[1-9]"))

    def pid(self, node: int, file: str = "pid") -> int:
        return int((self.dir / f"n{node}" / file).read_text())

    def pids(self, gateways: bool = False) -> list[int]:
        nodes = [self.pid(node) for node in self.nodes()]
        return nodes + with_children([self.pid(node, "gate.pid") for node in self.nodes()]) if gateways else nodes

    def log(self, node: int) -> str:
        return (self.dir / f"n{node}/log").read_text()

    def disk_mib(self, node: int) -> int:
        return int(run("du", "-sm", self.dir / f"n{node}", check=False).split()[0])

    def counter(self, pattern: str, *nodes: int) -> int:
        """Sums the matching counters over the given nodes, or over all."""
        stats = (self.kvcli("--via", addresses([self.base + node]), "--timeout", 20000, "stats", "--tsv")
                 for node in nodes or self.nodes())
        return sum(map(int, re.findall(rf"^(?:{pattern})\t(\d+)", "".join(stats), re.M)))

    def wait_until_healthy(self, timeout_s: float = 24 * HOUR_S) -> None:
        wait_for("a healthy cluster", lambda: self.kvcli("health"), timeout_s)

    def wait_until_idle(self, timeout_s: float = 120) -> None:
        """Waits for background work, such as compactions, until the cluster uses under 10 % of a processor."""
        pids = self.pids(gateways=True)
        for _ in range(int(timeout_s)):
            before = cpu_us(pids)
            time.sleep(1)
            if cpu_us(pids) - before < 100_000:
                return
        progress("warning: the nodes are still busy, which distorts the results")


@contextmanager
def gureum(bench: Bench, options: str = "", name: str = "ours", kvd_args: str = "") -> Iterator[Cluster]:
    """Starts a cluster with these options of `cluster.sh up`, and deletes it at the end of the block."""
    cluster = Cluster(bench.bin, bench.work / name, kvd_args)
    with ExitStack() as stack:
        stack.callback(cluster.control, "clean", check=False)
        output = cluster.control("up", "--base-port", "auto", "--sync", bench.sync, *options.split())
        if synced := re.search(r"(\d+) us for a synced write", output):
            bench.report.disk = f"a synced write takes {synced[1]} us, "
        cluster.base = int(re.findall(r"^BASE=(\d+)", (cluster.dir / "cluster.conf").read_text(), re.M)[0])
        cluster.ports = [cluster.base + 100 + node for node in cluster.nodes()]
        cluster.env["KV_NODES"] = addresses([cluster.base + node for node in cluster.nodes()])
        if "--secure" in options:
            cluster.env["KV_TLS_DIR"] = str(cluster.dir / "keys/admin")
            cluster.login = ["--tls", "--cacert", cluster.dir / "keys/authority.pem",
                             "--user", "admin", "-a", (cluster.dir / "keys/password").read_text().strip()]
        # This lock of scripts/cluster/ports.sh keeps other clusters from taking the ports during a restart.
        with suppress(OSError):
            fcntl.flock(stack.enter_context(open(f"/tmp/gureum-ports-{cluster.base}", "w")), fcntl.LOCK_EX)
        yield cluster
