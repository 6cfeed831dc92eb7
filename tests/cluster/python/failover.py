"""Each way in which a request can lose its gateway, one at a time. A proxy loses or holds the chosen message."""
import contextlib
import os
import signal
import threading

import gureum
from support import GATEWAYS, Proxy, Task, cluster, connect, equals, raises, signal_server, until

db = connect()


def behind_proxy():
    proxy = Proxy(GATEWAYS[0])
    return proxy, connect([proxy.url, GATEWAYS[1]])


def add(total):
    return {total.key: str(int(total.text or 0) + 1)}


def lost_answers():
    for words, write in [("count twice", lambda c: c.counter_add("counter", 1)),
                         ("if_version=", lambda c: c.put("plain", "x")),
                         ("if_version=", lambda c: c.put("plain", "")),
                         ("if_version=", lambda c: c.delete("plain")),
                         ("count twice", lambda c: c.incr("number")),
                         ("siblings", lambda c: c.causal_put("causal", "x")),
                         ("repeat the write", lambda c: c.set_add("set", "x")),
                         ("all writes", lambda c: c.txn(writes={"plain": "x"}))]:
        proxy, client = behind_proxy()
        proxy.plan(b"", "lose answer")
        raises(f"a write whose answer is lost has an unknown outcome ({words})", gureum.OutcomeUnknown, words,
               write, client)
    equals("none was repeated", (1, ["x"], "1"),
           (db.counter_get("counter"), db.get("causal").texts, db.get("number", strict=True).text))
    proxy, client = behind_proxy()
    proxy.plan(b"", "lose answer", "lose answer")
    equals("a read is repeated", "x", client.txn(reads=["plain"]).reads[0].text)


def repeating_proxy():
    proxy = Proxy(GATEWAYS[0])
    client = connect(proxy.url)
    for name, write, left in [
            ("conditional put", lambda key, version: client.put(key, "new", if_version=version), "new"),
            ("conditional put in a session", lambda key, v: client.session().put(key, "new", if_version=v), "new"),
            ("conditional delete", lambda key, version: client.delete(key, if_version=version), None),
            ("create-if-absent", lambda key, _: db.delete(key) and client.put(key, "new", if_absent=True), "new"),
            ("conditional renewal", lambda key, version: client.renew(key, 1000, if_version=version), "old"),
            ("transaction", lambda key, version: client.txn(if_versions={key: version}, writes={key: "new"}), "new"),
            ("increment", lambda key, _: db.delete(key) and client.incr(key), "1"),
            ("strict put", lambda key, _: client.put(key, "new", strict=True), "new"),
            ("causal put", lambda key, _: db.delete(key) and client.causal_put(key, "new"), "new")]:
        version = db.put(name, "old").version
        proxy.plan(b"", "repeat")
        raises(f"a proxy does not repeat a {name}", gureum.OutcomeUnknown, "502", write, name, version)
        now = db.get(name, strict=True)
        equals("it was applied once", ([left] if left else [], True), (now.texts, now.version != version))

    proxy.plan(b"applied by", "repeat")
    equals("an update settles the doubt", ({"r": "1"}, "1"), (client.update(["r"], add), db.get("r").text))
    proxy.plan(b"state=held", "repeat")
    with contextlib.suppress(gureum.LockLost), client.lock("repeated", ttl=600, wait=0) as lock:
        proxy.plan(b"state=released", "repeat")
    equals("so does a lock, whose release is then no loss", ([], False, True),
           (proxy.fates, lock.lost, "released" in db.get("repeated").text))


def response(code, kind, body):
    return b"HTTP/1.1 %d No\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n%s" % (code, kind, len(body), body)


def doubtful_answers():
    answers = {"a reverse proxy's error": response(502, b"text/html", b"<p>Bad Gateway"),
               "a lack of memory": response(503, b"application/json", b'{"status":"no_memory","message":"m"}'),
               "a timeout": response(504, b"application/json", b'{"status":"timeout","message":"m","unknown":true}'),
               "damaged JSON": response(200, b"application/json", b"{")}
    for name, answer in answers.items():
        proxy, client = behind_proxy()
        proxy.plan(b"", answer)
        raises(f"{name} leaves the outcome unknown", gureum.OutcomeUnknown, "", client.counter_add, "doubts")
    equals("none was repeated", len(answers), db.counter_get("doubts"))
    for reads in b"", b',"reads":[{"key":"k","exists":true}]':
        proxy, client = behind_proxy()
        proxy.plan(b"", response(200, b"application/json", b'{"status":"ok","outcome":"committed"%s}' % reads))
        raises("a transaction whose answer lacks a value does not return", gureum.OutcomeUnknown, "lacks", client.txn,
               reads=["k"], writes={"k": "v"})


def proxy_refusals():
    for code in 502, 503, 504, 200:
        proxy, client = behind_proxy()
        proxy.refusal = response(code, b"text/html", b"<p>No server")
        equals(f"a write that gets the status {code} before its body is sent moves on", 1, client.incr(f"moved/{code}"))
    for code, part in (413, "body"), (414, "URL"):
        proxy, client = behind_proxy()
        proxy.refusal = response(code, b"text/html", b"<p>Too large")
        for name, call in ("read", lambda: client.get("k")), ("write", lambda: client.put("k", "v")):
            raises(f"a proxy's {code} refuses a {name}", gureum.Invalid, f"{part} is too large for a proxy", call)


def forgotten_connections():
    for name, call in ("read", lambda c: c.get("plain").text), ("write", lambda c: c.put("plain", "x") and "x"):
        proxy = Proxy(GATEWAYS[0])
        client = connect(proxy.url)
        client.put("plain", "x")
        proxy.barrier = threading.Barrier(8)
        for reader in [Task(client.get, "plain") for _ in range(8)]:
            reader.result()
        proxy.barrier = None
        proxy.forgotten = list(proxy.clients)
        equals(f"a {name} tries only one of eight silent connections", ("x", 1), (call(client), proxy.lost_heads))


def updates():
    proxy, client = behind_proxy()
    proxy.plan(b"applied by", "lose answer")
    equals("an update learns that it has committed", ({"u1": "1"}, "1"),
           (client.update(["u1"], add), db.get("u1").text))

    proxy, client = behind_proxy()
    proxy.plan(b"applied by", "hold")
    client.update(["u2"], add)
    db.delete("u2")
    equals("a delayed attempt fails, although its key is absent again", ([412], False),
           (proxy.deliver(), bool(db.get("u2"))))

    proxy, client = behind_proxy()
    proxy.plan(b"applied by", "hold")
    answers = iter([{"u3": "1"}, None])
    equals("an update that gives up has fenced its delayed attempt", ({}, [412], False),
           (client.update(["u3"], lambda _: next(answers)), proxy.deliver(), bool(db.get("u3"))))

    for fate, outcome in ("lose answer", None), ("hold", {"hold": "1"}):
        proxy, client = behind_proxy()
        proxy.plan(b"applied by", fate)
        error = raises("an update that runs out of time names its id", gureum.OutcomeUnknown, "id=", client.update,
                       [fate], add, timeout=0)
        settled = db.update([fate], add, id=error.id)
        proxy.deliver()
        equals(f"the id settles it ({fate})", (outcome, "1"), (settled, db.get(fate).text))


def locks():
    proxy = Proxy(GATEWAYS[0])
    client = connect(proxy.url)
    proxy.plan(b"state=held", "lose answer")
    with client.lock("l1", ttl=600, wait=0) as lock:
        equals("a grant whose answer is lost is taken again", True, f"held token={lock.token} " in db.get("l1").text)
        proxy.plan(b"state=released", "lose answer")
    equals("a release whose answer is lost is no loss", (False, True), (lock.lost, "released" in db.get("l1").text))

    proxy.plan(b"state=held", "hold")
    client.lock("l2", ttl=600, wait=0).release()
    equals("a delayed grant fails", [412], proxy.deliver())

    proxy.plan(b"state=held", *["lose answer"] * 3)
    raises("grants that never arrive in time end the wait", gureum.Invalid, "too slowly", client.lock, "slow", ttl=600)

    with client.lock("l3", ttl=6) as lock:
        proxy.plan(b"state=held", "lose answer")
        versions = set()
        until(lambda: versions.add(db.get("l3", strict=True).version) or len(versions) >= 3)
        equals("a renewal whose answer is lost keeps the lock", ([], False), (proxy.fates, lock.lost))

    lock = client.lock("l4", ttl=2)
    proxy.is_open = False
    proxy.hang_up()
    with db.lock("l4"):
        equals("a holder without a gateway knows of its loss before the next one begins", True, lock.lost)
    raises("and its release raises", gureum.LockLost, "not renewed in time", lock.release)


def guarded_updates():
    for fate, total in ("applied", "1"), ("delayed", None):
        proxy = Proxy(GATEWAYS[0])
        client = connect(proxy.url)
        lock = client.lock(f"guard/{fate}", ttl=600)
        proxy.plan(b"applied by", "stall")
        update = Task(client.update, [f"guarded/{fate}"], add, lock=lock)
        until(lambda: proxy.held)
        answers = proxy.deliver() if total else []
        db.delete(lock.name)
        proxy.hang_up()
        if total:
            equals("an update that has committed says so, although its lock is gone", [total],
                   list(update.result().values()))
        else:
            raises("one that was delayed reports the loss", gureum.LockLost, "nothing was written", update.result)
        equals("which is true", ([200 if total else 412], total),
               (answers or proxy.deliver(), db.get(f"guarded/{fate}", strict=True).text))
        with contextlib.suppress(gureum.LockLost):
            lock.release()


def unsent_writes():
    proxy = Proxy(GATEWAYS[0])
    client = connect(proxy.url)
    proxy.hang_up()
    equals("a write survives a closed idle connection", 1, client.counter_add("idle"))
    clients = [connect() for _ in range(4)]
    db.put("kept", "x")
    signal_server(1, "gateway", signal.SIGSTOP)
    clients[0].counter_add("paused"), clients[1].put("kept", ""), clients[2].delete("kept")
    equals("reads and writes leave a paused gateway", 1, clients[3].counter_get("paused"))
    clients[0].put("kept", "later")
    signal_server(1, "gateway", signal.SIGCONT)
    resumed = connect(GATEWAYS[0])
    equals("the gateway runs none of them when it resumes", (1, "later"),
           (resumed.counter_get("paused"), resumed.get("kept", strict=True).text))


def watches():
    events = connect().watch("w/")
    equals("a watch begins", ["begin", "ready"], [next(events).kind for _ in range(2)])
    signal_server(1, "gateway", signal.SIGSTOP)
    db.put("w/1", "x")
    equals("it leaves a silent gateway, and says that it starts again", ["begin", "put", "ready"],
           [next(events).kind for _ in range(3)])
    signal_server(1, "gateway", signal.SIGCONT)
    events.close()

    events = connect(GATEWAYS[2], timeout=5).watch("w/")
    until(lambda: next(events).kind == "ready")
    signal_server(3, "gateway", signal.SIGSTOP)
    equals("without any gateway it is cut off", "cut_off", next(events).kind)
    db.put("w/2", "x")
    signal_server(3, "gateway", signal.SIGCONT)
    equals("the same gateway resumes without a listing", [("put", "w/2")],
           [(event.kind, event.key) for event in [next(event for event in events if event.kind != "ready")]])


def no_cluster():
    os.environ["KV_CLUSTER"] = "another"
    raises("another cluster's name is refused", gureum.Invalid, "KV_CLUSTER is 'another'", connect)
    cluster("down")
    error = raises("dead gateways are named, and nothing is in doubt", gureum.Unavailable, "refused", db.put, "k", "v")
    equals("each of them", [], [url for url in GATEWAYS if url not in str(error)])


for cases in (lost_answers, repeating_proxy, doubtful_answers, proxy_refusals, forgotten_connections, updates, locks,
              guarded_updates, unsent_writes, watches, no_cluster):
    cases()
