"""The suite that measures failure detection."""

import math
import os
import re
import signal
import time
from datetime import datetime

from cluster import Cluster, gureum
from report import spread
from settings import Bench
from system import wait_for

LOSS_PERCENT = 25


def increase(cluster: Cluster, seconds: float, *counters: str) -> list[int]:
    end = time.monotonic() + seconds
    before = [cluster.counter(name) for name in counters]
    time.sleep(max(0, end - time.monotonic()))
    return [cluster.counter(name) - first for name, first in zip(counters, before)]


def idle_traffic(bench: Bench, cluster: Cluster, seconds: float) -> None:
    sent = increase(cluster, seconds, "udp_bytes_out", "udp_packets_out")
    for unit, count in zip(("bytes/s of UDP payload", "datagrams/s"), sent):
        bench.report.fact("gossip sent by a node at rest", unit, count / seconds / len(cluster.nodes()))


def wait_until_calm(cluster: Cluster) -> None:
    """Lifeguard lengthens a node's timeouts for a while after a fault."""
    cluster.control("wait", "alive", *cluster.nodes())
    wait_for("normal timeouts", lambda: cluster.counter("swim_awareness") == 0)


def detection_ms(cluster: Cluster, victim: int) -> list[float]:
    """Kills the node, and returns how long each other node has taken to declare it dead."""
    def delays() -> list[float]:
        event = re.compile(rf"^time=(\S+)Z .*event=member_dead .* name=n{victim} ", re.M)
        times = [datetime.fromisoformat(f"{text}+00:00").timestamp()
                 for node in cluster.nodes() if node != victim for text in event.findall(cluster.log(node))[-1:]]
        return [1000 * (at - killed_at) for at in times if at >= killed_at]

    wait_until_calm(cluster)
    killed_at = time.time()
    os.kill(cluster.pid(victim), signal.SIGKILL)
    wait_for(f"all nodes to detect the failure of n{victim}", lambda: len(delays()) == len(cluster.nodes()) - 1)
    result = delays()
    cluster.control("start", victim)
    return result


def gossip(bench: Bench) -> None:
    """Measures idle gossip, failure detection after SIGKILL, and false positives during --seconds of packet loss."""
    fact = bench.report.fact
    with gureum(bench) as cluster:
        values = [float(n) for n in re.findall(r"=([\d.]+)", re.findall("event=detection .*", cluster.log(1))[0])]
        fact("probe interval, timeout, deadline", "ms", *values[:3])
        fact("indirect probes", "", values[3])
        fact("suspicion: multiplier, at most, confirmations", "", *values[4:7])
        wait_until_calm(cluster)
        idle_traffic(bench, cluster, math.ceil(bench.seconds / 4))
        kills = [detection_ms(cluster, node) for node in cluster.nodes() * bench.rounds if bench.selects(f"n{node}")]
        unit = "ms, median, least, most"
        fact("SIGKILL until the first other node calls it dead", unit, *spread([min(ms) for ms in kills]))
        fact(f"until all do (aim: 2000), {len(kills)} kills", unit, *spread([max(ms) for ms in kills]))
        wait_until_calm(cluster)
        cluster.kvcli("fault", "drop", "--percent", LOSS_PERCENT)
        dead, suspected, refuted, lost = increase(cluster, bench.seconds, "swim_deaths", "swim_suspicions",
                                                  "swim_refutations", "faults_dropped")
    fact(f"{LOSS_PERCENT} % loss for {bench.seconds:g} s: called dead, though alive", "times (aim: 0)", dead)
    fact("meanwhile suspected, refuted", "times", suspected, refuted)
    fact("meanwhile lost", "datagrams and messages", lost)
