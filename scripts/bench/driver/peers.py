"""Starts the stores that Gureum is compared with. They use the last 50 of the 400 ports of a Gureum cluster."""

import json
import os
import re
import shutil
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any, Optional

from cluster import Store, addresses
from settings import Bench
from system import HERE, TOP, background, progress, run, wait_for
from wire import Http, Redis

# scripts/deps.sh puts programs into these folders, which come before PATH.
PRIVATE = [TOP / "build" / folder
           for folder in ("valkey/bin", "kvrocks/bin", "etcd-3.5/usr/bin", "http/bin", "benchmarks/usr/bin")]


def find(name: str) -> Optional[str]:
    return shutil.which(name, path=os.pathsep.join(map(str, PRIVATE))) or shutil.which(name)


# Debian's redis-tools has the server under another name.
SERVER = find("valkey-server") or find("redis-server") or find("redis-check-rdb")
REDIS = "Valkey" if find("valkey-server") else "Redis"
CLI, BENCHMARK = (find(f"valkey-{tool}") or f"redis-{tool}" for tool in ("cli", "benchmark"))
ETCD, ETCDCTL, GO, CONSUL, WRK = (find(name) or name for name in ("etcd", "etcdctl", "go", "consul", "wrk"))
KVROCKS = find("kvrocks")
DURABLE = "--appendonly yes --appendfsync always"
GOPATH = [*filter(None, os.environ.get("GOPATH", "").split(":")), str(TOP / "build/benchmarks/usr/share/gocode"),
          "/usr/share/gocode"]


def title(peer: str) -> str:
    return {"etcd": "etcd", "kvrocks": "Kvrocks", "consul": "Consul"}.get(peer, REDIS)


def version(peer: str) -> str:
    output = run({"etcd": ETCD, "kvrocks": KVROCKS, "consul": CONSUL}.get(peer, SERVER), "--version")
    return " ".join([title(peer), *re.findall(r"\d+\.\d+\.\d+", output)[:1]])


def missing(peer: str) -> str:
    """Returns why the peer cannot run, or an empty string."""
    if peer == "kvrocks" and not KVROCKS:
        return "not installed: kvrocks; run scripts/deps.sh --kvrocks"
    names = [name for name in ([ETCD, GO] if peer == "etcd" else [SERVER or "redis-server", CLI, BENCHMARK])
             if not shutil.which(name)]
    if peer == "etcd" and not any(Path(root, "src/go.etcd.io/etcd/clientv3").is_dir() for root in GOPATH):
        names.append("golang-etcd-server-dev")
    return f"not installed: {', '.join(names)}; run scripts/deps.sh --benchmarks" if names else ""


def call(port: int, *words: object) -> Any:
    with closing(Redis(port)) as connection:
        return connection.call(*words)


def wait_for_reply(ports: list[int], command: str, pattern: str) -> None:
    wait_for(f"'{pattern}' in the reply to {command} on ports {ports}",
             lambda: all(re.search(pattern, str(call(port, *command.split()))) for port in ports))


class Kvrocks(Store):
    def __init__(self, bench: Bench, port: int, stack: ExitStack) -> None:
        super().__init__([port], [])
        self.dir, self.config = bench.work / "kvrocks", bench.work / "kvrocks.conf"
        self.config.write_text(f'bind 127.0.0.1\nport {port}\ndir "{self.dir}"\nrocksdb.write_options.sync yes\n'
                               f"rocksdb.block_cache_size {bench.memory}\n")
        self.running = stack.enter_context(ExitStack())
        self.restart()

    def restart(self) -> None:
        self.running.close()
        self.servers = [self.running.enter_context(background(self.dir / "log", KVROCKS, "-c", self.config)).pid]
        wait_for_reply(self.ports, "PING", "PONG")


class Peers:
    """The servers stop when `stack` closes."""

    def __init__(self, bench: Bench, base: int, stack: ExitStack) -> None:
        self.work, self.base, self.stack = bench.work, base, stack
        self.pids: dict[int, int] = {}  # By port.

    def ports(self, offset: int, count: int) -> list[int]:
        return [self.base + offset + i for i in range(count)]

    def server(self, port: int, options: str = "", config: str = 'save ""\nrepl-diskless-sync-delay 0\n') -> int:
        if problem := missing("redis"):
            raise RuntimeError(problem)
        file = self.work / f"{port}.conf"
        file.write_text(config)
        self.pids[port] = self.stack.enter_context(background(
            self.work / f"redis-{port}/log", "redis-server", file, *options.split(), "--port", port,
            "--bind", "127.0.0.1", executable=SERVER, env={**os.environ, "LC_ALL": "C"})).pid
        wait_for_reply([port], "PING", "PONG")
        return self.pids[port]

    def redis(self, options: str = DURABLE) -> Store:
        primary, *replicas = self.ports(351, 3)
        pids = [self.server(primary, options)]
        pids += [self.server(port, f"{options} --replicaof 127.0.0.1 {primary}") for port in replicas]
        wait_for_reply([primary], "INFO replication", "state=online.*state=online")
        return Store([primary], pids)

    def sentinels(self, primary: int, timeout_ms: int) -> list[int]:
        ports = self.ports(354, 3)
        for port in ports:
            self.server(port, "--sentinel", f"sentinel monitor gureum 127.0.0.1 {primary} 2\n" + "".join(
                f"sentinel {name} gureum {timeout_ms}\n" for name in ("down-after-milliseconds", "failover-timeout")))
        wait_for_reply(ports, "INFO sentinel", "slaves=2,sentinels=3")
        return ports

    def cluster(self, options: str = DURABLE) -> Store:
        """The first three ports are those of the primaries."""
        ports = self.ports(361, 6)
        pids = [self.server(port, f"{options} --cluster-enabled yes --cluster-port {port + 10}") for port in ports]
        run(CLI, "--cluster", "create", *addresses(ports).split(","), "--cluster-replicas", 1, "--cluster-yes")
        wait_for_reply(ports, "CLUSTER INFO", "cluster_state:ok")
        return Store(ports, pids)

    def build_etcd_load(self) -> None:
        progress("building the load generator for etcd")
        run(GO, "build", "-o", self.work / "etcd-load", HERE / "etcd-load.go", HERE / "etcd-ranges.go",
            env={"GOCACHE": str(TOP / "build/go-cache"), **os.environ, "GO111MODULE": "off",
                 "GOPATH": ":".join(GOPATH)})

    def etcd(self, options: str = "") -> Store:
        store = Store(self.ports(381, 3), [])
        members = ",".join(f"e{port}=http://127.0.0.1:{port + 10}" for port in store.ports)
        for port in store.ports:
            client, peer = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{port + 10}"
            store.servers.append(self.stack.enter_context(background(
                self.work / f"etcd-{port}/log", ETCD, "--name", f"e{port}", "--log-level", "error",
                "--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer,
                "--initial-advertise-peer-urls", peer, "--initial-cluster", members, *options.split())).pid)
        wait_for("etcd", lambda: all("true" in http_get(port, "/health") for port in store.ports))
        return store

    def consul(self) -> Store:
        store = Store(self.ports(384, 3), [])
        for port in store.ports:
            config = self.work / f"consul-{port}.json"
            config.write_text(json.dumps({
                "server": True, "bootstrap_expect": 3, "node_name": f"c{port}", "data_dir": ".", "log_level": "err",
                "bind_addr": "127.0.0.1", "retry_join": [f"127.0.0.1:{other + 10}" for other in store.ports],
                "ports": {"http": port, "server": port + 3, "serf_lan": port + 10, "serf_wan": -1, "dns": -1},
                "retry_interval": "1s", "disable_update_check": True}))
            store.servers.append(self.stack.enter_context(background(
                self.work / f"consul-{port}/log", CONSUL, "agent", "-config-file", config)).pid)
        wait_for("Consul", lambda: all(":" in http_get(port, "/v1/status/leader") for port in store.ports))
        return store


def http_get(port: int, path: str) -> str:
    with closing(Http(port)) as connection:
        connection.send("GET", path).status()
        return str(connection.input.read(), "utf-8")
