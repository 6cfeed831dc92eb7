"""The states of a prefix, while transactions run and nodes fail. The cluster has three nodes."""
import itertools
import re
import subprocess
import threading
import urllib.request

import gureum
from support import GATEWAYS, Task, cluster, connect, equals, kvcli, raises, until

db = connect()


class Reader:
    """Collects the states of a prefix in another thread."""

    def __init__(self, prefix, gateways=None):
        self.states, self.seen = connect(gateways).states(prefix), []
        self.task = Task(lambda: [self.seen.append(state) for state in self.states])
        until(lambda: self.seen or self.task.error)

    def reaches(self, values, consistent=True):
        until(lambda: self.task.error or (self.seen[-1], self.seen[-1].consistent) == (values, consistent))
        assert not self.task.error, self.task.error
        return self.seen[-1]

    def close(self):
        self.states.close()
        self.task.result()
        return [(dict(state), state.consistent) for state in self.seen]


def generation(number):
    """Each generation changes five keys, creates one and deletes another."""
    return {**{f"t/{i}": str(number) for i in range(5)}, f"t/only{number}": str(number)}


def transactions():
    db.txn(writes=generation(0))
    assert kvcli("fault", "delay", "15", "--from", "n2").returncode == 0
    readers, snapshots, done = [Reader("t/", gateway) for gateway in GATEWAYS], [], threading.Event()

    def take_snapshots():
        while not done.wait(0.05):
            snapshots.append(db.snapshot("t/"))
    taker = Task(take_snapshots)
    for number in range(1, 25):
        db.txn(writes=dict.fromkeys(generation(number - 1)) | generation(number))
        if number % 3 == 0:  # A burst is far too short to count as lasting contention.
            for reader in readers:
                reader.reaches(generation(number))
    done.set(), taker.result()
    seen = [reader.close() for reader in readers]
    assert kvcli("fault", "clear").returncode == 0
    states = [state for state, consistent in itertools.chain(*seen) if consistent]
    equals("no state is a mixture of transactions", [], [s for s in states if s != generation(int(s["t/0"]))])
    equals("nor is a snapshot", (True, []), (bool(snapshots), [s for s in snapshots if s != generation(int(s["t/0"]))]))
    numbers = [[int(state["t/0"]) for state, consistent in one if consistent] for one in seen]
    equals("states neither repeat nor go back", [sorted(set(one)) for one in numbers], numbers)


def listings_served():
    with urllib.request.urlopen(GATEWAYS[0] + "/metrics") as response:
        return sum(map(int, re.findall(r'^\w+_count{[^}]*"GET /kv"[^}]*} (\d+)', response.read().decode(), re.M)))


def renewals():
    db.put("s/lease", "up", ttl=1000)
    reader = Reader("s/", GATEWAYS[0])
    before = until(listings_served)
    with db.watch("s/") as events:
        for _ in range(10):
            version = db.renew("s/lease", 1000, if_version="*").version
        next(event for event in events if event.version == version)
    equals("renewals cause no listing and no state", (before, 1), (listings_served(), len(reader.seen)))
    db.put("s/short", "up", ttl=1)
    until(lambda: len(reader.seen) > 1 or not db.get("s/short"))
    equals("an expiry does", {"s/lease": "up"}, reader.reaches({"s/lease": "up"}))
    port = int(GATEWAYS[0].rpartition(":")[2]) - 200
    subprocess.run(["redis-cli", "-p", str(port), "hset", "s/hash", "field", "1"], check=True, capture_output=True)
    until(lambda: "s/hash" in reader.seen[-1])
    equals("a Redis collection is part of a consistent state", (True, "hash"),
           (reader.seen[-1].consistent, reader.seen[-1].results["s/hash"].collection))
    reader.close()


def mergeable_key():
    reader = Reader("m/")
    db.counter_add("m/counter", 5)
    equals("with a counter, the watch's state comes with the reason", True,
           "counter" in reader.reaches({"m/counter": "5"}, False).reason)
    db.put("m/plain", "1")
    reader.reaches({"m/counter": "5", "m/plain": "1"}, False)
    db.delete("m/counter")
    reader.reaches({"m/plain": "1"})
    seen = reader.close()
    equals("it is consistent again without the counter, and no state came twice", [],
           [state for state, following in zip(seen, seen[1:]) if state == following])


def contention():
    db.put("h/0", "0")
    reader, done = Reader("h/"), threading.Event()

    def write(key):
        for number in itertools.takewhile(lambda _: not done.is_set(), itertools.count()):
            db.put(key, str(number))
    assert kvcli("fault", "delay", "30").returncode == 0  # Several writes then fall into every listing.
    writers = [Task(write, f"h/{number}") for number in range(6)]
    reason = until(lambda: reader.seen[-1].reason)
    done.set()
    for writer in writers:
        writer.result()
    assert kvcli("fault", "clear").returncode == 0
    equals("lasting contention is named, and ends in a consistent state", (True, True),
           ("changing" in reason, reader.reaches(db.snapshot("h/")).consistent))
    reader.close()


def closing():
    def threads():
        return [thread for thread in threading.enumerate() if thread.name.startswith("gureum")]
    with db.states("m/") as states:
        next(states)
    equals("a closed iterator has ended", [], list(states))
    next(db.states("m/"))
    equals("closed and dropped iterators leave no thread", True, until(lambda: not threads()))


def outage():
    db.put("o/a", "1", w=3)
    reader = Reader("o/", GATEWAYS[0])
    cluster("kill", 2, 3)
    cluster("wait", "dead", 2, 3)
    raises("without majorities, a snapshot fails", gureum.Unavailable, "", db.snapshot, "o/")
    raises("and a range does not end quietly", gureum.IncompleteScan, "'o/'", list, db.keys("o/", limit=1))
    db.put("o/b", "2", w=1)
    equals("states go on from the watch", True, bool(reader.reaches({"o/a": "1", "o/b": "2"}, False).reason))
    cluster("start", 2, 3)
    reader.reaches({"o/a": "1", "o/b": "2"})
    equals("and come again when they are consistent", [True, False, True],
           [consistent for _, consistent in reader.close()])


for cases in transactions, renewals, mergeable_key, contention, closing, outage:
    cases()
