"""The commands and options of a gateway's operator. Usage: inspection.py PORT PORT_WITH_RAISED_LIMITS GATEWAY_LOG"""
import collections
import re
import sys
import time
import urllib.request

from resp_client import Redis, equals, soon

PORT, RAISED, LOG = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3]


def logged(text):
    with open(LOG) as log:
        return text in log.read()


def test_monitor(client):
    monitor = Redis(PORT)
    equals("MONITOR starts", "OK", monitor("MONITOR"))
    for line in ["SELECT 2", "AUHT secret", "HELLO 2 AUTH default secret", "MULTI", "INCR n", "EXEC",
                 "EVAL \"redis.call('get',KEYS[1])\" 1 n"]:
        client(line)
    own = "%s:%d" % client.socket.getsockname()
    expected = [f'[0 {own}] "SELECT" "2"', f'[2 {own}] "HELLO"' + ' "(redacted)"' * 4, f'[2 {own}] "MULTI"',
                f'[2 {own}] "INCR" "n"', f'[2 {own}] "EXEC"', f'[2 {own}] "EVAL" "redis.call(\'get\',KEYS[1])" "1" "n"']
    equals("it shows each command once, without passwords", expected,
           [re.sub(r"^\d+\.\d{6} ", "", monitor()) for _ in expected])

    def shows_script():  # On a busy machine, a script can move to the slow workers before its first command.
        client("EVAL \"redis.call('get',KEYS[1])\" 1 n")
        monitor.socket.sendall(b"PING\r\n")
        return '[2 lua] "get" "n"' in " ".join(iter(monitor, "PONG"))
    equals("and the commands of scripts", True, soon(shows_script))

    def shown(*lines):
        for line in lines:
            client(line)
        monitor.socket.sendall(b"PING\r\n")
        return " ".join(line.split('"')[1] for line in iter(monitor, "PONG"))
    equals("it omits discarded commands", "MULTI DISCARD", shown("MULTI", "SET n 1", "DISCARD"))
    equals("and those that WATCH aborts", "WATCH INCR MULTI EXEC", shown("WATCH n", "INCR n", "MULTI", "DEL n", "EXEC"))
    equals("it shows a transaction that is not atomic", "MULTI DBSIZE EXEC", shown("MULTI", "DBSIZE", "EXEC"))
    runs = (shown(f"EVAL \"redis.call('incr','computed{i}')\" 0") for i in range(20))
    equals("a command on a computed key appears once", "EVAL incr", next((r for r in runs if r != "EVAL"), None))
    monitor("RESET")
    client("PING")
    equals("RESET ends it", "PONG", monitor("PING"))

    def is_dropped():
        for _ in range(50):
            client("CLIENT ID", *["x" * 1000] * 60)
        return "flags=O" not in client("CLIENT LIST")
    monitor("MONITOR")
    equals("a monitor that does not read is disconnected", (True, True),
           ("flags=O" in client("CLIENT LIST"), soon(is_dropped)))


def test_slowlog(_):
    client = Redis(RAISED)
    client("SET slow 1")
    equals("--log-slow 0 records nothing", 0, client("SLOWLOG LEN"))
    for line in ["CLIENT SETNAME me", "CONFIG SET slowlog-max-len 2", "CONFIG SET slowlog-log-slower-than 0",
                 "SELECT 3", "AUTH secret", "SET slow 2", "BLPOP none 0.01"]:
        client(line)
    entries = client("SLOWLOG GET -1")
    equals("SLOWLOG keeps the latest commands, but no passwords and no waits",
           [(2, ["SET", "slow", "2"], "me"), (1, ["AUTH", "(redacted)"], "me")], [(e[0], e[3], e[5]) for e in entries])
    client("CONFIG SET slowlog-log-slower-than 600000000")
    equals("after a reset, fast commands leave it empty", ("OK", []), (client("SLOWLOG RESET"), client("SLOWLOG GET")))
    equals("its length is limited", "UNSUPPORTED", client("CONFIG SET slowlog-max-len 1025").split()[0])


def test_sizes_and_hits(client):
    def lookups():
        return [int(number) for number in re.findall(r"keyspace_\w+:(\d+)", client("INFO stats"))]
    client("SET size 12345")
    equals("MEMORY USAGE adds the key and the value", [9, 9, None, "ERR syntax error"],
           [client("MEMORY USAGE", words) for words in ("size", "size SAMPLES 0", "none", "size 1")])
    inside = [client(line) for line in ("MULTI", "RPUSH sized a b c", "MEMORY USAGE sized", "EXEC")][-1][1]
    equals("it sees a transaction's changes", client("MEMORY USAGE sized"), inside)
    hits, misses = lookups()
    for line in ["GET size", "HGET none a", "MGET size none none2", "INCR size", "MULTI", "LLEN sized", "EXEC"]:
        client(line)
    equals("INFO counts the hits and misses of reads", [hits + 3, misses + 3], lookups())
    for line in ["MEMORY USAGE size", "GETEX size", "GETEX size EX 100", "GETSET size 1", "GETDEL size", "GETDEL size",
                 "MULTI", "GETEX size", "GETDEL size", "MEMORY USAGE size", "EXEC"]:
        client(line)
    equals("and of writes that return the value, but not of MEMORY USAGE", [hits + 7, misses + 6], lookups())


def test_config(client):
    equals("CONFIG GET takes overlapping patterns in any case",
           ["maxmemory", "0", "maxmemory-policy", "noeviction", "notify-keyspace-events", "g$xKE"],
           client("CONFIG GET MAXMEM* *policy notify*"))
    equals("it has the limits of collections and scripts", [str(1 << 20), str(16 << 20)],
           client("CONFIG GET *collection-max *script-max")[1::2])
    replies = [client("CONFIG SET slowlog-log-slower-than", us, "slowlog-max-len", count).split()[0]
               for us, count in ((7, 8), (9, 1025))]
    equals("CONFIG SET changes all its settings or none", ["OK", "UNSUPPORTED", "7", "8"],
           replies + client("CONFIG GET slowlog*")[1::2])
    equals("flags that would bring no event are refused", ["UNSUPPORTED", "ERR", "OK"],
           [client("CONFIG SET notify-keyspace-events", flags).split()[0] for flags in ("Eh", "E?", "KEA")])
    client("SUBSCRIBE __keyevent@0__:hset")
    equals("what is accepted without effect is logged", True,
           soon(lambda: logged("event=config_ignored") and logged("event=subscription_silent")))


def test_limits(client):
    name, pattern = "p" * 1000, "?" * 1000
    client("SET", name, 1)
    client("SADD members", name)
    for line, reply in [("KEYS", [name]), ("SSCAN members 0 MATCH", ["0", [name]]), ("PUBSUB CHANNELS", []),
                        ("CONFIG GET", []), ("PSUBSCRIBE", ["psubscribe", pattern, 1])]:
        equals(f"--pattern-max limits {line}", (True, reply),
               ("--pattern-max" in client(line, pattern), Redis(RAISED)(line, pattern)))
    size = client("SETRANGE large 600000 x")
    equals("a large MGET names --read-max", True, "--read-max (64 MiB)" in client("MGET", *["large"] * 120))
    equals("which raises the limit", [size] * 120, [len(value) for value in Redis(RAISED)("MGET", *["large"] * 120)])


def info(client, sections):
    """Returns the numbers of INFO, with names such as used_cpu_sys and cmdstat_get.calls."""
    numbers = collections.Counter()
    for name, value in re.findall(r"^(\S+):(.*)\r$", client("INFO", sections), re.M):
        for field, number in re.findall(r"(?:(\w+)=)?([\d.]+)", value):
            numbers[f"{name}.{field}" if field else name] = float(number)
    return numbers


def test_statistics(client):
    sections = "commandstats errorstats stats cpu"
    before = info(client, sections)
    for line in ["SET text " + "x" * 50000, "GET text", "GET text", "LLEN text", "LLEN", "LLEN none",
                 "MULTI", "ECHO a", "DBSIZE", "EXEC", "MULTI", "DECR down", "EXEC",
                 "EVAL \"return {err='MINE oh'}\" 0", "EVAL \"return {err='a:b=1 c'}\" 0"]:
        client(line)
    grown = info(client, sections) - before
    expected = {"cmdstat_get.calls": 2, "cmdstat_llen.calls": 2, "cmdstat_llen.failed_calls": 1,
                "cmdstat_llen.rejected_calls": 1, "cmdstat_echo.calls": 1, "cmdstat_decr.calls": 1,
                "errorstat_WRONGTYPE.count": 1, "errorstat_MINE.count": 1, "errorstat_ERR.count": 2}
    equals("INFO counts commands and errors", expected, {name: grown[name] for name in expected})
    equals("and bytes and CPU time", (1, 2, True),
           (grown["total_net_input_bytes"] // 50000, grown["total_net_output_bytes"] // 50000,
            grown["used_cpu_sys"] + grown["used_cpu_user"] > 0))
    equals("commandstats is not a default section", [False, False, True],
           ["cmdstat_" in client("INFO", word) for word in ("", "default", "all")])
    name, (_, calls, _, buckets) = client("LATENCY HISTOGRAM DECR nothing")
    equals("LATENCY has a histogram for each command", ("decr", 1, 1), (name, calls, buckets[-1]))
    for i in range(130):
        client(f"EVAL \"return {{err=ARGV[1]}}\" 0 'CODE{i} text'")
    client("HELLO 9")
    equals("scripts cannot crowd out the gateway's error codes", True, "errorstat_NOPROTO" in client("INFO"))


def refusals():
    with urllib.request.urlopen(f"http://127.0.0.1:{PORT + 200}/metrics") as page:
        found = re.findall(r'refusals_total{reason="(\w+)"} (\d+)', page.read().decode())
    return collections.Counter({reason: int(count) for reason, count in found})


def test_refusals(client):
    def check(reason, text, *lines):
        before = refusals()
        for line in lines:
            client(line)
        equals(f"{'; '.join(lines)} is counted as {reason}, and logged", ({reason: 1}, True),
               (refusals() - before, soon(lambda: logged(text))))
    client("SADD few a")
    check("unsupported", 'text="UNSUPPORTED GEOADD:', "GEOADD places 1 2 a")
    check("unsupported", 'text="UNSUPPORTED GEOPOS:', "MULTI", "GEOPOS places a", "EXEC")
    check("unsupported", 'command=eval text="UNSUPPORTED geodist:', "EVAL \"redis.pcall('geodist')\" 0")
    check("overloaded", 'command=srandmember text="OVERLOADED', "SRANDMEMBER few -999999")
    check("overloaded", 'command=exec text="OVERLOADED a negative', "MULTI", "SRANDMEMBER few -999999", "EXEC")
    check("overloaded", 'command=eval text="OVERLOADED a negative',
          "EVAL \"redis.pcall('srandmember', KEYS[1], -999999)\" 1 few")
    check("unknown", 'command="JSON.SET"', "JSON.SET secret")
    check("unknown", 'command="client|a?b??"', r'CLIENT "a\"b\n\x00"')
    client("EVAL \"redis.pcall('bf.add')\" 0")
    equals("a script's unknown command is logged, and no argument is", (True, False),
           (soon(lambda: logged('command="bf.add"')), logged("secret")))
    before, begun = refusals(), time.monotonic()
    for line in ["GET few", "EVAL \"return {err='UNSUPPORTED currency'}\" 0", "LATENCY LATEST"] + ["SWAPDB 0 1"] * 1000:
        client(line)
    with open(LOG) as log:
        lines = log.read().count("SWAPDB")
    equals("only refusals are counted, and their log lines are limited", ({"unsupported": 1000}, True),
           (refusals() - before, lines <= 101 + 10 * (time.monotonic() - begun)))


for case in test_monitor, test_slowlog, test_sizes_and_hits, test_config, test_limits, test_statistics, test_refusals:
    case(Redis(PORT))
