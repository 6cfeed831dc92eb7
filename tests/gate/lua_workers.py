#!/usr/bin/env python3
"""Checks that scripts cannot hurt the gateway, its other clients or each other. Prints TAP.

usage: lua_workers.py PORT GATEWAY_PID

The last check stops the gateway. No check measures time: a test that needs a script to stay in progress pauses the
script's worker.
"""
import contextlib
import hashlib
import os
import select
import signal
import sys
import time

from compare import Connection

PORT, GATEWAY = int(sys.argv[1]), int(sys.argv[2])
TIME, MEMORY, SIZE = b"ms of CPU time", b"MiB of memory", b"exceeded 16 MiB"
ENDLESS = "while true do end"
WRITE = "redis.call('set', KEYS[1], 'changed') "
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
        encoded = [word if isinstance(word, bytes) else str(word).encode() for word in words]
        self.socket.sendall(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in encoded))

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


def only_worker(client):
    """Replaces all workers by one idle worker, which will get the next script."""
    wait_for(lambda: not kill_workers())
    client.call("PING")  # The gateway has closed the dead workers by the time it answers.
    client.call("EVAL", "return 1", 0)
    [pid] = workers()
    return pid


def limits(client):
    client.call("SET", "k", "before")
    for name, text, script in RUNAWAYS:
        replies = client.call("EVAL", WRITE + script, 1, "k"), client.call("GET", "k")
        check(f"{name} is stopped and stores nothing", is_refusal(replies[0], text) and replies[1] == b"before",
              replies)
    reply = client.call("SCRIPT", "LOAD", LONG_SOURCE)
    check("the time limit covers SCRIPT LOAD", is_refusal(reply, TIME), reply)
    reply = client.call("EVAL", "return 1", 0, "x" * (17 << 20))
    check("huge arguments are refused", is_refusal(reply, b"16 MiB", b"UNSUPPORTED "), reply)
    script = WRITE + "pcall(redis.pcall, 'get', 'other') return 1"
    replies = client.call("EVAL", script, 1, "k"), client.call("GET", "k")
    check("pcall does not catch a refusal", replies[0].startswith(b"CROSSSLOT ") and replies[1] == b"before", replies)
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


def isolation(client):
    only_worker(client)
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
    [pid] = workers()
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
    check("the number of workers is bounded", len(workers()) <= 4, workers())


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
    check("a gateway that is forced to stop ends its busy worker", not workers())


def main():
    client = Client()
    limits(client)
    isolation(client)
    contention()
    fairness(client)
    shutdown(client)
    sys.exit(bool(failures))


if __name__ == "__main__":
    main()
