"""Causal keys, counters and sets through a gateway with --crdt-prefix crdt: --crdt-prefix views:,cart:.

Usage: mergeable.py REDIS_PORT HTTP_PORT
"""
import http.client
import json
import sys

from atomic import Client
from resp_client import PATIENCE_S, Redis, equals

redis = Redis(int(sys.argv[1]))


def send(method, target, body=None, context=None):
    """Returns the status, the body (parsed if it is JSON) and the context of the response."""
    connection = http.client.HTTPConnection("127.0.0.1", int(sys.argv[2]), timeout=PATIENCE_S)
    headers = {} if context is None else {"Gureum-Context": context}
    connection.request(method, target, json.dumps(body) if isinstance(body, dict) else body, headers)
    response = connection.getresponse()
    is_json = response.getheader("Content-Type") == "application/json"
    content = json.load(response) if is_json else response.read().decode()
    return response.status, content, response.getheader("Gureum-Context")


def replies(*commands):
    return [redis(command) for command in commands]


def error_words(*commands):
    return [str(reply).split()[0] for reply in replies(*commands)]


def http_causal_keys():
    send("PUT", "/kv/h/cart", "plain")
    send("PUT", "/kv/h/cart?causal=1", "milk")
    status, body, context = send("GET", "/kv/h/cart")
    equals("a plain value becomes a sibling", (300, {"milk", "plain"}, context),
           (status, {sibling["value"] for sibling in body["siblings"]}, body["context"]))
    equals("POST /kv marks its view of one sibling", "causal",
           send("POST", "/kv", '["h/cart"]')[1]["keys"][0].get("type"))
    equals("the header alone makes a write causal", 204, send("PUT", "/kv/h/cart", "both", context)[0])
    status, body, context = send("GET", "/kv/h/cart")
    equals("one sibling is a value with a context", (200, "both", True), (status, body, bool(context)))
    copies = [copy for copy in send("GET", "/copies/h/cart")[1]["copies"] if copy.get("value") == "both"]
    equals("/copies has the vector and the dots", ("causal", ["both"], True),
           (copies[0]["type"], [dot["value"] for dot in copies[0]["dots"]], bool(copies[0]["vector"])))
    send("PUT", "/kv/h/cart?causal=1", "eggs")
    send("DELETE", "/kv/h/cart", context=context)
    equals("a delete spares a concurrent write", (200, "eggs"), send("GET", "/kv/h/cart")[:2])
    equals("bad causal writes are refused", [400] * 4,
           [send("PUT", "/kv/h/cart", "x", "nonsense")[0], send("PUT", "/kv/h/cart", "x", "")[0],
            send("PUT", "/kv/h/cart?causal=1&ttl=5", "x")[0], send("PUT", "/kv/h/cart?causal=0", "x", context)[0]])
    send("DELETE", "/kv/h/cart?causal=1")
    equals("a delete without a context removes the key", 404, send("GET", "/kv/h/cart")[0])


def http_counters_and_sets():
    equals("a counter adds up", [5, 3, 3], [send("PATCH", "/counter/h/n", {"add": 5})[1]["value"],
                                            send("PATCH", "/counter/h/n", {"add": -2})[1]["value"],
                                            send("GET", "/counter/h/n")[1]["value"]])
    binary = {"base64": "/wA="}
    equals("a set takes any bytes", 3, send("PATCH", "/set/h/s", {"add": ["", "a\0", binary]})[1]["added"])
    equals("a removal counts members", 1, send("PATCH", "/set/h/s", {"remove": ["", "absent"]})[1]["removed"])
    equals("the members come back unchanged", ["a\0", binary], send("GET", "/set/h/s")[1]["members"])
    equals("another type is a conflict", [409] * 3,
           [send("GET", "/set/h/n")[0], send("PATCH", "/counter/h/s", {"add": 1})[0], send("DELETE", "/set/h/n")[0]])
    bodies = "", "5", {"add": 1.5}, {"add": "1"}, {"add": 1, "other": 2}, {"remove": 1}
    equals("bad additions are refused", {400}, {send("PATCH", "/counter/h/n", body)[0] for body in bodies})
    bodies = ("[]", {"add": []}, {"add": [None]}, {"add": "a"}, {"add": ["a"], "remove": ["b"]},
              {"add": [{"base64": "!"}]})
    equals("bad changes of a set are refused", {400}, {send("PATCH", "/set/h/s", body)[0] for body in bodies})
    equals("a counter is deleted", [204, 404], [send("DELETE", "/counter/h/n")[0], send("GET", "/counter/h/n")[0]])


def redis_commands():
    equals("Redis counts", [1, 11, 10, 6, "6", "string", -1],
           replies("INCR views:a", "INCRBY views:a 10", "DECR views:a", "DECRBY views:a 4", "GET views:a",
                   "TYPE views:a", "TTL views:a"))
    equals("in a counter that HTTP sees", 6, send("GET", "/counter/views:a")[1]["value"])
    equals("Redis changes a set", [3, 0, 1, ["a", "c"], 1, 0, 2, "set"],
           replies("SADD cart:a c b a a", "SADD cart:a a", "SREM cart:a b x", "SMEMBERS cart:a", "SISMEMBER cart:a a",
                   "SISMEMBER cart:a b", "SCARD cart:a", "TYPE cart:a"))
    equals("which HTTP sees", ["a", "c"], send("GET", "/set/cart:a")[1]["members"])
    replies("SET other 1", "SADD others a z")
    equals("reads may mix all kinds of key", [["6", None, "1", None], 3, ["a"]],
           replies("MGET views:a cart:a other views:none", "EXISTS views:a cart:a other views:none",
                   "SINTER cart:a others"))
    equals("types do not mix", ["WRONGTYPE"] * 4,
           error_words("GET cart:a", "INCR cart:a", "SADD views:a x", "SMEMBERS views:a"))
    equals("the prefix applies in every database", ["OK", 1, "OK", 1],
           replies("SELECT 1", "INCR views:a", "SELECT 0") + [send("GET", "/counter/@db1/views:a")[1]["value"]])
    redis.socket.sendall(b"INCR crdt:p\r\nINCR crdt:p\r\nGET crdt:p\r\nDEL crdt:p\r\nINCR crdt:p\r\n")
    equals("a pipeline keeps its order", [1, 2, "2", 1, 1], [redis() for _ in range(5)])


def redis_refusals():
    refused = ("SET views:a 0", "MSET other 2 views:a 0", "EXPIRE views:a 5", "APPEND views:a 0",
               "INCRBYFLOAT views:a 1", "GETDEL views:a", "SPOP cart:a", "HSET crdt:h a b", "BLPOP other crdt:l 0",
               "LMPOP 1 crdt:l LEFT", "BITOP NOT crdt:b other", "WATCH views:a", "EVAL return(1) 1 views:a")
    equals("other writes are refused", ["UNSUPPORTED"] * len(refused), error_words(*refused))
    equals("a refused WATCH aborts its transaction", True,
           "EXECABORT" in str(replies("MULTI", "SET other 3", "EXEC")[2]))
    equals("a transaction is refused", ["OK", "UNSUPPORTED", "EXECABORT"], error_words("MULTI", "INCR views:a", "EXEC"))
    equals("an amount out of range is refused", ["ERR", "UNSUPPORTED"],
           error_words("INCRBY views:a x", f"INCRBY views:a {2**62}"))
    equals("and nothing has changed", [["6", "1"], 2], replies("MGET views:a other", "SCARD cart:a"))
    send("PATCH", "/counter/unprefixed", {"add": 3})
    equals("a counter outside the prefixes is read, but not overwritten by INCR", ["3", "WRONGTYPE"],
           error_words("GET unprefixed", "INCR unprefixed"))
    send("PUT", "/kv/crdt:old", "7")
    equals("an earlier string is read, but not counted on", ["7", "WRONGTYPE"],
           error_words("GET crdt:old", "INCR crdt:old"))
    equals("DEL removes keys of every kind", [4, 0, 1],
           replies("DEL views:a cart:a crdt:old other views:none", "EXISTS views:a cart:a crdt:old other",
                   "INCR views:a"))


def on_new_counter(key, commands):
    """Sends the commands together, with @ for a counter of 3 outside the prefixes. Returns the last reply."""
    send("PATCH", f"/counter/{key}", {"add": 3})
    return Client(int(sys.argv[1])).all(*commands.replace("@", key).split("; "))[-1]


def redis_without_prefix():
    take = "EVAL return{redis.call('GET',KEYS[1]),redis.call('DEL',KEYS[1])} 1 @"
    for i, commands in enumerate([
            "GETDEL @", "GETSET @ 0", "SET @ 0 GET", "SET @ 0 GET PXAT 1", "GETEX @ PXAT 1", "DELEX @ IFEQ 3",
            "RENAME @ @x", "MOVE @ 1", take, "MULTI; GET @; DEL @; EXEC", "WATCH @; MULTI; DEL @; EXEC",
            "MULTI; GET @; DEL @ @x; EXEC", "MULTI; GET @; MSET @ 0 @x 0; EXEC"]):
        reply = str(on_new_counter(f"taken{i}", commands))
        equals(f"{commands} is refused for a counter", (True, True, "3"),
               (reply.startswith("WRONGTYPE"), "subtract" in reply, redis(f"GET taken{i}")))

    for i, commands in enumerate(["UNLINK @ @x", "MSET @ 0 @x 0", "MULTI; GET @x; DEL @; EXEC"]):
        reply = str(on_new_counter(f"split{i}", commands))
        equals(f"{commands} cannot be atomic with a counter, and fails", (True, True, "3"),
               (reply.startswith("WRONGTYPE"), "--atomicity off" in reply, redis(f"GET split{i}")))

    # A remembered value cannot be validated together with a counter, so the script runs twice.
    script = "EVAL redis.call('HGET','hint','f');return(redis.call('GET','@')) 0"
    redis("HSET hint f v")
    equals("a script without declared keys can start again", True,
           str(on_new_counter("late", script)).startswith(("3", "WRONGTYPE")))

    # Only a state, unlike a tombstone, records which additions the delete has observed.
    for i, (commands, expected) in enumerate([
            ("DEL @", 1), ("UNLINK @", 1), ("DEL @; PING; DEL @ @x", 0), ("GETDEL @; GET @; DEL @", 1),
            ("MULTI; EXISTS @; DEL @; EXEC", [1, 1]),
            ("EVAL return(redis.call('DEL',KEYS[1])) 1 @", 1), ("GUREUM.CONSISTENCY STRICT; DEL @", 1),
            ("EXPIRE @ 0", 1), ("FLUSHDB", "OK")]):
        reply = on_new_counter(f"deleted{i}", commands)
        states = sum(copy.get("type") == "counter" for copy in send("GET", f"/copies/deleted{i}")[1]["copies"])
        equals(f"{commands} removes the observed additions", (expected, None, True),
               (reply, redis(f"GET deleted{i}"), states >= 2))
    for i, query in enumerate(["", "?strict=1"]):
        send("PATCH", f"/counter/erased{i}", {"add": 3})
        statuses = [send(method, f"/kv/erased{i}{query}")[0] for method in ("DELETE", "DELETE", "GET")]
        states = sum(copy.get("type") == "counter" for copy in send("GET", f"/copies/erased{i}")[1]["copies"])
        equals(f"DELETE /kv{query} removes the observed additions", ([204, 204, 404], True), (statuses, states >= 2))


for cases in http_causal_keys, http_counters_and_sets, redis_commands, redis_refusals, redis_without_prefix:
    cases()
