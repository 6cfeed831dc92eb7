"""POST /kv, GET /kv?values=1, POST /txn and PUT /renew with many or large values. Prints TAP."""
import base64
import http.client
import json
import random
import socket
import sys
import time
import urllib.parse

import redis

HTTP, REDIS, PID = map(int, sys.argv[1:4])
SANITIZED = sys.argv[4] == "asan"
MIB = 1 << 20
store = redis.Redis(port=REDIS)


def expect(text, wanted, found):
    print(f"ok - {text}" if wanted == found else f"not ok - {text}\n# {str(wanted)[:300]} != {str(found)[:300]}")


def request(method, path, body=None):
    connection = http.client.HTTPConnection("127.0.0.1", HTTP, timeout=120)
    connection.request(method, path, body if body is None or isinstance(body, bytes) else json.dumps(body))
    return connection.getresponse()


def decoded(value):
    return base64.b64decode(value["base64"]) if isinstance(value, dict) else value.encode()


def peak_mib():
    with open(f"/proc/{PID}/status") as status:
        return next(int(line.split()[1]) for line in status if line.startswith("VmHWM")) // 1024


def counted_bytes():
    lines = request("GET", "/metrics").read().decode().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("gureum_gate_waiting_bytes"))


store.set("large", b"x" * MIB)
before = peak_mib()
response = request("POST", "/kv", ["large"] * 200)
size = sum(map(len, iter(lambda: response.read(MIB), b"")))
expect("200 values of 1 MiB arrive, although --memory is 32", (200, 200), (response.status, size // MIB))
if not SANITIZED:
    expect("the gateway does not hold them all", True, peak_mib() - before < 64)

response = request("POST", "/txn", {"reads": ["large"] * 200, "writes": [{"key": "written", "value": "1"}]})
size = sum(map(len, iter(lambda: response.read(MIB), b"")))
expect("so do those of a transaction that writes", (200, 200), (response.status, size // MIB))
if not SANITIZED:
    expect("the gateway holds the repeated value once", True, peak_mib() - before < 64)

generator = random.Random(1)
values = {f"v/{i}": b"%d" % i for i in range(1500)}
for i in range(12):
    values[f"v/text{i}"] = ('\0"\\\n구름' * generator.randrange(60000)).encode()
    values[f"v/binary{i}"] = b"\xff" + generator.randbytes(generator.randrange(MIB))
values["v/empty"] = b""
for key, value in values.items():
    store.set(key, value)
keys = generator.sample([*values, "v/absent"], len(values) + 1)
entries = json.load(request("POST", "/kv", keys))["keys"]
expect("a streamed response has every key in order, with its exact value", [(key, values.get(key)) for key in keys],
       [(entry["key"], decoded(entry["value"]) if "value" in entry else None) for entry in entries])

result = json.load(request("POST", "/txn", {"reads": keys}))
expect("so has that of a transaction", [(key, key in values, values.get(key)) for key in keys],
       [(e["key"], e["exists"], decoded(e["value"]) if "value" in e else None) for e in result.pop("reads")])
expect("with the usual other fields", {"status": "ok", "outcome": "committed", "stamps": []}, result)

values.update({f"v/more{i}": b"y" * MIB for i in range(20)})
for i in range(20):
    store.set(f"v/more{i}", b"y" * MIB)
listed, pages, cursor = [], 0, ""
while cursor is not None:
    query = "prefix=v/&values=1&limit=10000" + (cursor and "&cursor=" + urllib.parse.quote(cursor))
    page = json.load(request("GET", "/kv?" + query))
    listed += [(entry["key"], decoded(entry["value"])) for entry in page["keys"]]
    cursor, pages = page.get("cursor"), pages + 1
expect("a listing ends a page at 16 MiB, and its cursor loses no key",
       (2, sorted(values.items())), (pages, sorted(listed)))

first = json.load(request("GET", "/kv?prefix=v/&values=1&limit=10000&sort=1"))
second = json.load(request("GET", "/kv?prefix=v/&values=1&limit=10000&after=" + first["after"]))
expect("so does a sorted listing", sorted(values.items()),
       [(entry["key"], decoded(entry["value"])) for entry in first["keys"] + second["keys"]])
expect("a consistent listing has all values in one response", sorted(values.items()),
       [(e["key"], decoded(e["value"])) for e in json.load(request("GET", "/kv?prefix=v/&consistent=1"))["keys"]])

store.hset("hash", mapping={"a": "1", "b": b"\xff"})
store.zadd("sorted", {"a": 1, "b": 2.5, "c": float("inf")})
store.rpush("list", "a", "")
entries = json.load(request("POST", "/kv", b' [ "hash","sorted" ,\n"\\u006cist"]\r\n'))["keys"]
expect("collections are objects and arrays",
       [{"a": "1", "b": {"base64": "/w=="}}, [["a", 1.0], ["b", 2.5], ["c", "inf"]], ["a", ""]],
       [entry["value"] for entry in entries])

bodies = [b"", b"[]", b'["a",]', b'["a" "b"]', b'["a"', b'["a"] x', b"[1]", b'[["a"]]', b'["\xff"]', [""] * 65537]
expect("a malformed list is refused", [400] * len(bodies), [request("POST", "/kv", body).status for body in bodies])

renewed = json.load(request("PUT", "/renew?ttl=1000", [f"v/{i}" for i in range(1501)]))
expect("a renewal covers several batches", {"renewed": 1500, "gone": ["v/1500"]}, renewed)


def take(keys):
    return request("POST", "/txn", {"reads": keys, "writes": [{"key": key, "delete": True} for key in keys]})


def refusal(response, keys):
    return response.status, json.load(response).get("outcome"), store.exists(*keys)


def wait_for_memory():
    deadline = time.monotonic() + 60
    while counted_bytes() > MIB and time.monotonic() < deadline:
        time.sleep(0.05)


spool = [f"spool/{i}" for i in range(65)]
for key in spool:
    store.set(key, b"s" * MIB)
expect("a transaction that reads more than 64 MiB is refused before it writes", (413, "not_applied", 65),
       refusal(take(spool), spool))
expect("so is such a consistent listing", 413, request("GET", "/kv?prefix=spool/&consistent=1").status)
unread = request("GET", "/kv?prefix=v/&consistent=1")
expect("an unread listing counts against the memory, so that only small ones are still served", [503, 200],
       [request("GET", f"/kv?prefix={prefix}&consistent=1").status for prefix in ("spool/1", "written")])
unread.close()
wait_for_memory()
unread = request("POST", "/txn", {"reads": spool[:30]})
expect("a large transaction is refused while an unread response fills the memory", (503, "not_applied", 1),
       refusal(take(spool[:1]), spool[:1]))
expect("but not a small one", ["1"], [entry["value"] for entry in json.load(take(["written"]))["reads"]])
unread.close()
wait_for_memory()
expect("a transaction returns the 64 MiB that it deletes", ([MIB] * 64, 1),
       ([len(entry.get("value", "")) for entry in json.load(take(spool[:64]))["reads"]], store.exists(*spool)))
wait_for_memory()

body = json.dumps(["large"] * 100).encode()
stalled = [socket.create_connection(("127.0.0.1", HTTP)) for _ in range(40)]
for client in stalled:
    client.sendall(b"POST /kv HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
outcomes = set()
for client in stalled:
    client.recv(1, socket.MSG_PEEK)
for client in stalled:
    response = http.client.HTTPResponse(client)
    response.begin()
    try:
        text = response.read(4 * MIB)
        outcomes.add(response.status if response.status != 200 else "null" if b"null" in text else "values")
    except (http.client.IncompleteRead, ConnectionError):
        outcomes.add("broken off")
    response.close()
    client.close()
expect("when memory runs out, a request fails and never reports null", (True, False),
       (bool(outcomes & {503, "broken off"}), "null" in outcomes))
wait_for_memory()
expect("clients that leave give their memory back", True, counted_bytes() <= MIB)
