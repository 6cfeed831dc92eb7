#!/usr/bin/env python3
"""Commands that shrink large collections. Prints TAP.

usage: shrink.py GATE_PORT TIGHT_GATE_PORT

The first gateway fills the collections. Each of them exceeds both --memory and --collection-max of the tight gateway,
which has --inline-collections and hardly any cache.
"""
import sys

from atomic import Client
from resp_client import equals

MEMBERS = [f"{i:05}".ljust(500) for i in range(20000)]
LARGE = [f"{i:05}".ljust(100000) for i in range(99)]
CALL = "return redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))"
SCHEDULE = """local due = redis.call('ZRANGEBYSCORE', KEYS[1], 0, ARGV[1])
for _, task in ipairs(due) do redis.call('MSET', 'task:' .. task, 1, 'run:' .. task, 1) end
return redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, ARGV[1])"""


def call(client, *words):
    return client.all(words)[0]


def scored(members):
    return [part for pair in enumerate(members) for part in pair]


def advises(name, advice, reply):
    equals(f"{name} is refused with advice", advice, advice if advice in str(reply) else str(reply)[:200])


def sorted_sets(gate, tight):
    call(gate, "ZADD", "z", *scored(MEMBERS))
    equals("ZINTERCARD reads only up to its LIMIT", 7, tight("ZINTERCARD 2 z z LIMIT 7"))
    advises("a range of names across scores", "ZREMRANGEBYRANK", tight("ZREMRANGEBYLEX z - (19000"))
    equals("a sweep succeeds", 5000, tight("ZREMRANGEBYSCORE z -inf (5000"))
    equals("so does one in a transaction", [4000, 11000], tight.multi("ZREMRANGEBYRANK z -4000 -1", "ZCARD z"))
    equals("so does one in a script", 4000, tight.eval(CALL, ["z"], "ZREMRANGEBYRANK", 2000, 5999))
    equals("a long pop succeeds", True, tight("ZPOPMIN z 1100")[::2] == MEMBERS[5000:6100])
    equals("exactly the other members are found by name", True, [*range(6100, 7000), *range(11000, 16000)] ==
           [int(score) for score in call(gate, "ZMSCORE", "z", *MEMBERS) if score])
    equals("a trim can keep only the best", [5890, 9],
           tight.all("ZREMRANGEBYRANK z 0 -11", ("ZRANK", "z", MEMBERS[15999])))
    equals("a member of 5 MiB can remain alone", [2, 1, 1],
           gate.all(("ZADD", "pair", 1, "small", 2, "x" * (5 << 20)), "ZREM pair small", "ZCARD pair"))


def lists(gate, tight):
    call(gate, "RPUSH", "l", "first", *(part for member in MEMBERS for part in (member, "often")), "last")
    equals("LREM searches the whole list", [1, 1], tight.all("LREM l 0 last", "LREM l -1 first"))
    advises("LREM on every page", "a small count", tight("LREM l 0 often"))
    equals("LREM with a count succeeds", [2000] * 2, [tight("LREM l 2000 often") for _ in range(2)])
    advises("LPOP of everything", "a small count", tight("LPOP l 40000"))
    equals("a shorter LPOP succeeds", True, tight("LPOP l 1000") == MEMBERS[:1000])
    equals("LTRIM succeeds", ["OK", 10], tight.all("LTRIM l -10 -1", "LLEN l"))


def sets_and_hashes(gate, tight):
    gate.all(("SADD", "s", *LARGE), ("HSET", "h", *scored(LARGE)))
    equals("SINTERCARD reads only up to its LIMIT", 3, tight("SINTERCARD 2 s s LIMIT 3"))
    advises("SPOP of everything", "a small count", tight("SPOP s 99"))
    equals("SREM and a shorter SPOP succeed", (5, 5), (call(tight, "SREM", "s", *LARGE[:5]), len(tight("SPOP s 5"))))
    advises("HDEL of everything", "fewer elements", tight("HDEL h", *range(99)))
    equals("HDEL succeeds in parts", [11] * 9, [tight("HDEL h", *range(i, 99, 9)) for i in range(9)])


def streams(gate, tight):
    gate.all(*(("XADD", "x", i + 1, "field", value) for i, value in enumerate(LARGE)),
             "XGROUP CREATE x g 0", "XREADGROUP GROUP g c COUNT 3 STREAMS x >")
    advises("XDEL of everything", "fewer elements", tight("XDEL x", *range(1, 100)))
    equals("a stream of large entries can be drained", [1, 1, 2, 97],
           tight.all("XACK x g 1", "XDEL x 1", "XGROUP DELCONSUMER x g c", "XTRIM x MAXLEN ~ 1"))


def backlog(gate):
    call(gate, "ZADD", "due", *scored(range(2600)))
    advises("a script on a long backlog", "postpone part", gate.eval(SCHEDULE, ["due"], 3000))
    call(gate, "ZADD", "due", "XX", *(part for task in range(100, 2600) for part in (4000, task)))
    equals("the script then makes progress", 100, gate.eval(SCHEDULE, ["due"], 3000))


def main():
    gate, tight = (Client(int(port)) for port in sys.argv[1:])
    for test in sorted_sets, lists, sets_and_hashes, streams:
        test(gate, tight)
    backlog(gate)


if __name__ == "__main__":
    main()
