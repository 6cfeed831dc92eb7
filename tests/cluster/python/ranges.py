"""Ranges, levels and consistent listings over HTTP and in Python, against a model of sorted keys."""
import base64
import http.client
import http.server
import itertools
import json
import os
import random
import signal
import time
import urllib.parse

import gureum
from support import GATEWAYS, Task, connect, equals, raises, signal_server

db = connect()
NAMES = [b"", b"a", b"a/", b"a//b", b"a/b", b"a/b/c", b"a.", b"a0", b"a b+c", b"%41", b"?x=1&y#z", b"\0", b"\0/\0",
         "구름/비".encode(), b'"\\', b"\r\n", b"x::y", b"x:::z", b"\xff", b"\xff/\xff", b"\xff\xff", b"\x80/a",
         b"k" * 3000]
DELETED = [b"a/a", b"gone/1", b"gone/2", b"b", b"\xff\xff\xff"]
STORED = {b"r/" + name: name[::-1] for name in NAMES} | {b"r": b"before", b"r0": b"behind"}


def raw(item):
    if isinstance(item, dict):
        return base64.b64decode(item["base64"])
    return item.encode() if isinstance(item, str) else item


def get(**query):
    connection = http.client.HTTPConnection(GATEWAYS[1].removeprefix("http://"), timeout=120)
    connection.request("GET", "/kv?" + urllib.parse.urlencode(query, quote_via=urllib.parse.quote))
    response = connection.getresponse()
    return response.status, json.load(response)


def model(prefix, after=None, first=None, last=None, reverse=False, separator=None):
    """Returns pairs of a key and its value. A level has the value None."""
    def level_of(key):
        head, found, _ = key[len(prefix):].partition(separator) if separator else (key, None, None)
        return prefix + head + found if found and key.startswith(prefix) else None
    entries = {level_of(key) or key: None if level_of(key) else value for key, value in STORED.items()
               if key.startswith(prefix) and (first or key) <= key <= (last or key)}
    after = after and (level_of(after) or after)
    return [(key, entries[key]) for key in sorted(entries, reverse=reverse)
            if not after or (key < after if reverse else key > after)]


def over_http(limit, values, **wanted):
    query, entries = {**wanted, "reverse": int(wanted["reverse"]), "limit": limit, "values": values}, []
    while True:
        status, page = get(**query)
        assert status == 200 and page["sorted"] and page["complete"] and len(page["keys"]) <= limit, (query, page)
        entries += page["keys"]
        if "after" not in page:
            return [(raw(e["key"]), None if e.get("level") else raw(e["value"]) if values else e["size"])
                    for e in entries]
        query["after"] = raw(page["after"])


def random_range(generator):
    bounds = [*STORED, b"q", b"s", b"r/a/0", b"r/gone/", b"r/x::", b"r/\xff/", *(b"r/" + name for name in DELETED)]
    first, last = sorted(generator.choices(bounds, k=2))
    optional = {"first": first, "last": last, "after": generator.choice(bounds),
                "separator": generator.choice([b"/", b"/", b"::", b"\xff", b"\0"])}
    return {"prefix": generator.choice([b"r/", b"r/", b"r/", b"r", b"r/a", b"r/a/", b"r/\xff", b"r/none"]),
            "reverse": generator.random() < 0.5, **{k: v for k, v in optional.items() if generator.random() < 0.4}}


def ranges():
    db.txn(writes=STORED | {b"r/" + name: "x" for name in DELETED})
    db.txn(writes={b"r/" + name: None for name in DELETED})
    generator = random.Random(1)
    whole = [{"prefix": b"r/", "reverse": reverse, **level} for reverse in (False, True)
             for level in ({}, {"separator": b"/"})]
    wrong = {"HTTP pages of keys": [], "HTTP pages with values": [], "keys()": [], "scan()": []}
    for wanted in whole + [random_range(generator) for _ in range(1500 if os.environ.get("KV_LONG") else 120)]:
        expected, page, limit = model(**wanted), generator.choice([1, 3, 100]), generator.choice([None, 0, 1, 4])
        sizes = [(key, None if value is None else len(value)) for key, value in expected]
        outcomes = [(over_http(page, 0, **wanted), sizes),
                    (over_http(page, 1, **wanted), expected),
                    ([raw(key) for key in db.keys(**wanted, sort=True, limit=limit)], [*dict(expected[:limit])]),
                    ([(raw(item.key), item.value, item.level) for item in db.scan(**wanted, sort=True, limit=limit)],
                     [(key, value, value is None) for key, value in expected[:limit]])]
        for problems, (found, right) in zip(wrong.values(), outcomes):
            problems += [] if found == right else [(wanted, found, right)]
    for name, problems in wrong.items():
        equals(f"{name} agree with the model for all bounds, directions and levels", [], problems[:1])
    equals("a level prints as one", "Result('r/a/', level=True)",
           repr(next(db.scan("r/", after="r/a.", separator="/"))))
    state = db.snapshot("r/")
    equals("a snapshot has the same keys and values", model(b"r/"), [(raw(k), raw(v)) for k, v in state.items()])
    equals("a snapshot of nothing is empty and consistent", ({}, True), (db.snapshot("none/"), state.consistent))


class Relay(http.server.BaseHTTPRequestHandler):
    """Records the queries of listings, and lets `answer` stand in for the gateway."""

    queries, answer = [], None

    def do_GET(self):
        path, _, text = self.path.partition("?")
        query = dict(urllib.parse.parse_qsl(text))
        Relay.queries += [query] * (path == "/kv")
        status, body = Relay.answer(**query) if path == "/kv" else (200, {"cluster": "any"})
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode() if self.command == "GET" else b"")

    do_HEAD = do_GET

    def log_message(self, *_):
        pass


relay = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Relay)
Task(relay.serve_forever)
RELAY = f"127.0.0.1:{relay.server_port}"


def limits_asked(function):
    Relay.queries = []
    function()
    return [int(query["limit"]) for query in Relay.queries]


def pages():
    keys = [b"many/\xff%04d" % number for number in range(2100)]
    db.txn(writes=dict.fromkeys(keys, "x"))
    equals("Python continues over pages in both directions", [keys, keys[:49:-1]],
           [list(db.keys("many/", sort=True)), [item.key for item in db.scan("many/", reverse=True, limit=2050)]])
    page = get(prefix="many/", sort=1, values=1, limit=2000)[1]
    equals("an HTTP page with values can span several pages of the nodes", (keys[:2000], keys[1999]),
           ([raw(entry["key"]) for entry in page["keys"]], raw(page["after"])))
    equals("without the new parameters, a page has a cursor", [{"keys", "complete", "cursor"}] * 2,
           [set(get(prefix="many/", limit=5, **more)[1]) for more in ({}, {"values": 1, "sort": 0})])
    Relay.answer, client = get, connect(RELAY)
    equals("a small limit asks for only that much", [20], limits_asked(lambda: list(client.scan("many/", limit=20))))
    equals("a page is fetched only when it is needed", [1000],
           limits_asked(lambda: list(itertools.islice(client.keys("many/", sort=True), 5))))


def rollback():
    db.txn(writes={"c/text": "é", "c/binary": b"\xff", "c/lease": ""}, ttls={"c/lease": 1000})
    good = db.snapshot("c/")
    db.txn(writes={"c/text": "other", "c/lease": None, "c/new": "1"})
    raises("the versions of an old snapshot fail as conditions", gureum.ConditionFailed, "c/", db.txn,
           writes=good, if_versions=good.versions)
    now = db.snapshot("c/")
    db.txn(writes=dict.fromkeys(now) | good, if_versions=now.versions, ttls=good.ttls)
    back = db.snapshot("c/")
    equals("a snapshot is written back with its bytes and TTLs",
           ({"c/binary": b"\xff", "c/lease": "", "c/text": "é"}, ["c/lease"]), (back, list(back.ttls)))
    equals("a watcher's listing counts renewals", 0, get(prefix="c/", watcher=1)[1]["renewed"])
    equals("more listings than a gateway runs at once all finish", [back] * 12,
           [task.result() for task in [Task(db.snapshot, "c/") for _ in range(12)]])


def refusals():
    for words, query in [("after=KEY", {"sort": 1, "cursor": "0" * 16 + ":a"}), ("sort=0", {"sort": 0, "after": "a"}),
                         ("greater than last", {"first": "b", "last": "a", "reverse": 1}), ("is empty", {"last": ""}),
                         ("is empty", {"separator": ""}), ("0 to 1", {"reverse": "yes"}),
                         ("contradicts", {"consistent": 0, "watcher": 1}), ("0 to 1000", {"sort": 1, "limit": 1001}),
                         *((name, {"consistent": 1, name: 0}) for name in
                           "limit cursor values sort after first last reverse separator".split())]:
        status, body = get(prefix="r/", **query)
        equals(f"{query} is refused", (400, True), (status, words in body.get("message", "")))
    equals("so is a bound that is longer than a key", [413] * 2,
           [get(after="k" * 4097, values=values)[0] for values in (0, 1)])
    db.counter_add("mixed/counter")
    equals("a consistent listing refuses a counter", 409, get(prefix="mixed/", consistent=1)[0])
    long = b"\xff" * 4096
    for kind, words, function in [
            (gureum.WrongType, "counter", lambda: db.snapshot("mixed/")),
            (gureum.Invalid, "not -1", lambda: list(db.keys(limit=-1))),
            (gureum.Invalid, "separator is empty", lambda: list(db.keys(separator=""))),
            (gureum.Invalid, "too long for a URL", lambda: list(db.keys(long, first=long, last=long, after=long))),
            (TypeError, "after= must be str or bytes", lambda: list(db.scan(after=5))),
            (gureum.Invalid, "without via", lambda: db.using(via="n1").snapshot()),
            (AttributeError, "take no session", lambda: db.session().states)]:
        raises(f"{kind.__name__}: {words}", kind, words, function)


def other_gateways():
    def refuses(**_):
        return 400, {"status": "invalid", "message": "unknown parameter 'sort'; this path accepts: prefix limit"}

    def is_slow(**query):
        time.sleep(1.5)  # The client leaves a gateway that is silent for a second.
        return get(**query)
    for name, Relay.answer in ("refuses", refuses), ("ignores", lambda prefix, **_: get(prefix=prefix, values=1)):
        old = connect(RELAY)
        raises(f"a gateway that {name} sort is not believed", gureum.Unavailable, "upgrade", list,
               old.keys("c/", limit=1))
        raises(f"nor one that {name} consistent", gureum.Unavailable, "upgrade", old.snapshot, "c/")
        equals("a newer gateway answers instead", ["c/binary"], list(connect([RELAY, *GATEWAYS]).keys("c/", limit=1)))
    Relay.answer = lambda **_: (503, {"status": "busy", "message": "the keys kept changing"})
    raises("contention is not tried at every gateway", gureum.Contended, "changing",
           connect([RELAY, *GATEWAYS]).snapshot)
    Relay.answer, Relay.queries = is_slow, []
    equals("a slow listing is not started again", (3, 1), (len(connect(RELAY).snapshot("c/")), len(Relay.queries)))
    client = connect()
    signal_server(1, "gateway", signal.SIGSTOP)
    equals("but a paused gateway is left", 3, len(client.snapshot("c/")))
    signal_server(1, "gateway", signal.SIGCONT)


for cases in ranges, pages, rollback, refusals, other_gateways:
    cases()
