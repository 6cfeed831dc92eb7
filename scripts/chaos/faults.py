"""The faults and operator actions. Each is a generator that begins before its `yield`, and ends after it."""
import json
import random
import shutil
import signal
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Optional

from cluster import SCRIPT, Cluster, Failure, retry
from history import ABSENT, KEYS, Event, Op, Outcome, Round, now
from lease import Lease
from readers import find_absent_key, race_transactions
from stall import Stall

NODES = 5
LAST_NODE = 50  # With a higher number, cluster.sh restarts all gateways on other ports.
Steps = Iterator[None]


class Scene:
    """What the fault and the action of one round share."""

    def __init__(self, cluster: Cluster, history: Round, draw: random.Random) -> None:
        self.cluster, self.history, self.draw = cluster, history, draw
        self.nodes = draw.sample(cluster.members, len(cluster.members))  # Victims come from the front.
        self.during_fault: Optional[Callable[[], None]] = None

    def begin(self, name: str, text: str, *unreachable: int) -> None:
        self.history.events.append(Event(name, text, now(), unreachable=frozenset(unreachable)))

    def change_ring(self, name: str, text: str, *unreachable: int) -> None:
        self.history.replicas = {}
        self.begin(name, text, *unreachable)

    def inject(self, rules: list[tuple[int, str]]) -> Steps:
        def send(orders: list[tuple[int, str]]) -> None:
            lines = "".join(f"fault --to n{node} {rule}\n" for node, rule in orders)
            retry(lambda: self.cluster.kvcli(lines=lines))
        send(rules)
        yield
        send([(node, "clear") for node in dict(rules)])

    def interrupt(self, name: str, command: str, nodes: list[int]) -> Steps:
        self.begin(name, f"{command} {names(nodes)}", *nodes)
        self.cluster.require_running(nodes)
        self.cluster.script(command, *nodes)
        yield
        self.cluster.script("start", *nodes)


def names(nodes: list[int]) -> str:
    return ",".join(f"n{node}" for node in sorted(nodes))


def nothing(s: Scene) -> Steps:
    yield


def kill(s: Scene) -> Steps:
    return s.interrupt("kill", "kill", s.nodes[:1])


def kill_many(s: Scene) -> Steps:
    return s.interrupt("kill-many", "kill", s.nodes[:s.draw.choice([2, 2, 3, len(s.nodes)])])


def kill_replicas(s: Scene) -> Steps:
    """An action may already have taken a node out of `nodes`, so only one is certain to survive."""
    with contextmanager(s.interrupt)("kill-replicas", "kill", s.nodes[:3]):
        s.history.violation = find_absent_key(s.cluster, s.nodes[3], s.draw)
        yield


def restart(s: Scene) -> Steps:
    return s.interrupt("restart", "stop", s.nodes[:1])


def kill_gateway(s: Scene) -> Steps:
    node = s.nodes[0]
    s.begin("kill-gateway", f"kill the gateway of n{node}")
    deadline = now() + 3
    # A gateway that dies in the middle of a transaction leaves locks behind.
    while now() < deadline and not any(op.client in (f"redis {node}", f"http {node}") and len(op.writes) > 1
                                       and not op.end for op in s.history.ops[-20:]):
        time.sleep(0.01)
    s.cluster.signal(node, "kvgate", signal.SIGKILL)
    yield
    s.cluster.script("start", node)


def pause(s: Scene) -> Steps:
    node, gateway = s.nodes[0], s.draw.choice(s.nodes)
    s.begin("pause", f"pause n{node} and the gateway of n{gateway}", node)
    try:
        s.cluster.signal(node, "kvd", signal.SIGSTOP)
        s.cluster.signal(gateway, "kvgate", signal.SIGSTOP)
        yield
    finally:
        s.cluster.signal(node, "kvd", signal.SIGCONT)
        s.cluster.signal(gateway, "kvgate", signal.SIGCONT)


# A request may have its coordinator on either side of a bad link, so no node is certain to be reachable.
def partition(s: Scene) -> Steps:
    size = s.draw.choice([1, 2])
    few, rest = s.nodes[:size], s.nodes[size:]
    s.begin("partition", f"partition {names(few)} from {names(rest)}", *s.cluster.members)
    return s.inject([(a, f"drop --from n{b}") for a in s.nodes for b in s.nodes if (a in few) != (b in few)])


def loss(s: Scene) -> Steps:
    node, percent = s.nodes[0], s.draw.choice([5, 20, 50])
    s.begin("loss", f"drop {percent}% of the nodes' messages to n{node}", *s.cluster.members)
    return s.inject([(node, f"drop --percent {percent} --from n{sender}") for sender in s.nodes[1:]])


def delay(s: Scene) -> Steps:
    slow, echo, ms = s.nodes[0], s.nodes[1], s.draw.choice([20, 50, 150])
    s.begin("delay", f"delay messages to n{slow} by {ms} ms and duplicate those to n{echo}")
    return s.inject([(slow, f"delay {ms} --percent 50"), (echo, "duplicate --percent 50")])


def slow_disk(s: Scene) -> Steps:
    ms = s.draw.choice([20, 100, 300])
    s.begin("slow-disk", f"slow the disk of n{s.nodes[0]} by {ms} ms")
    return s.inject([(s.nodes[0], f"slow-disk {ms}")])


def skew(s: Scene) -> Steps:
    ms = s.draw.choice([-60000, -200, 200, 400, 60000])
    s.begin("skew", f"shift the clock of n{s.nodes[0]} by {ms} ms")
    return s.inject([(s.nodes[0], f"skew -- {ms}")])


def stall(s: Scene) -> Steps:
    case = Stall(s.cluster, s.history, s.nodes, s.draw)
    kind = "read" if case.only_reads else "transaction"
    s.begin("stall", f"stall a {kind}, with the {case.step} only on n{case.first}", *s.cluster.members)
    case.play()
    return s.inject([(node, "clear") for node in s.nodes])


def lease(s: Scene) -> Steps:
    case = Lease(s.cluster, s.history, s.nodes)
    s.begin("lease", f"renew a lease, and pause the gateway of n{case.reader}, n{case.coordinator} "
            f"and the gateway of n{case.holder}", case.coordinator)
    s.history.violation = case.play()
    yield


def race(s: Scene) -> Steps:
    s.begin("race", "race gets against transactions")
    race_transactions(s.cluster, s.history)
    yield


def resize(s: Scene) -> Steps:
    cluster = s.cluster
    if len(cluster.members) > NODES:
        node, dead = s.nodes.pop(), s.draw.random() < 0.5
        s.change_ring("resize", f"kill and remove n{node}" if dead else f"n{node} leaves", node)
        cluster.members.remove(node)
        if dead:
            cluster.script("kill", node)
            cluster.script("wait", "dead", node)
        cluster.kvcli("node", "remove" if dead else "leave", f"n{node}", "--no-wait")
        yield
        retry(cluster.require_stable)
        cluster.script("remove", node)
        return
    if cluster.last_node < LAST_NODE:
        cluster.last_node += 1
        s.change_ring("resize", f"n{cluster.last_node} joins")
        cluster.script("add", "--no-wait")
        cluster.members.append(cluster.last_node)
    yield


def replace(s: Scene) -> Steps:
    node = s.nodes.pop()
    s.change_ring("replace", f"replace the disk of n{node}", node)
    s.cluster.script("kill", node)
    shutil.rmtree(s.cluster.directory / f"n{node}/data")
    s.cluster.script("start", node)
    yield


def factor(s: Scene) -> Steps:
    s.cluster.factor = 4 if s.cluster.factor == 3 else 3
    s.change_ring("factor", f"set the replication factor to {s.cluster.factor}")
    s.cluster.kvcli("replication", "set", s.cluster.factor, "--no-wait")
    yield


def repair(s: Scene) -> Steps:
    s.begin("repair", f"repair n{s.nodes[-1]}")
    s.cluster.kvcli("repair", f"n{s.nodes[-1]}", "--no-wait")
    yield


def certificate(s: Scene) -> Steps:
    node = s.nodes[-1]
    s.begin("certificate", f"renew the certificate of n{node}")
    s.cluster.run(SCRIPT, "certs", "node", f"n{node}", "--dir", s.cluster.directory / "keys")
    s.cluster.signal(node, "kvd", signal.SIGHUP)
    s.cluster.signal(node, "kvgate", signal.SIGHUP)
    yield


def backup(s: Scene) -> Steps:
    """The restored keys enter the history as a plain read that lasted as long as the backup."""
    out = s.cluster.directory.parent
    op = Op("operator", "backup", 0, outcome=Outcome.READ)

    def save() -> None:
        shutil.rmtree(out / "backup", ignore_errors=True)
        op.start = now()
        s.cluster.kvcli("backup", out / "backup", "--no-wait")
        op.end = now()

    def save_if_possible() -> None:
        if sum(len(event.unreachable) for event in s.history.events) <= 1:
            save()

    s.begin("backup", "back up and restore")
    s.during_fault = save_if_possible
    yield
    if not op.end:
        s.cluster.settle()
        save()
    spare = Cluster(out / "restored", s.cluster.programs, s.cluster.base + 400)
    try:
        spare.up(1, "--replicas", 1)
        spare.kvcli("restore", out / "backup")
        spare.kvcli("check", out / "static.tsv")
        reply = json.loads(spare.kvcli("--json", "txn", "-", lines="".join(f"get {s.history.name(k)}\n" for k in KEYS)))
    except Failure as failure:
        raise Failure(f"the backup was not restored: {failure}") from None
    finally:
        spare.end("clean")
    op.reads = {key: entry.get("value", ABSENT) for key, entry in zip(KEYS, reply["reads"])}
    s.history.ops.append(op)


Disturbance = Callable[[Scene], Steps]
FAULTS: list[Disturbance] = [kill, kill_many, restart, kill_gateway, pause, partition, loss, delay, slow_disk, skew,
                             stall, lease, kill_replicas, race]
ACTIONS: list[Disturbance] = [resize, resize, replace, factor, repair, certificate, backup, nothing, nothing]


def title(disturbance: Disturbance) -> str:
    return disturbance.__name__.replace("_", "-")


def deck(cards: list[Disturbance], only: list[str], draw: random.Random) -> Iterator[Disturbance]:
    """The first round is undisturbed. After it, every card is drawn before any is drawn again."""
    cards = [card for card in cards if not only or title(card) in only] or [nothing]
    yield nothing
    while True:
        yield from draw.sample(cards, len(cards))


def play(s: Scene, fault: Disturbance, action: Disturbance) -> None:
    with contextmanager(action)(s):
        action_events = len(s.history.events)
        with contextmanager(fault)(s):
            time.sleep(s.draw.uniform(2, 7))
            if s.during_fault:
                s.during_fault()
        s.cluster.require_running(s.cluster.members)
        retry(lambda: s.cluster.require_alive(s.nodes))
        for event in s.history.events[action_events:]:
            event.end = now()
    retry(s.cluster.require_stable)
    for event in s.history.events[:action_events]:
        event.end = now()
    s.cluster.settle()
