#!/usr/bin/env python3
"""Random commands on strings, hashes, lists, sets and sorted sets, wrong ones too: kvgate has to answer as Redis does.

usage: all_types.py REDIS_PORT GATE_PORT SEED COUNT

Commands go in batches of a hundred; some are in transactions and scripts. Where a busy machine lets one time out, nobody knows what
it has done: both are emptied then, and it goes on. Prints a line of TAP, and the first answers that
differ. The same seed makes the same commands.
"""
import random
import re
import sys

from compare import Connection, is_after_7_0
from wire import command

BATCH = 100
SHOWN = 10
LATE_MAX = 10  # batches
KINDS = "shlmz"  # strings, hashes, lists, sets, sorted sets: a key has mostly one of them
KEYS = [kind + str(i) for kind in KINDS for i in range(2)]
NAMES = ["a", "b", "c", "d", "10", "9", "-3", "", "A", "long" * 80, "\x00", "é"]
VALUES = NAMES + ["1", "5", "3.5", "x y", "1e3", "9223372036854775807", "007", "inf"]
NUMBERS = ["0", "1", "2", "-1", "-2", "3", "-4", "100", "-100"]
BAD_NUMBERS = ["x", "", "1.5", " 1", "+1", "9223372036854775808", "-9223372036854775809", "01"]
SCORES = ["1", "2", "3", "1.5", "-1", "0", "1e3", "0.1", "inf", "-inf", "+2", "1e400", "nan", "x", "", " 1", "0x10", "3.0e-5"]
BOUNDS = SCORES + ["(1", "(2", "-inf", "+inf", "(", "(x", "((1"]
LEX = ["-", "+", "[a", "(a", "[c", "(b", "[", "(", "a", "", "[é", "--"]

# Sorted sets of one score have keys of their own (y): parts by name are not defined in others.
# Letters are drawn from the lists above; * repeats what is before it; words in capitals are themselves; [ ] may be missing.
COMMANDS = """
SET k v|GET k|GETSET k v|GETDEL k|STRLEN k|APPEND k v|INCR k|INCRBYFLOAT k s|GETRANGE k n n|SETNX k v|DEL k|EXISTS k k
SET k v XX GET|MGET k k|GETEX k PERSIST|SETRANGE k 3 v|GETBIT k 3|BITCOUNT k|TYPE k|TYPE k|EXPIRE k 100|PERSIST k
STRLEN k|SETBIT k 3 1|BITFIELD k GET u4 0|BITOP AND k k k|SET k v NX GET
HSET k f v *|HSET k f v|HSET k f v|HMSET k f v *|HSETNX k f v|HGET k f|HMGET k f *|HDEL k f *|HEXISTS k f|HGETALL k|HKEYS k
HVALS k|HLEN k|HSTRLEN k f|HINCRBY k f n|HINCRBYFLOAT k f s|HSCAN k 0 [MATCH g] COUNT 1000|HSCAN k x|HSCAN k 0 COUNT x|HSCAN k 0 COUNT 0|HSCAN k 0 x
LPUSH k v *|RPUSH k v *|LPUSHX k v *|RPUSHX k v|LPOP k|RPOP k|LPOP k n|RPOP k n|LLEN k|LINDEX k n|LRANGE k n n|LRANGE k 0 -1
LSET k n v|LINSERT k BEFORE v v|LINSERT k AFTER v v|LINSERT k x v v|LREM k n v|LTRIM k n n|LPOS k v|LPOS k v RANK n
LPOS k v COUNT n|LPOS k v RANK n COUNT n MAXLEN n|RPUSH k v *|RPUSH k v *
SADD k f *|SADD k f *|SADD k f|SREM k f *|SISMEMBER k f|SMISMEMBER k f *|SMEMBERS k|SCARD k|SSCAN k 0 [MATCH g] COUNT 1000
SINTER k k|SUNION k k|SDIFF k k|SINTERCARD 2 k k [LIMIT n]|SINTERCARD n k k|SPOP k 1000|SRANDMEMBER k 1000|SPOP k x|SPOP k 0
ZADD k s f|ZADD k s f *|ZADD k o s f|ZADD k o o s f *|ZADD k INCR s f|ZADD k o INCR s f|ZINCRBY k s f|ZREM k f *|ZSCORE k f
ZMSCORE k f *|ZCARD k|ZCOUNT k b b|ZLEXCOUNT y l l|ZRANK k f|ZREVRANK k f|ZRANGE k n n [WITHSCORES]|ZREVRANGE k n n [WITHSCORES]
ZRANGE k b b BYSCORE [REV] [WITHSCORES] [LIMIT n n]|ZRANGE y l l BYLEX [REV] [LIMIT n n]|ZRANGE k n n [REV] [LIMIT n n]
ZRANGEBYSCORE k b b [WITHSCORES] [LIMIT n n]|ZREVRANGEBYSCORE k b b [WITHSCORES] [LIMIT n n]|ZRANGEBYLEX y l l [LIMIT n n]
ZREVRANGEBYLEX y l l [LIMIT n n]|ZREMRANGEBYRANK k n n|ZREMRANGEBYSCORE k b b|ZREMRANGEBYLEX y l l|ZPOPMIN k [n]|ZPOPMAX k [n]
ZSCAN k 0 [MATCH g] COUNT 1000|ZRANDMEMBER k 1000 [WITHSCORES]|ZUNION 2 k k [WEIGHTS s s] [AGGREGATE a] [WITHSCORES]|HRANDFIELD k 1000
ZINTER 2 k k [WEIGHTS s s] [AGGREGATE a] [WITHSCORES]|ZDIFF 2 k k [WITHSCORES]|ZINTERCARD 2 k k [LIMIT n]|ZUNION n k k
BLPOP k 0.01|BRPOP k k 0.01|BZPOPMIN k 0.01|BZPOPMAX k k 0.01|BLPOP k x|BRPOP k -1|HRANDFIELD k 1000 x|ZRANDMEMBER k x|SRANDMEMBER k 1000 2|HRANDFIELD k 1000 WITHVALUES|ZADD k 1 a 2 b 3 c 4 d|ZADD y 0 f *|ZADD y 0 f *
""".replace("\n", "|").strip("|").split("|")
DRAWN = {
    "y": ["y0", "y1"], "f": NAMES, "v": VALUES, "s": SCORES[:11] * 3 + SCORES, "b": BOUNDS, "l": LEX, "g": ["*", "a*", "?", "[ab]", ""],
    "o": ["NX", "XX", "GT", "LT", "CH", "ch"], "a": ["SUM", "MIN", "max", "avg"], "n": NUMBERS * 5 + BAD_NUMBERS,
}  # fmt: skip
# One word more or less makes them random, or about another key, or a page; BITCOUNT of Redis overlooks it where there is no key.
EXACT = {"SPOP", "SRANDMEMBER", "HRANDFIELD", "ZRANDMEMBER", "DEL", "BITCOUNT", "HSCAN", "SSCAN", "ZSCAN"}
SETS = "SADD SREM SISMEMBER SMISMEMBER SMEMBERS SCARD SSCAN SINTER SUNION SDIFF SINTERCARD SPOP SRANDMEMBER".split()
# What has no order of its own: members of a set, pairs of a hash.
SINGLE = {"SMEMBERS", "SINTER", "SUNION", "SDIFF", "HKEYS", "HVALS", "SPOP", "SRANDMEMBER", "SSCAN"}
PAIRS = {"HGETALL", "HSCAN", "ZSCAN"}
SCRIPT = "local a = {} for i = 2, #ARGV do a[#a + 1] = ARGV[i] end return redis.pcall(ARGV[1], KEYS[1], unpack(a))"


def key_for(r, name):
    """Mostly one that can have what the command is for."""
    if r.random() < 0.03:
        return r.choice(KEYS)
    own = {"H": "h", "L": "l", "Z": "z"}.get(name[0], "s")
    own = "l" if name[:2] in ("RP", "RPU") else "m" if name in SETS else own
    return own + r.choice("01")


def draw(r):
    words = []
    pattern = r.choice(COMMANDS).split()
    skipping = False
    for i, word in enumerate(pattern):
        if word.startswith("["):
            skipping = r.random() < 0.5
        if not skipping:
            bare = word.strip("[]")
            if word == "*":
                again = pattern[i - (2 if words[0] in ("HSET", "HMSET", "ZADD") else 1) : i]
                words += [r.choice(DRAWN.get(w, [w])) for _ in range(r.randrange(4)) for w in again]
            else:
                words.append(key_for(r, words[0]) if bare == "k" else r.choice(DRAWN[bare]) if bare in DRAWN else bare)
        skipping = skipping and not word.endswith("]")
    if r.random() < 0.02 and words[0] not in EXACT:
        words = words[:-1] if r.random() < 0.5 else words + ["x"]
    return words or ["PING"]


def step(r):
    """One command, or one in a script, or several as one step."""
    words, kind = draw(r), r.random()
    if kind > 0.96:
        return [["DEL", r.choice(KEYS)]]
    if kind < 0.05 and len(words) > 2 and words[1] in KEYS and words[0] not in SINGLE | PAIRS:
        if sum(w in KEYS for w in words) == 1 and not words[0].endswith(("RANDMEMBER", "RANDFIELD")):
            return [["EVAL", SCRIPT, "1", words[1], words[0], *words[2:]]]
    if kind < 0.08:
        key = r.choice(KEYS)
        inside = [["HSET", key, "a", "1"], ["HINCRBY", key, "a", "2"], ["RPUSH", key, "x"], ["LLEN", key], ["TYPE", key]]
        return [["MULTI"], *r.sample(inside, 3), ["EXEC"]]
    return [words]


def in_order(words, answer):
    """The answer, with what has no order in the order of its bytes."""
    kind, value = answer
    name = words[0].upper() if words else ""
    if not isinstance(value, list):
        return answer
    if name in ("SSCAN", "HSCAN", "ZSCAN") and len(value) == 2:
        return kind, [value[0], in_order(["SMEMBERS" if name[0] == "S" else "HGETALL"], value[1])]
    if name in SINGLE or (name == "HRANDFIELD" and len(words) == 3) or (name == "ZRANDMEMBER" and len(words) == 3):
        return kind, sorted(value)
    if name in PAIRS or name in ("HRANDFIELD", "ZRANDMEMBER"):
        return kind, sorted(zip(value[::2], value[1::2])) if value and value[0][0] != "*" else sorted(value)
    return answer


def begin(both):
    """Empties them, until that works."""
    for c in both:
        while c.ask("FLUSHALL") != ("+", b"OK"):
            pass


def as_numbers(answer):
    """Since 7.2, Redis prints a score with the fewest digits that give the same number."""
    kind, value = answer
    if isinstance(value, list):
        return kind, [as_numbers(element) for element in value]
    is_fraction = kind in ",$" and re.fullmatch(rb"-?\d+(\.\d+|(\.\d+)?e[-+]?\d+)", value)
    return (kind, b"%.17g" % float(value)) if is_fraction else answer


def changed_after_7_0(words):
    """Redis 7.2 allows blocking commands in scripts, and 8.0 refuses some odd spellings of a score."""
    if any(word.startswith("Z") for word in words) and {" 1", "0x10"} & set(words):
        return True
    return words[0] == "EVAL" and words[4] in ("BLPOP", "BRPOP", "BZPOPMIN", "BZPOPMAX")


def compare(both, batch, newer):
    """The answers that differ, each with its command; how many were errors; and whether all came in time."""
    errors, wrong, in_time = 0, [], True
    for words in batch:
        theirs, ours = (in_order(words, as_numbers(c.answer()) if newer else c.answer()) for c in both)
        errors += theirs[0] == "-"
        in_time = in_time and "TIMEOUT" not in repr(ours)
        if in_time and theirs != ours:
            wrong.append((words, theirs, ours))
    return errors, wrong, in_time


def main():
    if len(sys.argv) != 5:
        sys.exit(__doc__)
    seed, count = int(sys.argv[3]), int(sys.argv[4])
    r = random.Random(seed)
    both = (Connection(int(sys.argv[1])), Connection(int(sys.argv[2])))
    done, errors, late, wrong = 0, 0, 0, []
    for c in both:
        c.ask("HELLO %d" % (2 + seed % 2))
    newer = is_after_7_0(both[0])
    begin(both)
    while done < count and len(wrong) < SHOWN and late < LATE_MAX:
        batch = []
        while len(batch) < BATCH:
            batch += [words for words in step(r) if not (newer and changed_after_7_0(words))]
        data = b"".join(command(*words) for words in batch)
        for c in both:
            c.socket.sendall(data)
        more_errors, more_wrong, in_time = compare(both, batch, newer)
        errors += more_errors
        wrong += more_wrong
        if in_time:
            done += len(batch)
        else:
            late += 1
            begin(both)
    if late == LATE_MAX:
        wrong.append(([], "", "%d batches had a TIMEOUT" % late))
    print("%sok - %d random commands on all types, %d of them wrong, as Redis answers" % ("not " if wrong else "", done, errors))
    for words, theirs, ours in wrong[:SHOWN]:
        print("#     %s\n#         Redis: %s\n#         here:  %s" % (" ".join(map(repr, words)), theirs, ours))
    if wrong:
        print("#     seed %d" % seed)
    return bool(wrong)


if __name__ == "__main__":
    sys.exit(main())
