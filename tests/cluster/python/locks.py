"""The package's locks beside those of `kvcli lock`."""
import pathlib
import signal
import subprocess
import sys
import time

import gureum
from support import DIR, Task, connect, equals, kvcli, raises, until

db = connect()
BUSY = 121
LONG_TTL = 600  # No lease of this length ends during the test.


def token_of_kvcli(name):
    return int(kvcli("lock", name, "--", "printenv", "KV_LOCK_TOKEN").stdout)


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
           until(lambda: time.clock_gettime(time.CLOCK_BOOTTIME) > lock._valid_until) and not lock.lost)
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


for task in [Task(cases) for cases in (exclusion, tokens, leases, losses)]:
    task.result()
