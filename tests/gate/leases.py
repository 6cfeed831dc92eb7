#!/usr/bin/env python3
"""No interface reports a lease as absent while its holder renews it in time. Prints TAP.

usage: leases.py paused CLUSTER_DIR DNS_PORT REDIS_PORT:HTTP_PORT...   the readers pause with answers on the way
       leases.py slow REDIS_PORT:HTTP_PORT...                          a coordinator hears the replicas late
       leases.py steady REDIS_PORT:HTTP_PORT...                        reads at all gateways until SIGTERM

On a busy machine a lease can really expire, so a read counts only if the acknowledged renewals cover all its time.
"""
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import signal
import subprocess
import sys
import threading
import time

sys.dont_write_bytecode = True
SCRIPTS = pathlib.Path(__file__).parent / "../../scripts"
sys.path[:0] = [str(SCRIPTS / "bench/careless"), str(SCRIPTS / "chaos")]
from renewals import Renewals  # noqa: E402
from resp_client import PATIENCE_S, equals, soon  # noqa: E402
from wire import Redis, Refusal  # noqa: E402

TTL_S = 3
CLOCK_ERROR_S = 1.2  # A node that restarts may put its clock a second ahead.
PAUSE_S = TTL_S + 2.3  # libkv leaves a transaction's read to a node within 2 s of the expiry.
ATTEMPTS = 8
SLOW_ATTEMPTS = 30  # In most attempts the coordinator gives up on the replicas, and so reaches no majority.
DEDICATED_WATCHES = 128
KEY, HASH, MIXED, NAME = "lease/key", "lease/hash", "lease/mixed", "api.lease.lab"
RENEW_FIELD = "redis.call('HSET', KEYS[1], 'f', 'mine') redis.call('HPEXPIRE', KEYS[1], ARGV[1], 'FIELDS', 1, 'f')"
now = time.monotonic


class Holder(threading.Thread):
    def __init__(self, renew):
        super().__init__(daemon=True)
        self.renew, self.renewals, self.over = renew, Renewals(TTL_S, CLOCK_ERROR_S), threading.Event()
        self.start()
        assert soon(lambda: self.renewals.spans), "the lease was never written"

    def run(self):
        while not self.over.wait(0.15):
            sent = now()
            if self.renew():
                self.renewals.acknowledge(sent, now())


def call(port, *commands):
    """Returns the replies, or None if one failed. Each call has its own connection, because gateways restart."""
    with contextlib.suppress(OSError), contextlib.closing(Redis(port)) as redis:
        replies = [redis.call(*words) for words in commands]
        return None if any(isinstance(reply, Refusal) for reply in replies) else replies


def hold_keys(ports):
    """A key, a hash whose only field expires, and a hash that also has a permanent field."""
    ms = TTL_S * 1000
    commands = [("SET", KEY, "mine", "PX", ms, "GET"), *(("EVAL", RENEW_FIELD, 1, key, ms) for key in (HASH, MIXED))]
    assert soon(lambda: call(ports[0], ("HSET", MIXED, "permanent", "x")))
    return Holder(lambda: any(call(port, *commands) for port in ports))


def kvcli(*words):
    return subprocess.run(["kvcli", *map(str, words)], capture_output=True, text=True, check=False)


# A reader is a generator. It connects, sends its request, and finally yields whether the answer has the lease.
def redis_reader(port, found, *commands):
    with contextlib.closing(Redis(port)) as redis:
        yield
        for words in commands:
            redis.send(*words)
        yield
        yield found([redis.read() for _ in commands][-1])


def http_reader(port, found, path, body=None):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)) as web:
        web.connect()
        yield
        web.request("POST" if body else "GET", path, body and json.dumps(body))
        yield
        yield found in web.getresponse().read().decode()


def cli_reader(process, found, command):
    for _ in range(20):  # The handle then has the ring, and asks the replicas itself.
        print(f"get {KEY}", file=process.stdin, flush=True)
        process.stdout.readline()
    yield
    print(command, file=process.stdin, flush=True)
    yield
    yield found in process.stdout.readline()


def gateway_readers(redis, web):
    def mine(reply):
        return "mine" in repr(reply)

    return {
        "GET": redis_reader(redis, mine, ("GET", KEY)),
        "EXISTS of two keys": redis_reader(redis, lambda count: count == 2, ("EXISTS", KEY, HASH)),
        "HGET of the only field": redis_reader(redis, mine, ("HGET", HASH, "f")),
        "HGETALL": redis_reader(redis, mine, ("HGETALL", MIXED)),
        "a script on a field": redis_reader(
            redis, mine, ("EVAL_RO", "return redis.call('HGET', KEYS[1], 'f')", 1, MIXED)),
        "MULTI": redis_reader(redis, lambda both: both == [b"mine", b"mine"],
                              ("MULTI",), ("GET", KEY), ("HGET", HASH, "f"), ("EXEC",)),
        "HTTP GET": http_reader(web, "mine", f"/kv/{KEY}"),
        "HTTP GET of a hash": http_reader(web, '"f":"mine"', f"/kv/{MIXED}?explain=1"),
        "HTTP transaction": http_reader(web, "aborted", "/txn", {"conditions": [{"key": KEY, "exists": False}]}),
    }


def signal_all(pids, number):
    for pid in pids:
        os.kill(pid, number)


def read_during_pause(readers, nodes, victims):
    """The stopped nodes hold the answers back until the victims have stopped."""
    for reader in readers.values():
        next(reader)
    try:
        signal_all(nodes, signal.SIGSTOP)
        for reader in readers.values():
            next(reader)
        time.sleep(0.05)
        signal_all(victims, signal.SIGSTOP)
        signal_all(nodes, signal.SIGCONT)
        time.sleep(PAUSE_S)
    finally:
        signal_all(nodes + victims, signal.SIGCONT)
    return [name for name, reader in readers.items() if not next(reader)]


def collect(source):
    """Returns a list that receives the lines of `source` in the background."""
    lines = []
    threading.Thread(target=lambda: lines.extend(map(str, source)), daemon=True).start()
    return lines


def subscribe(port, *channels):
    redis = Redis(port)
    for channel in channels:
        redis.call("PSUBSCRIBE" if "*" in channel else "SUBSCRIBE", channel)
    return collect(redis.input)


def start_watchers(redis, web, follower):
    stream = http.client.HTTPConnection("127.0.0.1", web)
    stream.request("GET", "/follow?prefix=lease/")
    prefix = "__keyspace@0__:"
    watchers = {"kvcli follow": collect(follower.stdout), "HTTP /follow": collect(stream.getresponse()),
                "a pattern": subscribe(redis, prefix + "lease/*"),
                "a shared watch": subscribe(redis, *(f"{prefix}{n}" for n in range(DEDICATED_WATCHES)), prefix + KEY)}
    assert soon(lambda: all(any(KEY in line for line in lines) for lines in watchers.values()))
    return watchers


def reporting_expiry(watchers, since):
    return [name for name, lines in watchers.items() if any("expired" in line for line in lines[since[name]:])]


def dig(port, *question):
    return subprocess.run(["dig", "@127.0.0.1", "-p", port, "+short", f"+time={PATIENCE_S}", *question],
                          capture_output=True, text=True, check=False).stdout.strip()


def paused(directory, dns_port, gateways, processes):
    def start(*words):
        processes.append(subprocess.Popen(["kvcli", "--json", *words], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                          stderr=subprocess.DEVNULL, text=True))
        return processes[-1]

    (holder_port, _), (redis, web) = gateways[:2]
    nodes = [int(path.read_text()) for path in pathlib.Path(directory).glob("n*/pid")]
    servers = [int(pathlib.Path(directory, "n2", name).read_text()) for name in ("gate.pid", "dns.pid")]
    assert kvcli("dns", "zone", "add", "lease.lab").returncode == 0
    holders = [hold_keys([holder_port]),
               Holder(lambda: kvcli("dns", "add", NAME, 5, "A", "10.0.0.7", "--expires", TTL_S).returncode == 0)]
    watchers = start_watchers(redis, web, start("follow", "lease/"))
    commands = {f"get {KEY}": "mine", f"get {MIXED}": '"f":"mine"', f"txn if {KEY} absent": "aborted"}
    clients = {command: start() for command in commands}
    for _ in range(ATTEMPTS):
        assert soon(lambda: dig(dns_port, NAME) == "10.0.0.7")
        for _ in range(20):  # The gateway then has its connections, and asks the replicas itself.
            call(redis, ("MGET", KEY, HASH, MIXED))
        began, soa, since = now(), dig(dns_port, "lease.lab", "SOA"), {n: len(lines) for n, lines in watchers.items()}
        readers = gateway_readers(redis, web)
        readers.update({f"kvcli {text}": cli_reader(clients[text], found, text) for text, found in commands.items()})
        missing = read_during_pause(readers, nodes, servers + [process.pid for process in processes])
        resumed = {name: len(lines) for name, lines in watchers.items()}
        assert soon(lambda: all(len(lines) > resumed[name] + 30 for name, lines in watchers.items()))  # noqa: B023
        expired, served = reporting_expiry(watchers, since), (dig(dns_port, NAME), dig(dns_port, "lease.lab", "SOA"))
        if all(holder.renewals.cover(began, now()) for holder in holders):
            break
    else:
        sys.exit("the holders could not renew their leases in time")
    equals(f"{len(readers)} kinds of paused read find the lease", [], missing)
    equals("no paused watcher reports an expiry", [], expired)
    equals("a paused DNS server keeps the record and the serial", ("10.0.0.7", soa), served)
    for holder in holders:
        holder.over.set()
    equals("all watchers report the expiry when the renewals end", True,
           soon(lambda: len(reporting_expiry(watchers, since)) == len(watchers)))
    equals("so does the DNS server", True, soon(lambda: dig(dns_port, NAME) == ""))
    equals("and the fields are gone", [[b"permanent", b"x"], 0], call(redis, ("HGETALL", MIXED), ("EXISTS", KEY, HASH)))


def slow(gateways):
    holder = hold_keys([gateways[0][0]])
    place = json.loads(kvcli("--json", "where", KEY).stdout)
    node = place["fallbacks"][0]
    commands = [("get", KEY), ("get", KEY, "--strict"), ("scan", KEY), ("txn", "get", KEY)]
    for _ in range(SLOW_ATTEMPTS):
        began = now()
        for replica in place["homes"]:
            kvcli("fault", "delay", TTL_S * 1000 + 300, "--from", replica, "--to", node)
        readers = [subprocess.Popen(["kvcli", "--via", node, *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                    text=True) for words in commands]
        time.sleep(0.3)  # A longer fault would make the node suspect the replicas.
        assert soon(lambda: kvcli("fault", "clear").returncode == 0)
        answers = [reader.communicate()[0] for reader in readers]
        if not holder.renewals.cover(began, now()):
            continue
        for words, reader in zip(commands, readers[:2]):
            assert reader.returncode != 1, f"'{' '.join(words)}' may fail, but it has reported the lease absent"
        if all(reader.returncode in (0, 1) for reader in readers):
            break
    else:
        sys.exit(f"the holder could not renew its lease in time, or a request kept failing: {answers}")
    for words, answer in zip(commands, answers):
        found = KEY if words[0] == "scan" else "mine"
        equals(f"'{' '.join(words)}' finds the lease at a slow coordinator",
               found, found if found in answer.split() else answer)


def steady(gateways):
    ports, over, reads = [redis for redis, _ in gateways], threading.Event(), []
    signal.signal(signal.SIGTERM, lambda *_: over.set())
    holder = hold_keys(ports)
    script = "return redis.call('EXISTS', KEYS[1]) + redis.call('HEXISTS', KEYS[2], 'f')"
    for port in itertools.cycle(ports):
        if over.wait(0.1):
            break
        began = now()
        replies = call(port, ("EVAL_RO", script, 2, KEY, HASH), ("SET", KEY, "rival", "NX", "PX", 1))
        if replies:
            reads.append((began, now(), replies))
    judged = [replies for began, ended, replies in reads if holder.renewals.cover(began, ended)]
    equals(f"the renewals cover many reads ({len(judged)} of {len(reads)})", True, len(judged) > len(reads) / 10)
    equals("each finds the lease, and no rival takes it", [], [replies for replies in judged if replies != [2, None]])


def main():
    mode, arguments, processes = sys.argv[1], sys.argv[2:], []
    gateways = [tuple(map(int, pair.split(":"))) for pair in arguments[2 if mode == "paused" else 0:]]
    try:
        if mode == "paused":
            paused(*arguments[:2], gateways, processes)
        else:
            {"slow": slow, "steady": steady}[mode](gateways)
    finally:
        for process in processes:
            process.kill()


main()
