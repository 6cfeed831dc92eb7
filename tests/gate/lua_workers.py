#!/usr/bin/env python3
"""Checks that scripts cannot hurt the gateway, its other clients or each other. Prints TAP.

usage: lua_workers.py PORT GATEWAY_PID

The last check stops the gateway. No check measures time: a test that needs a script to stay in progress pauses the
script's worker.
"""
import contextlib
import hashlib
import os
import re
import select
import signal
import sys
import time

from compare import Connection
from wire import encode

PORT, GATEWAY = int(sys.argv[1]), int(sys.argv[2])
TIME, MEMORY, SIZE = b"ms of CPU time", b"MiB of memory", b"exceeded 16 MiB"
ENDLESS = "while true do end"
WRITE = "redis.call('set', KEYS[1], 'changed') "
# This outlasts the first lane. Commands that take as long in a release build would near the CPU limit with sanitizers.
CHANGE_LANES = "for i = 1, 5e6 do end "
LONG_SOURCE = "local a return " + "a and " * 400000 + "a"  # Lua compiles a chain of jumps in quadratic time.
RUNAWAYS = [
    ("an endless loop under xpcall", TIME, f"xpcall(function() {ENDLESS} end, function() {ENDLESS} end)"),
    ("a pattern that backtracks", TIME, "return ('a'):rep(100):find(('a*'):rep(20) .. 'b')"),
    ("comparing long strings", TIME, "local a = ('\\0'):rep(2^22) local b = a .. 'x' while a < b do end"),
    ("an endless loop of commands", TIME, "while true do redis.call('bitcount', KEYS[1]) end"),
    ("a memory error under pcall", MEMORY, "pcall(function() local s = 'x' while true do s = s .. s end end)"),
    ("the buffer of cjson", b"limit", "local t = {('x'):rep(1e5)} for i = 1, 40 do t = {t, t} end cjson.encode(t)"),
    ("the buffer of cmsgpack", MEMORY, "local t = {('x'):rep(1e5)} for i = 1, 14 do t = {t, t} end cmsgpack.pack(t)"),
    ("a huge result", SIZE, "local t = {('x'):rep(1e5)} for i = 1, 40 do t = {t, t} end return t"),
    ("a huge command", SIZE, "local s = ('x'):rep(2^20) local t = {} for i = 1, 17 do t[i] = s end "
                             "redis.pcall('rpush', KEYS[1], unpack(t))"),
    ("a stack overflow in C", b"crashed", "return ('a'):rep(1e6):find(('a?'):rep(1e6))"),
]
failures = []


class Client(Connection):
    def __init__(self):
        super().__init__(PORT)

    def send(self, *words):
        self.socket.sendall(encode(*words))

    def call(self, *words):
        self.send(*words)
        return self.answer()[1]

    def has_answer(self):
        return bool(select.select([self.socket], [], [], 0)[0])


def check(name, passed, found=None):
    print(("ok - " if passed else "not ok - ") + name, flush=True)
    if not passed:
        failures.append(name)
        print("#     " + repr(found)[:500])


def equal(name, expected, found):
    check(name, expected == found, found)


def is_refusal(reply, text, word=b"OVERLOADED "):
    return isinstance(reply, bytes) and reply.startswith(word) and text in reply


def read_proc(pid, name):
    try:
        with open(f"/proc/{pid}/{name}") as file:
            return file.read()
    except OSError:
        return ""


def workers():
    parents = {int(pid): read_proc(pid, "stat").rpartition(") ")[2].split()[1:2]
               for pid in os.listdir("/proc") if pid.isdigit()}
    return [pid for pid, parent in parents.items() if parent == [str(GATEWAY)]]


def kill_workers():
    """Returns whether there was a worker to kill."""
    pids = workers()
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    return bool(pids)


def wait_for(condition):
    deadline = time.monotonic() + 60
    while not condition():
        if time.monotonic() > deadline:
            sys.exit("not ok - a condition did not come true within a minute")
        time.sleep(0.005)


def read_calls():
    return int(read_proc(GATEWAY, "io").partition("syscr:")[2].split()[0])


def niceness(pid):
    return int(read_proc(pid, "stat").rpartition(") ")[2].split()[16])


def last_lane():
    return [pid for pid in workers() if niceness(pid) == min(niceness(GATEWAY) + 5, 19)]


def only_worker(client):
    """Replaces all workers by one idle worker, which will get the next script."""
    wait_for(lambda: not kill_workers())
    client.call("PING")  # The gateway has closed the dead workers by the time it answers.
    client.call("EVAL", "return 1", 0)
    pids = workers()  # On a busy machine, even that script can move on to a second worker.
    return pids[0] if len(pids) == 1 else only_worker(client)


def limits(client):
    client.call("SET", "k", "before")
    for name, text, script in RUNAWAYS:
        replies = client.call("EVAL", WRITE + script, 1, "k"), client.call("GET", "k")
        check(f"{name} is stopped and stores nothing", is_refusal(replies[0], text) and replies[1] == b"before",
              replies)
    reply = client.call("SCRIPT", "LOAD", LONG_SOURCE)
    check("the time limit covers SCRIPT LOAD", is_refusal(reply, TIME), reply)
    reply = client.call("EVAL", "return 1", 0, "x" * (17 << 20))
    check("huge arguments are refused", is_refusal(reply, b"16 MiB (kvgate --script-max)", b"UNSUPPORTED "), reply)
    if re.search(r"liblua-?5\.1\.so", read_proc(GATEWAY, "maps")):
        print("ok - similar strings # SKIP the gateway was built without Lua's static library")
    else:
        jobs = [f'{{"id":{10000 + i},"class":"SendMail","text":"{"x" * 339}"}}' for i in range(20000)]
        equal("similar strings do not take quadratic time", b"20000", client.call("EVAL", "return #ARGV", 0, *jobs))
    script = "redis.call('set', KEYS[1], 19.99) return redis.call('get', KEYS[1])"
    equal("a number is stored with its shortest text", b"19.99", client.call("EVAL", script, 1, "price"))
    reply = [client.call(*words) for words in (["multi"], ["eval", "os.time()", 1, "k"], ["exec"])][-1]
    check("a client that cannot be phpredis gets one error from EXEC", is_refusal(reply, b"os", b"UNSUPPORTED "), reply)
    script = WRITE + "pcall(redis.pcall, 'get', '') return 1"
    replies = client.call("EVAL", script, 1, "k"), client.call("GET", "k")
    check("pcall does not catch a refusal", replies[0].startswith(b"UNSUPPORTED ") and replies[1] == b"before",
          replies)
    for words in ["MULTI"], ["APPEND", "k", "!"], ["EVAL", RUNAWAYS[4][2], 1, "k"]:
        client.call(*words)
    replies = client.call("EXEC"), client.call("GET", "k")
    check("a stopped script aborts its transaction", MEMORY in replies[0][0][1] and replies[1] == b"before", replies)
    for words in ["MULTI"], ["APPEND", "k", "!"], ["EVAL", WRITE + "error('boom')", 1, "k"], ["EXEC"]:
        client.call(*words)
    equal("a script that raises an error undoes only its own writes", b"before!", client.call("GET", "k"))
    script = "for i = 1, 5000 do redis.call('zadd', KEYS[1], i, 'member' .. i) end return redis.call('zcard', KEYS[1])"
    equal("a script may run thousands of commands", b"5000", client.call("EVAL", script, 1, "large"))
    reply = client.call("EVAL", "return unpack({1}, 0, 2^31 - 1)", 0)
    check("unpack refuses a range that overflows", b"too many results to unpack" in reply, reply)


def lending(client):
    pid = only_worker(client)
    client.call("EVAL", ENDLESS, 0)
    check("an endless loop does not cost a worker", pid in workers() and len(workers()) == 3, workers())
    before = read_calls()
    script = "for i = 1, 3000 do redis.call('incr', KEYS[1]) end " + CHANGE_LANES + "return redis.call('get', KEYS[1])"
    reply = client.call("EVAL", script, 1, "counter")
    equal("a script that changes lanes takes effect once", [b"3000"] * 2, [reply, client.call("GET", "counter")])
    check("and its commands are not round trips to the gateway", read_calls() - before < 1000, read_calls() - before)
    size = 3 << 20
    client.call("SET", "long", "x" * size, "EX", 1000)
    # If each APPEND copied the string, the script would copy 9 GiB and exceed its limits.
    append = "local n for i = 1, ARGV[1] do n = redis.call('append', KEYS[1], 'y') end "
    replies = [client.call("EVAL", append + "return n", 1, "long", 1),
               client.call("EVAL", append + CHANGE_LANES + "return n", 1, "long", 3000), client.call("STRLEN", "long")]
    equal("the same holds for a large string", [b"%d" % (size + n) for n in (1, 3001, 3001)], replies)
    check("which keeps its TTL", 0 < int(client.call("TTL", "long")) <= 1000)
    reply = client.call("EVAL", "return redis.call('setrange', KEYS[1], 2^24, 'z')", 1, "grown")
    check("only the nodes limit the size of the new value", is_refusal(reply, b"--value-max", b"UNSUPPORTED "), reply)
    client.call("SELECT", 3)
    replies = client.call("EVAL", "return redis.call('rpush', KEYS[1], 'a')", 1, "k"), client.call("LPOP", "k")
    equal("a script uses the connection's database", (b"1", b"a"), replies)
    client.call("SELECT", 0)
    reply = client.call("EVAL", WRITE + "return redis.error_reply('MINE no')", 1, "kept")
    equal("a script that returns an error keeps its writes", [b"MINE no", b"changed"],
          [reply, client.call("GET", "kept")])
    reply = client.call("EVAL", "redis.call('del', KEYS[1]) pcall(redis.acl_check_cmd, 'ping')", 1, "kept")
    check("a missing function is UNSUPPORTED, and undoes the script",
          is_refusal(reply, b"acl_check_cmd", b"UNSUPPORTED ") and client.call("GET", "kept") == b"changed", reply)


def slow_lane(client):
    if niceness(GATEWAY) > 16:
        print("ok - the slow lane # SKIP the test already runs at the lowest priority")
        return
    only_worker(client)
    careless = [Client() for _ in range(2 + 64 + 1)]
    for _ in range(10):
        for other in careless[:2]:
            other.send("EVAL", ENDLESS, 0)
        for other in careless[:2]:
            other.answer()
        if len(last_lane()) == 2:
            break
    for pid in last_lane():
        os.kill(pid, signal.SIGSTOP)
    for other in careless:
        other.send("EVAL", ENDLESS, 0)
    wait_for(lambda: any(other.has_answer() for other in careless))
    reply = next(other for other in careless if other.has_answer()).answer()[1]
    check("the queue of slow scripts is bounded", is_refusal(reply, b"64 other scripts"), reply)
    equal("a short script passes a full queue of slow ones", b"1", client.call("EVAL", "return 1", 0))
    check("which are all still waiting", not any(other.has_answer() for other in careless))
    check("the number of workers is bounded", len(workers()) <= 6, workers())
    while sum(other.has_answer() for other in careless) < len(careless) - 1:
        kill_workers()


def isolation(client):
    pid = only_worker(client)
    client.call("EVAL", "rawset(_G, 'secret', 1) string.rep = nil redis.call = nil getmetatable('').__index = {} "
                "cjson.encode_number_precision(1) cjson.encode_keep_buffer(true) redis.setresp(3)", 0)
    script = "return {type(rawget(_G, 'secret')), ('a'):rep(2), redis.call('ping').ok, cjson.encode(1.25), false}"
    equal("a script leaves nothing behind in its worker", [b"nil", b"aa", b"PONG", b"1.25", b""],
          [value for _, value in Client().call("EVAL", script, 0)])
    draws = set()
    for _ in range(3):
        client.call("EVAL", "math.randomseed(1)", 0)
        draws.add(Client().call("EVAL", "return tostring(math.random())", 0))
    equal("math.randomseed does not reach another script", 3, len(draws))
    sockets = [fd for fd in os.listdir(f"/proc/{pid}/fd") if "socket" in os.readlink(f"/proc/{pid}/fd/{fd}")]
    equal("a worker has no socket but its own", ["0"], sockets)
    check("a worker does not inherit the environment",
          "TEST_SECRET" in read_proc(GATEWAY, "environ") and "TEST_SECRET" not in read_proc(pid, "environ"))
    client.send("SCRIPT", "LOAD", "return 'loaded'")
    client.send("EVALSHA", hashlib.sha1(b"return 'loaded'").hexdigest(), 0)
    equal("a pipelined EVALSHA waits for SCRIPT LOAD", b"loaded", [client.answer(), client.answer()][1][1])


def fairness(client):
    pid = only_worker(client)
    careless = Client()
    os.kill(pid, signal.SIGSTOP)
    careless.send("PING")
    for _ in range(10):
        careless.send("EVAL", ENDLESS, 0)
    careless.send("QUIT")
    careless.answer()
    client.call("PING")
    equal("GET is served beside ten pipelined endless scripts", b"before!", client.call("GET", "k"))
    equal("and so is another client's script", b"before!", client.call("EVAL", "return redis.call('get', 'k')", 1, "k"))
    check("while the first of them is still in progress", not careless.has_answer())
    os.kill(pid, signal.SIGKILL)
    reply = careless.answer()[1]
    check("a script whose worker is killed gets an error", is_refusal(reply, b"signal 9"), reply)
    while not careless.has_answer() or careless.socket.recv(4096):  # QUIT follows the other nine scripts.
        kill_workers()


def waiting_lane(client):
    scanner = Client()
    for _ in range(5):
        only_worker(client)
        before = read_calls()
        scanner.send("EVAL", WRITE + "while true do redis.call('keys', 'none') end", 1, "scanner")
        wait_for(lambda before=before: read_calls() > before + 50)
        served = client.call("EVAL", "return redis.call('get', 'k')", 0)
        kill_workers()
        replies = served, scanner.answer()[1], client.call("EXISTS", "scanner")
        check("a script that waits for the nodes delays no other, and may lose its worker",
              is_refusal(replies[1], b"signal 9") and replies[::2] == (b"before!", b"0"), replies)


def contention():
    clients = [Client() for _ in range(12)]
    script = "local n = redis.call('incr', KEYS[1]) if ARGV[1] == '1' then error('undo') end return n"
    for i, client in enumerate(clients):
        for _ in range(20):
            client.send("EVAL", script, 1, "shared", i % 2)
            client.send("EVAL", script, 1, f"own{i}", 0)
    replies = [[client.answer() for _ in range(40)] for client in clients]
    counts = sorted(int(value) for own in replies for kind, value in own[::2] if kind == ":")
    equal("concurrent scripts on one key are serialised, and failed ones leave no trace", list(range(1, 121)), counts)
    check("more clients than workers all get their turn", all(own[-1][1] == b"20" for own in replies), replies)


def shutdown(client):
    pid = only_worker(client)
    os.kill(pid, signal.SIGSTOP)
    client.send("EVAL", "return 1", 1, "k")
    other = Client()
    other.call("GET", "k")
    os.kill(GATEWAY, signal.SIGTERM)
    other.socket.recv(1)  # The gateway closes idle connections when it begins to stop.
    os.kill(GATEWAY, signal.SIGTERM)
    wait_for(lambda: not read_proc(pid, "stat"))
    # LeakSanitizer also starts a child of the gateway, while the gateway exits.
    left = [child for child in workers() if "--script-worker" in read_proc(child, "cmdline")]
    equal("a gateway that is forced to stop ends its busy worker", [], left)


def main():
    client = Client()
    limits(client)
    lending(client)
    isolation(client)
    contention()
    fairness(client)
    waiting_lane(client)
    slow_lane(client)
    shutdown(client)
    sys.exit(bool(failures))


if __name__ == "__main__":
    main()
