"""Writes every Redis type in numbered rounds, and compares a gateway's replies with what those rounds must have left.

usage: every_type.py write PORTS_FILE ROUNDS    prints each further round, until the file is empty
       every_type.py check PORT ROUNDS

The commands of a round take turns among the gateways that the file lists.
Any error ends the program.
"""
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent.parent / "gate"))
from resp_client import Redis  # noqa: E402

EXPIRY = 4_000_000_000
PAUSE_STEP_S = 0.002  # The pause grows, so that the collections stay small on a slow machine.
SCRIPT = "\"redis.call('decr', KEYS[1]) return redis.call('incr', KEYS[2])\""


def element(n):
    """Forty elements exceed the size at which a gateway pages a collection."""
    return f"{n:0500}"


def writes(n):
    """Each command of round n, with its reply."""
    return [
        (f"set plain/{n} {n} exat {EXPIRY + n}", "OK"),
        (f"set moving/{n} {n} nx", "OK"),
        (f"del moving/{n - 1}", int(n > 1)),
        ("incr count", n),
        (f"setbit bits {n} 1", 0),
        (f"pfadd distinct {min(n, 9)}", int(n <= 9)),
        (f"hset hash {n} {element(n)}", 1),
        (f"hset fields {n} {element(n)}", 1),
        (f"hexpireat fields {EXPIRY + n} fields 1 {n}", [1]),
        (f"rpush list {element(n)}", n),
        (f"expireat list {EXPIRY + n}", 1),
        (f"sadd set {element(n)}", 1),
        (f"zadd ranks {n}.5 {element(n)}", 1),
        (f"xadd stream {n}-1 field {element(n)}", f"{n}-1"),
        (f"mset left {n} right {n}", "OK"),
        (f"eval {SCRIPT} 2 debit credit", n),
        (f"sadd crdt/set {n}", 1),
        ("incr crdt/count", int),  # The reply of a CRDT counter may lack recent additions.
    ]


def reads(last):
    rounds = range(1, last + 1)
    numbers, elements = [str(n) for n in rounds], [element(n) for n in rounds]
    fields = " ".join(numbers)
    return [
        *[(f"mget plain/{n} moving/{n}", [str(n), str(n) if n == last else None]) for n in rounds],
        *[(f"expiretime plain/{n}", EXPIRY + n) for n in rounds],
        ("mget count left right credit debit", [str(last)] * 4 + [str(-last)]),
        ("bitcount bits", last),
        ("pfcount distinct", min(last, 9)),
        *[(f"hlen {key}", last) for key in ("hash", "fields")],
        *[(f"hmget {key} {fields}", elements) for key in ("hash", "fields")],
        (f"hexpiretime fields fields {last} {fields}", [EXPIRY + n for n in rounds]),
        ("lrange list 0 -1", elements),
        ("expiretime list", EXPIRY + last),
        ("smembers set", set(elements)),
        ("zrange ranks 0 -1 withscores", [word for n in rounds for word in (element(n), f"{n}.5")]),
        ("xrange stream - +", [[f"{n}-1", ["field", element(n)]] for n in rounds]),
        ("smembers crdt/set", set(numbers)),
        ("get crdt/count", str(last)),
    ]


def expect(redis, command, expected):
    found = redis(command)
    if isinstance(expected, set) and isinstance(found, list):
        found, expected = sorted(found), sorted(expected)
    if expected not in (found, type(found)):
        sys.exit(f"{redis.socket.getpeername()}: {command:.60}: expected {expected!r:.200}, found {found!r:.300}")


def write(ports_file, n):
    while gateways := [Redis(int(port)) for port in ports_file.read_text().split()]:
        n += 1
        for turn, (command, reply) in enumerate(writes(n), n):
            expect(gateways[turn % len(gateways)], command, reply)
        print(n, flush=True)
        time.sleep(n * PAUSE_STEP_S)


def check(port, last):
    redis = Redis(port)
    for command, reply in reads(last):
        expect(redis, command, reply)


if sys.argv[1] == "write":
    write(Path(sys.argv[2]), int(sys.argv[3]))
else:
    check(int(sys.argv[2]), int(sys.argv[3]))
