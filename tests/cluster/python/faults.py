"""1,000 transfers, sessions and a watcher, while gateways and nodes are killed and paused."""
import collections
import itertools
import random
import signal
import threading

import gureum
from support import PATIENCE, Task, cluster, connect, equals, signal_server, until

TRANSFERS, TELLERS = 1000, 4
ACCOUNTS = [f"bank/{number}" for number in range(20)]
FAULTS = 12
done, doubts, events_seen = [], [], collections.Counter()
allowed, over = threading.Semaphore(0), threading.Event()
db = connect(timeout=PATIENCE)


def teller(number):
    """Each transfer leaves its name in both accounts, so one that is lost or repeated shows there."""
    choices = random.Random(number)
    for name in range(number, TRANSFERS, TELLERS):
        allowed.acquire()
        source, target = choices.sample(ACCOUNTS, 2)
        db.update([source, target], lambda a, b: {source: f"{a.text} -{name}", target: f"{b.text} +{name}"},
                  timeout=600)
        done.append((source, f"-{name}", target, f"+{name}"))


def session(number):
    """Reads its own key and its neighbour's with R = 1, through all nodes. Returns the reads and the stale ones."""
    me, reads, stale = db.using(r=1, w=1).session(), 0, []
    own, other = f"session/{number}", f"session/{1 - number}"
    newest = {own: "", other: ""}
    for count in itertools.count():
        if over.wait(0.01):
            return reads, stale
        writer, reader = f"n{count % 5 + 1}", f"n{count // 5 % 5 + 1}"
        try:
            newest[own] = max(newest[own], me.put(own, str(count), via=writer).version)
            for key in own, other:
                version = me.get(key, via=reader).version or ""
                stale += [(key, version, newest[key])] if version < newest[key] else []
                newest[key], reads = max(newest[key], version), reads + 1
        except (gureum.Unavailable, gureum.OutcomeUnknown):
            pass


def watcher(events, state):
    for event in events:
        events_seen[event.kind] += 1
        if event.kind == "begin":
            state.clear()
        elif event.kind == "put":
            state[event.key] = event.text


def run_some(count):
    """Lets that many more transfers begin, and waits for most of them, so that the next fault meets the rest."""
    global released
    allowed.release(count)
    released += count
    until(lambda: len(done) >= released - count // 2 or not all(task.is_alive() for task in tellers))


def inject(server, action, number):
    share = TRANSFERS // FAULTS // 2
    signal_server(number, server, action)
    run_some(share)
    if action == signal.SIGSTOP:
        signal_server(number, server, signal.SIGCONT)
    else:
        cluster("up")
    run_some(share)


def counting_doubts(commit):
    async def counted(transaction):
        try:
            return await commit(transaction)
        except gureum.OutcomeUnknown:
            doubts.append(transaction)
            raise
    return counted


db._core._commit = counting_doubts(db._core._commit)
connect().txn(writes={account: "" for account in ACCOUNTS})
released, watched = 0, {}
watch = db.watch("bank/")
victim = db._core._gateways._first + 1
watching = Task(watcher, watch, watched)
sessions = [Task(session, number) for number in range(2)]
tellers = [Task(teller, number) for number in range(TELLERS)]
run_some(TRANSFERS - FAULTS * 2 * (TRANSFERS // FAULTS // 2))
for server, action in [*itertools.product(("gateway", "node"), (signal.SIGKILL, signal.SIGSTOP))] * (FAULTS // 4):
    inject(server, action, victim)  # The first fault kills the watcher's gateway.
    victim = db._core._gateways._first + 1  # The others hit the gateway that is in use, or its node.
for task in tellers:
    task.result()
over.set()

expected = {account: [] for account in ACCOUNTS}
for source, debit, target, credit in done:
    expected[source].append(debit), expected[target].append(credit)
final = {account.key: account.text for account in connect().txn(reads=ACCOUNTS).reads}
equals("1,000 transfers are each applied exactly once", (TRANSFERS, {key: sorted(x) for key, x in expected.items()}),
       (len(done), {key: sorted(text.split()) for key, text in final.items()}))
equals(f"some of their commits had an unknown outcome ({len(doubts)})", True, bool(doubts))
for reads, stale in (task.result() for task in sessions):
    equals(f"a session reads no older version ({reads} reads)", (True, []), (reads > 50, stale))
equals("the watcher converges", True, until(lambda: watched == final))
equals(f"it has started again ({events_seen['begin']} listings)", True, events_seen["begin"] > 1)
watch.close()
watching.result()
