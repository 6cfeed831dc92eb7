"""The suites that measure DNS, each on a cluster of one node."""

import os
import random
import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from resource import RUSAGE_CHILDREN

from cluster import HOUR_S, gureum
from settings import Bench
from system import background, cpu_us, own_cpu_us, proc_field, progress, run, wait_for, with_children

APEX = "@ 60 SOA ns.x. root.x. 1 3600 600 604800 60\n@ 60 NS ns.x.\n"
ONE_NODE = "--nodes 1 --replicas 1"
# The arguments and the configuration file of each server.
SERVERS = {
    "kvdns": ("--listen {port} --nodes {nodes} --log warn", ""),
    "knotd": ("-c conf", "server:\n rundir: {work}\n listen: 127.0.0.1@{port}\n udp-workers: 1\n tcp-workers: 1\n"
              " background-workers: 1\ndatabase:\n storage: {work}\n"
              "zone:\n - domain: example.lab\n   file: {work}/zone\n"),
    "nsd": ("-d -c conf", 'server:\n ip-address: 127.0.0.1@{port}\n server-count: 1\n username: ""\n pidfile: ""\n'
            ' zonesdir: "{work}"\n database: ""\n xfrdfile: ""\n zonelistfile: nsd.list\n rrl-ratelimit: 0\n'
            "remote-control:\n control-enable: no\nzone:\n name: example.lab\n zonefile: zone\n"),
}


def records(owner: str, count: int, network: int = 10, ttl: int = 60) -> str:
    return "".join(f"{owner.format(i)} {ttl} A {network}.{i >> 16}.{i >> 8 & 255}.{i & 255}\n" for i in range(count))


def dig(port: int, *question: str) -> str:
    return run("dig", "@127.0.0.1", "-p", port, "+short", *question)


def dns(bench: Bench) -> None:
    """Compares kvdns with Knot DNS and NSD, each on one processor. One UDP query in ten names an absent host."""
    if not shutil.which("dnsperf"):
        raise RuntimeError("dnsperf is not installed; on Debian, run: apt install dnsperf")
    (bench.work / "zone").write_text("$ORIGIN example.lab.\n" + APEX + records("host-{}", bench.names))
    hosts = (f"host-{random.randrange(bench.names)}" if i % 10 else f"no-{i}" for i in range(200000))
    (bench.work / "questions").write_text("".join(f"{host}.example.lab A\n" for host in hosts))
    with gureum(bench, ONE_NODE) as cluster:
        cluster.kvcli("dns", "import", bench.work / "zone")
        for port, (name, texts) in enumerate(SERVERS.items(), cluster.base + 351):
            if not (program := shutil.which(name, path=f"{bench.bin}:{os.environ['PATH']}:/usr/sbin")):
                progress(f"skipping {name}: not installed")
                continue
            words, config = (text.format(port=port, work=bench.work, nodes=cluster.env["KV_NODES"]) for text in texts)
            (bench.work / "conf").write_text(config)
            with background(bench.work / "log", "taskset", "-c", 0, program, *words.split()) as server:
                wait_for(name, lambda: server.poll() or dig(port, f"host-{bench.names - 1}.example.lab")[:3] == "10.")
                if server.returncode:
                    raise RuntimeError(f"{name} did not start: {(bench.work / 'log').read_text()}")
                kib = sum(proc_field(with_children([server.pid]), "VmRSS"))
                output = run("dnsperf", "-s", "127.0.0.1", "-p", port, "-d", bench.work / "questions",
                             "-l", bench.seconds, "-c", 8, "-q", 200)
            rate, mean_s, lost = (float(re.findall(rf"{label}.*?: +([\d.]+)", output)[0])
                                  for label in ("Queries per second", "Average Latency", "Queries lost"))
            bench.report.fact(name, "queries/s, us mean, lost, MiB, bytes per name",
                              rate, mean_s * 1e6, lost, kib / 1024, kib * 1024 / bench.names)


def heartbeat_us(bench: Bench, size: int) -> list[float]:
    def used() -> list[float]:
        return [own_cpu_us([RUSAGE_CHILDREN]), cpu_us([cluster.pid(1, "dns.pid")]), cpu_us(cluster.pids())]

    beat = "dns add api.bench.lab 5 A 10.0.0.1 --expires 600".split()
    with gureum(bench, ONE_NODE) as cluster:
        cluster.kvcli("dns", "import", "-", "bench.lab", stdin=APEX + records("host{}", size - 2))
        cluster.kvcli(*beat)
        wait_for("kvdns to load the zone", lambda: cluster.kvcli("scan", "dns//.will."))
        before = used()
        for _ in range(bench.beats):
            cluster.kvcli(*beat)
        return [(last - first) / bench.beats for first, last in zip(before, used())]


def dns_heartbeat(bench: Bench) -> None:
    """Compares the CPU time of `kvcli dns add --expires` in zones of 100 and of 100,000 records."""
    for name, small, large in zip(("kvcli", "kvdns", "kvd"), heartbeat_us(bench, 100), heartbeat_us(bench, 100000)):
        bench.report.fact(name, "us at 100 and 100,000 records, ratio", small, large, large / small)


def zone_changes_ms(bench: Bench, owner: str, size: int) -> dict[str, float]:
    @contextmanager
    def step(name: str) -> Iterator[None]:
        server_us, client_us = cpu_us(server), own_cpu_us([RUSAGE_CHILDREN])
        yield
        client_us = own_cpu_us([RUSAGE_CHILDREN]) - client_us
        serial = re.findall(r"^\S+\s+\S+\s+(\d+)", cluster.kvcli("dns", "show"))
        wait_for("the new serial", lambda: dig(port, "+time=60", "b", "SOA").split()[2:3] == serial, HOUR_S)
        results[name] = (client_us + cpu_us(server) - server_us) / 1000

    def kvcli(name: str, *words: object, stdin: str = "") -> None:
        with step(name):
            cluster.kvcli(*words, stdin=stdin)

    results: dict[str, float] = {}
    backup, zone, load = bench.work / "backup", APEX + records(owner, size), ("dns", "import", "-", "b")
    with gureum(bench, ONE_NODE) as cluster:
        server, port = [cluster.pid(1, "dns.pid")], int(re.findall(r"KV_DNS=(\d+)", cluster.control("env"))[0]) + 1
        cluster.kvcli("dns", "upgrade")
        kvcli("import", *load, stdin=zone)
        cluster.kvcli("backup", backup)
        kvcli("import an empty zone", *load, stdin=APEX)
        kvcli("restore", "restore", backup, "--replace")
        kvcli("export", "dns", "export", "b")
        for name, verb in (("update: add, new TTL", "add"), ("update: delete", "del")):
            changes = records(f"{verb} {owner}", size // 100, 12, ttl=30)
            with step(name):
                run("nsupdate", "-v", "-t", 600, stdin=f"server 127.0.0.1 {port}\nzone b\n{changes}send\n")
        kvcli("import other records", *load, stdin=APEX + records(owner, size // 4, 11))
        cluster.kvcli("dns", "zone", "del", "b")
        kvcli("import after deletion", *load, stdin=zone)
        kvcli("delete the zone", "dns", "zone", "del", "b")
    run("rm", "-r", backup)
    return results


def dns_large(bench: Bench) -> None:
    """Compares the CPU time of kvcli and kvdns for changes to a zone, and to one of a quarter of its size.

    The records have a name each, or are all in one set. A ratio near 4 is linear, and one near 16 is quadratic."""
    for shape, owner in (("names", "{:x}.b."), ("set", "b.")):
        small, large = (zone_changes_ms(bench, owner, size) for size in (bench.records // 4, bench.records))
        for name in small:
            bench.report.fact(f"{shape}: {name}", f"ms at {bench.records // 4} and {bench.records} records, ratio",
                              small[name], large[name], large[name] / small[name])
