"""Seeded Redis commands with right, too few, too many and extreme arguments, for generated.py."""
import re

# In a template, a lower-case letter is drawn from ARGUMENTS, k is a key of the group, and t is a TTL or an expiry
# time. Other words stand for themselves. [...] may be left out, and {...} occurs one to three times.
TEMPLATES = {
    "string": """
        APPEND k v|DECR k|DECRBY k n|DELEX k [IFEQ v]|GET k|GETDEL k|GETEX k [EX t] [PERSIST]|GETEX k PXAT t|INCR k
        GETRANGE k n n|GETSET k v|INCRBY k n|INCRBYFLOAT k s|MGET {k}|MSET {k v}|PSETEX k t v|SETEX k t v|SETNX k v
        SET k v|SET k n|SET k v [NX] [XX] [GET] [PX t] [KEEPTTL]|SET k v EXAT t [EXAT t]|SET k v IFEQ v|STRLEN k
        SETRANGE k n v|SUBSTR k n n|BITCOUNT k [n n] [BIT]|BITPOS k 1 [n] [n] [BYTE]|BITPOS k 0 [n] [n] [BIT]
        GETBIT k n|SETBIT k n 1|BITFIELD k [OVERFLOW w] {INCRBY i n n} [SET i #1 n] [GET i n]|BITFIELD_RO k {GET i n}
        BITOP XOR k {k}|BITOP NOT k k|MSETNX {k v}|LCS k k [LEN]|LCS k k IDX [MINMATCHLEN n] [WITHMATCHLEN]
        APPEND k y""",
    "hash": """
        HDEL k {f}|HEXISTS k f|HGET k f|HGETALL k|HINCRBY k f n|HINCRBYFLOAT k f s|HKEYS k|HLEN k|HMGET k {f}
        HMSET k {f v}|HSET k {f v}|HSET k {f n}|HSETNX k f v|HSTRLEN k f|HVALS k|HRANDFIELD k [n] [WITHVALUES]
        HSCAN k 0 [MATCH g] [COUNT n] [NOVALUES]|HEXPIRE k t [c] FIELDS 2 f f|HPEXPIRE k t [c] FIELDS 1 f
        HEXPIREAT k t [c] FIELDS 1 f|HPEXPIREAT k t [c] FIELDS 3 f f f|HPERSIST k FIELDS 2 f f|HTTL k FIELDS 2 f f
        HPTTL k FIELDS 1 f|HEXPIRETIME k FIELDS 1 f|HPEXPIRETIME k FIELDS 3 f f f""",
    "list": """
        LINDEX k n|LINSERT k BEFORE v v|LINSERT k AFTER v v|LLEN k|LPOP k [n]|RPOP k [n]|LPUSH k {v}|RPUSH k {v} {v}
        LPUSHX k {v}|RPUSHX k {v}|LPOS k v [RANK n] [COUNT n] [MAXLEN n]|LRANGE k n n|LREM k n v|LSET k n v
        LTRIM k n n|BLPOP {k} 0|BRPOP {k} 0|LMPOP 1 k LEFT [COUNT n]|LMPOP 2 k k RIGHT [COUNT n]
        BLMPOP 0 2 k k LEFT [COUNT n]|RPUSH k {v} {v}|LMOVE k k e e|RPOPLPUSH k k|BLMOVE k k e e 0
        BRPOPLPUSH k k 0|SORT k [LIMIT n n] [DESC] [ALPHA] [STORE k]|SORT_RO k [GET #] [GET f] [ALPHA]
        SORT k BY nosort [DESC] [LIMIT n n] STORE k""",
    "set": """
        SADD k {f} {f}|SADD k {n}|SCARD k|SDIFF {k}|SINTER {k}|SUNION {k}|SINTERCARD 2 k k [LIMIT n]|SISMEMBER k f
        SMEMBERS k|SMISMEMBER k {f}|SPOP k [n]|SRANDMEMBER k [n]|SREM k {f}|SSCAN k 0 [MATCH g] [COUNT n]
        SMOVE k k f|SDIFFSTORE k {k}|SINTERSTORE k {k}|SUNIONSTORE k {k}|SORT k [DESC] [STORE k]""",
    "zset": """
        ZADD k [o] [o] {s f}|ZADD k {s f} {s f}|ZADD k [o] INCR s f|ZCARD k|ZCOUNT k b b|ZINCRBY k s f|ZMSCORE k {f}
        ZDIFF 2 k k [WITHSCORES]|ZINTER 2 k k [WEIGHTS s s] [AGGREGATE MIN] [WITHSCORES]|ZINTERCARD 2 k k [LIMIT n]
        ZUNION 2 k k [WEIGHTS s s] [AGGREGATE MAX] [WITHSCORES]|ZPOPMAX k [n]|ZPOPMIN k [n]|ZREM k {f}|ZSCORE k f
        ZRANDMEMBER k [n] [WITHSCORES]|ZRANGE k n n [REV] [WITHSCORES]|ZRANGE k b b BYSCORE [REV] [LIMIT n n]
        ZRANGEBYSCORE k b b [WITHSCORES] [LIMIT n n]|ZREVRANGEBYSCORE k b b [WITHSCORES] [LIMIT n n]
        ZRANK k f [WITHSCORE]|ZREVRANK k f [WITHSCORE]|ZREMRANGEBYRANK k n n|ZREMRANGEBYSCORE k b b
        ZREVRANGE k n n [WITHSCORES]|ZSCAN k 0 [MATCH g] [COUNT n]|BZPOPMIN {k} 0|BZPOPMAX {k} 0
        ZMPOP 1 k MIN [COUNT n]|ZMPOP 2 k k MAX [COUNT n]|BZMPOP 0 2 k k MIN [COUNT n]|ZDIFFSTORE k 2 k k
        ZINTERSTORE k 2 k k [WEIGHTS s s] [AGGREGATE MAX]|ZUNIONSTORE k 2 k k [WEIGHTS s s] [AGGREGATE MIN]
        ZUNIONSTORE k 1 k [WITHSCORES]|ZRANGESTORE k k n n [REV] [WITHSCORES]
        ZRANGESTORE k k b b BYSCORE [REV] [LIMIT n n]""",
    # An automatic ID depends on the clock, and trimming with ~ on Redis's memory layout. commands.txt has both.
    "stream": """
        XADD k d {f v}|XADD k a {f v}|XADD k [NOMKSTREAM] [MAXLEN n] a {f v}|XADD k MINID [=] d a f v|XDEL k {d}|XLEN k
        XRANGE k r r [COUNT n]|XREVRANGE k r r [COUNT n]|XTRIM k MAXLEN [=] n [LIMIT n]|XTRIM k MINID d
        XREAD [COUNT n] STREAMS k d|XREAD [COUNT n] [BLOCK 1] STREAMS k k d d|XREAD STREAMS k k $ d
        XGROUP CREATE k p d [MKSTREAM]|XREADGROUP GROUP p q STREAMS k k > u|XACK k p {d}|XPENDING k p|XCLAIM k p q 0 d
        XAUTOCLAIM k p q 0 r|XINFO CONSUMERS k p|XINFO STREAM k""",
    # Only XGROUP creates these streams, so that most commands find a group.
    "group": """
        XADD k NOMKSTREAM a {f v}|XADD k NOMKSTREAM j f v|XADD k NOMKSTREAM 3-* f v|XADD k NOMKSTREAM MAXLEN 7 3-* f v
        XDEL k j|XTRIM k MINID j|XLEN k|XREVRANGE k r r [COUNT n]|XREAD STREAMS k j|XGROUP CREATE k p 0 MKSTREAM
        XGROUP CREATE k p $ [MKSTREAM] [ENTRIESREAD n]|XGROUP SETID k p r [ENTRIESREAD n]|XGROUP DESTROY k f
        XGROUP CREATECONSUMER k p q|XGROUP DELCONSUMER k p f|XREADGROUP GROUP p q [COUNT n] STREAMS k >
        XREADGROUP GROUP p q [NOACK] [BLOCK 1] STREAMS k u|XREADGROUP [COUNT n] GROUP p q STREAMS k k u u|XACK k p {j}
        XPENDING k p|XPENDING k p [IDLE m] r r n [q]|XPENDING k p [IDLE m] - + 7 [q]|XINFO GROUPS k|XINFO CONSUMERS k p
        XCLAIM k p q m {j} [IDLE 9000000] [RETRYCOUNT n] [FORCE] [JUSTID]|XCLAIM k p q m {j} [TIME n] [LASTID j]
        XAUTOCLAIM k p q m r [COUNT n] [JUSTID]|XINFO STREAM k|XINFO STREAM k FULL [COUNT n]
        XSETID k j [ENTRIESADDED n] [MAXDELETEDID d]""",
    # Equal HyperLogLogs can differ in their bytes, so no command on strings uses these keys.
    "hll": "PFADD k [f]|PFADD k {v} {n} {s}|PFCOUNT {k}|PFMERGE {k}",
    # A range of names is defined only if all scores are equal, so these sets have their own keys and ZADD.
    "lex": """
        ZADD k {0 f} {0 f}|ZLEXCOUNT k l l|ZRANGEBYLEX k l l [LIMIT n n]|ZREVRANGEBYLEX k l l [LIMIT n n]
        ZREMRANGEBYLEX k l l|ZRANGE k l l BYLEX [REV] [LIMIT n n]|ZRANGESTORE k k l l BYLEX [REV] [LIMIT n n]""",
    "key": """
        DEL {k}|UNLINK {k}|EXISTS {k}|TOUCH {k}|TYPE k|EXPIRE k t [c] [c]|PEXPIRE k t [c]|EXPIREAT k t [c]|TTL k
        PEXPIREAT k t [c]|PERSIST k|PTTL k|EXPIRETIME k|PEXPIRETIME k|ECHO v|PING [v]
        RENAME k k|RENAMENX k k|COPY k k [REPLACE]|COPY k k [DB n] [REPLACE]|MOVE k n""",
    # These change the connection, or their replies describe the server.
    "server": """
        AUTH v [v]|CLIENT ID|CLIENT SETNAME v|CLIENT GETNAME|CLIENT SETINFO LIB-NAME x|CLIENT INFO|CLIENT LIST
        CLIENT TRACKING ON [BCAST] [PREFIX v] [OPTIN]|CLIENT CACHING YES|COMMAND COUNT|COMMAND INFO {v}
        COMMAND DOCS GET|CONFIG GET maxclients|DBSIZE|DISCARD|EXEC|MULTI|EVAL return 1 k [v]|EVAL_RO return n k
        EVALSHA v 1 k|EVALSHA_RO v 0|FLUSHALL [ASYNC]|FLUSHDB [SYNC]|GUREUM.CONSISTENCY [R n] [W n] [STRICT]
        GUREUM.WHERE k|HELLO [3] [SETNAME v]|INFO [v]|KEYS g|OBJECT ENCODING k|PSUBSCRIBE __keyspace@0__:a*
        PUNSUBSCRIBE [g]|QUIT|RANDOMKEY|RESET|SCAN 0 [MATCH g] [COUNT n] [TYPE hash]|SCRIPT LOAD return
        SCRIPT EXISTS {v}|SCRIPT FLUSH [SYNC]|SELECT n|SUBSCRIBE __keyspace@0__:a|TIME|UNSUBSCRIBE [v]|UNWATCH
        ROLE|SENTINEL MASTERS|SENTINEL GET-MASTER-ADDR-BY-NAME v|SENTINEL SENTINELS gureum|SENTINEL MASTER v
        LATENCY LATEST|LATENCY HISTOGRAM [v]
        MONITOR|SLOWLOG GET [n]|SLOWLOG LEN|SLOWLOG RESET|MEMORY USAGE k [SAMPLES n]
        WAIT n 1|WATCH k|ASKING|READONLY|READWRITE|CLUSTER KEYSLOT v|COMMAND GETKEYS MGET {k}
        PUBLISH f v|SPUBLISH f v|SUBSCRIBE {f}|PSUBSCRIBE g|SSUBSCRIBE {f}|SUNSUBSCRIBE [f]
        PUBSUB CHANNELS [g]|PUBSUB SHARDCHANNELS [g]|PUBSUB NUMSUB {f}|PUBSUB SHARDNUMSUB {f}|PUBSUB NUMPAT""",
}
TEMPLATES = {group: re.split(r"\s*[|\n]\s*", text.strip()) for group, text in TEMPLATES.items()}
MIXED_GROUPS, SEPARATE_GROUPS = ["string", "hash", "list", "set", "zset", "stream"], ["lex", "hll", "group"]
DATA_GROUPS = MIXED_GROUPS + SEPARATE_GROUPS

NAMES = ["a", "b", "c", "d", "10", "-3", "", "long" * 80, "\0", "é"]
SCORES = ["0", "1", "2", "1.5", "-1", "1e3", "0.1", "inf", "-inf"]
IDS = ["0", "0-1", "1-1", "2", "2-1", "3", "3-2", "3-5", f"2-{2**64 - 1}"]
ARGUMENTS = {
    "d": IDS,
    "a": ["0-*", "2-*", "3-*", "3-*"],
    "r": IDS + ["-", "+"] * 4 + ["(0-0", "(2", "(3-1", "(-"],
    "j": [f"3-{i}" for i in range(10)],
    "u": [">", ">", ">", "0", "0", "3-2"],
    "p": ["a", "a", "a", "ab", ""],
    "q": ["a", "ab", "", "long" * 80],
    "m": ["0", "0", "-1", "5000000"],
    "y": ["abc", "cab", "bca", "aab"],
    "f": NAMES,
    "v": NAMES + ["1", "3.5", "x y"],
    "n": ["0", "1", "2", "3", "7", "100", "-1", "-2", "-100"],
    "s": SCORES,
    "b": SCORES + ["(1", "(2", "+inf"],
    "l": ["-", "+", "[a", "(a", "[c", "(b", "["],
    "g": ["*", "a*", "?", "[ab]", "[^a", "\\"],
    "e": ["LEFT", "RIGHT"],
    "o": ["NX", "XX", "GT", "LT", "CH"],
    "c": ["NX", "XX", "GT", "LT"],
    "i": ["u1", "u8", "i5", "u63", "i64"],
    "w": ["WRAP", "SAT", "FAIL"],
    "t": ["1"] * 8 + ["0", "-1"],
}
BOUNDARIES = [2**bits + step for bits in (31, 32, 47, 53, 62, 63, 64) for step in (-1, 0, 1)]
EXTREMES = [str(sign * number) for number in BOUNDARIES for sign in (1, -1)] + [
    "", " ", "0", "-0", "-1", "+1", "01", " 1", "1 ", "1\0", "0x10", "1.5", "1e308", "-1e308", "1e309",
    "1e-320", "1e4932", "nan", "inf", "-inf", "(", "[", "(inf", "#", "#4294967295", "\r\n", "%s%n",
    "9" * 400, "x" * 6000, "*" * 50 + "b",
] * 2  # fmt: skip

SECONDS_OR_MS = {"EX": 1, "PX": 1000, "EXAT": 1, "PXAT": 1000}
TIME_AT_2 = re.compile(r"H?(P?)(EXPIRE|EXPIREAT|SETEX)")
KEY_COUNT_AT = dict.fromkeys("SINTERCARD ZDIFF ZINTER ZINTERCARD ZUNION LMPOP ZMPOP".split(), 1)
KEY_COUNT_AT |= dict.fromkeys("BLMPOP BZMPOP ZDIFFSTORE ZINTERSTORE ZUNIONSTORE".split(), 2)
TIMEOUT_AT = dict.fromkeys("BLPOP BRPOP BZPOPMIN BZPOPMAX BLMOVE BRPOPLPUSH WAIT".split(), -1)
TIMEOUT_AT |= {"BLMPOP": 1, "BZMPOP": 1}
YEAR_2100 = 4102444800


def integer(word):
    return int(word) if re.fullmatch(r"0|-?[1-9][0-9]*", word) else None


class Grammar:
    def __init__(self, random, table):
        """`table` maps each command of the gateway to its arity, first key, last key and key step."""
        self.random = random
        self.table = table
        self.times_drawn = 0

    def key(self, group):
        if group not in DATA_GROUPS or (group in MIXED_GROUPS and self.random.random() < 0.05):
            group = self.random.choice(MIXED_GROUPS)
        return group + self.random.choice("01")

    def keys(self, group):
        """The keys of a transaction or script: mostly one or two, and sometimes three."""
        return sorted({self.key(group) for _ in range(3)})

    def template(self, group):
        share = 0.03 if group == "group" else 0.1  # Pending entries need a key that lives long.
        return self.random.choice(TEMPLATES["key" if self.random.random() < share else group])

    def command(self, group, template, keys=None):
        """Half of the commands follow the template. With `keys`, the command uses no other keys."""
        r = self.random
        text = re.sub(r"\[(.*?)\]", lambda part: r.choice(["", part[1]]), template)
        text = re.sub(r"\{(.*?)\}", lambda part: " ".join([part[1]] * r.randint(1, 3)), text)
        words = [self.key(group) if w == "k" else r.choice(ARGUMENTS.get(w, [w])) for w in text.split()]
        while r.random() < 0.5 and (group, words[0]) not in (("lex", "ZADD"), ("group", "XADD")):
            self.mutate(words)
        if keys:
            for i in self.key_positions(words):
                words[i] = r.choice(keys)
        elif group in SEPARATE_GROUPS:  # A mutated key could name a value of another group.
            for i in self.key_positions(words):
                words[i] = words[i] if words[i] == group + "1" else group + "0"
        self.spread_times(words)
        self.shorten_timeout(words)
        return words

    def mutate(self, words):
        r = self.random
        how, at = r.random(), r.randint(1, len(words))
        if how < 0.15:
            del words[at:]
        elif how < 0.25:
            del words[at:at + 1]
        elif how < 0.45:
            words += r.choices(words[1:] + ["1", "x"], k=r.choice([1, 1, 2, 40]))
        else:
            words[at:at + 1] = [r.choice(EXTREMES)]

    def has_arity(self, words):
        arity = self.table[words[0]][0]
        return len(words) == arity or len(words) >= -arity > 0

    def key_positions(self, words):
        if words[0].startswith("XREAD"):
            first = words.index("STREAMS") + 1 if "STREAMS" in words else len(words)
            return range(first, (first + len(words)) // 2)
        if words[0] == "SORT":
            return [i for i in range(1, len(words)) if i == 1 or words[i - 1] == "STORE"]
        if words[0] in KEY_COUNT_AT:
            at = KEY_COUNT_AT[words[0]]
            count = integer(words[at]) if at < len(words) else None
            destination = [1] if words[0].endswith("STORE") and len(words) > 1 else []
            return [*destination, *range(at + 1, min(at + 1 + (count or 0), len(words)))]
        _, first, last, step = self.table[words[0]]
        return range(first, min(last + 1 if last > 0 else len(words) + last + 1, len(words)), step) if first else []

    def spread_times(self, words):
        """Moves valid times far ahead, and 1,000 s or more apart, so that no reply depends on the machine's speed."""
        idle_at_4 = words[0].endswith("CLAIM") or (words[0] == "XPENDING" and words[3:4] == ["IDLE"])
        if idle_at_4 and len(words) > 4 and 0 < (integer(words[4]) or 0) < 2**40:
            words[4] = "5000000"
        command = TIME_AT_2.fullmatch(words[0])
        for i in range(2, len(words)):
            if command and i == 2:
                per_second, absolute = 1000 if command[1] else 1, words[0].endswith("AT")
            elif words[0] in ("SET", "GETEX") and words[i - 1] in SECONDS_OR_MS:
                per_second, absolute = SECONDS_OR_MS[words[i - 1]], words[i - 1].endswith("AT")
            else:
                continue
            if 0 < (integer(words[i]) or 0) < 2**40:
                self.times_drawn += 1
                seconds = (self.times_drawn * 7919 % 1000003 + 1) * 1000
                words[i] = str((seconds + YEAR_2100 * absolute) * per_second)

    def shorten_timeout(self, words):
        """Replaces a timeout that might be valid, so that no command blocks for long."""
        for i in range(2, len(words)):
            if words[i - 1] == "BLOCK" and words[i].isdigit():
                words[i] = "1"
        at = TIMEOUT_AT.get(words[0])
        if at and len(words) > 2 and re.fullmatch(r"\+?[0-9][0-9.ex-]{0,19}|-0|", words[at]):
            words[at] = "1" if words[0] == "WAIT" else "0.002"
