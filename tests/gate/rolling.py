"""Restarts every node with its gateway, one at a time, while Python clients put, increment and run transactions.

Usage: rolling.py CLUSTER_SCRIPT CLUSTER_DIR ROUNDS. The clients know all gateways from KV_GATEWAYS, and half of them
use asyncio.
"""
import collections
import os
import subprocess
import sys
import threading
import time

import gureum
from bridge import Bridge

SCRIPT, CLUSTER_DIR, ROUNDS = sys.argv[1], sys.argv[2], int(sys.argv[3])
GATEWAYS = os.environ["KV_GATEWAYS"].split(",")
PATIENCE_S = 60
WRITES = {
    "put": lambda db, i: db.put(f"put/{i}", "v"),
    "increment": lambda db, i: db.incr("sum", ttl=3600),
    "transaction": lambda db, i: db.txn(writes={f"left/{i}": "l", f"right/{i}": "r"}),
}
CLIENTS = [(kind, i) for kind in WRITES for i in range(4)]
successes, failures = collections.Counter(), []


def equals(text, expected, found):
    print(f"ok - {text}" if expected == found else f"not ok - {text}\n# expected {expected!r}\n# found {found!r}")


def cluster(*words):
    subprocess.run([SCRIPT, *words, "--dir", CLUSTER_DIR], check=True, stdout=subprocess.DEVNULL)


def write(kind, i, gateways, done):
    with (gureum.connect if i < 2 else Bridge.connect)(gateways, timeout=PATIENCE_S) as db:
        while not done.is_set():
            try:
                WRITES[kind](db, i)
                successes[kind, i] += 1
            except gureum.Error as error:
                failures.append(f"{kind}: {error!r}")


def await_progress():
    before, deadline = successes.copy(), time.monotonic() + PATIENCE_S
    while any(successes[client] < before[client] + 10 for client in CLIENTS):
        assert time.monotonic() < deadline, f"a client makes no progress: {failures[-3:]}"
        time.sleep(0.01)


def restart(node):
    """Half of the clients begin at the gateway that stops. The others use the next gateway, which loses only a node."""
    done, threads = threading.Event(), []
    for kind, i in CLIENTS:
        first = (node - 1 + i % 2) % len(GATEWAYS)
        gateways = GATEWAYS[first:] + GATEWAYS[:first]
        threads.append(threading.Thread(target=write, args=(kind, i, gateways, done), daemon=True))
        threads[-1].start()
    await_progress()
    cluster("stop", str(node))
    await_progress()
    cluster("start", str(node))
    cluster("wait", "alive", str(node))
    await_progress()
    done.set()
    for thread in threads:
        thread.join()


for number in [*range(1, len(GATEWAYS) + 1)] * ROUNDS:
    restart(number)
print(f"# {sum(successes.values())} writes succeeded, and {len(failures)} failed")
equals("no write fails in a rolling restart", [], failures[:10])
equals("every increment counts once", sum(count for (kind, _), count in successes.items() if kind == "increment"),
       int(gureum.connect().get("sum", strict=True).value))
