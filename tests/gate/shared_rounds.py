#!/usr/bin/env python3
"""Commands that share a commit, from one pipeline and from several connections. Prints TAP.

usage: shared_rounds.py GATE_PORT OTHER_GATE_PORT HTTP_PORT ROUNDS
"""
import random
import re
import sys
import urllib.request

from atomic import Client, together, word
from resp_client import equals, soon

JOB = """local id = redis.call('INCR', KEYS[1])
redis.call('RPUSH', KEYS[2], id)
redis.call('INCR', KEYS[1] .. ':' .. id)
if ARGV[1] == 'raise' then error('stop') end
if ARGV[1] == 'refuse' then redis.call('GET', '') end
return id"""
MOVE = "return redis.call('RPOPLPUSH', KEYS[1], ARGV[1])"


def job(queue, name, *arguments):
    return ("EVAL", JOB, 2, queue, f"{queue}:own:{name}", *arguments)


def sharing(port, http_port):
    def shared():
        with urllib.request.urlopen(f"http://127.0.0.1:{http_port}/metrics") as page:
            return int(re.search(r"^gureum_gate_shared_transactions_total (\d+)", page.read().decode(), re.M)[1])

    def shares(name, run):
        before = shared()
        equals(f"{name} share a commit", True, soon(lambda: run() and shared() > before))

    def from_each_connection():
        for i, client in enumerate(clients):
            client.send(job("union", i))
        return [client() for client in clients]

    clients = [Client(port) for _ in range(8)]
    shares("scripts of several connections, each with keys of its own,", from_each_connection)
    shares("pipelined scripts", lambda: clients[0].all(*(job("union", i) for i in range(8))))
    shares("pipelined transactions", lambda: clients[0].all(
        *(line for i in range(8) for line in ("MULTI", "INCR union", f"INCR union:multi:{i}", "EXEC"))))
    shares("pipelined blocking moves", lambda: clients[0]("RPUSH from a b c d") and clients[0].all(
        *["BRPOPLPUSH from to 0"] * 4))


def drop_outs(client):
    replies = client.all(job("drop", "a"), job("drop", "b", "raise"), job("drop", "c"), job("drop", "d", "refuse"),
                         ("EVALSHA", "0" * 40, 1, "drop"), "LPUSH drop x", job("drop", "e"))
    equals("a member that fails drops out, and the others keep their order",
           [1, "ERR", 2, "UNSUPPORTED", "NOSCRIPT", "WRONGTYPE", 3], list(map(word, replies)))
    equals("it leaves nothing behind", [0, ["1", "1", "1", None]],
           client.all("EXISTS drop:own:b drop:own:d", "MGET drop:1 drop:2 drop:3 drop:4"))


def random_pipeline(client, rounds):
    """A pipeline must get the replies that its commands get one at a time."""
    def commands(prefix):
        rng = random.Random(rounds)
        for i in range(8 * rounds):
            a, b = (f"{prefix}:{name}" for name in rng.sample("abc", 2))
            yield from rng.choice([
                [job(prefix, i % 3)], [job(prefix, 0, "raise")], [("EVAL", MOVE, 1, a, b)], [("RPOPLPUSH", a, b)],
                [("RPUSH", a, i)], [("LRANGE", a, 0, -1)], [("GET", prefix)], [("SET", prefix, i)], [("DEL", a)],
                ["MULTI", ("LPUSH", a, i), ("INCR", prefix), "EXEC"], ["MULTI", ("LPOP", a), ("LPUSH", b, i), "EXEC"],
                ["MULTI", ("LPOP", a), "DISCARD"], ["MULTI", ("LPOP", a), "GET", "EXEC"], [("SELECT", i % 5 // 4)],
                [("WATCH", a), ("EVAL", MOVE, 1, b, a), "MULTI", ("INCR", prefix), "EXEC"]])
        yield "SELECT 0"

    equals("a random pipeline behaves as its commands do one at a time",
           [client.all(command)[0] for command in commands("serial")], client.all(*commands("piped")))


def blocking(client, waiter):
    def has_blocked():
        return "blocked_clients:1\r" in client("INFO clients")

    client("RPUSH few a b")
    waiter.send(*["BLMOVE few taken LEFT LEFT 0"] * 3)
    equals("pipelined moves block when the list is empty", ["a", "b", True, 1, "c"],
           [waiter(), waiter(), soon(has_blocked), client("RPUSH few c"), waiter()])
    waiter.send("BLPOP few 0")
    soon(has_blocked)
    equals("a blocked client is served between two pipelined scripts", [["a", None], ["few", "a"]],
           [client.all(("EVAL", MOVE, 1, "taken", "few"), ("EVAL", MOVE, 1, "few", "taken")), waiter()])


def stale_values(client, other):
    read = "return redis.call('MGET', KEYS[1], KEYS[2], ARGV[1])"
    seen = []
    for i in range(3):
        keys = [f"stale{i}:{name}" for name in "abc"]
        client.multi(("INCR", keys[0]), ("INCR", keys[1]), ("GET", keys[2]))
        other("SET", keys[i], 7)
        seen.append(client.eval(read, keys[:2], keys[2]))
    equals("a value that the gateway remembers never hides another gateway's write",
           [["7", "1", None], ["1", "7", None], ["1", "1", "7"]], seen)
    for verb, absent, present in ("GET", None, "7"), ("INCR", 1, 8), ("DEL", 0, 1):
        other(f"SET {verb}:9 7")
        equals(f"{verb} in a script finds a key although all similar keys were absent", [absent] * 9 + [present],
               [client.eval(f"return redis.call('{verb}', ARGV[1])", [], f"{verb}:{i}") for i in range(10)])
    lease = "redis.call('INCR', KEYS[1]) redis.call('SET', ARGV[1], 1, 'EX', 5000)"
    client.all(*(("EVAL", lease, 1, "leases", f"lease:{i}") for i in range(4)))
    deadline = other("PEXPIRETIME lease:3")
    client("RENAME lease:3 lease:4")
    equals("it remembers the exact expiry time", [deadline, 5],
           [other("PEXPIRETIME lease:4"), round(other("TTL lease:4") / 1000)])


def beside_mergeable_key(client, http_port):
    urllib.request.urlopen(urllib.request.Request(
        f"http://127.0.0.1:{http_port}/counter/merging", b'{"add":5}', {"Content-Type": "application/json"},
        method="PATCH")).close()
    equals("a script reads a mergeable key, whatever the gateway remembers of its other key", ["5"] * 4,
           [client.eval("return redis.call('GET', KEYS[1])", ["merging", "unused"]) for _ in range(4)])


def tracking_from_transaction(port):
    client, listener = Client(port), Client(port)
    redirect = listener("CLIENT ID")
    listener("SUBSCRIBE __redis__:invalidate")
    client.all("MULTI", "INCR tracked:a", f"CLIENT TRACKING ON REDIRECT {redirect}", "EXEC", "GET tracked:b")
    client("SET tracked:b 1")

    def is_invalidated():
        listener.send("PING")
        messages = list(iter(listener, ["pong", ""]))
        return any(keys is None or "tracked:b" in keys for _, _, keys in messages)

    equals("tracking that a transaction has turned on covers the next pipelined read", True, soon(is_invalidated))


def two_gateways(ports, rounds):
    added, _ = together([lambda port=port, n=n: Client(port).all(*(job("both", f"{n}:{i}") for i in range(rounds)))
                         for n, port in enumerate(ports * 2)])
    equals("pipelines through two gateways run each script once, and in order",
           (list(range(1, 4 * rounds + 1)), added), (sorted(sum(added, [])), list(map(sorted, added))))


def main():
    if len(sys.argv) != 5:
        sys.exit(__doc__)
    *ports, http_port, rounds = map(int, sys.argv[1:])
    client = Client(ports[0])
    sharing(ports[0], http_port)
    random_pipeline(client, rounds)
    drop_outs(client)
    blocking(client, Client(ports[0]))
    stale_values(client, Client(ports[1]))
    beside_mergeable_key(client, http_port)
    tracking_from_transaction(ports[0])
    two_gateways(ports, rounds)


if __name__ == "__main__":
    main()
