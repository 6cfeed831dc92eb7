#!/usr/bin/env python3
"""Races writes of every kind on default connections to five gateways. Prints TAP.

usage: ordering.py SCENARIO ROUNDS PORT...
"""
import os
import random
import signal
import sys
import time
from collections import namedtuple

from atomic import Client, together
from resp_client import equals, soon

CROWD = 50
SESSIONS = [f"session:{i}" for i in range(12)]

Write = namedtuple("Write", "begin end name number reply")
Run = namedtuple("Run", "end begin kind")  # The earliest end and the latest begin of writes that must be adjacent.


def multi(*commands):
    return ["MULTI", *commands, "EXEC"]


def races(ports, rounds):
    a, b = Client(ports[0]), Client(ports[1])

    def check(text, setup, left, right, allowed):
        """An outcome has the last replies to `left` and `right`, and then the values of the keys X and Y."""
        wrong = []
        for _ in range(rounds):
            name = random.getrandbits(64)

            def named(commands):
                return [[f"{w}{name}" if w in "XY" else w for w in command.split()] for command in commands]

            b.all(*named(setup))
            for client, commands in random.sample([(a, left), (b, right)], 2):
                client.send(*named(commands))
                time.sleep(random.random() ** 3 * 0.002)  # The offset varies where the requests meet.
            outcome = [a() for _ in left][-1:] + [b() for _ in right][-1:] + a.all(*named(["GET X", "GET Y"]))
            wrong += [] if outcome in allowed else [outcome]
        equals(text, [], wrong[:5])

    check("a later SET wins", ["SET X 1"], ["SET X 2"], [], [["OK", "2", None]])
    check("EXPIRE does not undo a SET", ["SET X 1"], ["SET X 2"], ["EXPIRE X 900"], [["OK", 1, "2", None]])
    check("nor does INCR", ["SET X 1"], ["SET X 7"], ["INCR X"], [["OK", 2, "7", None], ["OK", 8, "8", None]])
    check("WATCH notices a SET", ["SET X 1", "WATCH X"], ["SET X 7"], multi("SET X 2"),
          [["OK", [], "7", None], ["OK", ["OK"], "7", None]])
    check("WATCH notices a key that comes and goes", ["WATCH X"], multi("INCR X", "DEL X"), multi("SET X 5"),
          [[[1, 1], [], None, None], [[6, 1], ["OK"], None, None]])
    check("a SET and a transfer take turns", ["MSET X 5 Y 0"], ["SET X 9"], multi("DECR X", "INCR Y"),
          [["OK", [4, 1], "9", "1"], ["OK", [8, 1], "8", "1"]])
    check("a MULTI of SETs and one of DELs take turns", [], multi("SET X 1", "SET Y 1"), multi("DEL X", "DEL Y"),
          [[["OK", "OK"], [0, 0], "1", "1"], [["OK", "OK"], [1, 1], None, None]])
    check("so do MSET and DEL", [], ["MSET X 1 Y 1"], ["DEL X Y"], [["OK", 0, "1", "1"], ["OK", 2, None, None]])

    def write(port):
        client = Client(port)
        return {reply for i in range(rounds // 4) for reply in client.all(f"MSET p {i} q {i}", "UNLINK p q")}

    written, seen = together([lambda port=port: write(port) for port in ports],
                             [lambda: len(set(a("MGET p q"))) == 1, lambda: b("EXISTS p q") in (0, 2)])
    equals("contention fails no MSET or UNLINK", set(), set().union(*written) - {"OK", 0, 2})
    equals("MGET and EXISTS never see half of one", {True}, set(seen))

    slow = "for _ = 1, 500000 do end redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])"
    written, _ = together([lambda: [a.eval(slow, ["hot", "count"]) for _ in range(5)],
                           lambda: {tuple(b.multi("EXPIRE hot 900", "SET cold 1"))[1:] for _ in range(20)}],
                          [lambda rival=Client(port): rival("SET hot 1") for port in ports * 2])
    equals("a stream of SETs starves no transaction", [[1, 2, 3, 4, 5], {("OK",)}], written)


def runs_of(history):
    """All numbers are unique, so each INCRBY names the write that it follows. Returns None if that is contradictory."""
    successors = {w.reply - w.number: w for w in history if w.name == "INCRBY" and w.reply != w.number}
    runs, placed = [], 0
    for first in history:
        if first.name == "INCRBY" and first.reply != first.number:
            continue
        begin, end, write = first.begin, first.end, first
        while write:
            if write.end < begin:
                return None
            begin, end, placed = max(begin, write.begin), min(end, write.end), placed + 1
            write = successors.pop(write.reply if write.name == "INCRBY" else write.number, None)
        runs.append(Run(end, begin, f"DEL {first.reply}" if first.name == "DEL" else first.name))
    return sorted(runs) if placed == len(history) else None


def linearizable(history):
    """Searches for an order of the runs. Runs of one kind have the same effect, so only the most urgent is tried."""
    runs = runs_of(history)
    if runs is None:
        return False
    stack, seen = [(0, False)], set()
    while stack:
        state = done, present = stack.pop()
        if state in seen:
            continue
        seen.add(state)
        left = [i for i in range((~done & (done + 1)).bit_length() - 1, len(runs)) if not done >> i & 1]
        if not left:
            return True
        ends = [runs[i].end for i in left[:2]] + [float("inf")]
        ready = {runs[i].kind: i for i in reversed(left) if runs[i].begin <= ends[i == left[0]]}
        kinds = ["SET", "DEL 1"] if present else ["DEL 0"] if "DEL 0" in ready else ["SET", "INCRBY"]
        for i in sorted((ready[kind] for kind in kinds if kind in ready), reverse=True):
            stack.append((done | 1 << i, not runs[i].kind.startswith("DEL")))
    return False


def crowd(ports, rounds):
    sets = [Write(0, 1, "SET", 10, "OK"), Write(2, 3, "SET", 20, "OK")]
    assert linearizable(sets + [Write(2, 5, "INCRBY", 1, 11)])
    for impossible in [("INCRBY", 1, 11), ("INCRBY", 1, 1), ("DEL", None, 0)]:
        assert not linearizable(sets + [Write(4, 5, *impossible)])

    def write(client):
        name, begin = random.choice(["SET", "INCRBY", "INCRBY", "DEL"]), time.monotonic()
        number = None if name == "DEL" else random.getrandbits(52) + 1
        reply = client(name, "crowd", number or "")
        return Write(begin, time.monotonic(), name, number, reply)

    clients, errors, verdicts = [Client(ports[i % len(ports)]) for i in range(CROWD)], [], set()
    for _ in range(rounds // 20):  # Short histories keep the search fast.
        clients[0]("DEL crowd")
        written, _ = together([lambda client=client: [write(client) for _ in range(15)] for client in clients])
        history = sum(written, [])
        errors += [w.reply for w in history if isinstance(w.reply, str) and w.reply != "OK"]
        verdicts.add(not errors and linearizable(history))
    equals("fifty clients SET, INCRBY and DEL one key without an error", [], errors[:5])
    equals("their history is linearizable", {True}, verdicts)


def slow_queue(ports, _):
    commands = [f"MSET a {i} b {i} c {i}" for i in range(4)]
    replies, seen = together([lambda c=c, port=port: Client(port)(c) for c, port in zip(commands, ports)],
                             [lambda: len(set(Client(ports[4])("MGET b c"))), lambda: Client(ports[4])("SET a 1")])
    equals("on a slow network, racing MSETs take turns", {"OK", 1}, set(replies + seen))


def paused_gateway(ports, _):
    impatient, patient, other = Client(ports[0]), Client(ports[0]), Client(ports[1])
    pid = int(patient("INFO server").split("process_id:")[1].split()[0])
    impatient("CLIENT SETNAME impatient")
    os.kill(pid, signal.SIGSTOP)
    try:
        impatient.send("SET paused old")
        patient.send("INCR awaited")
        time.sleep(1.5)  # This is the client's timeout.
        impatient.file.close()
        impatient.socket.close()
        other("SET paused new")
    finally:
        os.kill(pid, signal.SIGCONT)
    equals("a resumed gateway serves the client that has waited", 1, patient())
    soon(lambda: "name=impatient" not in patient("CLIENT LIST"))
    equals("and drops the SET of the client that has hung up", "new", other("GET paused"))


def long_watch(ports, _):
    client = Client(ports[0])
    client("WATCH unborn")
    time.sleep(62)
    equals("a WATCH of an absent key outlasts the grace period of tombstones", [1], client.multi("INCR unborn"))


def log_out(ports, _):
    minority, majority = Client(ports[0]), Client(ports[3])
    equals("the minority stores sessions", True, all(soon(lambda: minority("SET", key, 1) == "OK") for key in SESSIONS))
    soon(lambda: majority("EXISTS", *SESSIONS) == 0)
    equals("the majority deletes them unseen", [0, 0, [0], [0] * 5],
           [majority("DEL", SESSIONS[0]), majority("DEL", *SESSIONS[1:6]), majority.multi(("DEL", SESSIONS[6])),
            majority.multi(*(("DEL", key) for key in SESSIONS[7:]))])


def logged_out(ports, _):
    client = Client(ports[0])
    client("GUREUM.CONSISTENCY R 3")
    equals("no session returns after the partition", [None] * len(SESSIONS), [client("GET", key) for key in SESSIONS])


def main():
    scenarios = {f.__name__: f for f in (races, crowd, slow_queue, paused_gateway, long_watch, log_out, logged_out)}
    if len(sys.argv) < 4 or sys.argv[1] not in scenarios:
        sys.exit(__doc__)
    rounds, *ports = map(int, sys.argv[2:])
    scenarios[sys.argv[1]](ports, rounds)


if __name__ == "__main__":
    main()
