#!/usr/bin/env python3
"""A lock, a queue, a rate limiter and Django's cache as programs in Python have them, through gates, while the test kills nodes.

usage: tools.py PORT...   until SIGTERM, and up to five minutes longer for those that have not done enough by then (a lock
whose gate was killed is held for 10 s). Prints TAP: no lock ever had two owners, no limiter let one more through.
"""
import itertools
import signal
import sys
import threading
import time

import redis
from django.conf import settings

try:
    import django.core.cache.backends.redis as own  # from Django 4 on

    BACKEND, ERRORS = own.__name__ + ".RedisCache", redis.RedisError
except ImportError:
    from django_redis.exceptions import ConnectionInterrupted

    BACKEND, ERRORS = "django_redis.cache.RedisCache", (redis.RedisError, ConnectionInterrupted)

PORTS = [int(port) for port in sys.argv[1:]]
LIMIT = 5
settings.configure(
    CACHES={
        "default" if port == PORTS[0] else str(port): {
            "BACKEND": BACKEND,
            "LOCATION": "redis://127.0.0.1:%d" % port,
        }
        for port in PORTS
    }
)
from django.core.cache import caches  # noqa: E402 (wants the settings)

end = float("inf")
failed = False


def stop(*_):
    global end
    end = time.monotonic() + 300


signal.signal(signal.SIGTERM, stop)


def say(good, text):
    global failed
    failed |= not good
    print("%sok - %s" % ("" if good else "not ", text))


class Work:
    """Does something again and again in some threads, each with a gate of its own, and counts what fails."""

    def __init__(self, threads, step, enough):
        self.step, self.enough, self.errors = step, enough, 0
        self.threads = [threading.Thread(target=self.run, args=(PORTS[i % len(PORTS)],)) for i in range(threads)]

    def run(self, port):
        while end == float("inf") or (not self.enough() and time.monotonic() < end):
            try:
                self.step(port)
            except ERRORS:
                self.errors += 1
            time.sleep(0.02)


owners, worst, held = [], 0, 0


def lock(port):
    global worst, held
    own = redis.Redis(port=port).lock("tool:py", timeout=10, sleep=0.01, blocking_timeout=2)
    if own.acquire():
        owners.append(port)
        worst = max(worst, len(owners))
        time.sleep(0.003)
        owners.remove(port)
        held += 1
        own.release()


pushed, taken, numbers = [], [], itertools.count()


def push(port):
    job = next(numbers)
    redis.Redis(port=port).rpush("jobs", job)
    pushed.append(job)
    time.sleep(0.005)


def take(port):
    """Waits for a job as workers do."""
    job = redis.Redis(port=port).blpop("jobs", timeout=1)
    if job:
        taken.append(int(job[1]))


batches, wrong = 0, 0


def cache(port):
    """set_many is a transaction of SETs: what it says it has done, all gates have."""
    global batches, wrong
    here, there = caches["default" if port == PORTS[0] else str(port)], caches["default"]
    pages = {"page:%d:%d" % (port, i): [batches, i] for i in range(20)}
    here.set_many(pages, 60)
    wrong += there.get_many(pages) != pages
    batches += 1
    time.sleep(0.2)


users, through, counted = 0, {}, threading.Lock()


def full():
    """Users who came through as often as they may."""
    with counted:
        return sum(count == LIMIT for count in through.values())


def shop(port):
    """An application with Flask-Limiter, whose counters are at that gate."""
    app = flask.Flask("shop")
    Limiter(key_func=lambda: flask.request.args["user"], app=app, default_limits=["%d per hour" % LIMIT], storage_uri="redis://127.0.0.1:%d" % port)
    app.add_url_rule("/", "page", lambda: "welcome")
    app.register_error_handler(redis.RedisError, lambda _: ("no counter", 500))
    return app


def limiter(port):
    """Each user is let through LIMIT times, from whichever gate it is asked."""
    global users
    with counted:
        users += 1
        user = "user%d" % (users // (3 * LIMIT))
    status = shops[port].test_client().get("/?user=" + user).status_code
    if status == 500:
        raise redis.RedisError()
    if status == 200:
        with counted:
            through[user] = through.get(user, 0) + 1


works = {
    "lock": Work(4, lock, lambda: held > 20),
    "push": Work(2, push, lambda: len(taken) > 20),
    "take": Work(4, take, lambda: len(taken) > 20),
    "cache": Work(2, cache, lambda: batches > 5),
}
try:
    import flask
    from flask_limiter import Limiter

    shops = {port: shop(port) for port in PORTS}
    works["limiter"] = Work(4, limiter, lambda: full() > 5)
except ImportError:
    print("ok - Flask-Limiter # SKIP python3-flask-limiter is not installed")

for work in works.values():
    for thread in work.threads:
        thread.start()
for work in works.values():
    for thread in work.threads:
        thread.join()
say(worst == 1 and works["lock"].enough(), "redis-py: a lock was held %d times, never by two; %d errors" % (held, works["lock"].errors))
left = [int(job) for job in redis.Redis(port=PORTS[0]).lrange("jobs", 0, -1)]
lost = len(set(pushed) - set(taken) - set(left))  # by a worker that was not told what it took
good = works["take"].enough() and len(taken + left) == len(set(taken + left)) and lost <= works["take"].errors
say(good, "BLPOP: %d jobs were done, none twice; %d lost by %d errors" % (len(taken), lost, works["take"].errors))
say(wrong == 0 and works["cache"].enough(), "Django, %s: %d times set_many, all of it there; %d errors" % (BACKEND.split(".")[0], batches, works["cache"].errors))
if "limiter" in works:
    most = max(through.values())
    text = "Flask-Limiter: %d of %d users came through %d times, none more often; %d errors"
    say(most == LIMIT and works["limiter"].enough(), text % (full(), len(through), LIMIT, works["limiter"].errors))
sys.exit(failed)
