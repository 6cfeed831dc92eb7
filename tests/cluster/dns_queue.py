"""The clients of dns_queue_test.sh. Prints TAP.

usage: dns_queue.py CLUSTER_SCRIPT CLUSTER_DIR DNS_BASE_PORT"""
import itertools
import json
import socket
import struct
import subprocess
import sys
import time
from collections import Counter
from typing import Callable

import dns.message
import dns.query
import dns.rcode
import dns.update

ZONE = "office.lab"
HOST = "127.0.0.1"
TIMEOUT_S = 30
QUEUE_UPDATES_MAX = 1000

Update = dns.update.UpdateMessage


def equals(text: str, expected: object, found: object) -> None:
    failure = f"not ok - {text}\n# expected: {expected}\n# found: {found}"
    print(f"ok - {text}" if expected == found else failure, flush=True)


def within_timeout(condition: Callable[[], object]) -> bool:
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.05)
    return True


def kvcli(*words: str) -> bytes:
    return subprocess.run(["kvcli", *words], check=True, stdout=subprocess.PIPE).stdout


def cluster(*words: str) -> None:
    subprocess.run([sys.argv[1], *words, "--dir", sys.argv[2]], check=True, stdout=subprocess.DEVNULL)


def port_of(server: int) -> int:
    return int(sys.argv[3]) + server


def claim(name: str, text: str = "x", zone: str = ZONE, also: str = "") -> Update:
    """Adds a name unless it exists, as DHCP servers do. The name `also` records which claims were applied."""
    message = Update(zone)
    message.absent(name)
    for owner in filter(None, (name, also)):
        message.add(owner, 60, "TXT", text)
    return message


def texts(name: str, server: int = 1) -> set[str]:
    answer = dns.query.tcp(dns.message.make_query(f"{name}.{ZONE}", "TXT"), HOST, TIMEOUT_S, port_of(server))
    return {record.to_text().strip('"') for rrset in answer.answer for record in rrset}


class Burst:
    """Sends updates all at once. TCP loses none, and shows the order of the answers."""

    def __init__(self, updates: list[Update], server: int = 1, just_before: Callable[[], None] = lambda: None) -> None:
        for number, update in enumerate(updates):
            update.id = number
        wires = [update.to_wire() for update in updates]
        self.count = len(updates)
        self.connection = socket.create_connection((HOST, port_of(server)), TIMEOUT_S)
        just_before()
        self.connection.sendall(b"".join(struct.pack(">H", len(wire)) + wire for wire in wires))

    def answers(self) -> dict[int, str]:
        """Returns the result of each update by its number, in the order in which the answers came."""
        with self.connection, self.connection.makefile("rb") as stream:
            wires = [stream.read(struct.unpack(">H", stream.read(2))[0]) for _ in range(self.count)]
        return {answer.id: dns.rcode.to_text(answer.rcode()) for answer in map(dns.message.from_wire, wires)}


def results(*updates: Update, server: int = 1) -> Counter[str]:
    return Counter(Burst(list(updates), server).answers().values())


def await_updates(server: int = 1, zone: str = ZONE) -> None:
    """Waits until an update succeeds, after which the server has no earlier update of that zone left."""
    assert within_timeout(lambda: results(claim(f"t{time.time_ns()}", zone=zone), server=server)["NOERROR"])


def test_one_server() -> None:
    equals("100 simultaneous updates succeed", {"NOERROR": 100},
           results(*[claim(f"pc{i}", str(i), also="all") for i in range(100)]))
    equals("and all are applied", 100, len(texts("all")))
    equals("one of 100 claims of a name succeeds", {"NOERROR": 1, "YXDOMAIN": 99},
           results(*[claim("printer", str(i)) for i in range(100)]))
    equals("and that is the first one", {"0"}, texts("printer"))
    steps = [Update(ZONE) for _ in range(5)]
    for i, step in enumerate(steps):
        step.present("printer", "TXT", str(i))
        step.replace("printer", 60, "TXT", str(i + 1))
    equals("an update sees the updates before it", {"NOERROR": 5}, results(*steps))


def test_two_servers() -> None:
    bursts = [Burst([claim(f"both{i}", f"{server}-{i}", also="winners") for i in order], server)
              for server, order in ((1, range(100)), (2, range(99, -1, -1)))]
    equals("two servers grant each of 100 names once", {"NOERROR": 100, "YXDOMAIN": 100},
           Counter(result for burst in bursts for result in burst.answers().values()))
    equals("a third server learns of all of them", True, within_timeout(lambda: len(texts("winners", 3)) == 100))


def test_deadline() -> None:
    """Each of these updates tests the name that the previous one changes, so each needs a commit of its own."""
    updates = [Update(ZONE) for _ in range(100)]
    for i, update in enumerate(updates):
        update.absent("slow", "A")
        update.add("slow", 60, "TXT", str(i))
    kvcli("fault", "slow-disk", "100")
    answers = Burst(updates).answers()
    kvcli("fault", "clear")
    await_updates()
    equals("with slow disks, some updates wait too long", {"NOERROR", "SERVFAIL"}, set(answers.values()))
    equals("and those are never applied", {str(i) for i in answers if answers[i] == "NOERROR"}, texts("slow"))


def is_left_in_head(name: str) -> bool:
    """Lets the commit of an update time out. On a busy machine, the read before that commit may time out instead."""
    kvcli("fault", "slow-disk", "1500")
    failed = results(claim(name))["SERVFAIL"]
    kvcli("fault", "clear")
    return bool(failed) and name.encode() in kvcli("--strict", "--timeout", "30000", "get", f"dns//{ZONE}")


def test_unknown_outcome() -> None:
    name = next(filter(is_left_in_head, (f"doubt{i}" for i in range(10))))
    equals("a commit that timed out does not wait for the next update", True, within_timeout(lambda: texts(name)))


def replicas(zone: str) -> set[str]:
    return {name.lstrip("n") for name in json.loads(kvcli("where", f"dns//{zone}", "--json"))["homes"]}


def test_zone_without_majority() -> None:
    paused = set(sorted(replicas(ZONE) - {"1"})[:2])
    other = next(zone for zone in (f"z{i}.lab" for i in itertools.count()) if not replicas(zone) & paused)
    kvcli("dns", "zone", "add", other)
    await_updates(zone=other)
    stuck = [claim(f"stuck{i}", str(i), also="stuck") for i in range(QUEUE_UPDATES_MAX + 10)]
    unconditional = Update(ZONE)
    unconditional.add("plain", 60, "TXT", "x")
    answers = Burst([*stuck, claim("free", zone=other), unconditional], 1, lambda: cluster("pause", *paused)).answers()
    cluster("resume", *paused)
    equals("a full queue refuses further updates at once", list(range(QUEUE_UPDATES_MAX, len(stuck))),
           list(answers)[:10])
    equals("another zone still takes updates", "NOERROR", answers.pop(len(stuck)))
    equals("so does the same zone, without prerequisites", "NOERROR", answers.pop(len(stuck) + 1))
    equals("without a majority, the queued updates fail", {"SERVFAIL"}, set(answers.values()))
    await_updates()
    equals("and are not applied when the majority returns", set(), texts("stuck"))


for ready in (1, 2):
    await_updates(ready)
test_one_server()
test_two_servers()
test_deadline()
test_unknown_outcome()
test_zone_without_majority()
