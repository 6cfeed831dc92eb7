"""Every method of the package, with ordinary and awkward arguments, on five nodes and across a network partition."""
import http.client
import itertools
import json
import multiprocessing
import pickle
import subprocess
import urllib.request

import gureum
from support import FORM, GATEWAYS, Task, cluster, connect, equals, kvcli, raises, until

db = connect()


def plain_keys():
    written = db.put("city", "서울", ttl=1000, w=3)
    city = db.get("city", r=1)
    equals("a get returns the value and version of the put", ("서울", "서울".encode(), written.version, False),
           (city.text, city.value, city.version, written.unordered))
    equals("it has the remaining TTL", True, 500 < city.ttl <= 1000)
    equals("kvcli sees the same key", "서울", kvcli("get", "city").stdout)
    db.put("empty", "")
    equals("an empty value exists", (True, ""), (bool(db.get("empty")), db.get("empty").text))
    absent = db.get("absent")
    equals("an absent key is false, and proven", (False, None, None, False),
           (bool(absent), absent.text, absent.version, absent.unproven))
    large = bytes(range(256)) * 20000
    db.put("large", large)
    equals("a value of 5 MB survives a get and a scan", [True, True],
           [result.value == large for result in (db.get("large"), *db.scan("large"))])
    equals("results print briefly", [f"Result('city', text='서울', version='{written.version}')",
                                     "Result('absent', absent=True)", True],
           [repr(gureum.Result("city", city.siblings, city.version)), repr(absent), len(repr(db.get("large"))) < 200])
    db.delete("large")
    equals("a delete removes the key", False, bool(db.get("large")))
    db.put("brief", "x", ttl=1)
    equals("a key expires, and is then not renewed", (True, None),
           (until(lambda: not db.get("brief", strict=True)), db.renew("brief", 5)))
    renewed = db.renew("city", 5000, if_version=written.version)
    equals("a renewal sets the TTL, and returns the new version", (True, renewed.version),
           (db.get("city").ttl > 4000, db.get("city", strict=True).version))
    raises("a renewal of another version fails", gureum.ConditionFailed, "", db.renew, "city", 5,
           if_version=written.version)
    equals("where agrees with kvcli", True, " ".join(db.where("city").replicas) in kvcli("where", "city").stdout)


def conditions():
    first = db.put("seat", "Ann", if_version=db.get("seat").version)
    raises("the version of an absent key is a condition", gureum.ConditionFailed, "nothing was changed",
           db.put, "seat", "Ben", if_version=None)
    raises("so is if_absent", gureum.ConditionFailed, "", db.put, "seat", "Ben", if_absent=True)
    second = db.put("seat", "Cho", if_version=first.version)
    raises("an old version deletes nothing", gureum.ConditionFailed, "", db.delete, "seat", if_version=first.version)
    db.delete("seat", if_version=second.version)
    raises("* needs a key that exists", gureum.ConditionFailed, "", db.put, "seat", "Ben", if_version="*")


def mergeable_keys():
    db.causal_put("cart", "milk", db.get("cart").context)
    db.causal_put("cart", b"\xff")
    cart = db.get("cart")
    equals("a get and a scan show all siblings", [[b"milk", b"\xff"]] * 2,
           [sorted(result.siblings) for result in (cart, *db.scan("cart"))])
    raises("no sibling is hidden", gureum.Siblings, "2 siblings", lambda: cart.value)
    db.causal_put("cart", "merged", cart.context)
    equals("a context replaces its siblings", "merged", db.get("cart").text)
    db.causal_delete("cart", db.get("never written").context)
    equals("a delete that has seen nothing deletes nothing", "merged", db.get("cart").text)
    db.causal_delete("cart", db.get("cart").context)
    equals("a causal key is deleted", False, bool(db.get("cart")))
    equals("a counter adds", [0, 5, 2, 2], [db.counter_get("n"), db.counter_add("n", 5), db.counter_add("n", -3),
                                            db.counter_get("n")])
    equals("a set has text and bytes", [3, 1, 0, {"구름", b"\xfe"}],
           [db.set_add("s", "구름", b"\xfe", "x"), db.set_remove("s", "x"), db.set_add("s"), db.set_members("s")])
    equals("a scan shows a counter's total", ["2"], [result.text for result in db.scan("n")])
    raises("a counter is no set", gureum.WrongType, "counter", db.set_add, "n", "x")
    raises("a transaction refuses a counter", gureum.WrongType, "", db.update, ["n"], lambda n: {"n": "1"})
    db.counter_delete("n"), db.set_delete("s")
    equals("both are deleted", (0, set()), (db.counter_get("n"), db.set_members("s")))


def transactions():
    first = db.txn(if_values={"a": None}, writes={"a": "1", b"\xff": b"\xfe"}, ttls={"a": 1000})
    a, binary, nothing = db.txn(reads=["a", b"\xff", "nothing"]).reads
    equals("a transaction writes and reads", ("1", True, b"\xfe", False, first.versions),
           (a.text, a.ttl > 500, binary.value, bool(nothing), [a.version, binary.version]))
    raises("an abort names the key", gureum.ConditionFailed, "'a'", db.txn, if_values={"a": "2"}, writes={"b": "x"})
    db.txn(if_versions={"a": a.version, "b": None, b"\xff": "*"}, writes={"a": None})
    equals("None deletes", False, bool(db.get("a")))

    def add(total):
        return {"total": str(int(total.text or 0) + 1)}
    for task in [Task(lambda: [db.update(["total"], add, receipts="done/") for _ in range(10)]) for _ in range(4)]:
        task.result()
    equals("threads that share a client lose no update", ("40", 40), (db.get("total").text, len([*db.keys("done/")])))
    equals("a receipt lasts for a day", True, next(db.scan("done/")).ttl > 80000)
    equals("calls with one id commit once", [{"total": "41"}, None], [db.update(["total"], add, id=0) for _ in "12"])
    for keys in ["other"], ["total", "other"], ["tot", "al"], []:
        raises(f"that id with the keys {keys} is refused", gureum.Invalid, "id '0'", db.update, keys,
               lambda *_: {"other": "x"}, id=0)
    equals("the order and type of the keys do not matter", [{"p": "1"}, None, False],
           [db.update(["p", "q"], lambda *_: {"p": "1"}, id=1), db.update([b"q", "p", "p"], dict, id=1),
            bool(db.get("other"))])
    db.put("receipts/2", "applied by attempt " + "0" * 32)
    equals("a receipt that records no keys counts for any keys", None, db.update(["total"], add, id=2))
    db.put("total", "0", ttl=1000)
    before = db.get("total", strict=True).ttl
    db.update([b"total"], add)
    equals("an update keeps the expiry", True, 500 < db.get("total", strict=True).ttl <= before)
    db.update(["total"], add, ttls={"total": None})
    equals("unless it is told otherwise", None, db.get("total", strict=True).ttl)
    raises("the function's exception passes", gureum.Unavailable, "mine", db.update, ["total"],
           lambda _: (_ for _ in ()).throw(gureum.Unavailable("mine")))
    equals("a function may write nothing", {}, db.update(["total"], lambda _: None))
    raises("a receipt overwrites no other value", gureum.WrongType, "not a receipt", db.update, [], dict,
           receipts="", id="total")
    raises("a session says that it has no transactions", AttributeError, "transactions", lambda: db.session().txn)


def large_reads():
    spool = {f"spool/{number}": bytes([number % 2 * 128 + number]) * 1_000_000 for number in range(20)}
    for key, value in spool.items():
        db.put(key, value)
    for writes in {}, dict.fromkeys(spool):
        equals(f"a transaction with {len(writes)} deletes returns the 20 MB that it has read", True,
               {read.key: read.value for read in db.txn(reads=spool, writes=writes).reads} == spool)


def awkward_keys():
    names = ["/", "//", "a//b", "a/", "..", "../x", "a/../b", ".", "%", "%41", "%zz", "a b+c", "?x=1&y#z", "구름", "\r\n",
             "\0", "😀", '"\\', b"\xff\xfe", b"a\x80/..", bytes(range(256)), "k" * 4000]
    problems = []
    for name in names:
        written = db.put(name, name)
        value = name if isinstance(name, bytes) else name.encode()
        found = [db.get(name).value, db.txn(reads=[name]).reads[0].value, db.session().get(name).value]
        if found != [value] * 3 or not db.renew(name, 1000, if_version=written.version) or not db.where(name).replicas:
            problems.append(name)
    equals("awkward keys are written, read and renewed", [], problems)
    with db.watch() as events:
        watched = {event.key for event in iter(lambda: next(events), gureum.Event("ready"))}
    equals("they are listed, scanned and watched", [set()] * 3,
           [set(names) - found for found in (set(db.keys()), {item.key for item in db.scan()}, watched)])
    equals("they are prefixes", [], [name for name in names if name not in db.keys(name)])
    for name in names:
        db.delete(name)
    equals("they are deleted", [], [name for name in names if db.get(name)])
    for name in names:
        db.lock(name, wait=0).release()
        db.delete(name)
    equals("they name counters", [1] * len(names), [db.counter_add(name) for name in names])


def many_keys():
    for start in range(0, 2500, 100):
        db.txn(writes={b"many/\xff%d" % number: "x" for number in range(start, start + 100)})
    equals("a listing continues over pages", [2500, 2500],
           [len(set(db.keys("many/"))), len({item.key for item in db.scan("many/")})])


def watches():
    port = int(GATEWAYS[0].rpartition(":")[2]) - 200
    subprocess.run(["redis-cli", "-p", str(port), "hset", "w/hash", "field", "1"], check=True, capture_output=True)
    events = db.watch("w/")
    equals("a watch lists, with collections as JSON",
           ["Event('begin')", """Event('put', 'w/hash', value=b'{"field": "1"}', type='collection')""",
            "Event('ready')"], sorted(repr(next(events)) for _ in range(3)))
    written = db.put("w/a", b"\xff", ttl=1000)
    event = next(events)
    equals("it reports a put", ("put", "w/a", b"\xff", True), (event.kind, event.key, event.value, event.ttl > 500))
    until(lambda: event.version == written.version or next(events).version == written.version)
    db.delete("w/a")
    equals("and a delete", "w/a", next(event for event in events if event.kind == "deleted").key)
    reader = Task(list, events)
    events.close()
    equals("another thread can end it", [], [event for event in reader.result() if event.kind == "put"])
    for result in db.get("w/hash"), next(db.scan("w/hash")), db.txn(reads=["w/hash"]).reads[0]:
        raises("a collection's stored bytes are not shown as text", gureum.WrongType, "Redis hash", lambda: result.text)
    for asked, expected in (None, (200, "15")), ("2", (200, "2")), ("0", (400, None)), ("16", (400, None)):
        connection = http.client.HTTPConnection(GATEWAYS[0].removeprefix("http://"))
        connection.request("GET", "/follow?prefix=w/", headers={"Gureum-Heartbeat": asked} if asked else {})
        response = connection.getresponse()
        equals(f"the heartbeat {asked} gives {expected}", expected,
               (response.status, response.getheader("Gureum-Heartbeat")))
        connection.close()


def read_own_key(number):
    db.put(f"child/{number}", str(number))
    return all(db.get(f"child/{number}").text == str(number) for _ in range(30))


def processes():
    db.get("warm")
    if FORM == "blocking":  # A forked child lacks the thread of the event loop.
        with multiprocessing.get_context("fork").Pool(3) as pool:
            equals("forked children share no connection", [True] * 6, pool.map(read_own_key, range(6)))
    error = gureum.OutcomeUnknown("why")
    error.id = "7"
    equals("an exception crosses processes", "7", pickle.loads(pickle.dumps(error)).id)


def wrong_arguments():
    for kind, words, function in [
            (TypeError, "str or bytes, not int", lambda: db.put("k", 1)),
            (TypeError, "not NoneType", lambda: db.get(None)),
            (TypeError, "list of keys", lambda: db.update("key", dict)),
            (TypeError, "must return a dict", lambda: db.update(["k"], lambda _: "text")),
            (gureum.Invalid, ".version of a result", lambda: db.put("k", "v", if_version=db.get("k"))),
            (gureum.Invalid, "not 'junk'", lambda: db.put("k", "v", if_version="junk")),
            (gureum.Invalid, "the key is empty", lambda: db.put("", "v")),
            (gureum.Invalid, "the limit is 4096", lambda: db.get("k" * 100000)),
            (gureum.Invalid, "--value-max", lambda: db.put("k", bytes(9 << 20))),
            (gureum.Invalid, "--request-max", lambda: db.put("k", bytes(65 << 20))),
            (gureum.Invalid, "seconds, not 0", lambda: db.put("k", "v", ttl=0)),
            (gureum.Invalid, "is not written", lambda: db.txn(writes={"k": "v"}, ttls={"K": 5})),
            (gureum.Invalid, "ttls names b'K'", lambda: db.update(["k"], lambda _: {"k": "v"}, ttls={"K": 5})),
            (gureum.Invalid, "not empty", lambda: db.update(["k"], lambda _: {"k": "v"}, id="")),
            (gureum.Invalid, "without via", lambda: db.using(via="n1").renew("k", 5)),
            (gureum.Invalid, "seconds, not None", lambda: connect(timeout=None)),
            (gureum.Invalid, "replication factor", lambda: db.get("k", r=4)),
            (gureum.Invalid, "no node is named n9", lambda: db.using(via="n9").get("k")),
            (gureum.Invalid, "no version, context or token", lambda: db.causal_put("k", "v", "x\r\nIf-Match: *")),
            (gureum.Invalid, "Gureum-Session", lambda: db.session("damaged").get("k")),
            (gureum.Invalid, "1 second", lambda: db.lock("k", ttl=0)),
            (gureum.Invalid, "out of range", lambda: connect("localhost:80800")),
            (gureum.Invalid, "is empty", lambda: connect("")),
            (gureum.Invalid, "unencrypted", lambda: connect(GATEWAYS, password="secret")),
            (gureum.Unavailable, "unknown path", lambda: connect(GATEWAYS[0] + "/elsewhere"))]:
        raises(f"{kind.__name__}: {words}", kind, words, function)
    equals("none of them has written", False, bool(db.get("k")))


def get_many(*keys):
    with urllib.request.urlopen(GATEWAYS[0] + "/kv", json.dumps(keys).encode()) as response:
        return json.load(response)["keys"]


def network_partition():
    def keys_with(minority_replicas):
        return (key for key in map(str, range(1000))
                if len({"n1", "n2"} & set(db.where(key).replicas)) == minority_replicas)
    key, plain, causal, counter, members = itertools.islice(keys_with(0), 5)
    absent = next(keys_with(1))
    every = db.using(w=3)  # A replica that answers late would get a hint on n1 or n2, which could then serve the key.
    every.put(plain, "x"), every.causal_put(causal, "x"), every.counter_add(counter), every.set_add(members, "x")

    def nothing_is_absent(when, client):
        for kind, read, name in [("plain key", client.get, plain), ("key in a session", client.session().get, plain),
                                 ("causal key", client.get, causal), ("counter", client.counter_get, counter),
                                 ("set", client.set_members, members)]:
            raises(f"a {kind} whose replicas are {when} is not absent", gureum.Unavailable, "replicas", read, name)
    db.put(key, "old", w=3)
    cluster("partition", "1,2/3,4,5")
    cluster("wait", "dead", 1, 2, 3, 4, 5)
    minority, majority = db.using(via="n1"), db.using(via="n4")
    nothing_is_absent("cut off", minority)
    equals("with one replica, an absence is unproven", f"Result('{absent}', absent=True, unproven=True)",
           repr(minority.get(absent)))
    equals("so is that of a counter or set", ["0 (unproven)", "set() (unproven)", "0"],
           [repr(minority.counter_get(absent)), repr(minority.set_members(absent)), str(minority.counter_get(absent))])
    equals("a write is then unordered", [True, True, False],
           [minority.put(key, "x").unordered, minority.delete(key).unordered, majority.put(key, "y").unordered])
    raises("a strict write is refused with the cause", gureum.Unavailable, "reach", minority.put, key, "x", strict=True)
    minority.causal_put("shared", "milk"), majority.causal_put("shared", "eggs")
    cluster("heal")
    equals("both sides' writes survive", True, until(lambda: sorted(db.get("shared").texts) == ["eggs", "milk"]))
    cluster("kill", 3, 4, 5)
    cluster("wait", "dead", 3, 4, 5)
    nothing_is_absent("dead", db)
    raises("nor does get_many() take it for absent", gureum.Unavailable, "replicas", db.get_many, [absent, plain])
    equals("it marks an unproven absence", [True], [result.unproven for result in db.get_many([absent])])
    raises("nor does a renewal take it for absent", gureum.Unavailable, "", db.renew, plain, 1000)
    equals("POST /kv distinguishes it from an unproven absence",
           [{"key": plain, "status": "unavailable"}, {"key": absent, "status": "not_found", "proven": False}],
           get_many(plain, absent))
    with db.watch(plain) as events:
        equals("a watch does not call its listing complete", "cut_off",
               next(event.kind for event in events if event.kind in ("ready", "cut_off")))
    equals("such keys still take writes", [True] * 4,
           [db.delete(plain).unordered, bool(db.causal_put(causal, "y")), db.counter_add(counter) > 0,
            db.set_add(members, "y") == 1])
    raises("an incomplete listing does not end quietly", gureum.IncompleteScan, "'many/'", list, db.keys("many/"))
    raises("an update gives up without doubt", gureum.Unavailable, "did not commit", db.update, [key], dict, timeout=0)


for cases in (plain_keys, conditions, mergeable_keys, transactions, large_reads, awkward_keys, many_keys, watches,
              processes, wrong_arguments, network_partition):
    cases()
