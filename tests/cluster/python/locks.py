"""The package's locks beside those of `kvcli lock`."""
import pathlib
import signal
import subprocess
import sys
import threading
import time

import gureum
from gureum.lease import Lease
from gureum.lock_queue import Place, State
from support import DIR, PATIENCE, Task, connect, equals, kvcli, raises, until

db = connect()
BUSY = 121
LONG_TTL = 600  # No lease of this length ends during the test.


def token_of_kvcli(*words):
    return int(kvcli("lock", *words, "--", "printenv", "KV_LOCK_TOKEN").stdout)


def python_token(name, **options):
    with db.lock(name, **options) as lock:
        return lock.token


def exclusion():
    with db.lock("one", ttl=LONG_TTL) as lock:
        equals("Python excludes kvcli", BUSY, kvcli("lock", "--wait", "0", "one", "--", "true").returncode)
        raises("and Python", gureum.LockBusy, "held by", db.lock, "one", wait=0.1)
        raises("one grant serves one `with`", RuntimeError, "one grant", lock.__enter__)
    equals("the lock prints its state", f"Lock('one', token={lock.token}, state='released')", repr(lock))
    holder = subprocess.Popen(["kvcli", "lock", "--ttl", str(LONG_TTL), "one", "--", "cat"], stdin=subprocess.PIPE)
    until(lambda: "state=held" in db.get("one").text)
    raises("kvcli excludes Python", gureum.LockBusy, f"pid {holder.pid}", db.lock, "one", wait=0)
    waiter = Task(db.lock, "one")
    holder.communicate()
    waiter.result().release()

    log = pathlib.Path(DIR / "turns")
    turn = 'echo "begin $KV_LOCK_TOKEN" >>"$0"; sleep 0.01; echo "end $KV_LOCK_TOKEN" >>"$0"'

    def python_turn():
        with db.lock("turns", ttl=LONG_TTL) as lock:
            subprocess.run(["sh", "-c", turn, log], env={"KV_LOCK_TOKEN": str(lock.token), "PATH": "/bin:/usr/bin"})

    def kvcli_turn():
        kvcli("lock", "--ttl", str(LONG_TTL), "turns", "--", "sh", "-c", turn, log)
    for task in [Task(lambda take=take: [take() for _ in range(10)]) for take in [python_turn, kvcli_turn] * 2]:
        task.result()
    lines = log.read_text().splitlines()
    tokens = sorted({int(line.split()[1]) for line in lines})
    equals("40 turns of both never overlap, and their tokens grow", (40, lines),
           (len(tokens), [f"{word} {token}" for token in tokens for word in ("begin", "end")]))


def tokens():
    before = token_of_kvcli("clock")
    db.delete("clock")
    until(lambda: token_of_kvcli("later") > before + 1000)
    with db.lock("clock") as lock:
        equals("a token follows the cluster's time, so it grows across a delete", True, lock.token > before)
    db.put("ahead", "state=released token=9000000000000000 lease_ms=0 id=0000000000000001 holder=test")
    with db.lock("ahead") as lock:
        equals("otherwise it is the previous token plus one", 9000000000000001, lock.token)
    equals("as for kvcli", 9000000000000002, token_of_kvcli("ahead"))


def leases():
    with db.lock("renewed", ttl=4) as lock:
        versions = set()
        until(lambda: versions.add(db.get("renewed", strict=True).version) or len(versions) > 4)
        equals("renewals outlast the TTL", (False, BUSY),
               (lock.lost, kvcli("lock", "--wait", "0", "renewed", "--", "true").returncode))
    equals("an ended lease of a lock that was released is no loss", True,
           until(lambda: time.clock_gettime(time.CLOCK_BOOTTIME) > lock._core._valid_until) and not lock.lost)
    db.lock("cron", wait=0, hold=LONG_TTL).release()
    raises("a hold outlasts the release", gureum.LockBusy, "is kept for another", db.lock, "cron", wait=0)
    equals("also for kvcli", BUSY, kvcli("lock", "--wait", "0", "cron", "--", "true").returncode)

    def arrives():
        try:
            return db.lock("abandoned", wait=0)
        except gureum.LockBusy:
            return None
    db.put("abandoned", "state=held token=5 lease_ms=1000 id=0000000000000001 holder=test")
    until(arrives).release()
    print("ok - a contender that has just arrived takes a lease that ended long ago")


def losses():
    def break_lock(then):
        with db.lock("broken", ttl=3) as lock:
            db.delete("broken")
            then(lock)
    raises("a renewal finds a broken lock", gureum.LockLost, "deleted", break_lock, lambda x: until(lambda: x.lost))
    raises("so does the release", gureum.LockLost, "deleted", break_lock, lambda _: None)
    db.put("data", "mine")
    raises("another value is not overwritten", gureum.WrongType, "not a lock", db.lock, "data")

    forks = ("import gureum, os, sys\ndb = gureum.connect()\nwith db.lock('forked', ttl=600):\n"
             "    os.wait() if os.fork() else sys.exit()\n    print(db.get('forked', strict=True).text[:10])")
    equals("a forked child does not release the lock", "state=held\n",
           subprocess.run([sys.executable, "-c", forks], capture_output=True, text=True).stdout)

    program = ("import gureum\nwith gureum.connect().lock('paused', ttl=3) as lock:\n"
               "    print(lock.token, flush=True); input(); print(lock.lost)")
    holder = subprocess.Popen([sys.executable, "-c", program], text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    token = int(holder.stdout.readline())
    holder.send_signal(signal.SIGSTOP)
    equals("kvcli succeeds a paused holder", True, token_of_kvcli("paused") > token)
    holder.send_signal(signal.SIGCONT)
    output, error = holder.communicate("\n")
    equals("the holder sees its loss at once, and `with` raises", ("True\n", True), (output, "LockLost" in error))


def dead_holders():
    """A timestamp that is too old looks the same as one that a wrong clock has written."""
    contenders = {"Python": lambda name: db.lock(name, wait=0).release(),
                  "kvcli": lambda name: kvcli("lock", "--wait", "0", name, "--", "true").check_returncode()}
    for name in contenders:
        db.put(name, "state=held token=5 lease_ms=1000 id=0000000000000001 holder=test ttl_ms=1000")
    written_ms = int(db.get("kvcli").version[:12], 16)
    until(lambda: token_of_kvcli("time") > written_ms + 2000 + 500 * PATIENCE)
    for name, contend in contenders.items():
        began = time.monotonic()
        contend(name)
        equals(f"{name} watches a holder that seems dead for its TTL", True, time.monotonic() - began >= 1)


def expiry():
    began = time.monotonic()
    db.lock("order/1", hold=LONG_TTL, expires=1).release()
    released = db.get("order/1", strict=True)
    equals("a released lock outlasts its hold by the waiters' margin and its expiry", True,
           released.ttl + time.monotonic() - began > LONG_TTL + 1.7)
    kvcli("lock", "--hold", str(LONG_TTL), "--expires", "1", "order/2", "--", "true")
    equals("a released lock does not expire in its hold", [True, True],
           [LONG_TTL / 2 < db.get(name, strict=True).ttl < 2 * LONG_TTL for name in ("order/1", "order/2")])
    for take in (lambda: token_of_kvcli("order/3", "--expires", "1"), lambda: python_token("order/3", expires=1)):
        before = take()
        until(lambda: not db.get("order/3", strict=True))
        equals("otherwise it does, and the next token is higher", True, take() > before)
    with db.lock("order/3"):
        equals("a held lock has no TTL", None, db.get("order/3", strict=True).ttl)
    raises("an expiry has limits", gureum.Invalid, "expires after", db.lock, "order/4", expires=0)


def cancellation():
    cancel = threading.Event()
    with db.lock("cancelled", ttl=LONG_TTL):
        waiter = Task(db.lock, "cancelled", cancel=cancel)
        until(lambda: db.get("cancelled.lock-queue"))
        cancel.set()
        raises("a wait can be cancelled", gureum.LockCancelled, "cancelled", waiter.result)
    raises("a cancelled wait takes no free lock", gureum.LockCancelled, "", db.lock, "cancelled", cancel=cancel)
    db.lock("cancelled", wait=0).release()
    program = "import gureum\ngureum.connect().lock('dropped', ttl=2)\nprint(flush=True)\ninput()"
    holder = subprocess.Popen([sys.executable, "-c", program], text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    holder.stdout.readline()
    equals("a lock that its program has dropped ends", 0,
           kvcli("lock", "--wait", str(30 * PATIENCE), "dropped", "--", "true").returncode)
    equals("and that program is warned", True, "dropped without release()" in holder.communicate("\n")[1])


def order():
    log = pathlib.Path(DIR / "order")

    def command(number):
        return ["sh", "-c", f'echo {number} >>"$0"', log]

    def in_python(number, cancel=None):
        with db.lock("line", ttl=LONG_TTL, cancel=cancel):
            subprocess.run(command(number))

    def in_kvcli(number):
        return subprocess.Popen(["kvcli", "lock", "--ttl", str(LONG_TTL), "line", "--", *command(number)])

    def joined(start, *arguments):
        last = db.get("line.lock-queue", strict=True).value
        waiter = start(*arguments)
        until(lambda: db.get("line.lock-queue", strict=True).value != last)
        return waiter

    cancel = threading.Event()
    with db.lock("line", ttl=LONG_TTL):
        waiters = [joined(Task, in_python, number, cancel if number == 4 else None) if number % 2 == 0 else
                   joined(in_kvcli, number) for number in range(10)]
        cancel.set()
        waiters[7].terminate()
        waiters[7].wait()
        waiters[4].join()
    for waiter in waiters:
        waiter.join() if isinstance(waiter, Task) else waiter.wait()
    equals("waiters of both kinds take turns, also if some give up", "0 1 2 3 5 6 8 9".split(), log.read_text().split())
    with db.lock("line", ttl=LONG_TTL):
        dead, successor = joined(in_kvcli, "dead"), joined(Task, in_python, "alive")
        dead.kill()
        dead.wait()
    successor.result()
    equals("a dead waiter does not block the next", "alive", log.read_text().split()[-1])


def burst():
    places = [Place(None, None, b"burst", f"{number:016x}", LONG_TTL) for number in range(10)]
    for before, place in zip(places, places[1:]):
        place._follow(before._id.encode())

    def pauses():
        return [place.wait_left(Lease(None)) > 0 for place in places[1:]]
    pauses()
    equals("waiters with equal turns poll less if two of their process are ahead", [False] + [True] * 8, pauses())
    places[6].state = State.LEFT
    equals("those that have left do not count", [False, False, True], pauses()[6:])
    places[0]._follow(places[3]._id.encode())
    equals("a cycle ends the count", 4, places[3]._count_ahead())


CASES = exclusion, tokens, leases, losses, dead_holders, expiry, cancellation, order, burst
for task in [Task(cases) for cases in CASES]:
    task.result()
