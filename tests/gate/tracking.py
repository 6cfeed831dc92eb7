#!/usr/bin/env python3
"""Which values a tracking client may keep, on four nodes behind a gateway with --read-quorum 1. Prints TAP.

usage: tracking.py CLUSTER_SH CLUSTER_DIR REDIS_PORT_OF_NODE_1 PORT_OF_GATEWAY_WITH_LITTLE_MEMORY
"""
import os
import signal
import subprocess
import sys
import time

from resp_client import Redis, equals, soon

SCRIPT, DIR, PORT = sys.argv[1], sys.argv[2], int(sys.argv[3])
SMALL_PORT = int(sys.argv[4])
KEYS = [f"key{i}" for i in range(40)]


def signal_nodes(number, *nodes):
    for node in nodes:
        with open(f"{DIR}/n{node}/pid") as pid:
            os.kill(int(pid.read()), number)


def logged(text):
    with open(f"{DIR}/n1/gate.log") as log:
        return text in log.read()


def invalidated(client):
    """Returns the keys that were invalidated since the last call. A flush counts as all keys."""
    client("PING")
    pushes, client.pushes = client.pushes, []
    return {key for _, keys in pushes for key in keys or KEYS}


def read_all(client):
    """Returns the keys that the client may not keep after it has read all keys."""
    invalidated(client)
    for key in KEYS:
        client("GET", key)
    return invalidated(client)


def test_broadcast_expiry():
    """The connection that tracks reads nothing, as in a pool. Each key must be invalidated after its TTL ends."""
    tracker, other = Redis(PORT), Redis(PORT)
    due = time.monotonic() + 3
    other("SET ttl:read 1 PX 3100")
    tracker("HELLO 3")
    tracker("CLIENT TRACKING ON BCAST PREFIX ttl:")
    expected = {"ttl:read", "ttl:written"} if other("GET ttl:read") else {"ttl:written"}
    Redis(PORT + 1)("SET ttl:written 1 PX 3100")
    seen = set()

    def all_expired():
        keys = invalidated(tracker)
        seen.update(keys if time.monotonic() > due else ())
        return seen >= expected
    equals("BCAST reports the expiry of keys that other connections have read or written", True, soon(all_expired))


def test_expiry_of_older_keys():
    """The keys are written before their prefixes are tracked, and are never read through this gateway."""
    keys, ttl_s = {"old:a:1", "old:b:2"}, 2

    def reports_expiry():  # On a busy machine, the keys can expire before the gateway has found them.
        nonlocal ttl_s
        tracker, writer, seen = Redis(PORT), Redis(PORT + 1), set()
        due = time.monotonic() + ttl_s
        for database, key in enumerate(keys):
            writer("SELECT", database)
            writer("SET", key, 1, "PX", ttl_s * 1000 + 100)
        time.sleep(0.3)  # Otherwise the last replica's write could reveal the TTL.
        tracker("HELLO 3")
        tracker("CLIENT TRACKING ON BCAST PREFIX old:a: PREFIX old:b:")
        while not seen >= keys and time.monotonic() < due + ttl_s:
            found = invalidated(tracker)
            seen.update(found if time.monotonic() > due else ())
            time.sleep(0.05)
        tracker("CLIENT TRACKING OFF")
        ttl_s *= 2
        return seen >= keys
    equals("BCAST reports the expiry of older keys, in every database", True, soon(reports_expiry))


class BroadcastCache:
    """Caches the replies to one command, which it reads through another gateway than the one that tracks the prefix."""

    def __init__(self, port, prefix):
        self.tracker, self.reader, self.replies = Redis(port), Redis(PORT + 1), {}
        self.tracker("HELLO 3")
        self.tracker("CLIENT TRACKING ON BCAST PREFIX", prefix)

    def read(self, command, keys):
        self.tracker("PING")
        pushes, self.tracker.pushes = self.tracker.pushes, []
        for _, stale in pushes:
            self.replies = {key: reply for key, reply in self.replies.items() if stale and key not in stale}
        self.replies.update({key: self.reader(command, key) for key in keys if key not in self.replies})
        return {self.replies[key] for key in keys}


def test_broadcast_of_fields():
    """Three fields of each hash expire at different times, and the other fields stay."""
    writer = Redis(PORT + 1)

    def fill(key, count):
        writer("HSET", key, *(f"{i:040} 1" for i in range(count + 3)))
        for i in range(3):
            writer("HPEXPIRE", key, 3000 + 2000 * i, "FIELDS 1", f"{i:040}")

    fill("fields:old", 1)
    fill("fields:old-paged", 1000)
    time.sleep(0.3)  # Otherwise the last replica's write could reveal the TTL.
    cache = BroadcastCache(PORT, "fields:")
    fill("fields:new", 1)
    fill("fields:new-paged", 1000)
    keys = ["fields:old", "fields:old-paged", "fields:new", "fields:new-paged"]
    equals("BCAST reports the expiry of every field, in older and newer hashes", True,
           soon(lambda: cache.read("HLEN", keys) == {1, 1000}))

    def is_quiet():  # The gateway reports an expiry in the same pass in which it would invalidate the hashes.
        writer("SET fields:clock 1 PX 1500")
        soon(lambda: not writer("EXISTS fields:clock"))
        return invalidated(cache.tracker) == {"fields:clock"}
    equals("and then leaves the hashes cached", True, soon(is_quiet))


def test_broadcast_without_room():
    """The keys that expire first are the ones that a full table would drop."""
    writer = Redis(PORT + 1)
    keys = [f"many:{i}" for i in range(20)]

    def fill(cache):
        for key in keys:
            writer("SET", key, 1, "PX 5000")
        for i in range(300):
            writer(f"SET many:{i:02000} 1 EX 3600")
            if cache:  # Unread invalidations would exceed the gateway's memory.
                cache.read("EXISTS", [])

    for when in "after", "before":
        cache = BroadcastCache(SMALL_PORT, "many:") if when == "after" else None
        fill(cache)
        cache = cache or BroadcastCache(SMALL_PORT, "many:")
        equals(f"BCAST misses no expiry if too many keys have got a TTL {when} it began", True,
               soon(lambda cache=cache: cache.read("EXISTS", keys) == {0}))
        cache.tracker("CLIENT TRACKING OFF")


def test_expired_fields(client):
    """Another gateway writes the hashes, so this one lacks their pages. Each keeps an expired field."""
    writer, hashes = Redis(PORT + 1), {"plain", "scripted"}
    fields = [f"{i:040}" for i in range(1000)]

    def expire(key, ttl_ms, *names):
        writer("HPEXPIRE", key, ttl_ms, "FIELDS", len(names), *names)

    def exists(key, field):
        if key == "timed":
            return client("EXPIRETIME", key) > 0
        script = "EVAL return(redis.call([[hexists]],KEYS[1],ARGV[1])) 1"
        return client("HEXISTS" if key == "plain" else script, key, field)

    def stay_cached():  # The invalidation of a key that expires later shows that the gateway has checked its deadlines.
        writer("SET clock 1 PX 400")
        invalidated(client)
        if any(exists(key, fields[0]) for key in hashes) or not client("GET clock"):
            return False
        soon(lambda: not writer("EXISTS clock"))
        seen = invalidated(client)
        if "clock" in seen:  # That may be the report of its write.
            return False
        return soon(lambda: seen.update(invalidated(client)) or "clock" in seen) and not seen & hashes

    for key in hashes:
        writer("HSET", key, *(field + " 1" for field in fields))
        expire(key, 3600000, *fields[2:])
        expire(key, 1, fields[0])
    equals("a paged hash with an expired field stays cached", True, soon(stay_cached))

    for key in hashes:
        expire(key, 2500, fields[500])
        expire(key, 1, fields[1])
    writer("SET timed 1 PX 2500")
    cache = {key: exists(key, fields[500]) for key in (*hashes, "timed")}

    def all_expired():
        cache.update({key: exists(key, fields[500]) for key in invalidated(client) & cache.keys()})
        return not any(cache.values())
    equals("a cache learns when the next field expires, and when a key expires after EXPIRETIME", True,
           soon(all_expired))


def main():
    test_expiry_of_older_keys()  # The gateway's watch starts with this client.
    client, writer = Redis(PORT), Redis(PORT)
    client("HELLO", 3)
    client("CLIENT", "TRACKING", "ON")
    equals("reads through a node stay cached", True, soon(lambda: not read_all(client)))
    for key in KEYS[::2]:
        writer("SET", key, 1)
    seen = set()
    equals("and are invalidated by a write", True,
           soon(lambda: seen.update(invalidated(client)) or seen >= set(KEYS[::2])))
    equals("the new values stay cached too", True, soon(lambda: not read_all(client)))
    test_expired_fields(client)
    test_broadcast_expiry()
    test_expiry_of_older_keys()
    test_broadcast_of_fields()
    test_broadcast_without_room()

    subprocess.run([SCRIPT, "kill", "2", "3", "4", "--dir", DIR], stdout=subprocess.DEVNULL, check=True)
    equals("a read that no replica answered is invalidated, and logged", True,
           soon(lambda: bool(read_all(client)) and logged("event=tracking_uncached")))
    signal_nodes(signal.SIGSTOP, 1)
    equals("the loss of the last node is logged with its reason", True,
           soon(lambda: logged("right after its read: no node can be reached")))
    signal_nodes(signal.SIGCONT, 1)
    equals("and so is the recovery", True, soon(lambda: logged("event=tracking_resumed")))


main()
