#!/usr/bin/env python3
"""Random pipelines, with transactions and scripts: kvgate has to answer each byte that Redis does.

usage: pipelines.py REDIS_PORT GATE_PORT SEED COUNT [off]

With `off`, the gateway has --atomicity off, so its transactions may contain DBSIZE.
Prints a line of TAP; a pipeline that is answered otherwise can be run alone by its seed.
"""
import random
import sys

from wire import command, say

COMMANDS = 150
SCRIPT = "local v = redis.call('GET', KEYS[1]) redis.call('SET', KEYS[1], (v or '') .. 'e') return v"

# On one key, whatever is there.
ONE = [
    lambda r, k: ("SET", k, r.randrange(100)),
    lambda r, k: ("SET", k, "v", "XX", "GET"),
    lambda r, k: ("SETNX", k, 5),
    lambda r, k: ("GETSET", k, r.randrange(9)),
    lambda r, k: ("GETDEL", k),
    lambda r, k: ("GET", k),
    lambda r, k: ("INCRBY", k, r.randrange(9)),
    lambda r, k: ("APPEND", k, "x"),
    lambda r, k: ("SETRANGE", k, r.randrange(9), "ab"),
    lambda r, k: ("SETBIT", k, r.randrange(64), 1),
    lambda r, k: ("BITFIELD", k, "INCRBY", "u8", 3, 7, "GET", "i5", 0),
    lambda r, k: ("EXPIRE", k, 1000),
    lambda r, k: ("PERSIST", k),
    lambda r, k: ("MGET", k, k),
    lambda r, k: ("DEL", k),
]
# On several, in transactions too.
SEVERAL = [
    lambda r, k: ("MSET", k, 1, key(r), 2),
    lambda r, k: ("DEL", k, key(r)),
    lambda r, k: ("MGET", k, key(r)),
    lambda r, k: ("SELECT", r.randrange(2)),
    lambda r, k: ("DBSIZE",),
]


def key(r):
    return "k%d" % r.randrange(4)


def some(r, kinds, k):
    return [r.choice(kinds)(r, k or key(r)) for _ in range(r.randrange(6))]


def step(r, in_multi):
    """One command, or a transaction."""
    k, kind = key(r), r.random()
    if kind < 0.7:
        return [r.choice(ONE + SEVERAL)(r, k)]
    if kind < 0.8:
        return [("EVAL", SCRIPT, 1, k)]
    if kind < 0.9:
        return [("MULTI",), *some(r, ONE, k), (r.choice(["EXEC", "EXEC", "DISCARD"]),)]
    if kind < 0.95:
        return [("MULTI",), *some(r, in_multi, None), ("EXEC",)]
    return [("WATCH", k), *some(r, ONE[:1], None), ("MULTI",), ("SET", k, 7), ("EXEC",)]


def main():
    if len(sys.argv) < 5:
        sys.exit(__doc__)
    theirs, ours, first, count = map(int, sys.argv[1:5])
    in_multi = SEVERAL if sys.argv[5:] == ["off"] else SEVERAL[:-1]
    wrong = []
    for seed in range(first, first + count):
        r = random.Random(seed)
        commands = [("FLUSHALL",)]
        while len(commands) < COMMANDS:
            commands += step(r, in_multi)
        data = b"".join(command(*words) for words in commands)
        # Redis 8 blocks a client during a plain FLUSHALL, and drops a blocked client that has closed its sending side.
        for_redis = data.replace(command("FLUSHALL"), command("FLUSHALL", "ASYNC"))
        heard = b"TIMEOUT"
        while b"TIMEOUT" in heard:  # the machine stood still: it begins anew, with FLUSHALL
            wanted, heard = say(theirs, for_redis), say(ours, data)
        if wanted != heard:
            wrong.append(seed)
    print("%sok - %d random pipelines, as Redis answers" % ("not " if wrong else "", count))
    if wrong:
        print("#     seeds: %s" % wrong)
    return bool(wrong)


if __name__ == "__main__":
    sys.exit(main())
