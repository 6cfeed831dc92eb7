#!/usr/bin/env python3
"""Transactions, scripts and commands on several keys, through two gateways of one cluster. Prints TAP.

usage: atomic.py GATE_PORT OTHER_GATE_PORT ROUNDS

generated.py compares the replies with those of Redis. This test covers concurrency, blocking and the limits.
"""
import random
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from resp_client import Redis, equals, soon
from wire import command

ACCOUNTS = [f"account:{i}" for i in range(4)]
TRANSFER = "redis.call('DECRBY', KEYS[1], 3) return redis.call('INCRBY', KEYS[2], 3)"
TOTAL = "local sum = 0 for _, key in ipairs(KEYS) do sum = sum + redis.call('GET', key) end return sum"
RESERVE = """local job = redis.call('LPOP', KEYS[1])
if job then redis.call('ZADD', KEYS[2], 0, cjson.decode(job).id) end
return job"""


class Client(Redis):
    def __init__(self, port, strict=False):
        super().__init__(port)
        self("CLIENT SETINFO LIB-NAME test")  # EXEC then fails with a single error.
        if strict:
            self("GUREUM.CONSISTENCY STRICT")

    def send(self, *commands):
        self.socket.sendall(b"".join(command(*(c.split() if isinstance(c, str) else c)) for c in commands))

    def all(self, *commands):
        self.send(*commands)
        return [self.read() for _ in commands]

    def multi(self, *commands):
        return self.all("MULTI", *commands, "EXEC")[-1]

    def eval(self, script, keys, *arguments):
        return self.all(("EVAL", script, len(keys), *keys, *arguments))[0]


def word(reply):
    return reply.split()[0] if isinstance(reply, str) else reply


def together(writers, readers=()):
    """Runs the writers once and the readers until the writers have ended. Returns the results of both."""
    stop = threading.Event()

    def repeat(read):
        results = [read()]
        while not stop.is_set():
            results.append(read())
        return results

    with ThreadPoolExecutor(len(writers) + len(readers)) as pool:
        reading = [pool.submit(repeat, read) for read in readers]
        try:
            written = list(pool.map(lambda write: write(), writers))
        finally:
            stop.set()
    return written, [result for future in reading for result in future.result()]


def transfer_with_watch(client, source, target):
    while True:
        *_, old_source, old_target = client.all("GUREUM.CONSISTENCY STRICT", ("WATCH", source, target),
                                                ("GET", source), ("GET", target))
        reply = client.multi(("SET", source, int(old_source) - 3), ("SET", target, int(old_target) + 3))
        if reply:
            return reply


def bank(ports, rounds):
    Client(ports[0], strict=True)("MSET", *(f"{key} 100" for key in ACCOUNTS))
    forms = [
        lambda client, source, target: client.multi(("DECRBY", source, 3), ("INCRBY", target, 3)),
        lambda client, source, target: client.eval(TRANSFER, [source, target]),
        lambda client, source, target: client.eval(TRANSFER.replace("KEYS", "ARGV"), [], source, target),
        transfer_with_watch,
    ]

    def transfer(form, port, seed):
        client, moves = Client(port), [random.Random(seed * rounds + i).sample(ACCOUNTS, 2) for i in range(rounds)]
        replies = [form(client, *move) for move in moves]
        return moves, [reply for reply in replies if isinstance(reply, str)]

    def total(values):
        return values if isinstance(values, str) else sum(map(int, values))

    strict, plain, scripted = Client(ports[0], strict=True), Client(ports[1]), Client(ports[1])
    computing = Client(ports[0])
    jobs = [(form, port) for form in forms for port in ports]
    written, totals = together(
        [lambda job=job, seed=seed: transfer(*job, seed) for seed, job in enumerate(jobs)],
        [lambda: total(strict("MGET", *ACCOUNTS)), lambda: total(plain.multi(*(("GET", key) for key in ACCOUNTS))),
         lambda: scripted.eval(TOTAL, ACCOUNTS), lambda: computing.eval(TOTAL.replace("KEYS", "ARGV"), [], *ACCOUNTS)])
    equals("transfers by MULTI, WATCH and scripts succeed", [], [error for _, errors in written for error in errors])
    equals("a strict MGET, a MULTI and a script always see the same total", {400}, set(totals))
    moves = [move for some, _ in written for move in some]
    expected = [100 + 3 * sum((target == key) - (source == key) for source, target in moves) for key in ACCOUNTS]
    equals("each transfer is applied once", expected, [int(value) for value in strict("MGET", *ACCOUNTS)])


def set_moves(ports, rounds):
    reader = Client(ports[0])
    reader("SADD left a b")

    def shuttle(port, member):
        client = Client(port)
        return {client("SMOVE", keys, member) for keys in ["left right", "right left"] * rounds}

    moved, seen = together([lambda: shuttle(ports[0], "a"), lambda: shuttle(ports[1], "b")],
                           [lambda: tuple(reader("SUNION left right"))])
    equals("SUNION sees every member while SMOVE moves them", ([{1}, {1}], {("a", "b")}), (moved, set(seen)))


def queues(ports, rounds):
    jobs = [f'{{"id":"{i}"}}' for i in range(8 * rounds)]

    def produce(port, some):
        client = Client(port)
        for job in some:
            client.multi(("RPUSH", "ready", job), ("INCR", "produced"))

    def consume(port, take):
        client, taken = Client(port), []
        while len(taken) < len(jobs) // 4:
            job = take(client)
            taken += [job] if job else []
        return taken

    takes = [lambda client: client("BLMOVE ready working LEFT RIGHT 0"),
             lambda client: client.eval(RESERVE, ["ready", "reserved"])]
    results, _ = together([lambda i=i: produce(ports[i], jobs[i::2]) for i in range(2)] +
                          [lambda port=port, take=take: consume(port, take) for port in ports for take in takes])
    equals("BLMOVE and a script give each job to one worker", sorted(jobs), sorted(sum(results[2:], [])))
    equals("and record it", [0, len(jobs) // 2, len(jobs) // 2, str(len(jobs))],
           Client(ports[0]).multi("LLEN ready", "LLEN working", "ZCARD reserved", "GET produced"))


def one_gateway(port, rounds):
    def count(keys):
        client = Client(port)
        return [word(client.multi(*(("INCR", key) for key in keys))) for _ in range(rounds)]

    written, _ = together([lambda keys=keys: count(keys) for keys in ["xy", "yx", "yz", "zx", "xyz", "x"] * 2])
    equals("clients of one gateway neither conflict nor deadlock on overlapping keys",
           ([], [str(n * rounds) for n in (10, 8, 6)]),
           ([reply for some in written for reply in some if isinstance(reply, str)], Client(port, True)("MGET x y z")))
    equals("a pipeline keeps its order", [1, "a", 2, "OK", ["a", "b"], 0],
           Client(port).all("RPUSH o1 a", "RPOPLPUSH o1 o2", "RPUSH o2 b", "RENAME o2 o3", "LRANGE o3 0 -1", "LLEN o2"))


def blocking(client, other, port):
    def block(line):
        waiter = Client(port)
        before = client("INFO clients")
        waiter.send(line)
        soon(lambda: blocked(client("INFO clients")) > blocked(before))
        return waiter

    def blocked(info):
        return int(info.split("blocked_clients:")[1].split()[0])

    first, second = block("BLMOVE b1 b2 RIGHT LEFT 0"), block("BLPOP b2 0")
    other.all("RPUSH b0 job", "RENAME b0 b1")
    equals("RENAME wakes BLMOVE, which wakes BLPOP", ["job", ["b2", "job"]], [first(), second()])
    first = block("BRPOPLPUSH b1 b2 0")
    other.all("GUREUM.CONSISTENCY STRICT", "SET b1 text", "DEL b1", "RPUSH b1 late")
    equals("a blocked move waits through a value of another type", "late", first())
    first = block("BRPOPLPUSH b1 b3 0")
    other.all("SET b3 text", "RPUSH b1 kept")
    equals("a destination of another type leaves the source alone",
           ["WRONGTYPE", 1], [word(first()), client("LLEN b1")])
    equals("a move times out, and does not wait in MULTI", [[], [None, 1]],
           [client("BLMOVE none b2 LEFT LEFT 0.01"), client.multi("BLMOVE none b2 LEFT LEFT 0", "INCR b4")])


def watches(client, other):
    def attempt(name, *interference):
        other.all(f"DEL {name}:out", f"INCR {name}:present")
        client(f"WATCH {name}:present {name}:absent")
        other.all(*interference)
        return client.multi(f"INCR {name}:out"), client(f"EXISTS {name}:out")

    equals("EXEC aborts if a watched key that it does not use has changed", ([], 0), attempt("w1", "INCR w1:present"))
    equals("or was created and renamed", ([], 0), attempt("w2", "INCR w2:absent", "RENAME w2:absent w2:gone"))
    equals("or was created and deleted by a transaction", ([], 0),
           attempt("w3", "MULTI", "INCR w3:absent", "DEL w3:absent", "INCR w3:x", "EXEC"))
    equals("a transaction that only reads the watched keys does not abort EXEC", ([1], 1),
           attempt("w4", "MULTI", "GET w4:present", "GET w4:absent", "INCR w4:x", "EXEC"))
    other.all("INCR w5:absent", "DEL w5:absent")
    equals("nor does an old tombstone", ([1], 1), attempt("w5", "MGET w5:present w5:absent"))
    for i, idle in enumerate(["DEL @:absent @:x", "MULTI; DEL @:absent; INCR @:x; EXEC", "PERSIST @:present",
                              "MULTI; PERSIST @:present; INCR @:x; EXEC", "GETEX @:present PERSIST",
                              "SETBIT @:present 0 0", "BITFIELD @:present INCRBY u8 0 0"]):
        equals(f"nor does {idle}", ([1], 1), attempt(f"idle{i}", *idle.replace("@", f"idle{i}").split(";")))
    for name, value in ("short", "v"), ("compressed", "v" * 5000):
        client.all(("HSET", name, "field", value), ("WATCH", name))
        equals(f"a refused APPEND to a {name} hash does not abort EXEC", ["WRONGTYPE", [1]],
               [word(other("APPEND", name, "x")), client.multi(("DEL", name))])
    equals("a later DEL does not hide that a key came and went", ([], 0),
           attempt("w6", "SET w6:absent 1", "DEL w6:absent w6:x", "DEL w6:absent w6:x"))


def hot_key(ports):
    """The script takes many times longer than an INCR, so it never wins a compare-and-set."""
    slow = "for _ = 1, 2000000 do end redis.call('INCR', KEYS[1]) return redis.call('INCRBY', KEYS[#KEYS], 0) * 0"
    client = Client(ports[0])
    deadline = client.all("SET h1 0 EX 5000", "PEXPIRETIME h1")[1]
    written, counted = together(
        [lambda: [client.eval(slow, keys) for keys in (["h1"], ["h1", "h2"])]],
        [lambda rival=Client(ports[1]): rival("INCR h1") for _ in range(3)])
    equals("slow scripts commit on a hot key, and lose no increment",
           ([[0, 0]], str(len(counted) + 2)), (written, client("GET h1")))
    equals("the key keeps its expiry time", deadline, client("PEXPIRETIME h1"))


def shared_renewals(port):
    """EXPIRE on a hash with field TTLs ends in a round, which it shares with the changes of other clients."""
    client = Client(port)
    client.all("HSET h3 n 0", "HEXPIRE h3 1000 FIELDS 1 n")
    renewed, counted = together([lambda c=Client(port): {c("EXPIRE h3 5000") for _ in range(20)} for _ in range(4)],
                                [lambda c=Client(port): c("HINCRBY h3 n 1") for _ in range(2)])
    equals("concurrent EXPIREs keep the TTLs of key and field apart, and lose no increment",
           [[{1}] * 4, 5, 1, str(len(counted))],
           [renewed, round(client("TTL h3") / 1000), round(client("HTTL h3 FIELDS 1 n")[0] / 1000),
            client("HGET h3 n")])


def selects(client):
    reply = client.multi("INCR s", "SELECT 1", "INCRBY s 5", "SELECT 99", "INCR s", "INFO keyspace")
    equals("an atomic transaction may contain SELECT and INFO", [1, "OK", 5, "ERR", 6, "#"], list(map(word, reply)))
    equals("its last SELECT remains in effect", "6", client("GET s"))
    client.all("WATCH s", "INCR s")
    equals("unless it is aborted", [[], "7"], [client.multi("SELECT 0", "INCR s"), client("GET s")])
    client("SELECT 0")


def absent_deletes(client, subscriber):
    subscriber("PSUBSCRIBE __keyspace@0__:quiet*")
    client.all("DEL quiet1", "DEL quiet1 quiet2", "MULTI", "DEL quiet1", "EXEC", "SET quiet1 1")
    equals("DEL of an absent key sends no notification", "set", subscriber()[-1])


def refusals(client):
    keys, large = [f"many:{i}" for i in range(10001)], "x" * 600000
    increments, sets = [("INCR", key) for key in keys], [("SET", key, 7) for key in keys]
    pairs = [item for key in keys for item in (key, 1)]
    equals("10,001 keys are refused", ["QUEUED"] + ["UNSUPPORTED"] * 4, [word(reply) for reply in [
        *client.all("MULTI", *increments, "EXEC")[-3:-1],
        *client.all(("MSETNX", *pairs), ("SUNIONSTORE", *keys), ("WATCH", *keys), "UNWATCH")[:3]]])
    equals("150 keys can be watched and written", ["OK", [1] * 150],
           [client("WATCH", *keys[:150]), client.multi(*increments[:150])])
    equals("plain writes and reads work beyond 100 keys", ["OK"] * 101 + ["7"],
           client.multi(*sets[:101], ("GET", keys[0])))
    equals("they have the limit on a strict connection or after WATCH", ["EXECABORT"] * 2,
           [word(client.all(before, "MULTI", *sets, "EXEC", "GUREUM.CONSISTENCY SLOPPY")[-2])
            for before in ("GUREUM.CONSISTENCY STRICT", "WATCH w")])
    names = [f"{i:04000}" for i in range(110)]
    reply = client.multi(*(("INCR", name) for name in names))
    equals("the first write that does not fit the commit record discards the transaction", ["UNSUPPORTED", True, 0],
           [word(reply), "(command 102;" in reply, client("EXISTS", names[0])])
    data = ["", "x" * 9000, "@db1/x"]
    equals("an element of KEYS is checked only when it is used as a key", [3, 10001] + ["UNSUPPORTED"] * 3,
           [client.eval("return #KEYS", data), client.eval("return #KEYS", keys),
            *(word(client.eval("return redis.call('GET', KEYS[1])", [key])) for key in data)])
    equals("DBSIZE is refused in an atomic transaction", ["UNSUPPORTED", "EXECABORT"],
           [word(reply) for reply in client.all("MULTI", "INCR r0", "DBSIZE", "EXEC")[2:]])

    client.all(("RPUSH", "r1", large), ("RPUSH", "r2", large), ("SADD", "r3", large), ("SADD", "r4", "y" + large))
    equals("a destination that would be too large changes nothing", ["OVERLOADED"] * 3 + [[1, 1, 0]],
           [word(client("LMOVE r1 r2 LEFT LEFT")), word(client("SUNIONSTORE r0 r3 r4")),
            word(client.multi("INCR r0", "RPOPLPUSH r1 r2")), client.multi("LLEN r1", "LLEN r2", "EXISTS r0")])
    write = "redis.call('SET', KEYS[1], 1) redis.call('DEL', KEYS[2]) "
    equals("a script that fails changes none of its keys", ["ERR", "UNSUPPORTED", [0, 1]],
           [word(client.eval(write + "error('stop')", ["r0", "r1"])),
            word(client.eval(write + "redis.call('RENAME', KEYS[1], '')", ["r0", "r1"])),
            client.multi("EXISTS r0", "EXISTS r1")])
    equals("in MULTI, it undoes only its own changes", [1, "ERR", "1", 1], [word(reply) for reply in client.multi(
        "INCR r0", ("EVAL", write + "error('stop')", 2, "r0", "r1"), "GET r0", "EXISTS r1")])
    client.all(("SET", "r5", large))
    equals("a script may mix a large string with other keys", [1, len(large)], client.eval(
        "return {redis.call('COPY', KEYS[1], KEYS[2]), redis.call('STRLEN', KEYS[2])}", ["r5", "r6"]))


def databases_and_ttls(client):
    client.all("SELECT 2", "HSET d1 f 1 g 2", "EXPIRE d1 5000", "HEXPIRE d1 3000 FIELDS 2 f g", "RENAME d1 d2",
               "COPY d2 d3 DB 0", "MOVE d2 3", "SELECT 3")
    moved, _, copied = client.all("TTL d2", "SELECT 0", "TTL d3")
    (field,) = client("HTTL d3 FIELDS 1 f")
    equals("RENAME, MOVE and COPY keep the TTLs of a key and of its fields", [5, 5, 3],
           [round(ttl / 1000) for ttl in (moved, copied, field)])
    deadline = client.all("SET e1 x EX 5000", "PEXPIRETIME e1")[1]
    client.all(*["RENAME e1 e2", ("EVAL", "redis.call('COPY', KEYS[1], KEYS[2])", 2, "e2", "e1")] * 10)
    equals("they keep the exact expiry time", deadline, client("PEXPIRETIME e1"))
    equals("and cannot reach a database through its prefix", ["UNSUPPORTED"] * 2, [word(reply) for reply in client.all(
        "SELECT 1", "MOVE @db2/d 0", "COPY d @db2/d DB 0", "SELECT 0")[1:3]])


def tracking(port, other):
    client = Client(port)
    client.all("HELLO 3", "CLIENT TRACKING ON")
    other.all("SADD t1 a", "SADD t2 b", "INCR t3", "INCR t4")
    client.all("SUNION t1 t2", "MULTI", "GET t3", "GET t4", "EXEC")
    other.all("SMOVE t1 t2 a", "RENAME t3 t4")

    def invalidated():
        client("PING")
        return all(any(keys == "" or key in keys for _, keys in client.pushes) for key in ("t1", "t2", "t3", "t4"))

    equals("changes of several keys invalidate consistent reads", True, soon(invalidated))


def main():
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    *ports, rounds = map(int, sys.argv[1:])
    client = Client(ports[0])
    refusals(client)
    selects(client)
    absent_deletes(client, Client(ports[1]))
    hot_key(ports)
    shared_renewals(ports[0])
    databases_and_ttls(client)
    watches(client, Client(ports[1]))
    blocking(client, Client(ports[1]), ports[0])
    tracking(ports[0], Client(ports[1]))
    one_gateway(ports[0], rounds)
    bank(ports, rounds)
    set_moves(ports, rounds)
    queues(ports, rounds)


if __name__ == "__main__":
    main()
