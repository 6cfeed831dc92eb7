"""What a web application needs: increments, reads of many keys, and writes that depend on a lock."""
import contextlib
import itertools

import gureum
from support import Task, connect, equals, kvcli, raises, until

db = connect()
LONG_TTL = 600  # No lease of this length ends during the test.


def increments():
    equals("an increment counts from 0", [1, 6, -4], [db.incr("hits"), db.incr("hits", 5), db.incr("hits", -10)])
    equals("it shares its key with kvcli, and sets no TTL on an existing key", ("-3\n", -2, None),
           (kvcli("add", "hits", "1").stdout, db.incr("hits", ttl=1000), db.get("hits", strict=True).ttl))
    db.incr("rate", ttl=1000), db.incr("rate", ttl=5000)
    equals("the TTL starts when the key is created", True, 500 < db.get("rate", strict=True).ttl <= 1000)
    db.incr("brief", 7, ttl=1)
    until(lambda: not db.get("brief", strict=True))
    equals("an expired key counts from 0 again", 1, db.incr("brief", ttl=1000))
    sums = [task.result() for task in [Task(lambda: [db.incr("hot") for _ in range(25)]) for _ in range(16)]]
    equals("sixteen threads get every sum once", list(range(1, 401)), sorted(itertools.chain(*sums)))
    me = db.using(r=1).session()
    equals("a session sees its increment", (1, "1"), (me.incr("mine"), me.get("mine").text))
    db.put("word", "one"), db.put("highest", str(2**63 - 1)), db.counter_add("likes")
    for kind, words, *arguments in [(gureum.WrongType, "", "word"), (gureum.WrongType, "", "likes"),
                                    (gureum.Invalid, "", "highest"), (gureum.Invalid, "", "hits", 2**63),
                                    (TypeError, "not float", "hits", 1.5), (TypeError, "not bool", "hits", True)]:
        raises(f"incr{tuple(arguments)} is refused", kind, words, db.incr, *arguments)
    equals("and changes nothing", ["one", str(2**63 - 1), "-2"], [db.get(k).text for k in ("word", "highest", "hits")])


def many_keys():
    db.put("m/text", "서울", ttl=1000), db.put(b"m/\xff", b"\xfe"), db.put("m/empty", ""), db.counter_add("m/counter", 3)
    db.causal_put("m/causal", "a"), db.causal_put("m/causal", "b"), db.set_add("m/set", "x", "y")
    db.put("m/large", bytes(range(256)) * 8000)
    names = ["m/text", "m/absent", b"m/\xff", b"m/text", "m/empty", "m/causal", "m/counter", "m/set", "m/large"]

    def facts(results):
        return [(one.key, sorted(one.siblings), one.version, bool(one.ttl), one.unproven) for one in results]
    equals("get_many returns what get does, in order", facts(map(db.get, names)), facts(db.get_many(iter(names))))
    equals("it takes no key, and many", [0, 5000], [len(db.get_many(map(str, range(n)))) for n in (0, 5000)])
    raises("but not too many", gureum.Invalid, "65", db.get_many, map(str, range(65537)))
    raises("it does not ignore a quorum", gureum.Invalid, "strict=", db.using(strict=True).get_many, names)
    raises("nor a long one", gureum.Invalid, "the limit is 4096", db.get_many, ["k" * 70000])
    raises("one key is no list", TypeError, "list of keys", db.get_many, "m/text")


def add(total):
    return {total.key: str(int(total.text or 0) + 1)}


def guarded_writes():
    with db.lock("leader", ttl=LONG_TTL) as lock:
        db.txn(writes={"job": "1"}, lock=lock)
        equals("a holder writes", {"job": "2"}, db.update(["job"], add, lock=lock))
        raises("its own conditions still count", gureum.ConditionFailed, "'job'", db.txn, writes={"job": "x"},
               if_values={"job": "1"}, lock=lock)
    raises("a released lock guards nothing", gureum.LockLost, "was released", db.txn, writes={"job": "x"}, lock=lock)

    for name, write in [("transaction", lambda lock: db.txn(writes={"job": "x"}, lock=lock)),
                        ("update", lambda lock: db.update(["job"], add, lock=lock))]:
        old = db.lock("leader", ttl=LONG_TTL)
        db.delete("leader")
        with db.lock("leader", ttl=LONG_TTL):
            equals("a deposed holder has not noticed yet", False, old.lost)
            raises(f"but its {name} is refused", gureum.LockLost, "nothing was written", write, old)
        equals("and it then knows", (True, "2"), (old.lost, db.get("job", strict=True).text))
        with contextlib.suppress(gureum.LockLost):
            old.release()
    raises("a name is no grant", TypeError, "held lock", db.txn, writes={"job": "x"}, lock="leader")

    for hold in 0, LONG_TTL:  # During a hold, every renewal changes the lock's value.
        versions = set()

        def write_across_renewals(key):
            count = 0
            while len(versions) < 3:
                count += bool(db.update([key], add, lock=lock))
                versions.add(db.get(lock.name).version)
            return count - int(db.get(key, strict=True).text)
        with db.lock(f"busy/{hold}", ttl=4, hold=hold) as lock:
            tasks = [Task(write_across_renewals, f"work/{hold}/{number}") for number in range(3)]
            equals(f"renewals and guarded writes do not fail each other (hold={hold})", [0] * 3,
                   [task.result() for task in tasks])


for task in [Task(cases) for cases in (increments, many_keys, guarded_writes)]:
    task.result()
