#!/usr/bin/env python3
"""What people do with Redis from Python, through a gate: usage: clients.py PORT. Prints TAP."""
import sys
import threading

import redis

r = redis.Redis(port=int(sys.argv[1]), decode_responses=True)
failed = False


def check(text, found, wanted):
    global failed
    failed |= found != wanted
    print("%sok - redis-py: %s" % ("" if found == wanted else "not ", text))
    if found != wanted:
        print("#     expected: %r\n#     found:    %r" % (wanted, found))


def allowed(user, most=3, seconds=60):
    """The rate limiter of Redis' manual for INCR."""
    key = "rate:" + user
    count = r.incr(key)
    if count == 1:
        r.expire(key, seconds)
    return count <= most


def together(count, work):
    threads = [threading.Thread(target=work) for _ in range(count)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


check("puts and gets", [r.set("py:a", "1"), r.get("py:a"), r.get("py:none")], [True, "1", None])
check("counters", [r.incr("py:a"), r.incrby("py:a", 40), r.decr("py:a")], [2, 42, 41])
check("time to live", [r.expire("py:a", 1000), r.ttl("py:a") > 900, r.persist("py:a"), r.ttl("py:a")], [True, True, True, -1])
pipe = r.pipeline(transaction=False)
for i in range(200):
    pipe.set("py:k%d" % i, i)
    pipe.get("py:k%d" % i)
check("a pipeline, in order", pipe.execute()[1::2], [str(i) for i in range(200)])
check("scans", sorted(r.scan_iter("py:k*")), sorted("py:k%d" % i for i in range(200)))
check("a lock by SET NX is one client's", [r.set("py:lock", "me", nx=True, px=60000), r.set("py:lock", "you", nx=True)], [True, None])
check("who does not have it cannot give it back", r.execute_command("DELEX", "py:lock", "IFEQ", "you"), 0)
check("who has it can", r.execute_command("DELEX", "py:lock", "IFEQ", "me"), 1)
check("a rate limiter", [allowed("ann") for _ in range(5)], [True, True, True, False, False])
check("a pipeline as it is by default, on one key", r.pipeline().set("py:t", 1).incr("py:t").expire("py:t", 60).execute(), [True, 2, True])
check("and on several", r.pipeline().set("py:t", 1).mset({"py:u": 2}).get("py:u").execute(), [True, True, "2"])
check("a hash", [r.hset("py:h", mapping={"a": 1, "b": "x"}), r.hincrby("py:h", "a"), r.hgetall("py:h")], [2, 2, {"a": "2", "b": "x"}])
check("a set", [r.sadd("py:s", "a", "b", "a"), r.sismember("py:s", "a"), r.smembers("py:s")], [2, True, {"a", "b"}])
check("a score board", [r.zadd("py:z", {"ann": 3, "bert": 1}), r.zincrby("py:z", 5, "bert"), r.zrevrange("py:z", 0, 0, True)], [2, 6.0, [("bert", 6.0)]])
r.rpush("py:q", *range(100))
taken = []
together(4, lambda: [taken.append(int(job)) for job in iter(lambda: r.lpop("py:q"), None)])
check("a queue gives each job to one of four workers", sorted(taken), list(range(100)))
waiting = threading.Thread(target=lambda: taken.append(r.blpop(["py:q2", "py:q"], timeout=30)))
waiting.start()
r.rpush("py:q", "late")
waiting.join()
check("who waits for a job gets it", taken[-1], ("py:q", "late"))
check("or nothing, in time", r.bzpopmin("py:none", timeout=0.1), None)
r.mset({"py:a": 110, "py:b": 0})
check("a transfer", r.pipeline().decrby("py:a", 10).incrby("py:b", 10).execute(), [100, 10])
try:
    said = r.pipeline().rpush("py:full", "a").rpush("py:full", "x" * (2 << 20)).execute()
except redis.ResponseError as error:
    said = str(error)
check("a transaction beyond a limit raises", ["whole transaction" in said, r.exists("py:full")], [True, 0])


def add(times):
    """Optimistic locking, as redis-py has it."""

    def change(pipe):
        count = int(pipe.get("py:w") or 0)
        pipe.multi()
        pipe.set("py:w", count + 1)

    for _ in range(times):
        r.transaction(change, "py:w")


together(4, lambda: add(10))
check("WATCH, from four threads", r.get("py:w"), "40")
other = redis.Redis(port=int(sys.argv[1]), db=1, decode_responses=True)
check("another database", [other.get("py:a"), other.set("py:a", "one"), r.get("py:a"), other.keys("py*")], [None, True, "100", ["py:a"]])
check("is cleared by itself", [other.flushdb(), other.dbsize(), r.get("py:a")], [True, 0, "100"])
info = r.client_info()
check("what it knows of itself", [info["db"], info["obl"], info["tot-mem"] > 0], [0, 0, True])
check("all keys are counted", r.dbsize(), len(list(r.scan_iter(count=1000))))
sys.exit(failed)
