#!/usr/bin/env python3
"""Paged collections. Prints TAP.

usage: paged.py REDIS_PORT GATE_PORT OTHER_GATE_PORT PLAIN_GATE_PORT OTHER_GATE_PID

The first two gateways have tiny pages. The first has hardly any cache and no grace period.
The test kills the second. The plain gateway has --memory 8 and --inline-collections.
"""
import os
import signal
import subprocess
import sys

from atomic import Client, together, word
from resp_client import equals, soon

NAMES = [f"item{i:03}" for i in range(60)]
PAIRS = [part for i, name in enumerate(NAMES) for part in (i, name)]
FILL = [("RPUSH", "l", *NAMES), ("SADD", "s", *NAMES), ("ZADD", "z", *PAIRS), ("HSET", "h", *PAIRS),
        *(f"XADD x {i} field value" for i in range(1, 20)), "RPUSH keys h"]
COMMANDS = """LRANGE l 5 40|LINSERT l BEFORE item030 new|LREM l 0 item050|LPOS l item055|LMOVE l m LEFT RIGHT
LMOVE m l LEFT RIGHT|LMOVE l l RIGHT LEFT|LMPOP 2 none l RIGHT COUNT 9|SMOVE s t item007|SUNIONSTORE u s t|SORT u ALPHA
SINTERCARD 2 s u|ZUNIONSTORE z 2 z s|ZRANGESTORE y z 3 50|ZPOPMIN y 20|ZRANK z item033|HSET h 7 a 33 b 99 c
HMGET h 7 8 59|SORT keys BY *->7 GET *->40 ALPHA|SORT l ALPHA DESC STORE sorted|RENAME sorted l|LPUSH l first|COPY l m
RENAME l n|RENAME n l|LRANGE l 0 -1|LRANGE m 0 -1|MOVE m 1|EXPIRE l 1000|PERSIST l|TYPE z|GET l|APPEND l x|MGET l z
XRANGE x 3 12|XGROUP CREATE x g 0|XREADGROUP GROUP g c COUNT 9 STREAMS x >|XACK x g 2 5|XPENDING x g|LTRIM l 3 4
LRANGE l 0 -1|SET z text|DEL h s""".replace("\n", "|").split("|")
RUN_EACH = """local replies = {}
for i, line in ipairs(ARGV) do
    local words = {}
    for word in line:gmatch('%S+') do words[#words + 1] = word end
    replies[i] = redis.pcall(unpack(words))
end
return replies"""


def tool(name, argument):
    return subprocess.check_output([f"{os.environ['KV_BIN']}/tests/cluster/{name}", argument])


def pages(prefix):
    return int(tool("count_pages", prefix))


def as_redis(redis, gate, other):
    def replies(client, run):
        client.all("FLUSHALL", *FILL)
        return run(client), client("DBSIZE"), sorted(client("KEYS *"))

    def script(client):
        return client.eval(RUN_EACH, "l m n s t u z y h x".split(), *COMMANDS)

    for name, client, run in [
            ("single commands", gate, lambda client: [client(command) for command in COMMANDS]),
            ("a pipeline", gate, lambda client: client.all(*COMMANDS)),
            ("a transaction", gate, lambda client: client("WATCH l u") and client.multi(*COMMANDS)),
            ("a script without cached pages", gate, script), ("a script with cached pages", other, script),
            ("blocking commands", gate, lambda client: client.all(
                "BLPOP none l 0", "BLMOVE l m RIGHT LEFT 0", "BZPOPMAX z 0", "BZMPOP 0 2 none z MIN COUNT 9",
                "XREAD BLOCK 0 STREAMS x 7"))]:
        equals(f"{name}: the replies are those of Redis", replies(redis, run), replies(client, run))
    equals("these collections have pages", True, all(pages(key) > 3 for key in "lszhx"))


def details(gate, other):
    gate.all("FLUSHALL", *FILL)
    equals("MEMORY USAGE counts the pages", 1 + 16 + 8 * len(NAMES), gate("MEMORY USAGE l"))
    popped = gate("SPOP s 20")
    equals("SPOP removes what it returns", NAMES, sorted(popped + gate("SMEMBERS s")))
    gate("HPEXPIRE h 1 FIELDS 30", *range(30))
    equals("fields expire", True, soon(lambda: sorted(other("HVALS h")) == NAMES[30:] and other("HLEN h") == 30))
    gate.all(("HEXPIRE", "h", 5000, "FIELDS", 30, *range(30, 60)), "EXPIRE h 9000", "RENAME h g")
    equals("RENAME keeps the TTLs of the key and its fields", (9, 5),
           (round(other("TTL g") / 1000), round(other("HTTL g FIELDS 1 40")[0] / 1000)))
    caching = Client(gate.socket.getpeername()[1])
    caching.all("HELLO 3", "CLIENT TRACKING ON BCAST")
    equals("a change invalidates the key, and no page", (True, {"s"}), (
        soon(lambda: other.all(("SREM", "s", *popped), ("SADD", "s", *popped)) and caching("PING")
             and ["invalidate", ["s"]] in caching.pushes),
        {key for _, keys in caching.pushes for key in keys if key.startswith("s")}))
    caching("QUIT")
    gate("WATCH l")
    other("LSET l 30 changed")
    equals("WATCH sees a change within a page", [], gate.multi("LPOP l"))
    other.send("BLPOP awaited 0")
    soon(lambda: "blocked_clients:1" in Client(other.socket.getpeername()[1])("INFO clients"))
    gate("RENAME l awaited")
    equals("a paged list wakes a client of another gateway", ["awaited", NAMES[0]], other())
    root = r'"\x00gureum\xec12345678"'
    gate(r'SET half "\x00gureum"')
    equals("no string can pose as a root or a page", ["UNSUPPORTED"] * 6, [word(gate(command)) for command in (
        f"SET k {root}", f"SETNX k {root}", f"MSET j 1 k {root}", r'SETRANGE half 7 "\xec"',
        "EVAL \"return redis.pcall('APPEND', 'half', string.char(236))\" 1 half", rf'DEL "k\x00gureum/{"x" * 29}"')])


def races(port, other_port):
    def rotate(client):
        return [client.multi("LMOVE ring ring LEFT RIGHT", "LLEN ring")[1] for _ in range(100)]

    def copy():
        return copier.all("COPY ring copy REPLACE", "SORT copy ALPHA")[1]

    reader, copier = Client(port), Client(other_port)
    reader("RPUSH ring", *NAMES)
    written, read = together([lambda p=p: rotate(Client(p)) for p in (port, port, other_port)],
                             [lambda: sorted(reader("LRANGE ring 0 -1")), copy])
    equals("writers at two gateways all succeed", [[len(NAMES)] * 100] * 3, written)
    equals("each read and copy of the busy list is complete", [], [found for found in read if found != NAMES])
    equals("a queue of constant length frees its old pages", True, soon(lambda: pages("ring") < len(NAMES)))


def outdated_root(gate, other):
    gate("RPUSH stale", *NAMES * 2)
    gate("RPUSH filler", *NAMES * 2)  # This displaces the cached pages, but not the cached root.
    other.all("DEL stale", "RPUSH stale new")
    equals("the pages of a deleted list are freed", True, soon(lambda: pages("stale") == 0))
    equals("a command on its cached root starts again", "new", gate("LPOP stale"))


def limits(plain):
    piece = "x" * 100000
    plain.all(*[("RPUSH", "large", piece)] * 10)
    equals("with --inline-collections, a collection of 1 MiB is one value", 0, pages("large"))
    lost = 12  # This element gets the largest page, which the later pushes displace from the cache.
    plain.all(("RPUSH", "large", piece, piece, piece * 2, piece, piece))
    lengths = [plain.all(("RPUSH", "large", *[piece] * 5))[0] for _ in range(29)]
    equals("a collection can outgrow --memory", (160, piece), (lengths[-1], plain("LINDEX large 20")))
    equals("a command that needs all of it is refused alone", [161, "OVERLOADED", "last"],
           [word(reply) for reply in plain.all("RPUSH large last", "LINSERT large BEFORE last x", "RPOP large")])

    def lose_page():
        for i in range(30, 130):  # These reads displace the page if the previous attempt has cached it.
            plain("LINDEX large", i)
        tool("lose_page", "large")
        return plain("LINDEX large", lost) != piece * 2

    soon(lose_page)  # A repeated commit may have left a copy of that page.
    error = plain("LINDEX large", lost)[:500]
    equals("a lost page is an error that names the remedy", ("FAILED", True),
           (word(error), "kvcli collections" in error))
    equals("a script cannot catch it, and other commands go on", [160, "FAILED", "FAILED", "OK", 0], [
        word(reply) for reply in plain.all(
            "LLEN large", f"LINDEX large {lost}",
            ("EVAL", f"redis.call('INCR', 'n') pcall(redis.call, 'LINDEX', 'large', {lost})", 2, "large", "n"),
            "LSET large 90 x", "EXISTS n")])


def killed_gateway(gate, other, pid):
    other.send(("RPUSH", "orphan", *NAMES * 20), *["COPY orphan orphan:copy REPLACE"] * 1000)
    soon(lambda: pages("orphan:copy"))
    os.kill(pid, signal.SIGKILL)
    equals("a list survives the death of its gateway", NAMES * 20, gate("LRANGE orphan 0 -1"))
    equals("after FLUSHALL, no page remains, not even of that gateway's unfinished copy", True,
           soon(lambda: gate("FLUSHALL") and pages("") == 0))


def main():
    *ports, pid = map(int, sys.argv[1:])
    redis, gate, other, plain = map(Client, ports)
    as_redis(redis, gate, other)
    details(gate, other)
    races(*ports[1:3])
    outdated_root(gate, other)
    limits(plain)
    killed_gateway(gate, other, pid)


if __name__ == "__main__":
    main()
