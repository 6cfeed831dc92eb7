#!/usr/bin/env python3
"""Checks what generated.py cannot: commands that Redis 7.0 lacks, fields that really expire, and clients that block.
Prints TAP.

usage: newer_commands.py GATE_PORT HTTP_PORT KVCLI
"""
import json
import subprocess
import sys
import time
import urllib.request

from compare import Connection

FAR = 4102444800  # the year 2100
PORT, HTTP_PORT, KVCLI = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3]
gate = Connection(PORT)


def plain(reply):
    kind, value = reply
    if isinstance(value, list):
        return [plain(item) for item in value]
    return None if kind == "_" else int(value) if kind == ":" else value.decode()


def ask(*commands):
    """Returns the reply to the last command."""
    return [plain(gate.ask(command)) for command in commands][-1]


def check(name, expected, found):
    if found == expected:
        print(f"ok - {name}")
    else:
        print(f"not ok - {name}\n#     expected {expected!r}\n#     found {found!r}")


def soon(name, expected, read):
    deadline = time.monotonic() + 60
    while (found := read()) != expected and time.monotonic() < deadline:
        time.sleep(0.01)
    check(name, expected, found)


def kvcli(*arguments, stdin=b""):
    return subprocess.run([KVCLI, *arguments], input=stdin, stdout=subprocess.PIPE, check=False).stdout


def stored(key):
    with urllib.request.urlopen(f"http://127.0.0.1:{HTTP_PORT}/kv/{key}") as response:
        return response.read()


def put(path, body):
    urllib.request.urlopen(urllib.request.Request(f"http://127.0.0.1:{HTTP_PORT}{path}", body, method="PUT")).close()


def field_commands():
    ask("HSET h a 1 b 2 c 3")
    released = stored("h")
    check("HEXPIREAT", [1, -2], ask(f"HEXPIREAT h {FAR} FIELDS 2 a none"))
    cases = ("NX", 0, [0, 1]), ("XX", 0, [1, 0]), ("GT", 1, [1, 0]), ("GT", 0, [0, 0]), ("LT", 0, [0, 1])
    for condition, offset, expected in cases:
        found = ask(f"HEXPIREAT h {FAR + offset} {condition} FIELDS 2 a b")
        check(f"HEXPIREAT {offset:+} {condition}", expected, found)
        ask("HPERSIST h FIELDS 1 b", f"HPEXPIREAT h {FAR * 1000} FIELDS 1 a")
    check("HPEXPIRETIME", [FAR * 1000, -1, -2], ask("HPEXPIRETIME h FIELDS 3 a b none"))
    check("HINCRBY keeps a field's TTL", [FAR], ask("HINCRBY h a 1", "HINCRBYFLOAT h a 1", "HEXPIRETIME h FIELDS 1 a"))
    check("HSET removes it", [-1], ask("HSET h a 1", "HTTL h FIELDS 1 a"))
    check("HTTL counts down", True, 9000 < ask("HEXPIRE h 10000 FIELDS 1 b", "HTTL h FIELDS 1 b")[0] <= 10000)
    check("APPEND is refused", "WRONGTYPE", ask("APPEND h x").split()[0])
    check("HPERSIST", [-1, 1, -2], ask("HPERSIST h FIELDS 3 a b none"))
    check("a hash without TTLs is stored in the released format", released, stored("h"))
    check("a TTL of 0 deletes the field", [2, -2], ask("HEXPIRE h 0 FIELDS 2 c c"))
    check("the latest expiry time is that of Redis 7.4.7", [[1], "ERR invalid expire time in 'hpexpireat' command"],
          [ask(f"HPEXPIREAT h {at} FIELDS 1 a") for at in (2**46 - 1, 2**46)])
    check("HSCAN NOVALUES", ["0", ["a", "b"]], ask("HSCAN h 0 NOVALUES"))
    check("ZRANK WITHSCORE", [1, "2.5"], ask("ZADD z 1 a 2.5 b", "ZRANK z b WITHSCORE"))


def fields_expire():
    ask("HSET e a 1 b 2", "HPEXPIRE e 1 FIELDS 1 a")
    soon("a field expires", ["b", "2"], lambda: ask("HGETALL e"))
    check("HLEN omits it", 1, ask("HLEN e"))
    check("kvcli get omits it", {"b": "2"}, json.loads(kvcli("get", "e")))
    dump = kvcli("dump", "e")
    ask("DEL e")
    kvcli("load", "-", stdin=dump)
    check("kvcli dump and load do not revive it", ["b", "2"], ask("HGETALL e"))
    with urllib.request.urlopen(f"http://127.0.0.1:{HTTP_PORT}/kv", b'["e"]') as response:
        check("POST /kv omits it", True, b'"value":{"b":"2"}' in response.read())
    check("it can be written anew", 1, ask("HINCRBY e a 1"))
    ask("HPEXPIRE e 1 FIELDS 2 a b")
    soon("the key expires with its last field", [0, []], lambda: [ask("EXISTS e"), ask("KEYS e")])


def empty_hashes():
    """A plain put can make the row outlive the last field. Commands must answer as they do for an absent key."""
    cases = ["EXISTS $", "TYPE $", "GET $", "MGET $ $", "TTL $", "OBJECT ENCODING $", "LLEN $", "SUNION $ $",
             "LPUSH $ a", "HSET $ b 1", "SET $ v NX", "SETNX $ v", "SET $ v KEEPTTL", "GETSET $ v", "INCR $",
             "INCRBYFLOAT $ 1", "APPEND $ v", "SETBIT $ 1 1", "EXPIRE $ 100", "PERSIST $", "BLPOP $ 0.01",
             "EXPIRE $ 100 LT", "GETEX $ PERSIST", "GETDEL $", "SET $ v XX GET", "DELEX $ IFNE v",
             "MULTI;EXISTS $;SADD $ a;EXEC", "WATCH $;MULTI;LPUSH $ a;EXEC"]
    keys = [f"empty{i}" for i in range(len(cases))]
    ask("HSET model a 1", f"HPEXPIREAT model {FAR * 1000} FIELDS 1 a")
    value = stored("model").replace((FAR * 1000).to_bytes(8, "big"), (1000).to_bytes(8, "big"))
    for key, case in zip(keys, cases):
        put(f"/kv/{key}?ttl=1000", value)
        outcomes = [[ask(*case.replace("$", name).split(";")), ask(f"TYPE {name}"), ask(f"TTL {name}")]
                    for name in (key + "-absent", key)]
        check(f"an empty hash is absent for {case}", *outcomes)
    for case in "PERSIST $", "EXPIRE $ 100":
        check(f"{case} does not prolong the row of an empty hash", [], ask(f"KEYS {keys[cases.index(case)]}"))
    replies = {ask(f"HSET ms{i} a 1", f"HEXPIRE ms{i} 1000 FIELDS 1 a", f"PEXPIRE ms{i} 1") for i in range(200)}
    check("PEXPIRE succeeds even if the hash expires before its row is corrected", {1}, replies)


def key_ttl(how, run):
    """The TTL of the key stays apart from that of its row, which ends with the last field."""
    def expiries():
        """Returns both expiry times in units of 1,000 s after FAR, or None for no TTL."""
        key, row = ask("EXPIRETIME k"), json.loads(kvcli("--json", "get", "k")).get("ttl_ms")
        times = [key if key > 0 else None, time.time() + row / 1000 if row else None]
        return [at and round((at - FAR) / 1000) for at in times]

    ask("DEL k", "HSET k a 1")
    for command, expected in [
        (f"HEXPIREAT k {FAR + 2000} FIELDS 1 a", [None, 2]),
        (f"EXPIREAT k {FAR + 5000} NX", [5, 2]),
        (f"EXPIREAT k {FAR + 1000}", [1, 1]),
        (f"EXPIREAT k {FAR + 4000}", [4, 2]),
        ("HSET k b 1", [4, 4]),
        ("HDEL k b", [4, 2]),
        ("PERSIST k", [None, 2]),
        ("HPERSIST k FIELDS 1 a", [None, None]),
        (f"HEXPIREAT k {FAR + 2000} FIELDS 1 a", [None, 2]),
        ("SET k text KEEPTTL", [None, None]),
    ]:
        run(command)
        check(f"{how}, the expiries of key and row after {command}", expected, expiries())


def renewals():
    """kvcli and HTTP set the key's TTL as EXPIRE does. The times are in units of 1,000 s."""
    for how, renew in [
        ("kvcli expire", lambda seconds: kvcli("expire", "renewed", str(seconds))),
        ("kvcli renew", lambda seconds: kvcli("renew", "--prefix", "renewed", "--ttl", str(seconds))),
        ("PUT /renew", lambda seconds: put(f"/renew?ttl={seconds}", b'["renewed"]')),
    ]:
        for ttl in 1, 5:
            ask("DEL renewed", "HSET renewed a 1", "HEXPIRE renewed 2000 FIELDS 1 a")
            renew(ttl * 1000)
            row = round(json.loads(kvcli("--json", "get", "renewed"))["ttl_ms"] / 10**6)
            check(f"after {how} to {ttl}, the row does not outlive its last field", min(ttl, 2), row)
            check("and the next change keeps the key's TTL", ttl, round(ask("HSET renewed b 1", "TTL renewed") / 1000))


def foreign_ttls():
    """A client that does not look into values sets or removes the TTL of a row. The times are in units of 1,000 s."""
    def stamp():
        return json.loads(kvcli("--json", "get", "foreign"))["stamp"]

    def option(seconds, name):
        return [name, str(seconds)] if seconds else []

    for how, write in [
        ("PUT", lambda value, seconds: put("/kv/foreign" + (f"?ttl={seconds}" if seconds else ""), value)),
        ("a compare-and-set", lambda value, seconds: kvcli(
            "put", "foreign", "-", "--if-stamp", stamp(), *option(seconds, "--ttl"), stdin=value)),
        ("a transaction", lambda value, seconds: kvcli(
            "txn", "put", "foreign", "@/dev/stdin", *option(seconds, "ttl"), stdin=value)),
    ]:
        for ttl in 0, 1, 5:
            ask("DEL foreign", "HSET foreign a 1", "EXPIRE foreign 9000", "HEXPIRE foreign 2000 FIELDS 1 a")
            write(stored("foreign"), ttl * 1000)
            seen = [ask("TTL foreign"), ask("HEXPIRE foreign 3000 FIELDS 1 a", "TTL foreign"),
                    ask("MULTI", "HSET foreign b 1", "EXEC", "TTL foreign")]
            check(f"the TTL {ttl} that {how} gives a hash with field TTLs lasts", [ttl or -1] * 3,
                  [round(seconds / 1000) if seconds > 0 else seconds for seconds in seen])


def tracking():
    client = Connection(PORT)
    client.ask("HELLO 3")
    client.ask("CLIENT TRACKING ON")
    ask("HSET t a 1 b 2", "HPEXPIRE t 1000 FIELDS 1 a")
    value = "1"
    while value is not None:  # A client reads again after each invalidation, and a lost one would time out here.
        reply = client.ask("HGET t a")
        while reply[0] == ">":
            reply = client.answer()
        value = plain(reply)
        if value is not None and client.answer()[0] != ">":
            break
    check("a cached field is invalidated when it expires", None, value)


def blocked_clients():
    return int(ask("INFO clients").split("blocked_clients:")[1].split()[0])


def blocking():
    for command, push, expected in [
        ("BLPOP q 0", "RPUSH q a", ["q", "a"]),
        ("BLMPOP 0 2 other q RIGHT COUNT 2", "RPUSH q a b", ["q", ["b", "a"]]),
        ("BZMPOP 0 1 q MAX", "ZADD q 1 a", ["q", [["a", "1"]]]),
    ]:
        worker, name = Connection(PORT), command.split()[0]
        worker.socket.sendall(command.encode() + b"\r\n")
        soon(f"{name} counts in blocked_clients", 1, blocked_clients)
        ask("SET q text")
        # The worker has seen the string once a later worker on another key has been woken and served.
        later = Connection(PORT)
        later.socket.sendall(b"BLPOP signal 0\r\n")
        soon(f"{name} stays blocked when its key becomes a string", 2, blocked_clients)
        ask("RPUSH signal x")
        later.answer()
        ask("DEL q", push)
        check(f"{name} then pops", expected, plain(worker.answer()))
        check("and no client is blocked", 0, blocked_clients())


def block(command, database=0):
    before, client = blocked_clients(), Connection(PORT)
    client.ask(f"SELECT {database}")
    client.socket.sendall(command.encode() + b"\r\n")
    soon(f"{command} blocks", before + 1, blocked_clients)
    return client


def pipeline(lines):
    gate.socket.sendall("".join(line + "\r\n" for line in lines).encode())
    for _ in lines:
        gate.answer()


def waiters_go_first():
    for database, rival, expected in (0, "LPOP turn", "c"), (1, "LLEN turn", 1), (0, "BLPOP turn 0", ["turn", "c"]):
        workers = [block(command, database) for command in ("BLPOP other turn 0", "BLMOVE turn done LEFT LEFT 0")]
        ask(f"SELECT {database}")
        gate.socket.sendall(f"RPUSH turn a b c\r\n{rival}\r\n".encode())
        check(f"a pipelined {rival} does not overtake blocked clients", [3, expected, ["turn", "a"], "b"],
              [plain(client.answer()) for client in (gate, gate, *workers)])


def streams():
    first, second = ["1-0", ["a", "1"]], ["2-0", ["b", "2"]]
    ask("SELECT 1", "XADD log 1 a 1")
    readers = [block(f"XREAD BLOCK 0 STREAMS {keys}", 1) for keys in ("log $", "log 1", "other log $ $")]
    ahead = block("XREAD BLOCK 0 STREAMS log 2", 1)
    ask("SET other text", "XADD log 2 b 2")
    check("XADD wakes every reader", [[["log", [second]]]] * 3, [plain(reader.answer()) for reader in readers])
    check("XREAD + returns the last entry", [["log", [second]]], ask("XREAD STREAMS log +"))
    check("kvcli get prints the entries", [first, second], json.loads(kvcli("get", "@db1/log")))
    ask("XDEL log 2")
    dump = kvcli("dump", "@db1/log")
    ask("DEL log")
    kvcli("load", "-", stdin=dump)
    check("dump and load keep the entries and the last ID", [[first], "2-1"],
          [ask("XRANGE log - +"), ask("XADD log 2-* c 3")])
    check("a reader waits for an ID above its own", [["log", [["2-1", ["c", "3"]]]]], plain(ahead.answer()))
    ask("SELECT 0")


def groups():
    def entry(number):
        return [["bus", [[f"{number}-0", ["n", str(number)]]]]]

    def consumer(names, keys="bus >"):
        return block(f"XREADGROUP GROUP {names} BLOCK 0 STREAMS {keys}", 1)

    ask("SELECT 1", "XADD bus 1 n 1", "XINFO STREAM bus", "XACK bus work 1")
    kind = stored("@db1/bus")[7:8]
    ask("XGROUP CREATE bus work $", "XGROUP CREATE bus audit $", "XGROUP CREATE quiet work $ MKSTREAM")
    check("only a stream with groups has the new format", [b"x", b"X"], [kind, stored("@db1/bus")[7:8]])
    first, second, auditor = consumer("work a"), consumer("work b", "quiet bus > >"), consumer("audit a")
    version = json.loads(kvcli("--json", "get", "@db1/bus"))["stamp"]
    ask("XREADGROUP GROUP work a BLOCK 20 STREAMS bus >", "XREADGROUP GROUP work a STREAMS bus 0",
        "XAUTOCLAIM bus work a 0 0")
    check("consumers that find nothing write nothing", version, json.loads(kvcli("--json", "get", "@db1/bus"))["stamp"])
    check("but they exist", ["a", "b"], [fields[1] for fields in ask("XINFO CONSUMERS bus work")])
    ask("XADD bus 2 n 2")
    check("an entry wakes one consumer of each group", [entry(2)] * 2, [plain(c.answer()) for c in (first, auditor)])
    pipeline(["XADD bus 3 n 3", "XREADGROUP GROUP work rival STREAMS bus >"])
    check("a blocked consumer precedes a new one", entry(3), plain(second.answer()))
    check("kvcli get prints only the entries", ask("XRANGE bus - +"), json.loads(kvcli("get", "@db1/bus")))
    check("XREAD + returns the last entry before the groups", entry(3), ask("XREAD STREAMS bus +"))
    state = ask("XINFO STREAM bus FULL")
    for options in [], ["--json"]:
        dump = kvcli(*options, "dump", "@db1/bus")
        ask("DEL bus")
        kvcli("load", "-", stdin=dump)
        check(" ".join(["dump", *options, "and load keep the groups"]), state, ask("XINFO STREAM bus FULL"))
    waiting = consumer("work c")
    ask("XGROUP SETID bus work 2")
    check("XGROUP SETID wakes a consumer", entry(3), plain(waiting.answer()))
    for removal, error in ("XGROUP DESTROY bus g", "NOGROUP"), ("DEL bus", "NOGROUP"), ("PEXPIRE bus 50", "NOGROUP"), (
            "SET bus 1", "WRONGTYPE"):
        ask("XGROUP CREATE bus g $ MKSTREAM")
        waiting = consumer("g a")
        ask(removal)
        check(f"{removal} ends a consumer's wait", error, plain(waiting.answer()).split()[0])
    ask("SELECT 0")


def idle_consumers():
    def crowd():
        clients = [Connection(PORT) for _ in range(100)]
        for number, client in enumerate(clients):
            client.socket.sendall(f"XREADGROUP GROUP g c{number} COUNT 1 BLOCK 0 STREAMS crowd >\r\n".encode())
        soon("100 consumers block", 100, blocked_clients)
        return clients

    def wakeups():
        return int(ask("INFO").split("blocked_wakeups:")[1].split()[0])

    ask("XGROUP CREATE crowd g $ MKSTREAM", *(f"XADD crowd {n} a b" for n in range(1, 21)),
        "XREADGROUP GROUP g busy STREAMS crowd >")
    clients, before = crowd(), wakeups()
    ask(*(f"XACK crowd g {n}" for n in range(1, 21)))
    check("XACK wakes only a few of them", True, 0 < wakeups() - before < 20 * 80)
    pipeline(["MULTI", *(f"XADD crowd 21-{n} a b" for n in range(100)), "EXEC", "XTRIM crowd MAXLEN 0"])
    check("one write serves them all before the next removes its entries", {f"21-{n}" for n in range(100)},
          {plain(client.answer())[0][1][0][0] for client in clients})
    clients = crowd()
    kvcli("del", "crowd")
    check("one event ends all their waits", {"NOGROUP"}, {plain(client.answer()).split()[0] for client in clients})


def waiters_precede_removals():
    for removal in "DEL brief", "XTRIM brief MAXLEN 0", "XADD brief MAXLEN 1 2 c d", "MULTI\r\nDEL brief\r\nEXEC":
        ask("DEL brief")
        readers = [block(f"XREAD BLOCK 0 STREAMS {keys}") for keys in ("brief $", "none brief $ $", "brief 8")]
        lines = ["XADD brief 1 a b", *removal.splitlines(), "XADD brief 9 y z"]
        pipeline(lines)
        check(f"blocked readers see an entry before {lines[1]}", [["1-0"], ["1-0"], ["9-0"]],
              [[entry[0] for entry in plain(reader.answer())[0][1]] for reader in readers])
    for removal in ["DEL brief"], ["LTRIM brief 1 0"], ["MULTI", "DEL brief", "EXEC"]:
        ask("DEL brief")
        worker = block("BLPOP brief 0")
        pipeline(["RPUSH brief a", *removal, "RPUSH brief z"])
        check(f"a blocked pop precedes {removal[0]}", ["brief", "a"], plain(worker.answer()))


def sort_lookups():
    ask("SELECT 2", "RPUSH ids " + " ".join(map(str, range(99))), "SET weight7 -1")
    check("SORT reads 100 keys of its database", ["7"], ask("SORT ids BY weight* LIMIT 0 1"))
    ask("RPUSH ids" + " 8" * 20000)
    check("also for a list that is sorted on a thread", ["-1"], ask("SORT ids BY weight* LIMIT 0 1 GET weight*"))
    check("and refuses more than a transaction takes", True,
          "limited to 10000 keys" in ask("RPUSH ids " + " ".join(map(str, range(99, 10000))), "SORT ids BY weight*"))
    check("with advice that suits SORT", True, "sorted set" in ask("SORT ids BY weight*"))
    check("GET reads only the keys of the page", ["-1"], ask("SORT ids LIMIT 7 1 GET weight*"))
    check("a pattern reaches no other database", [None], ask("SELECT 0", "RPUSH ids 7", "SORT ids GET @db2/weight*"))


def lcs_limit():
    check("LCS compares 5,000 bytes", 5000, ask("SETRANGE text 4999 x", "LCS text text LEN"))
    check("and refuses more", "UNSUPPORTED", ask("APPEND text x", "LCS text text LEN").split()[0])


field_commands()
fields_expire()
empty_hashes()
key_ttl("plain", ask)
key_ttl("inside MULTI", lambda command: ask("MULTI", command, "EXEC"))
renewals()
foreign_ttls()
tracking()
blocking()
waiters_go_first()
streams()
groups()
idle_consumers()
waiters_precede_removals()
sort_lookups()
lcs_limit()
