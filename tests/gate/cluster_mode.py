#!/usr/bin/env python3
"""Checks Cluster mode on the three gateways of a local cluster, command by command.

usage: cluster_mode.py CLUSTER_SH CLUSTER_DIR REDIS_PORT_OF_NODE_1 PORT_OF_REDIS
"""
import binascii
import itertools
import subprocess
import sys

from resp_client import CLOSED, Redis, equals, soon

SLOTS = 16384
CLUSTER_SH, CLUSTER_DIR = sys.argv[1:3]
PLAIN, REDIS = map(int, sys.argv[3:5])
PORTS = A, B, C = [PLAIN + 50 + i for i in range(3)]
INCR = "\"return redis.call('incr', KEYS[1])\""
NAMES = (f"key{i}" for i in itertools.count())


class Client(Redis):
    def read(self):
        """Adds the types of RESP3 that the CLUSTER and COMMAND commands use."""
        kind = self.file.peek(1)[:1]
        if kind not in (b"=", b"~"):
            return super().read()
        size = int(self.file.readline()[1:])
        return self.file.read(size + 2)[4:-2].decode() if kind == b"=" else [self.read() for _ in range(size)]

    def send(self, line):
        self.socket.sendall(line.encode() + b"\r\n")


def cluster(*words):
    subprocess.run([CLUSTER_SH, *map(str, words), "--dir", CLUSTER_DIR], check=True, stdout=subprocess.DEVNULL)


def slot_of(key):
    return binascii.crc_hqx(key.encode(), 0) % SLOTS


def pairs(flat):
    return dict(zip(flat[::2], flat[1::2]))


def ranges_by_slots(client):
    return [(first, last, host, port, name) for first, last, (host, port, name, _) in client("CLUSTER SLOTS")]


def ranges_by_shards(client):
    ranges = []
    for shard in map(pairs, client("CLUSTER SHARDS")):
        (node,) = map(pairs, shard["nodes"])
        ranges += [(*bounds, node["endpoint"], node["port"], node["id"]) for bounds in pairs(shard["slots"]).items()]
    return sorted(ranges)


def ranges_by_nodes(client):
    ranges = []
    for name, address, *fields in map(str.split, client("CLUSTER NODES").splitlines()):
        host, port = address.split("@")[0].rsplit(":", 1)
        ranges += [(*map(int, bounds.split("-")), host, int(port), name) for bounds in fields[6:]]
    return sorted(ranges)


def owners_at(port):
    return [owner for first, last, _, owner, _ in ranges_by_slots(Client(port)) for _ in range(first, last + 1)]


def settle(*ports):
    """Returns the owner of each slot, once exactly these gateways own slots and agree on the map."""
    def agree():
        maps = [owners_at(port) for port in ports]
        return set(maps[0]) == set(ports) and all(other == maps[0] for other in maps)

    equals(f"the live gateways ({len(ports)}) agree on the slot map", True, soon(agree))
    return owners_at(ports[0])


def new_key(condition):
    return next(key for key in NAMES if condition(slot_of(key)))


def key_at(owners, port):
    return new_key(lambda slot: owners[slot] == port)


def moved(key, port):
    return f"MOVED {slot_of(key)} 127.0.0.1:{port}"


def is_blocked(port):
    return "blocked_clients:1" in Client(port)("INFO clients")


def check_description(owners):
    expected = ranges_by_slots(Client(A))
    equals("the map covers all slots", SLOTS, len(owners))
    for version, port in itertools.product((2, 3), PORTS):
        client = Client(port)
        mode = pairs(client("HELLO", version))["mode"]
        found = [read(client) for read in (ranges_by_slots, ranges_by_shards, ranges_by_nodes)]
        myself = [line.split()[:2] for line in client("CLUSTER NODES").splitlines() if "myself" in line]
        equals(f"RESP{version}: SLOTS, SHARDS, NODES, MYID and HELLO agree on port {port}",
               (True, [[client("CLUSTER MYID"), f"127.0.0.1:{port}@{port - 50}"]], "cluster"),
               (found == [expected] * 3, myself, mode))
    client, plain = Client(A), Client(PLAIN)
    wanted = {"cluster_state:ok", "cluster_size:3", "cluster_enabled:1", "redis_mode:cluster", "role:master"}
    equals("INFO reports a healthy cluster", set(), wanted - set((client("CLUSTER INFO") + client("INFO")).split()))
    equals("the plain port does not", set(),
           {"cluster_enabled:0", "redis_mode:standalone"} - set(plain("INFO").split()))
    equals("and names the right port", True, plain("CLUSTER SLOTS").endswith(f"connect to port {A}"))
    equals("READONLY, READWRITE and ASKING", ["OK"] * 3, [client(name) for name in ("READONLY", "READWRITE", "ASKING")])
    equals("a gateway has no replicas", [], client("CLUSTER REPLICAS", client("CLUSTER MYID")))
    equals("slots cannot be assigned by hand", "UNSUPPORTED", client("CLUSTER ADDSLOTS 1").split()[0])
    keys = [f"ключ{i}" for i in range(100)]
    equals("KEYSLOT", [slot_of(key) for key in keys], [client("CLUSTER KEYSLOT", key) for key in keys])


def check_key_positions():
    def positions(info):
        specs = [pairs(spec) for spec in info[8]]
        return info[3:6], "movablekeys" in info[2], [(spec["begin_search"], spec["find_keys"]) for spec in specs]

    ours, theirs = Client(A), Client(REDIS)
    known = {info[0]: info for info in theirs("COMMAND")}
    different = [info[0] for info in ours("COMMAND")
                 if info[0] in known and positions(info) != positions(known[info[0]])]
    # Redis describes these commands by their subcommands.
    equals("COMMAND has the key positions of Redis", ["memory", "object", "xgroup", "xinfo"], different)
    commands = ["GET a", "GET a b", "PING a", "NONSENSE a", "MSET a 1 b 2", "BLPOP a b 0", "BITOP AND a b c",
                "EVAL s 0", "EVAL s 2 a b c", "EVAL s 3 a", "ZUNION 2 a b WITHSCORES", "ZUNION 3 a", "ZUNION x a",
                "BLMPOP 0 2 a b LEFT", "OBJECT ENCODING a", "ZUNIONSTORE a 2 b c WEIGHTS 1 2",
                "ZUNIONSTORE a 2 b", "BLMOVE a b LEFT LEFT 0", "COPY a b DB 1", "XREAD COUNT 1 STREAMS a b 0 0",
                "XREAD STREAMS a b 0", "SORT a BY store STORE b STORE c", "SORT_RO a", "PFMERGE a b", "LCS a b LEN",
                "XREADGROUP GROUP streams streams NOACK STREAMS a b > >", "XGROUP CREATE a g $", "XINFO GROUPS a"]
    equals("and so has COMMAND GETKEYS",
           *([client("COMMAND GETKEYS", line) for line in commands] for client in (theirs, ours)))


def check_redirects(owners):
    client, plain, own, other = Client(A), Client(PLAIN), key_at(owners, A), key_at(owners, B)
    for line in ("SET {} 1", "GET {}", "DEL {} x", "BLPOP {} 0", "ZUNION 1 {}", "WATCH {}", "SET {{{}}}:tagged 1",
                 f"EVAL {INCR} 1 {{}}", f"EVALSHA {'0' * 40} 1 {{}}", "XREAD COUNT 1 STREAMS {} 0"):
        equals(f"MOVED: {line[:20]}", moved(other, B), client(line.format(other)))
    equals("a redirected WATCH leaves the connection usable", ["OK", "QUEUED", [1]],
           [client("MULTI"), client("INCR", own), client("EXEC")])
    equals("a redirect discards the transaction", ["OK", moved(other, B), moved(other, B), "EXECABORT"],
           [client("MULTI"), client("INCR", other), client("INCR", other), client("EXEC").split()[0]])
    equals("no redirected command has written", 0, plain("EXISTS", other))
    equals("only the first key decides", ["OK", ["1", "2"]],
           [client("MSET", own, 1, other, 2), client("MGET", own, other)])
    equals("also in a transaction", ["OK", "QUEUED", "QUEUED", ["OK", "2"]],
           [client("MULTI"), client("SET", own, 3), client("GET", other), client("EXEC")])
    equals("a key has the same slot in every database", ["OK", "OK", moved(other, B)],
           [client("SELECT 1"), client("SET", own, 1), client("SET", other, 1)])


def check_scripts(owners):
    """Returns the digest of a script that all gateways have."""
    digest, key = Client(A)("SCRIPT LOAD", INCR), key_at(owners, B)
    equals("a loaded script reaches the other gateways", True,
           soon(lambda: all(Client(port)("SCRIPT EXISTS", digest) == [1] for port in PORTS)))
    equals("and runs there", 1, Client(B)("EVALSHA", digest, 1, key))
    equals("an unknown script gets NOSCRIPT from its key's owner", "NOSCRIPT",
           Client(B)("EVALSHA", "0" * 40, 1, key).split()[0])
    return digest


def scan(client):
    cursor, keys = client("SCAN 0")
    while cursor != "0":
        cursor, page = client("SCAN", cursor)
        keys += page
    return sorted(keys)


def check_whole_keyspace(owners):
    plain, keys = Client(PLAIN), sorted(itertools.islice(NAMES, 150))
    plain("SELECT 2")
    plain("MSET", *(f"{key} 1" for key in keys))
    left = plain("DBSIZE")
    for port in PORTS:
        client, own = Client(port), [key for key in keys if owners[slot_of(key)] == port]
        client("SELECT 2")
        equals(f"SCAN, KEYS, DBSIZE and RANDOMKEY on port {port} see its slots", (own, own, len(own), True),
               (scan(client), sorted(client("KEYS *")), client("DBSIZE"),
                all(client("RANDOMKEY") in own for _ in range(9))))
        equals("INFO has a count for each port", (True, True),
               (f"db2:keys={len(own)}," in client("INFO"), f"db2:keys={left}," in plain("INFO")))
    for command in ("FLUSHDB", "FLUSHALL"):
        plain("MSET", *(f"{key} 1" for key in keys))
        equals(f"{command} on one gateway deletes the keys of all slots", ("OK", 0), (client(command), plain("DBSIZE")))


def check_failover(before):
    cluster("kill", 3)
    after = settle(A, B)
    equals("only the dead gateway's slots have moved", {C}, {old for old, new in zip(before, after) if old != new})
    queue, watched, queued = (new_key(lambda slot: (before[slot], after[slot]) == (C, A)) for _ in range(3))
    worker, watcher, queuer = Client(A), Client(A), Client(A)
    listers = {line: Client(A) for line in ("SCAN 0", "KEYS *", "DBSIZE")}
    worker.send(f"BLPOP {queue} 0")
    equals("the new owner serves them", (True, "OK", "OK", "QUEUED"),
           (soon(lambda: is_blocked(A)), watcher("WATCH", watched), queuer("MULTI"), queuer("INCR", queued)))
    cluster("start", 3)
    equals("the gateway gets the same slots back", True, before == settle(*PORTS))
    equals("a blocked client is redirected", moved(queue, C), worker())
    equals("a connection that may have a stale map cannot list keys", [("CLUSTERDOWN", CLOSED)] * 3,
           [(str(client(line)).split()[0], client()) for line, client in listers.items()])
    equals("open transactions end where they began", ["OK", "QUEUED", [1], "QUEUED", [1, 2]],
           [watcher("MULTI"), watcher("INCR", watched), watcher("EXEC"), queuer("INCR", queued), queuer("EXEC")])
    equals("and the next command is redirected", moved(watched, C), watcher("GET", watched))


def check_drain(before):
    queue, worker = key_at(before, C), Client(C)
    worker.send(f"BLPOP {queue} 0")
    soon(lambda: is_blocked(C))
    cluster("stop", 3)
    after = settle(A, B)
    equals("a stopping gateway redirects its clients", moved(queue, after[slot_of(queue)]), worker())


def check_errors():
    cluster("kill", 2)
    settle(A)
    client = Client(A)
    equals("without a quorum, a write that was not applied invites a retry", True,
           soon(lambda: str(client("INCR probe")).startswith("TRYAGAIN ")))
    lines = ["INCR lost", "HSET lost a 1", f"EVAL {INCR} 1 lost", "MSET a 1 b 2", "DEL a b", "FLUSHDB"]
    equals("unless it may have failed halfway", ["TRYAGAIN"] * 3 + ["UNAVAILABLE"] * 3,
           [client(line).split()[0] for line in lines])
    equals("or is a transaction", ["OK", "QUEUED", "UNAVAILABLE"],
           [client("MULTI"), client("INCR lost"), client("EXEC")[0].split()[0]])
    equals("the plain port never does", "UNAVAILABLE", Client(PLAIN)("INCR lost").split()[0])
    cluster("start", 2, 3)
    equals("the refused writes have left nothing", True, soon(lambda: Client(PLAIN)("SET lost 1 NX") == "OK"))


def main():
    owners = settle(*PORTS)
    check_description(owners)
    check_key_positions()
    check_redirects(owners)
    digest = check_scripts(owners)
    check_whole_keyspace(owners)
    check_failover(owners)
    equals("a restarted gateway gets the scripts", True, soon(lambda: Client(C)("SCRIPT EXISTS", digest) == [1]))
    check_drain(owners)
    check_errors()


if __name__ == "__main__":
    main()
