#!/usr/bin/env python3
"""Sends every command of the gateway with right, too few, too many and extreme arguments: plain, inside MULTI and
inside scripts. Compares the replies and the resulting data with those of a real Redis, and prints TAP.

usage: generated.py REDIS_PORT GATE_PORT SEED ROUNDS

The gateway runs each batch first. Redis then runs what the gateway did not refuse, so equal data also shows that a
refused command, transaction or script changed nothing. Commands that this Redis lacks go to the gateway alone, which
must return a well-formed reply. Odd seeds use RESP3.
"""
import collections
import random
import re
import sys
import threading

from compare import Connection
from grammar import DATA_GROUPS, TEMPLATES, Grammar, integer
from wire import encode

LARGE_BATCH = 10000
SHOWN = 10
NEGATIVE_ZERO = ["ZADD zset0 0 a", "ZUNIONSTORE zset0 1 zset0 WEIGHTS -1", "ZSCORE zset0 a", "DEL zset0"]

# The deliberate differences from Redis. First, the commands that may be refused, and the refusal.
REFUSALS = [
    (".*", "UNSUPPORTED a key must have"),
    ("SETRANGE|SETBIT|BITFIELD", "UNSUPPORTED string exceeds maximum allowed size"),
    ("P?EXPIRE(AT)?|P?SETEX|SET|GETEX", "UNSUPPORTED a TTL is limited"),
    ("XGROUP|XREADGROUP|X(AUTO)?CLAIM", "UNSUPPORTED the name of a group or consumer is limited"),
    ("LCS", "UNSUPPORTED LCS is limited"),
    ("[SZ]RANDMEMBER|HRANDFIELD", "OVERLOADED (a negative count is limited|the reply would)"),
]
# Then the commands that may get another reply, with the gateway's error and Redis's reply.
OTHER_REPLIES = [
    # The gateway checks the arguments before it reads the key.
    ("BITCOUNT|BITPOS|GETEX", "ERR ", ":0$|:-1$|_|-"),
    # Only cursors that a gateway could have returned are valid.
    ("SCAN", "ERR invalid cursor", r"\*"),
    # Redis 7.0 sometimes gives the wrong reason when the sequence numbers of a millisecond are used up.
    ("XADD", "ERR The ID specified in XADD is equal", "-ERR Elements are too large"),
    # In Redis 7.0, a huge timeout overflows.
    ("B.*POP.*|BLMOVE", "ERR timeout is out of range", "-ERR timeout is negative"),
]
# These refusals depend on the machine's speed. After TIMEOUT, the data is unknown.
SLOW = re.compile("TIMEOUT |OVERLOADED .*script.* (time|second|ms)")
REFUSAL = re.compile("(UNSUPPORTED|OVERLOADED|UNAVAILABLE|TIMEOUT|FAILED) ")

# Options that are newer than Redis 7.0, with the version that has them.
NEWER_OPTIONS = {"SETINFO": (7, 2), "NOVALUES": (7, 4), "IFEQ": (8, 4)}
UNORDERED = {"SMEMBERS": 1, "SINTER": 1, "SUNION": 1, "SDIFF": 1, "HKEYS": 1, "HVALS": 1, "KEYS": 1, "HGETALL": 2}
# Fields of XINFO. The gateway has no radix tree, and follows Redis 7.4, which has added or corrected the others.
INTERNAL_FIELDS = {b"radix-tree-keys", b"radix-tree-nodes"}
NEWER_FIELDS = {b"inactive", b"active-time", b"entries-read", b"lag"}
RANDOM = {"SRANDMEMBER", "HRANDFIELD", "ZRANDMEMBER"}
READ_ALL = {b"string": ["GET"], b"hash": ["HGETALL"], b"list": ["LRANGE", "0", "-1"], b"set": ["SMEMBERS"],
            b"zset": ["ZRANGE", "0", "-1", "WITHSCORES"], b"stream": ["XRANGE", "-", "+"]}  # fmt: skip

# ARGV holds each command as its length and its words.
SCRIPT = """local replies, at = {}, 1
while at <= #ARGV do
    local last = at + ARGV[at]
    replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, last))
    at = last + 1
end
return replies"""


class TimedOut(Exception):
    pass


def pipeline(connection, commands):
    data = b"".join(encode(*words) for words in commands)
    sender = threading.Thread(target=connection.socket.sendall, args=(data,))
    sender.start()
    replies = [connection.answer() for _ in commands]
    sender.join()
    return replies


def run_plain(connection, commands, _keys):
    return pipeline(connection, commands)


def run_multi(connection, commands, _keys):
    """Returns a reply for each command: that of EXEC if there is one, otherwise the one it got when it was queued."""
    _, *queued, executed = pipeline(connection, [["MULTI"], *commands, ["EXEC"]])
    if executed[0] == "*":
        results = iter(executed[1])
        return [next(results) if reply == ("+", b"QUEUED") else reply for reply in queued]
    return [executed if reply == ("+", b"QUEUED") else reply for reply in queued]


def run_script(connection, commands, keys):
    arguments = [word for words in commands for word in (str(len(words)), *words)]
    (reply,) = pipeline(connection, [["EVAL", SCRIPT, str(len(keys)), *keys, *arguments]])
    return reply[1] if reply[0] == "*" else [reply] * len(commands)


def error_of(reply):
    return reply[1].decode(errors="replace") if reply[0] == "-" else ""


def is_deliberate(commands, error):
    return SLOW.match(error) or any(
        re.search(text, error) and any(re.fullmatch(names, words[0]) for words in commands) for names, text in REFUSALS
    )


def is_known_difference(name, theirs, ours):
    text = theirs[0] + (theirs[1].decode(errors="replace") if isinstance(theirs[1], bytes) else "")
    return any(
        re.fullmatch(names, name) and error_of(ours).startswith(error) and re.match(reply, text)
        for names, error, reply in OTHER_REPLIES
    )


def changed_after_7_0(run, words):
    """Whether later versions of Redis differ from 7.0, which the gateway follows here."""
    name, second = words[0], (words + ["0", "0"])[2]
    return (
        (run is run_script and name in ("BLPOP", "BRPOP", "BZPOPMIN", "BZPOPMAX", "BLMOVE", "BRPOPLPUSH", "WAIT"))
        or (name.endswith("SCAN") and not second.isdigit())
        or (name == "LREM" and integer(second) == -(2**63))
        or (name == "LSET" and abs(integer(second) or 0) >= 2**31)  # They truncate the index.
    )


def may_be_refused(words):
    """Whether a command has an argument that is beyond one of the gateway's limits."""
    if words[0].startswith("X"):
        return words[0] != "XADD" and any(len(word) > 4096 for word in words)
    limited = any(re.fullmatch(names, words[0]) for names, _ in REFUSALS[1:])
    return words[0] == "LCS" or (limited and any(abs(integer(w.lstrip("#")) or 0) > 10**5 for w in words[2:]))


def in_order(reply, width):
    items = reply[1]
    return reply[0], [item for group in sorted(zip(*[iter(items)] * width)) for item in group]


def same_page(words, theirs, ours):
    """The gateway returns a whole collection at once, of which Redis may return a page."""
    width = 1 if words[0] == "SSCAN" or "NOVALUES" in words else 2
    value_of = float if words[0] == "ZSCAN" else bytes
    page, whole = (
        {(name[1], *(value_of(v[1]) for v in value)) for name, *value in zip(*[iter(reply[1][1])] * width)}
        for reply in (theirs, ours)
    )
    is_whole = (words[2], theirs[0][1]) == ("0", b"0")
    return ours[0] == ("$", b"0") and (page == whole if is_whole else page <= whole)


def without_fields(reply, names):
    kind, items = reply
    if not isinstance(items, list):
        return reply
    dropped = {i + step for i, item in enumerate(items) if item[0] == "$" and item[1] in names for step in (0, 1)}
    return kind, [without_fields(item, names) for i, item in enumerate(items) if i not in dropped]


def same_but_times(theirs, ours, is_time=False):
    """Compares replies of XINFO or XPENDING. In a pending entry, the last element but one is a time."""
    if theirs[0] == ours[0] == ":" and is_time:
        a, b = int(theirs[1]), int(ours[1])
        return abs(a - b) < 500000 and (a < 0) == (b < 0)
    if theirs[0] != ours[0] or not isinstance(ours[1], list) or len(theirs[1]) != len(ours[1]):
        return theirs == ours
    items = ours[1]
    times = {i + 1 for i, item in enumerate(items) if item[1] in (b"idle", b"inactive", b"seen-time", b"active-time")}
    if [kind for kind, _ in items[-2:]] == [":", ":"]:
        times = {len(items) - 2}
    return all(same_but_times(a, b, i in times) for i, (a, b) in enumerate(zip(theirs[1], items)))


def shape(reply):
    return (reply[0], [shape(item) for item in reply[1]]) if isinstance(reply[1], list) else reply[0]


class Comparison:
    def __init__(self, ports, seed):
        self.ports, self.protocol = ports, str(2 + seed % 2)
        self.redis, self.gate = self.connect(ports[0]), self.connect(ports[1])
        info = self.redis.ask("INFO server")[1].decode()
        self.version = tuple(map(int, re.search(r"redis_version:(\d+)\.(\d+)", info).groups()))
        self.redis.ask("CONFIG SET hz 500")  # the resolution of its timeouts
        self.redis_has = {name.decode().upper() for _, name in self.redis.ask("COMMAND LIST")[1]}
        rows = [row for _, row in self.gate.ask("COMMAND")[1]]
        table = {row[0][1].decode().upper(): [int(row[i][1]) for i in (1, 3, 4, 5)] for row in rows}
        self.random = random.Random(seed)
        self.grammar = Grammar(self.random, table)
        self.sent = collections.defaultdict(collections.Counter)
        self.differences = collections.defaultdict(list)
        self.uncompared = []  # for the gateway alone, after the data has been compared

    def connect(self, port):
        connection = Connection(port)
        connection.ask("HELLO " + self.protocol)
        return connection

    def flush(self):
        for connection in self.redis, self.gate:
            while connection.ask("FLUSHALL") != ("+", b"OK"):
                pass

    def is_comparable(self, run, words):
        if self.version > (7, 0) and changed_after_7_0(run, words):
            return False
        if words[0].startswith("XREAD") and "BLOCK" in words and run is run_script:
            return self.version >= (7, 2)
        if words[0].startswith("SORT") and ("*" in "".join(words) or ("BY" in words and words[-2] != "STORE")):
            return False  # Redis returns an unsorted set in the order of its hash table.
        if words[0] in ("ZRANK", "ZREVRANK") and len(words) > 3:  # WITHSCORE
            return self.version >= (7, 2)
        return words[0] in self.redis_has and all(NEWER_OPTIONS.get(w, ()) <= self.version for w in words)

    def same(self, words, theirs, ours):
        name = words[0]
        if theirs == ours:
            return True
        if is_known_difference(name, theirs, ours):
            return True
        if theirs[0] != ours[0]:
            return False
        if ours[0] == "-":  # The texts are those of 7.0 where a later version has reworded them.
            if self.version > (7, 0) and "FIELDS" not in words:
                return theirs[1].split()[0] == ours[1].split()[0]
            return theirs[1][:80].rstrip() == ours[1][:80].rstrip()
        if name.startswith("SORT") and ours[0] == "$":  # For ALPHA, Redis ignores the bytes from a NUL on.
            return theirs[1].rstrip(b"\0") == ours[1].rstrip(b"\0")
        if name in ("XINFO", "XPENDING"):
            ignored = INTERNAL_FIELDS | (NEWER_FIELDS if self.version < (7, 4) else set())
            return same_but_times(without_fields(theirs, ignored), without_fields(ours, ignored))
        if name in RANDOM:
            return shape(theirs) == shape(ours)
        if ours[0] == ":":
            tolerance = 500 * (1000 if name.startswith(("P", "HP")) else 1)
            is_time = name.endswith(("TTL", "EXPIRETIME")) and min(int(theirs[1]), int(ours[1])) > 0
            return is_time and abs(int(theirs[1]) - int(ours[1])) < tolerance
        if not isinstance(ours[1], list):  # Redis 7.2 prints scores with fewer digits; large sets keep -0.
            scores = [re.fullmatch(rb"-?[0-9.]+(e[-+]?[0-9]+)?", reply[1]) for reply in (theirs, ours)]
            is_equal = "Z" in name and all(scores) and float(theirs[1]) == float(ours[1])
            return is_equal and (self.version > (7, 0) or theirs[1] == b"-0")
        if len(theirs[1]) != len(ours[1]):
            return False
        if name.endswith("SCAN"):
            return same_page(words, theirs[1], ours[1])
        if name in UNORDERED:
            theirs, ours = in_order(theirs, UNORDERED[name]), in_order(ours, UNORDERED[name])
        return len(theirs[1]) == len(ours[1]) and all(self.same(words, a, b) for a, b in zip(theirs[1], ours[1]))

    def run_gate(self, run, commands, keys, connection=None):
        self.sent[run].update(words[0] for words in commands)
        replies = run(connection or self.gate, commands, keys)
        if any(error_of(reply).startswith("TIMEOUT") for reply in replies):
            raise TimedOut
        return replies

    def compare(self, run, commands, keys=None):
        """Runs one batch on both servers."""
        replies = self.run_gate(run, commands, keys)
        accepted = []
        for words, reply in zip(commands, replies):
            error = error_of(reply).removeprefix("EXECABORT ")
            if REFUSAL.match(error):
                if not is_deliberate([words] if run is run_plain else commands, error):
                    self.differences[run].append((words, "no refusal", reply))
                if run is not run_plain:
                    if SLOW.match(error):
                        print(f"# {len(commands)} commands were not compared: {error}")
                    return
            elif self.version < (7, 2) and "smaller than current max_deleted_entry_id" in error:
                continue  # XSETID has this check from Redis 7.2 on.
            elif words[0] == "SPOP" and (reply[0] == "$" or (reply[0] in "*~" and reply[1])):
                # Redis would pop other members, so it removes those that the gateway has popped.
                members = [reply[1]] if reply[0] == "$" else [member for _, member in reply[1]]
                accepted.append((["SREM", words[1], *members], (":", b"%d" % len(members))))
            else:
                if words[0].startswith("SORT") and len(commands) > 1:
                    # Redis's SORT fails on an errno that an earlier command has left. Parsing a score resets it.
                    accepted.append((["ZADD", "absent", "XX", "0", "member"], (":", b"0")))
                accepted.append((words, reply))
                if self.version < (7, 2) and not error:
                    accepted += [(creation, None) for creation in self.implied_creations(words)]
        for (words, ours), theirs in zip(accepted, run(self.redis, [words for words, _ in accepted], keys)):
            if ours and not self.same(words, theirs, ours):
                self.differences[run].append((words, theirs, ours))

    def implied_creations(self, words):
        """From Redis 7.2 on, a command creates its consumer even if it finds no entry."""
        if words[0] not in ("XREADGROUP", "XCLAIM", "XAUTOCLAIM"):
            return []
        at = words.index("GROUP") + 1 if words[0] == "XREADGROUP" else 2
        return [["XGROUP", "CREATECONSUMER", words[i], *words[at:at + 2]] for i in self.grammar.key_positions(words)]

    def compare_data(self, run):
        keys = [key for _, key in self.redis.ask("KEYS *")[1]]
        reads = [["KEYS", "*"]]
        for key, (_, kind) in zip(keys, pipeline(self.redis, [["TYPE", key] for key in keys])):
            name, *arguments = ["PFCOUNT"] if key.startswith(b"hll") else READ_ALL[kind]
            reads += [[name, key, *arguments], ["PEXPIRETIME", key]]
            if kind == b"stream":
                reads.append(["XINFO", "STREAM", key, "FULL", "COUNT", "0"])
        for words, theirs, ours in zip(reads, pipeline(self.redis, reads), self.run_gate(run_plain, reads, None)):
            if not self.same(words, theirs, ours):
                self.differences[run].append((words, theirs, ours))

    def draw(self, run, group, count, keys=None, accept=lambda words: True):
        commands = []
        while len(commands) < count:
            own = group or self.random.choice(DATA_GROUPS)
            words = self.grammar.command(own, self.grammar.template(own), keys)
            if self.is_comparable(run, words) and accept(words):
                commands.append(words)
        return commands

    def each_template(self, run):
        """Every template in a batch of its own, where a wrong command cannot hide another."""
        for group in DATA_GROUPS + ["key"]:
            for template in TEMPLATES[group]:
                keys = self.grammar.keys(group)
                words = self.grammar.command(group, template, None if run is run_plain else keys)
                if self.is_comparable(run, words):
                    self.compare(run, [words], keys)
                else:
                    self.uncompared.append((run, words, keys))

    def large_batch(self, run, group, count):
        keys = self.grammar.keys(group)
        if run is run_plain:
            self.compare(run, self.draw(run, None, count))
        else:
            commands = self.draw(run, group, count, keys, lambda w: self.grammar.has_arity(w) and not may_be_refused(w))
            self.compare(run, commands, keys)

    def server_commands(self, run):
        """Each runs on a new connection. The servers must agree on whether it is an error."""
        for template in TEMPLATES["server"]:
            words = self.grammar.command("server", template, ["string0"])
            gate, redis = self.connect(self.ports[1]), self.connect(self.ports[0])
            ours = self.try_on(lambda: self.run_gate(run, [words], ["string0"], gate))
            if self.is_comparable(run, words) and not REFUSAL.match(error_of(ours)):
                theirs = self.try_on(lambda: run(redis, [words], ["string0"]))
                if (theirs[0] == "-") != (ours[0] == "-") and not is_known_difference(words[0], theirs, ours):
                    self.differences[run].append((words, theirs, ours))
            for connection in gate, redis:
                connection.file.close()
                connection.socket.close()

    @staticmethod
    def try_on(run):
        try:
            return run()[0]
        except (IndexError, ConnectionError):  # QUIT has closed the connection.
            return "+", b"closed"

    def round(self, number):
        for run in run_plain, run_multi, run_script:
            self.flush()
            self.compare(run, [line.split() for line in NEGATIVE_ZERO], ["zset0"])
            self.uncompared = []
            for i, group in enumerate(DATA_GROUPS):
                self.large_batch(run, group, LARGE_BATCH if i == number % len(DATA_GROUPS) else 300)
                self.compare_data(run)
            for _ in range(2):
                self.each_template(run)
                self.compare_data(run)
            for how, words, keys in self.uncompared:
                self.run_gate(how, [words], keys)
            self.server_commands(run)


def report(comparison, seed):
    for run, name in (run_plain, "plain"), (run_multi, "inside MULTI"), (run_script, "inside scripts"):
        sent, differences = comparison.sent[run], comparison.differences[run]
        missing = sorted(set(comparison.grammar.table) - set(sent))
        print(f"{'not ' * bool(missing)}ok - seed {seed}, {name}: every command is sent", *missing)
        print(f"{'not ' * bool(differences)}ok - seed {seed}, {name}: {sum(sent.values())} commands, as Redis answers")
        for words, theirs, ours in differences[:SHOWN]:
            print("#    ", [word[:30] for word in words[:12]])
            print(f"#         Redis: {theirs!r:.150}\n#         here:  {ours!r:.150}")


def main():
    if len(sys.argv) != 5:
        sys.exit(__doc__)
    redis_port, gate_port, seed, rounds = map(int, sys.argv[1:])
    comparison = Comparison((redis_port, gate_port), seed)
    done = 0
    while done < rounds:
        try:
            comparison.round(seed + done)
            done += 1
        except TimedOut:
            print("# a command timed out, so the round starts again")
    report(comparison, seed)


if __name__ == "__main__":
    main()
