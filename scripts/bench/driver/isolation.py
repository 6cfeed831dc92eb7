"""The suite that runs the clients of scripts/bench/careless/."""

import sys

from cluster import Cluster, gureum
from settings import Bench
from system import HERE, TOP, run


def run_clients(bench: Bench, cluster: Cluster, *options: object) -> None:
    """The gateways take the ports of an eighth node, which the cluster lacks."""
    output = run(sys.executable, HERE.parent / "careless/run.py", bench.bin / "kvgate", cluster.base + 108,
                 f"--only={bench.only}", *options, env=cluster.env)
    for name, wait_ms, peak_mib, _, problem in (line.split("\t") for line in output.splitlines()):
        if problem != "ok":
            raise RuntimeError(f"{name}: {problem}")
        bench.report.fact(name, "ms longest GET, MiB peak memory", int(wait_ms), int(peak_mib))


def careless(bench: Bench) -> None:
    """Measures a well-behaved client's longest wait, and the gateway's peak memory, beside each careless client."""
    with gureum(bench, "--nodes 3") as cluster:
        run_clients(bench, cluster)
    with gureum(bench, "--nodes 3 --secure") as cluster:
        run(TOP / "scripts/keys.sh", *"client limited --role write --prefix app/ --dir".split(), cluster.dir / "keys")
        run_clients(bench, cluster, "--certificate", cluster.dir / "keys/limited")
