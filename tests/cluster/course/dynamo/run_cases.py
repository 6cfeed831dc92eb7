"""Tests the runtime of the assignment "dynamo", and prints TAP: run_cases.py ARCHIVE WORK BASE_PORT CASE...

The cases need only Python, so they also run on other systems. Commands are typed through the archive where their output
matters. The others go straight to the supervisor, which is much faster.
"""
import http.client
import math
import random
import re
import shutil
import socket
import subprocess
import sys
import threading
import time
import zipfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).resolve().parent
COURSE = HERE.parents[3] / "src" / "course"
sys.path[:0] = [str(COURSE / folder) for folder in ("dynamo/runtime", "dynamo/python", "bridge/python")]

import client  # noqa: E402
import disk  # noqa: E402
from clock import Clock  # noqa: E402
from designs import Design, written_designs  # noqa: E402
from directory import Directory  # noqa: E402
from errors import Failure  # noqa: E402
from load import Judge, Outcome  # noqa: E402
from log import LOG_BYTES, Log  # noqa: E402
from parsing import parse_groups, parse_key, parse_node, parse_value  # noqa: E402

ARCHIVE, WORK, BASE_PORT = sys.argv[1], Path(sys.argv[2]), sys.argv[3]
STORE = WORK / "my store"
REFERENCES = [COURSE / "dynamo" / "python" / "solution.py", HERE / "second_solution.py"]
PATIENCE_S = 180
PUTS_PER_KILL, WRITERS = 14, 5


def equals(text, found, wanted):
    print(f"{'ok' if found == wanted else 'not ok'} - {text}", flush=True)
    if found != wanted:
        print(f"#     expected: {wanted!a}\n#     found:    {found!a}")


def matches(text, found, pattern):
    equals(text, pattern if re.search(pattern, found, re.DOTALL) else found, pattern)


def refusal(function, *arguments):
    try:
        return f"no refusal, but {function(*arguments)}"
    except Failure as failure:
        return str(failure)


def wait_until(condition):
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < deadline, "a condition did not come true"
        time.sleep(0.02)


def typed(*words, store=STORE):
    """Returns the exit status and all output, as one text."""
    done = subprocess.run([sys.executable, "-X", "utf8", ARCHIVE, *map(str, words), "--dir", str(store)],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, encoding="utf-8", timeout=PATIENCE_S)
    return f"{done.returncode} {done.stdout}"


def up(path):
    return typed("up", path, "--base-port", BASE_PORT)


def attempt(command, *words, design="", via=""):
    return client.send(Directory(STORE), command, list(map(str, words)), design, str(via))


def do(command, *words, **options):
    answer = attempt(command, *words, **options)
    assert not answer["status"], answer
    return answer["result"]


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def clock():
    it = Clock(1000)
    it.set_timer("late", 80)
    it.set_timer("early", 500)
    it.set_timer("early", 50)
    it.set_timer("cancelled", 20)
    it.cancel_timer("cancelled")
    equals("the clock waits for the earliest timer", (it.idle_ms(1010), it.take_expired()), (40, None))
    it.hold(1)
    it.advance(1300)
    equals("a message under way stops it after 6 ms", (it.now_ms, it.take_expired(), it.idle_ms(1300)),
           (1006, None, math.inf))
    it.release(1)
    it.advance(1300)
    equals("then it goes on to the next deadline", (it.now_ms, it.take_expired().name), (1050, "early"))
    it.hold(2)
    it.advance(1300)
    equals("that timer's message holds back the later timer", it.take_expired(), None)
    it.release(2)
    it.advance(100000)
    equals("a long standstill is skipped", (it.now_ms, it.take_expired().name), (98000, "late"))
    it.advance(5)
    equals("the clock never goes back", it.now_ms, 98000)


def files():
    folder = WORK / "node"
    folder.mkdir()
    it = disk.Disk(folder)
    equals("a new disk is empty", it.contents, b"")
    for contents in (b"the first, which is long", b"second\n", b"3"):
        it.sync(contents)
    equals("a disk returns its last sync", disk.Disk(folder).contents, b"3")
    old, new, found = (folder / "disk.0").read_bytes(), disk.encode(4, b"the fourth"), set()
    for length in range(1, len(new)):
        (folder / "disk.0").write_bytes(new[:length] + old[length:])
        found.add(disk.Disk(folder).contents)
    equals("a sync that is torn at any byte changes nothing", found, {b"3"})
    log = Log(folder / "log")
    for _ in range(10):
        log.add("x" * (LOG_BYTES // 4))
    equals("a log does not grow for ever", (folder / "log").stat().st_size < LOG_BYTES, True)


def words():
    equals("a node has a number or a name", [parse_node(word, 5) for word in ("2", "n5")], [2, 5])
    equals("unlisted nodes form a group", parse_groups("n2,3", 5), [[2, 3], [1, 4, 5]])
    for pattern, *call in (("1 to 5", parse_node, "6", 5), ("1 to 5", parse_node, "", 5),
                           ("named twice", parse_groups, "1,2/2", 5), ("two groups", parse_groups, "1,2/", 2),
                           ("not a key", parse_key, "a-b"), ("not a key", parse_key, "k" * 17),
                           ("not a value", parse_value, "0"), ("not a value", parse_value, str(2**31)),
                           ("not a value", parse_value, "red")):
        matches(f"{call[0].__name__} refuses '{call[1]}'", refusal(*call), pattern)
    start = (COURSE / "dynamo" / "python" / "start.py").read_text("utf-8")
    matches("the starting file has nothing to run", refusal(written_designs, start, "f.py"), "begin with stage 1")
    first = start.replace('only in stage 1."""', 'only in stage 1."""\n        self.env.reply(request.id)')
    equals("after stage 1, it has a server", written_designs(first, "f.py"), [Design.SERVER])
    matches("a syntax error has its line", refusal(written_designs, "\nif", "f.py"), 'f.py", line 2')
    equals("as in the grader, stage 1 needs no other class", written_designs(first.partition("class Hub")[0], "f.py"),
           [Design.SERVER])
    equals("and an assignment can define a class", written_designs(f"{first}Peer = Server", "f.py"),
           [Design.SERVER, Design.PEERS])
    judge = Judge()
    judge.put("k", 1, 0), judge.put("k", 2, None), judge.put("k", 3, 0)
    equals("a get may return the latest acknowledged put, or an unanswered one",
           [judge.get("k", value) for value in (3, 2, 1, 0, None)],
           [Outcome.ANSWERED, Outcome.ANSWERED, Outcome.STALE, Outcome.STALE, Outcome.FAILED])


def archive():
    with zipfile.ZipFile(ARCHIVE) as packed:
        equals("the archive has the interface, and nothing else from the solutions' folder",
               [name for name in packed.namelist() if "dynamo/python/" in name or "solution" in name],
               ["src/course/dynamo/python/dynamo_api.py"])


def kill_among_puts(node, design):
    """Returns the puts that were acknowledged."""
    acknowledged, values = {}, iter(range(1, PUTS_PER_KILL + 1))

    def write():
        for value in values:
            key, via = f"n{node}k{value}", random.randint(1, 5) if design == "peers" else ""
            if attempt("put", key, value, design=design, via=via)["result"]:
                acknowledged[key] = value
            # Further puts for a dead server of the hub would only wait for their deadline.
            if value == PUTS_PER_KILL - (WRITERS if design == "peers" else 0):
                do("kill", node, design=design)

    with ThreadPoolExecutor(WRITERS) as pool:
        for writer in [pool.submit(write) for _ in range(WRITERS)]:
            writer.result()
    assert acknowledged
    return acknowledged


def kill_in_turn(design):
    acknowledged = {}
    for node in range(1, 6):
        acknowledged.update(kill_among_puts(node, design))
        if design == "peers":
            equals(f"without n{node}, the peers return every acknowledged put", lost(acknowledged, design), {})
        do("start", node, design=design)
    return acknowledged


def lost(acknowledged, design):
    found = {key: attempt("get", key, design=design)["result"] for key in acknowledged}
    return {key: value for key, value in found.items() if value != acknowledged[key]}


def references():
    for path in REFERENCES:
        matches(f"{path.name} starts", up(path), r"^0 .*server  n1\n  hub     n1 .* n5\n  peers   n1 .* n5\n")
        stored = {"server": {"apples": 3}, "hub": kill_in_turn("hub"), "peers": kill_in_turn("peers")}
        do("put", "apples", 3, design="server")
        do("kill", 1, design="hub")
        equals("the hub's death stops the hub's store", lost(stored["hub"], "hub"), dict.fromkeys(stored["hub"]))
        matches("the whole store restarts", up(path), "^0 .*kept their disks")
        for design, acknowledged in stored.items():
            equals(f"no acknowledged put of the {design} is lost", lost(acknowledged, design), {})
        matches("clean deletes the store", f"{typed('clean')}{STORE.exists()}", "^0 deleted\nFalse")


def machine():
    matches("unwritten designs are left out", up(HERE / "probe.py"),
            r"^0 .*Hub.on_request\(\) is empty or missing\n  peers   n1")
    spinner = threading.Thread(target=attempt, args=["get", "spin"], kwargs={"via": 5})
    spinner.start()
    do("put", "write", 11), do("get", "sync"), do("put", "write", 2)
    equals("a node reads its own unsynced change", do("get", "read"), 2)
    do("pause", 1)
    matches("a paused node does not answer", attempt("get", "read", via=1)["message"], "n1 of the peers is paused")
    do("resume", 1)
    equals("a pause keeps the change", do("get", "read"), 2)
    do("kill", 1), do("start", 1)
    equals("a kill loses it", do("get", "read"), 11)

    equals("a timer waits for a slow answer", do("get", "race"), 1)
    for fault, repair in ((["kill", 3], ["start", 3]), (["pause", 3], ["resume", 3]), (["partition", "3"], ["heal"])):
        do(*fault)
        equals(f"after {fault[0]}, the timer expires", do("get", "race"), 2)
        do(*repair)
        equals(f"after {repair[0]}, the answer comes again", do("get", "race"), 1)
    do("partition", "1,2"), do("kill", 3), do("start", 3)
    equals("a partition outlasts a restart", do("get", "race"), 2)
    matches("no node joins meanwhile", attempt("add")["message"], "without a partition")
    do("heal"), do("get", "talk")
    matches("the log has the student's words", typed("logs", "n1"), "print: printed 구름\n.*note: noted\n.*n2: labelled")
    equals("endless messages do not stop the clock", do("get", "rally"), 2)

    traceback = r'probe.py", line \d+, in divide\n +return 1 // value\n.*ZeroDivisionError'
    matches("the failing command shows the traceback", typed("get", "divide"), f"^1 get: no answer.*{traceback}")
    attempt("get", "stray")
    spinner.join()
    wait_until(lambda: attempt("heal")["clusters"]["peers"]["nodes"][4]["error"])
    status = typed("status")
    matches("so does status", status, f"^0 .*n1 +crashed.*n3 +running +[0-9]+ +[0-9]+ +n4\n.*{traceback}")
    matches("a broken rule crashes the node", status, "in stray.*There is no node 99")
    matches("so does an endless loop", status, "in spin.*endless loop")

    do("start", 1, 2, 5)
    matches("a node joins", typed("add", "--no-wait"), "^0 n6 has joined")
    equals("all nodes know of it", [do("get", "count", via=node) for node in range(1, 7)], [6] * 6)
    edited = WORK / "edited.py"
    edited.write_text((HERE / "probe.py").read_text("utf-8").replace("len(self.m", "100 + len(self.m"), "utf-8-sig")
    up(edited)
    matches("up runs the edited file, with the same members and disks",
            typed("get", "count") + typed("get", "read"), "^0 106\n0 11\n$")
    guards()

    ports = [Directory(STORE).address().port, attempt("heal")["clusters"]["peers"]["nodes"][0]["port"]]
    matches("down stops all nodes", f"{typed('down')}{any(map(is_listening, ports))}", "^0 .*False$")
    matches("a command then says what to do", typed("get", "read"), "^1 .*not running; start it")
    edited.write_text(edited.read_text("utf-8-sig").replace("env, members, None", "env, members"), "utf-8")
    matches("up shows an exception of the constructor", up(edited), "^1 up: n1 .* n6 .*in __init__.*ValueError")
    matches("the store is deleted", typed("clean"), "^0 deleted")


def guards():
    address = Directory(STORE).address()

    def status(method, path, **headers):
        connection = http.client.HTTPConnection("127.0.0.1", address.port)
        connection.request(method, path, headers={name.replace("_", "-"): text for name, text in headers.items()})
        return connection.getresponse().status

    equals("the archive serves the page", [status("GET", path) for path in ("/", "/gate/lab/page/ways.js")], [200, 200])
    equals("and no other file", [status("GET", path) for path in ("/course/dynamo/runtime/cli.py",
           "/gate/lab/page/../page/ways.js", "/gate/lab/page/none.js")], [404] * 3)
    equals("other web sites are refused", [
        status("GET", "/lab", Host=f"evil.example:{address.port}"), status("GET", "/lab", Sec_Fetch_Site="cross-site"),
        status("POST", "/kill?word=1", Origin="http://evil.example", Gureum_Token=address.token),
        status("POST", "/kill?word=1")], [403] * 4)
    port = attempt("heal")["clusters"]["peers"]["nodes"][0]["port"]
    with socket.create_connection(("127.0.0.1", port)) as stranger:
        stranger.sendall(b"GET / HTTP/1.1\r\n")
        equals("a node hangs up on a stranger, and runs on", (stranger.recv(100), do("get", "read", via=1)), (b"", 11))
    matches("a busy port is reported", typed("up", HERE / "probe.py", "--base-port", address.port, store=WORK / "two"),
            "^1 .*another --base-port")
    matches("a directory with other files is refused", typed("up", HERE / "probe.py", store=WORK), "^2 .*other files")
    matches("and is not cleaned", typed("clean", store=WORK), "^2 .*no store")


def deletion():
    up(HERE / "probe.py")
    ports = [Directory(STORE).address().port, *(node["port"] for node in attempt("heal")["clusters"]["peers"]["nodes"])]
    equals("the supervisor and five peers listen", list(map(is_listening, ports)), [True] * 6)
    shutil.rmtree(STORE, ignore_errors=True)  # Windows keeps the files that are open.
    wait_until(lambda: not any(map(is_listening, ports)))
    print("ok - they all end when their directory is deleted")


try:
    for case in sys.argv[4:]:
        globals()[case]()
finally:
    Directory(STORE).forget_address()
