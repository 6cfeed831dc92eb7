"""The suite that compares linearizable gets and puts over HTTP with etcd and Consul. wrk sends all requests."""

import json
import math
import shutil
from base64 import b64encode
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from dataclasses import dataclass
from typing import NamedTuple

from cluster import Store, gureum
from loads import SEEDS, Load, parse_kvbench
from locks import HTTP_PORT_OFFSET
from peers import CONSUL, ETCD, WRK, Peers, http_get, version
from report import Sample
from rounds import Turn, alternate
from settings import Bench
from system import HERE, progress, run
from wire import Http

NODES, CONNECTIONS, KEYS_MAX = 3, 50, 10000
OPERATIONS, PEERS = ("put", "get"), ("etcd", "consul")
ROWS = [f"{operation} vs {peer}" for peer in PEERS for operation in OPERATIONS]


class Request(NamedTuple):
    method: str
    path: str
    body: str = ""


Api = Callable[[str, str], dict[str, Request]]  # Returns the request of each operation for a key and a value.


def gureum_api(key: str, value: str) -> dict[str, Request]:
    return {"put": Request("PUT", f"/kv/{key}?strict=1", value), "get": Request("GET", f"/kv/{key}?strict=1")}


def etcd_api(key: str, value: str) -> dict[str, Request]:
    key, value = (b64encode(text.encode()).decode() for text in (key, value))
    return {"put": Request("POST", "/v3/kv/put", json.dumps({"key": key, "value": value})),
            "get": Request("POST", "/v3/kv/range", json.dumps({"key": key}))}


def consul_api(key: str, value: str) -> dict[str, Request]:
    return {"put": Request("PUT", f"/v1/kv/{key}", value), "get": Request("GET", f"/v1/kv/{key}?consistent&raw")}


def requests_of(bench: Bench, api: Api, operation: str) -> list[Request]:
    return [api(f"key{number}", "v" * bench.value_size)[operation] for number in range(min(bench.records, KEYS_MAX))]


def send(port: int, request: Request) -> str:
    with closing(Http(port)) as connection:
        status = connection.send(request.method, request.path, request.body.encode()).status()
        reply = str(connection.input.read(), "utf-8")
    if status >= 300:
        raise RuntimeError(f"{request.method} {request.path} on port {port} has the status {status}: {reply}")
    return reply


def fill(bench: Bench, port: int, api: Api) -> None:
    """etcd answers a get of an absent key with the status 200, so wrk could not tell that it reads nothing."""
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        list(pool.map(lambda request: send(port, request), requests_of(bench, api, "put")))
    reply, value = send(port, requests_of(bench, api, "get")[-1]), "v" * bench.value_size
    if value not in reply and b64encode(value.encode()).decode() not in reply:
        raise RuntimeError(f"a get on port {port} does not return the value of its put: {reply}")


@dataclass
class Wrk(Load):
    port: int
    api: Api
    operation: str

    def run(self, bench: Bench, store: Store) -> Sample:
        file = bench.work / f"{self.port}.{self.operation}"
        if not file.exists():
            file.write_text("".join(
                f"{method} {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}\0"
                for method, path, body in requests_of(bench, self.api, self.operation)))
        return parse_kvbench(run(WRK, "--threads", 1, "--connections", CONNECTIONS, "--timeout", "20s",
                                 "--duration", math.ceil(bench.seconds), "--script", HERE / "http-load.lua",
                                 f"http://127.0.0.1:{self.port}", "--", file, next(SEEDS)))


def etcd_leader(store: Store) -> int:
    statuses = {port: json.loads(send(port, Request("POST", "/v3/maintenance/status", "{}"))) for port in store.ports}
    return next(port for port, status in statuses.items() if status["leader"] == status["header"]["member_id"])


def consul_leader(store: Store) -> int:
    return next(port for port in store.ports
                if json.loads(http_get(port, "/v1/agent/self"))["Stats"]["raft"]["state"] == "Leader")


def missing() -> str:
    names = [name for name in (ETCD, CONSUL, WRK) if not shutil.which(name)]
    return f"not installed: {', '.join(names)}; run scripts/deps.sh --benchmarks" if names else ""


def measure_http(bench: Bench) -> dict[str, list[list[Sample]]]:
    """The rows of both peers share Gureum's samples."""
    with ExitStack() as stack:
        ours = stack.enter_context(gureum(bench, f"--nodes {NODES}"))
        peers = Peers(bench, ours.base, stack)
        etcd, consul = peers.etcd(), peers.consul()
        sides: list[tuple[Store, int, Api]] = [
            (ours, ours.ports[0] + HTTP_PORT_OFFSET, gureum_api), (etcd, etcd_leader(etcd), etcd_api),
            (consul, consul_leader(consul), consul_api)]
        progress("loading the keys")
        for _, port, api in sides:
            fill(bench, port, api)
        results = alternate(bench, {operation: [Turn(store, Wrk(port, api, operation)) for store, port, api in sides]
                                    for operation in OPERATIONS})
    return {f"{operation} vs {peer}": [results[operation][0], results[operation][side]]
            for side, peer in enumerate(PEERS, 1) for operation in OPERATIONS}


def http(bench: Bench) -> None:
    """Compares linearizable gets and puts over HTTP with etcd and Consul, on three nodes each that sync every write.

    wrk has 50 connections to one gateway of Gureum, or to the leader of the other store, and chooses uniformly among
    at most 10,000 keys. etcd translates these requests to gRPC, which its own clients use directly."""
    if problem := missing():
        raise RuntimeError(problem)
    results = measure_http(bench)
    bench.report.text(f"The other sides are {version('etcd')} and {version('consul')}.")
    for name, sides in results.items():
        bench.report.comparison(name, *sides)
