#!/usr/bin/env python3
"""Long transactions, scripts and pipelines on one key, and WATCH: all or nothing, with the replies of Redis.

usage: batches.py REDIS_PORT GATE_PORT OTHER_GATE_PORT

Prints TAP.
"""
import itertools
import random
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from compare import Connection
from wire import command

LONG = 10000
OK, NULL = ("+", b"OK"), ("_", b"")
PUSH_LOOP = "for i = 1, ARGV[1] do redis.%s('RPUSH', KEYS[1], ARGV[2]) end return 'done'"

# For each type: the commands of a random batch, and the command that reads the result.
MIXES = {
    "list": ("RPUSH k v|LPUSH k v v|RPUSH k v|LPOP k|RPOP k|LLEN k|LINDEX k n|LSET k n v|LREM k 1 v|LRANGE k 5 9",
             "LRANGE k 0 -1"),
    "hash": ("HSET k v n|HSET k v v|HINCRBY k v n|HDEL k v|HGET k v|HLEN k|HSETNX k v n|TYPE k|GET k", "HLEN k"),
    "set": ("SADD k v|SADD k v v|SREM k v|SISMEMBER k v|SCARD k|EXISTS k|APPEND k v", "SCARD k"),
    "sorted set": ("ZADD k n v|ZADD k n v|ZINCRBY k n v|ZREM k v|ZRANK k v|ZCOUNT k n n|ZPOPMIN k|ZRANGE k 3 5",
                   "ZRANGE k 0 -1 WITHSCORES"),
    "string": ("APPEND k v|SETBIT k n 1|SETRANGE k n v|STRLEN k|GETRANGE k n 9|BITFIELD k INCRBY u8 n 3|PERSIST k",
               "GET k"),
}


def report(name, passed, found=""):
    print("%sok - %s" % ("" if passed else "not ", name))
    if not passed:
        print("#     %.400s" % (found,))


def pipeline(c, commands):
    sender = threading.Thread(target=c.socket.sendall, args=(b"".join(command(*words) for words in commands),))
    sender.start()
    replies = [c.answer() for _ in commands]
    sender.join()
    return replies


def ask(c, *words):
    return pipeline(c, [words])[0]


def transaction(c, commands):
    return pipeline(c, [("MULTI",), *commands, ("EXEC",)])[-1]


def is_error(reply, word):
    return reply[0] == "-" and reply[1].startswith(word.encode() + b" ")


def random_batch(r, mix, count):
    draw = {"v": lambda: "v%d" % r.randrange(3000), "n": lambda: r.randrange(3000)}
    return [[draw[w]() if w in draw else w for w in r.choice(mix.split("|")).split()] for _ in range(count)]


def as_in_redis(redis, gate):
    for name, (mix, read) in MIXES.items():
        batch = random_batch(random.Random(name), mix, LONG)
        batch[0] = [mix.split()[0], "k", *["1"] * (len(mix.split("|")[0].split()) - 2)]  # fixes the type
        shorter = [words for words in batch if words[0] != "EXISTS"][:LONG // 4]  # EXISTS would end each round
        for how, run, commands in (("one transaction", transaction, batch), ("a pipeline", pipeline, shorter)):
            wanted, found = ((run(c, commands), c.ask(read), c.ask("DEL k")) for c in (redis, gate))
            report("%s: reads and writes in %s" % (name, how), wanted == found, found)


def all_or_nothing(gate):
    value = "x" * 500
    reply = transaction(gate, [("RPUSH", "fits", value)] * 600)
    report("600 RPUSH of 500 bytes are stored", reply == ("*", [(":", b"%d" % i) for i in range(1, 601)]), reply[1][-1])
    script = "for i = 1, 3500 do redis.call('ZADD', KEYS[1], i, 'member' .. i) end return redis.call('ZCARD', KEYS[1])"
    reply = ask(gate, "EVAL", script, 1, "z")
    report("a script adds 3,500 members", reply == (":", b"3500"), reply)
    large = "x" * 300000
    for name, word, run in (
        ("a transaction beyond 1 MiB", "OVERLOADED", lambda: transaction(gate, [("RPUSH", "fits", large)] * 3)),
        ("a script beyond 1 MiB", "OVERLOADED", lambda: ask(gate, "EVAL", PUSH_LOOP % "call", 1, "fits", 3, large)),
        ("a script that ignores the refusal", "OVERLOADED",
         lambda: ask(gate, "EVAL", PUSH_LOOP % "pcall", 1, "fits", 3, large)),
        ("a refused script in a transaction", "OVERLOADED",
         lambda: transaction(gate, [("LPOP", "fits"), ("EVAL", PUSH_LOOP % "pcall", 1, "fits", 3, large)])),
        ("a transaction whose replies are too large", "OVERLOADED",
         lambda: transaction(gate, [("LPOP", "fits")] + [("LRANGE", "fits", 0, -1)] * 300)),
        ("a transaction with an oversized string", "UNSUPPORTED|OVERLOADED",
         lambda: transaction(gate, [("DEL", "fits"), ("SETRANGE", "fits", 100 << 20, "x")])),
        ("a transaction on several keys with an oversized key", "EXECABORT",
         lambda: transaction(gate, [("DEL", "fits"), ("SET", "k" * 5000, "x")])),
    ):
        reply = run()
        refused = any(is_error(reply, w) for w in word.split("|"))
        report(name + " stores nothing", refused and gate.ask("LLEN fits") == (":", b"600"), reply)

    failing = "redis.call('RPUSH', KEYS[1], 'script') error('on purpose')"
    reply = transaction(gate, [("RPUSH", "l", "a"), ("EVAL", failing, 1, "l"), ("INCR", "l"), ("RPUSH", "l", "b")])
    report("errors that Redis has too do not end a transaction",
           [r[0] for r in reply[1]] == list(":--:")
           and gate.ask("LRANGE l 0 -1")[1] == [("$", b"a"), ("$", b"b")], reply)
    replies = pipeline(gate, [("RPUSH", "p", v) for v in ("a", large, large, large, large, "b", large, "c")])
    report("a refusal in a pipeline affects only its own command",
           [r[1][:10] for r in replies] == [b"1", b"2", b"3", b"4", b"OVERLOADED", b"5", b"OVERLOADED", b"6"], replies)
    replies = pipeline(gate, [("SET", "s", "x" * (7 << 20)), ("APPEND", "s", "a"), ("APPEND", "s", "b"),
                              ("APPEND", "s", "x" * (2 << 20)), ("APPEND", "s", "c"), ("GETRANGE", "s", -4, -1)])
    report("so does a refusal by the nodes",
           [r[0] for r in replies] == list("+::-:$") and replies[-1][1] == b"xabc", replies)
    reply = transaction(gate, [("DEL", "fits")] + [("SET", "fits", "x" * (1 << 20))] * 130)
    report("a transaction beyond half of --memory stores nothing",
           is_error(reply, "EXECABORT") and gate.ask("LLEN fits") == (":", b"600"), reply)


def errors_of_exec(gate):
    """Leaves the connection with a library name, so that the other checks get a single error from EXEC."""
    commands = [("RPUSH", "refused", "a"), ("RPUSH", "refused", "x" * (2 << 20))]
    kind, errors = transaction(gate, commands)
    report("a client that may be phpredis gets the error of EXEC for each command",
           kind == "*" and len(errors) == 2 and all(b"whole transaction" in e[1] for e in errors), errors)
    reply = transaction(gate, [("GET", "refused"), ("NOSUCHCOMMAND",)])
    report("but a single EXECABORT where Redis returns one", is_error(reply, "EXECABORT"), reply)
    gate.ask("CLIENT SETINFO LIB-NAME batches")
    reply = transaction(gate, commands)
    report("a client that names its library gets a single error", is_error(reply, "OVERLOADED"), reply)


def large_collections(redis, gate):
    """The gateway runs these commands on another thread."""
    members = ["m%d" % i for i in range(20000)]
    inner = [("ZADD", "big", *(x for m in members for x in (len(m), m))), ("ZRANGE", "big", 0, -1),
             ("ZREM", "big", *members[::7]), ("ZPOPMAX", "big", 9), ("ZRANK", "big", "m8"),
             ("ZUNION", 2, "big", "big"), ("ZCARD", "big")]
    commands = [*inner, ("DEL", "big"), ("MULTI",), *inner, ("EXEC",), ("ZRANK", "big", "m8"), ("DEL", "big")]
    report("commands on a large collection", pipeline(redis, commands) == pipeline(gate, commands))
    sets = [("SET", "key%d" % (i % 9), "%d" % i * 3000) for i in range(200)]
    commands = [("MULTI",), *sets, ("GET", "key0"), ("EXEC",), ("GET", "key1")]
    report("a long transaction on several keys", pipeline(redis, commands) == pipeline(gate, commands))


def watches(gate, other):
    def expire(key):
        other.ask("SET %s x PX 1" % key)
        while other.ask("EXISTS " + key) != (":", b"0"):
            time.sleep(0.01)

    def set_and_delete(key):
        pipeline(other, [("SET", key, "x"), ("DEL", key)])

    def nothing(key):
        other.ask("DEL " + key)

    keys = ("watched%d" % i for i in itertools.count())

    def attempt(before, during, writes):
        key = next(keys)
        before(key)
        gate.ask("WATCH " + key)
        during(key)
        return transaction(gate, [("SET", key, "mine")] * writes), int(gate.ask("EXISTS " + key)[1])

    histories = (nothing, set_and_delete, expire)
    for before, during, writes in itertools.product(histories, histories, (1, 0)):
        name = "%s, WATCH, %s, EXEC of %d commands" % (before.__name__, during.__name__, writes)
        if during is nothing:  # A slow replica can give the tombstone a new version, so clients retry.
            success = (("*", [OK] * writes), writes)
            report(name + " runs", any(attempt(before, during, writes) == success for _ in range(10)))
        else:
            report(name + " aborts", attempt(before, during, writes) == (NULL, 0))
    script = "redis.call('SET', KEYS[1], 'x') redis.call('DEL', KEYS[1])"
    for name, during in (
        ("a transaction", lambda key: transaction(other, [("SET", key, "x"), ("DEL", key)])),
        ("a script", lambda key: ask(other, "EVAL", script, 1, key)),
        ("a pipeline", lambda key: pipeline(other, [("LPOP", key), ("RPUSH", key, "x"), ("LPOP", key)])),
    ):
        missed = [r for r in (attempt(nothing, during, 1) for _ in range(5)) if r != (NULL, 0)]
        report("EXEC notices that %s has created and deleted the key" % name, not missed, missed)
    idle = ("DEL k|LPOP k|LTRIM k 1 0|LREM k 0 x|RPUSHX k x|SREM k x|SPOP k|HDEL k x|ZADD k XX 1 x|ZPOPMIN k|"
            "ZREMRANGEBYRANK k 0 -1|EXPIRE k 0|GETDEL k|SET k x XX").split("|")

    def change_nothing(key):
        transaction(other, [[key if w == "k" else w for w in words.split()] for words in idle])

    report("writes that find nothing to change do not abort EXEC",
           any(attempt(nothing, change_nothing, 1) == (("*", [OK]), 1) for _ in range(10)))
    # In some of these attempts, the tombstone has not reached every replica yet.
    missed = [r for r in (attempt(nothing, set_and_delete, 1) for _ in range(200)) if r != (NULL, 0)]
    report("EXEC notices a delete that has only just been decided", not missed, missed)
    replies = pipeline(gate, [("WATCH", "a", ""), ("MULTI",), ("SET", "a", 1), ("EXEC",), ("EXISTS", "a")])
    report("a transaction does not run after a refused WATCH",
           is_error(replies[3], "EXECABORT") and replies[4][1] == b"0", replies)


def competing_pipelines(ports):
    for name, words in (("INCR", ("INCR", "counter")), ("RPUSH", ("RPUSH", "queue", "x"))):
        with ThreadPoolExecutor() as pool:
            results = list(pool.map(pipeline, map(Connection, ports * 2), [[words] * 500] * 4))
        # A command may be refused after too many conflicts, but then it has not been applied.
        numbers = [[int(r[1]) for r in replies if not is_error(r, "OVERLOADED")] for replies in results]
        every = sorted(n for some in numbers for n in some)
        report("pipelined %s through two gateways keeps its order and loses nothing" % name,
               all(n == sorted(n) for n in numbers) and every and every == list(range(1, len(every) + 1)), every)


def competing_scripts(ports):
    """A script gives up only after the gateway's timeout of 2 s, however quickly its attempts fail."""
    stop = threading.Event()

    def keep_counting(port):
        c, count = Connection(port), 0
        while not stop.is_set():
            count += c.ask("INCR contended")[0] == ":"
        return count

    script = "local n = redis.call('INCR', KEYS[1]) for i = 1, 1e5 do end return n"
    c, results = Connection(ports[0]), []
    with ThreadPoolExecutor() as pool:
        rival = pool.submit(keep_counting, ports[1])
        try:
            while len(results) < 100 and sum(seconds for _, seconds in results) < 1.9:
                begun = time.monotonic()
                results.append((ask(c, "EVAL", script, 1, "contended"), time.monotonic() - begun))
        finally:
            stop.set()
    early = [(reply, seconds) for reply, seconds in results if reply[0] != ":" and seconds < 1.9]
    report("a script that loses against another gateway retries until the timeout", not early, early)
    applied = rival.result() + sum(reply[0] == ":" for reply, _ in results)
    stored = c.ask("INCRBY contended 0")
    report("and only its last attempt counts", stored == (":", b"%d" % applied), (stored, applied))


def fresh_reads(port, other):
    """A change that finds nothing to do must still see every write that completed before it began."""
    stop = threading.Event()

    def keep_rounds_going():
        c = Connection(port)
        while not stop.is_set():
            c.ask("HINCRBY fresh text 1")

    c, stale = Connection(port), []
    other.ask("HSET fresh text x")  # so that HINCRBY fails, and changes nothing
    with ThreadPoolExecutor() as pool:
        for _ in range(2):
            pool.submit(keep_rounds_going)
        try:
            for i in range(300):
                if other.ask("HSET fresh f%d 1" % i) == (":", b"1") and c.ask("HDEL fresh f%d" % i) == (":", b"0"):
                    stale.append(i)
        finally:
            stop.set()
    report("a command does not join a round whose read is older than the command", not stale, stale)


def main():
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    ports = [int(port) for port in sys.argv[1:]]
    redis, gate, other = (Connection(port) for port in ports)
    as_in_redis(redis, gate)
    errors_of_exec(gate)
    large_collections(redis, gate)
    all_or_nothing(gate)
    watches(gate, other)
    competing_pipelines(ports[1:])
    competing_scripts(ports[1:])
    fresh_reads(ports[1], other)


if __name__ == "__main__":
    main()
