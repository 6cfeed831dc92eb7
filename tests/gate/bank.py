#!/usr/bin/env python3
"""Sixteen clients transfer money among ten accounts and audit the total, while the caller injects faults. Prints TAP.

usage: bank.py HISTORY REDIS_PORT:HTTP_PORT...

Each committed transfer adds a line to HISTORY. SIGTERM means that the faults have ended: every client then makes a few
more transfers through its own gateway, and stops. A transfer also increments its client's counter, so that a
transaction that is lost or applied twice as a whole shows too, although it keeps the total.

While the file HISTORY.slow exists, the clients pause between their transfers.
"""
import http.client
import json
import os
import random
import signal
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from resp_client import CLOSED, PATIENCE_S, Redis, equals
from wire import command

CLIENTS = 16
ACCOUNTS = [f"account:{i}" for i in range(10)]
BALANCE = 100
TRANSFERS_PER_AUDIT = 3
TRANSFERS_AFTER_FAULTS = 2
SLOW_PAUSE_S = 1
ADD = "for i, key in ipairs(KEYS) do redis.call('INCRBY', key, ARGV[i]) end return 1"
READ = "return redis.call('MGET', unpack(KEYS))"


class NotApplied(Exception):
    """The gateway guarantees that nothing was written."""


class Unknown(Exception):
    """Either all writes take effect or none does."""


class RedisTeller:
    """Sends one MULTI for each transfer or read."""

    def __init__(self, redis_port, _http_port):
        self.redis = Redis(redis_port)
        self.ask(("CLIENT", "SETINFO", "LIB-NAME", "bank"))  # EXEC then fails with a single error.

    def close(self):
        self.redis.file.close()
        self.redis.socket.close()

    def ask(self, *commands):
        """Returns the last reply, or raises an exception if that reply is an error."""
        self.redis.socket.sendall(b"".join(command(*words) for words in commands))
        reply = [self.redis.read() for _ in commands][-1]
        if reply == []:  # The null array of EXEC.
            raise NotApplied("conflict")
        if not isinstance(reply, str) or reply == "OK":
            return reply
        word = reply.split()[0]
        if reply == CLOSED:
            raise ConnectionResetError()
        if word == "TIMEOUT":
            raise Unknown(word)
        assert word in ("UNAVAILABLE", "OVERLOADED", "LOADING"), reply
        raise NotApplied(word)

    def read(self, keys):
        return self.ask(("MULTI",), *(("GET", key) for key in keys), ("EXEC",))

    def add(self, amounts):
        self.ask(("MULTI",), *(("INCRBY", *item) for item in amounts.items()), ("EXEC",))


class ScriptTeller(RedisTeller):
    def read(self, keys):
        return self.ask(("EVAL", READ, len(keys), *keys))

    def add(self, amounts):
        self.ask(("EVAL", ADD, len(amounts), *amounts, *amounts.values()))


class WatchTeller(RedisTeller):
    def __init__(self, *ports):
        super().__init__(*ports)
        self.ask(("GUREUM.CONSISTENCY", "STRICT"))

    def read(self, keys):
        return self.ask(("MGET", *keys))

    def add(self, amounts):
        try:
            self.ask(("UNWATCH",), ("WATCH", *amounts))
            old = self.read(amounts)
        except Unknown as error:
            raise NotApplied(*error.args) from error
        self.ask(("MULTI",), *(("SET", key, int(value) + amounts[key]) for key, value in zip(amounts, old)), ("EXEC",))


class HttpTeller:
    def __init__(self, _redis_port, http_port):
        self.http = http.client.HTTPConnection("127.0.0.1", http_port, timeout=PATIENCE_S)
        self.http.connect()

    def close(self):
        self.http.close()

    def txn(self, **body):
        self.http.request("POST", "/txn", json.dumps(body).encode())
        response = self.http.getresponse()
        reply = json.load(response)
        assert response.status in (200, 412, 503, 504), reply
        if reply["outcome"] == "committed":
            return reply["reads"]
        if reply["outcome"] == "unknown":
            raise Unknown(reply["status"])
        raise NotApplied("conflict" if reply["outcome"] == "aborted" else reply["status"])

    def read(self, keys):
        return [entry["value"] for entry in self.txn(reads=keys)]

    def add(self, amounts):
        try:
            old = self.txn(reads=list(amounts))
        except Unknown as error:
            raise NotApplied(*error.args) from error
        new = {entry["key"]: int(entry["value"]) + amounts[entry["key"]] for entry in old}
        self.txn(conditions=[{"key": entry["key"], "stamp": entry["stamp"]} for entry in old],
                 writes=[{"key": key, "value": str(value)} for key, value in new.items()])


TELLERS = [RedisTeller, ScriptTeller, WatchTeller, HttpTeller]


class Client:
    def __init__(self, number, gateways):
        self.counter = f"transfers:{number}"
        self.kind = TELLERS[number % len(TELLERS)]
        self.ports = gateways[number % len(gateways)]
        self.random = random.Random(number)
        self.teller = None
        self.outcomes = Counter()
        self.totals = Counter()

    def attempt(self, action):
        """Calls action with a connected teller, and returns the outcome."""
        connected = False
        try:
            self.teller = self.teller or self.kind(*self.ports)
            connected = True
            action(self.teller)
            return "committed"
        except NotApplied as error:
            if error.args != ("conflict",):
                time.sleep(0.02)
            return error.args[0]
        except Unknown:
            return "unknown"
        except (ConnectionError, http.client.IncompleteRead):
            if self.teller:
                self.teller.close()
            self.teller = None
            time.sleep(0.05)
            return "unknown" if connected else "no gateway"

    def transfer(self, teller):
        source, target = self.random.sample(ACCOUNTS, 2)
        amount = self.random.randint(1, 50)
        teller.add({source: -amount, target: amount, self.counter: 1})

    def audit(self, teller):
        self.totals[sum(map(int, teller.read(ACCOUNTS)))] += 1

    def step(self, history):
        outcome = self.attempt(self.transfer)
        self.outcomes[outcome] += 1
        if outcome == "committed":
            history.write(self.counter.encode() + b"\n")
        if self.random.randrange(TRANSFERS_PER_AUDIT) == 0:
            self.attempt(self.audit)

    def run(self, history, faults_ended):
        """Returns whether the client has committed transfers and read all accounts after the faults."""
        while not faults_ended.is_set():
            self.step(history)
            pause_end = time.monotonic() + SLOW_PAUSE_S
            while os.path.exists(history.name + ".slow") and time.monotonic() < pause_end:
                time.sleep(0.05)
        goal = self.outcomes["committed"] + TRANSFERS_AFTER_FAULTS
        deadline = time.monotonic() + PATIENCE_S
        while self.outcomes["committed"] < goal and time.monotonic() < deadline:
            self.step(history)
        return self.outcomes["committed"] >= goal and self.persist(self.audit)

    def persist(self, action):
        deadline = time.monotonic() + PATIENCE_S
        while self.attempt(action) != "committed":
            if time.monotonic() > deadline:
                return False
        return True


def main():
    gateways = [tuple(map(int, ports.split(":"))) for ports in sys.argv[2:]]
    clients = [Client(number, gateways) for number in range(CLIENTS)]
    counters = [client.counter for client in clients]
    faults_ended = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: faults_ended.set())

    banker = Client(TELLERS.index(HttpTeller), gateways)
    opening = dict.fromkeys(ACCOUNTS, BALANCE) | dict.fromkeys(counters, 0)
    writes = [{"key": key, "value": str(value)} for key, value in opening.items()]
    assert banker.persist(lambda teller: teller.txn(writes=writes))

    with open(sys.argv[1], "ab", buffering=0) as history, ThreadPoolExecutor(CLIENTS) as pool:
        progress = list(pool.map(lambda client: client.run(history, faults_ended), clients))
    counts = []
    assert banker.persist(lambda teller: counts.extend(map(int, teller.read(counters))))

    totals = sum((client.totals for client in clients), Counter())
    outcomes = sum((client.outcomes for client in clients), Counter())
    print(f"# transfers: {dict(outcomes)}; reads by total: {dict(totals)}")
    print(f"# committed by each client: {[client.outcomes['committed'] for client in clients]}")
    equals("every consistent read shows the same total", [BALANCE * len(ACCOUNTS)], list(totals))
    equals("every client makes progress once the faults have ended", [True] * CLIENTS, progress)
    equals("each committed transfer is applied once, and no refused transfer is applied", [],
           [(client.counter, count, client.outcomes) for client, count in zip(clients, counts)
            if not 0 <= count - client.outcomes["committed"] <= client.outcomes["unknown"]])


if __name__ == "__main__":
    main()
