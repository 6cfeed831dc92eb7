"""Clients that ask a gateway for as much as its limits allow. The benchmark and the acceptance test share them.

A client may be refused or disconnected. The connections that it opens stay open until the measurement is over.
"""
import contextlib
import json
import random
import socket
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Literal

from resp import Word, encode
from wire import Connection, Http, Redis

MB = 1_000_000
LARGE_VALUES = 32
LARGE_SETS = 4


@dataclass
class Target:
    redis_port: int
    http_port: int
    small: bool
    connections: list[Connection] = field(default_factory=list)

    def redis(self) -> Redis:
        conn = Redis(self.redis_port)
        self.connections.append(conn)
        return conn

    def http(self) -> Http:
        conn = Http(self.http_port)
        self.connections.append(conn)
        return conn

    def times(self, full: int, small: int) -> range:
        return range(small if self.small else full)

    def run(self, *words: Word) -> None:
        self.redis().discard(encode(*words))

    def run_each(self, commands: list[bytes]) -> None:
        """Gives each command a new connection, since an earlier one may have been closed."""
        for data in commands:
            with contextlib.suppress(ConnectionError):
                self.redis().discard(data)


Gateway = Literal["open", "with users", "with a limited certificate"]


@dataclass
class Client:
    name: str
    run: Callable[[Target], None]
    gateway: Gateway


CLIENTS: list[Client] = []


def client(name: str, gateway: Gateway = "open") -> Callable[[Callable[[Target], None]], None]:
    return lambda run: CLIENTS.append(Client(name, run, gateway))


def large(i: int) -> str:
    return f"large/{i % LARGE_VALUES}"


def store_data(conn: Redis) -> None:
    """Stores incompressible values of 1 MB, collections near their size limit, and keys of 4,000 bytes."""
    noise = random.Random(1)
    for i in range(LARGE_VALUES):
        conn.require([("SET", large(i), noise.randbytes(MB))])
    conn.require([("SET", "largest", noise.randbytes(8 * MB)), ("HSET", "one-field", "field", "v" * 150)])
    for i in range(LARGE_SETS):
        conn.require([("SADD", f"set/{i}", *(f"{i}{n:05}" for n in range(80_000)))])
    conn.require([("ZADD", "sorted", *(word for n in range(50_000) for word in (f"{n}.1", str(n)))),
                  ("HSET", "hash", "field", b"a" * MB)])
    conn.require(("SET", f"long/{'a' * 3990}{i}", 1) for i in range(300))
    conn.require(("SET", f"small/{i}", 1) for i in range(1000))


# ---- scripts and transactions ----

@client("scripts that crashed the gateway")
def crashing_scripts(t: Target) -> None:
    t.run("EVAL", "return unpack({1},0,2^31-1)", 0)
    t.run("EVAL", "return redis.call('sintercard')", 1, "key")
    t.run("EVAL", "return redis.call('object', 'encoding')", 1, "key")


@client("scripts that stay in one C function")
def slow_scripts(t: Target) -> None:
    t.run("EVAL", "return string.find(string.rep('a', 200), string.rep('a*', 20) .. 'b')", 0)
    t.run("EVAL", "local a, b = string.rep('a', 2^23), string.rep('a', 2^23 - 1) .. 'b' while a < b do end", 0)
    t.run("EVAL", "local a return " + "a or " * 30_000 + "a", 0)


@client("ten pipelined endless scripts")
def endless_scripts(t: Target) -> None:
    t.redis().discard(b"".join(encode("EVAL", "while true do end", 0) for _ in t.times(10, 2)))


@client("MULTI with 10,000 commands")
def long_transaction(t: Target) -> None:
    pushes = encode("RPUSH", "list", "x" * 50) * 10_000
    t.redis().discard(encode("MULTI") + pushes + encode("DEL", "list") + encode("EXEC"))


# ---- watches ----

@client("SUBSCRIBE to 4,000 channels")
def subscribe(t: Target) -> None:
    t.run("SUBSCRIBE", *(f"__keyspace@0__:channel/{i}" for i in range(4000)))


@client("PSUBSCRIBE to 4,000 patterns")
def psubscribe(t: Target) -> None:
    t.run("PSUBSCRIBE", *(f"__keyspace@0__:pattern/{i}/*" for i in range(4000)))


@client("PSUBSCRIBE to 500 hard patterns")
def hard_subscriptions(t: Target) -> None:
    t.run("PSUBSCRIBE", *(f"__keyspace@0__:long/*{'a' * 240}b{i}" for i in range(500)))
    t.redis().require(("SET", f"long/{'a' * 3990}{i}", 1) for i in t.times(100, 5))


@client("tracking of 4,000 prefixes, never read")
def tracking(t: Target) -> None:
    prefixes = (word for i in range(4000) for word in ("PREFIX", f"small/{i}"))
    t.redis().discard(encode("HELLO", 3) + encode("CLIENT", "TRACKING", "on", "BCAST", *prefixes))
    t.redis().require(("SET", f"small/{i % 1000}", 1) for i in t.times(10_000, 500))


@client("BLPOP on thousands of keys")
def blocking_pop(t: Target) -> None:
    t.run("BLPOP", *(f"queue/{i}" for i in t.times(10_000, 1000)), 1)


@client("/follow opened and closed for 2,100 prefixes")
def short_follows(t: Target) -> None:
    for i in t.times(2100, 300):
        conn = Http(t.http_port).send("GET", f"/follow?prefix=gone/{i}/")
        conn.status()
        conn.close()


@client("/follow of large values, never read")
def slow_follows(t: Target) -> None:
    for _ in t.times(300, 20):
        t.http().send("GET", "/follow?prefix=large/").status()
    conn = t.http().send("GET", "/follow?prefix=large/")
    if conn.status() == 200:
        next(event for event in conn.events() if event.data["event"] == "ready")


@client("tracking under a limited certificate", "with a limited certificate")
def limited_tracking(t: Target) -> None:
    conn = t.redis()
    conn.discard(encode("HELLO", 3) + encode("CLIENT", "TRACKING", "on"))
    for _ in t.times(2000, 200):
        conn.discard(encode("GET", "app/1") + encode("KEYS", "*"))


# ---- large requests and replies ----

@client("pipelined GETs of 1 MB")
def pipelined_gets(t: Target) -> None:
    t.redis().discard(b"".join(encode("GET", large(i)) for i in t.times(1000, 50)))


@client("pipelined small, then large reads")
def growing_reads(t: Target) -> None:
    conn = t.redis()
    conn.discard(encode("GET", "small/1") * 1000)
    conn.discard(b"".join(encode("STRLEN", large(i)) for i in t.times(1000, 50)))


@client("pipelined SETs of 1 MB")
def pipelined_sets(t: Target) -> None:
    value = random.Random(2).randbytes(MB)
    t.redis().discard(b"".join(encode("SET", large(i), value) for i in t.times(200, 10)))


@client("MGET and EXISTS of 1 MB values")
def mget(t: Target) -> None:
    t.run("MGET", *(large(i) for i in t.times(60, 10)))
    t.run("MGET", *(large(i) for i in range(1000)))
    t.run("EXISTS", *(large(i) for i in t.times(1000, 20)))


@client("MSET of 1 MB values")
def mset(t: Target) -> None:
    value = random.Random(3).randbytes(MB)
    t.run("MSET", *(word for i in t.times(60, 10) for word in (large(i).encode(), value)))


@client("commands with very many arguments")
def many_arguments(t: Target) -> None:
    names = [f"none/{i}" for i in t.times(1_000_000, 20_000)]
    heads = ["MGET"], ["SADD", "huge-set"], ["HMGET", "hash"], ["CONFIG", "GET"]
    t.run_each([encode(*head, *names) for head in heads])


@client("SUNION, ZUNION and BITOP of large values")
def unions(t: Target) -> None:
    sets = [f"set/{i % LARGE_SETS}" for i in t.times(16, 4)]
    t.run("SUNION", *sets)
    t.run("ZUNION", len(sets) + 1, "sorted", *sets, "WITHSCORES")
    t.run("BITOP", "OR", "bits", large(0), *(f"none/{i}" for i in t.times(10_000, 1000)))


@client("pipelined reads of a large collection")
def collection_reads(t: Target) -> None:
    t.redis().discard(encode("ZRANGE", "sorted", 0, -1, "WITHSCORES") * len(t.times(50, 3)))
    t.redis().discard(encode("SISMEMBER", "set/0", "x") * len(t.times(1000, 20)))


@client("SRANDMEMBER and HMGET with huge replies")
def huge_replies(t: Target) -> None:
    t.run_each([encode("SRANDMEMBER", "set/0", -5_000_000), encode("ZRANDMEMBER", "sorted", -100_000, "WITHSCORES"),
                encode("HRANDFIELD", "hash", -5000, "WITHVALUES"), encode("HMGET", "hash", *["field"] * 5000)])


@client("pipelined HRANDFIELD, never read")
def pipelined_draws(t: Target) -> None:
    for _ in range(4):
        t.redis().socket.sendall(encode("HRANDFIELD", "one-field", -100_000, "WITHVALUES") * 200)
    await_first_bytes(t.connections)


@client("KEYS, SCAN and HSCAN with hard patterns")
def hard_patterns(t: Target) -> None:
    for pattern in ("*" + "a" * 250 + "b", "*" + "a" * 2000 + "b", "*[" + "b" * 100_000 + "]"):
        t.run("KEYS", pattern)
        t.run("SCAN", 0, "COUNT", 100_000, "MATCH", pattern)
        t.run("HSCAN", "hash", 0, "MATCH", pattern)


@client("POST /kv asking 200 times for 1 MB")
def post_many(t: Target) -> None:
    t.http().send("POST", "/kv", json.dumps([large(0)] * len(t.times(200, 30))).encode()).discard()


@client("HTTP listings with values")
def listings(t: Target) -> None:
    for conn in [t.http().send("GET", "/kv?values=1&limit=10000") for _ in t.times(8, 1)]:
        conn.discard()


# ---- connections ----

@client("a pipeline that is never read")
def never_reads(t: Target) -> None:
    conn = t.redis()
    conn.socket.settimeout(0.3 if t.small else 2)
    with contextlib.suppress(TimeoutError):
        while True:
            conn.socket.sendall(encode("GET", large(0)) * 1000)


def await_first_bytes(conns: list[Connection]) -> None:
    for conn in conns:
        with contextlib.suppress(ConnectionError):
            conn.socket.recv(1, socket.MSG_PEEK)


@client("connections that never read, Redis")
def many_never_read(t: Target) -> None:
    for i in t.times(500, 20):
        t.redis().socket.sendall(encode("GET", large(i)) * 8)
    await_first_bytes(t.connections)


@client("connections that ask for one key of 8 MB")
def many_read_largest(t: Target) -> None:
    for conn in [t.redis() for _ in t.times(100, 8)]:
        conn.socket.sendall(encode("GET", "largest") * 500)
    await_first_bytes(t.connections)


@client("connections that never read, HTTP")
def many_never_read_http(t: Target) -> None:
    for i in t.times(500, 40):
        t.http().send("GET", "/kv/" + large(i))
    await_first_bytes(t.connections)


@client("unfinished commands of 30 MB")
def unfinished_commands(t: Target) -> None:
    for _ in t.times(16, 14):
        with contextlib.suppress(ConnectionError):
            t.redis().socket.sendall(encode("SET", "key", bytes(30 * MB))[:-10])


@client("unfinished PUTs without a password", "with users")
def unfinished_puts(t: Target) -> None:
    head = b"PUT /kv/key HTTP/1.1\r\nHost: localhost\r\nContent-Length: 60000000\r\n\r\n"
    for _ in range(16):
        with contextlib.suppress(ConnectionError):
            t.http().socket.sendall(head + bytes(17 * MB))


@client("thousands of idle connections")
def idle_connections(t: Target) -> None:
    for _ in t.times(4000, 200):
        t.redis().call("ECHO", "x" * 50_000)
        t.http().socket.sendall(b"GET /healthz HTTP/1.1\r\n")


@client("reconnecting in a loop")
def reconnects(t: Target) -> None:
    for i in t.times(3000, 100):
        conn = Redis(t.redis_port)
        conn.socket.sendall(encode("SUBSCRIBE", f"__keyspace@0__:{i}") if i % 2 else encode("GET", large(i)))
        conn.close()
    t.run("GET", large(0))
