"""What the tests of the Python package share. They print TAP, and take their cluster from `cluster.sh env`."""
import os
import pathlib
import socket
import subprocess
import threading
import time

import gureum
from bridge import Bridge

TOP = pathlib.Path(__file__).resolve().parents[3]
DIR = pathlib.Path(os.environ["CLUSTER_DIR"])
PATIENCE = int(os.environ.get("KV_PATIENCE", 4))
GATEWAYS = os.environ["KV_GATEWAYS"].split(",")
FORM = os.environ.get("CLIENT_FORM", "blocking")


def connect(*arguments, **options):
    """The client outwaits the gateways, to which the tests give long timeouts."""
    function = Bridge.connect if FORM == "asyncio" else gureum.connect
    return function(*arguments, **{"timeout": 15 * PATIENCE, **options})


def equals(text, expected, found):
    text += "" if FORM == "blocking" else f" ({FORM})"
    failure = f"not ok - {text}\n# expected {expected!r:.2000}\n# found {found!r:.2000}"
    print(f"ok - {text}" if expected == found else failure, flush=True)


def raises(text, kind, words, function, *arguments, **options):
    """Returns the exception."""
    try:
        found = function(*arguments, **options)
    except Exception as error:
        found = error
    fits = type(found) is kind and words in str(found)
    equals(text, (kind, words), (kind, words) if fits else found)
    return found


def until(condition):
    """Returns the condition's first true result. A test ends if there is none."""
    deadline = time.monotonic() + 30 * PATIENCE
    while not (result := condition()):
        assert time.monotonic() < deadline, f"the condition in line {condition.__code__.co_firstlineno} never held"
        time.sleep(0.02)
    return result


def cluster(*words):
    done = subprocess.run([TOP / "scripts/cluster.sh", *map(str, words), "--dir", DIR], capture_output=True, text=True)
    assert done.returncode == 0, f"cluster.sh {words}: {done.stdout}{done.stderr}"


def kvcli(*words):
    return subprocess.run(["kvcli", *words], capture_output=True, text=True)


def signal_server(number, server, signal):
    os.kill(int((DIR / f"n{number}" / {"gateway": "gate.pid", "node": "pid"}[server]).read_text()), signal)


class Task(threading.Thread):
    """Runs a function in a thread. result() returns its value, or raises its exception."""

    def __init__(self, function, *arguments, **options):
        super().__init__(daemon=True)
        self.call, self.value, self.error = lambda: function(*arguments, **options), None, None
        self.start()

    def run(self):
        try:
            self.value = self.call()
        except Exception as error:
            self.error = error

    def result(self):
        self.join()
        if self.error:
            raise self.error
        return self.value


class Proxy:
    """Stands before a gateway. The next request body that contains `marker` meets the next fate in `fates`.

    "lose answer"  The gateway runs the request, and the client's connection breaks.
    "hold"         The client's connection breaks, and the gateway gets the request only from deliver().
    "stall"        The same, but the client's connection stays open and silent.
    "repeat"       The gateway runs the request, and its answer is lost. Like nginx, the proxy then sends the request
                   again, unless its method is POST or PATCH, for which it answers 502.
    bytes          The gateway runs the request, and the client gets this response instead.

    While `refusal` is set, it answers every head. The connections in `forgotten` lose all data, as behind a firewall.
    """

    def __init__(self, gateway):
        self.upstream = "127.0.0.1", int(gateway.rpartition(":")[2])
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        self.marker, self.fates, self.held, self.clients = b"", [], [], []
        self.is_open, self.refusal, self.forgotten, self.lost_heads = True, None, [], 0
        self.barrier = None  # Makes requests overlap, so that the client opens that many connections.
        Task(self.accept)

    def plan(self, marker, *fates):
        self.marker, self.fates = marker, list(fates)

    def deliver(self):
        """Sends the held requests, and returns the status codes of their answers."""
        held, self.held = self.held, []
        for server, body in held:
            server.sendall(body)
        return [int(server.recv(65536).split()[1]) for server, _ in held]

    def hang_up(self):
        for client in self.clients:
            if client.fileno() >= 0:
                client.shutdown(socket.SHUT_RDWR)
        self.clients = []

    def accept(self):
        while True:
            client = self.listener.accept()[0]
            self.clients.append(client)
            Task(self.serve, client)

    def serve(self, client):
        """Small requests and responses arrive whole on loopback, so each side may be read in turn."""
        server = socket.create_connection(self.upstream)
        head = b""
        with client:
            while self.is_open and (data := client.recv(65536)):
                is_head = data.split(b"\r\n")[0].endswith(b" HTTP/1.1")
                if client in self.forgotten:
                    self.lost_heads += is_head
                    continue
                if barrier := self.barrier:
                    barrier.wait()
                if self.refusal:
                    client.sendall(self.refusal)
                    continue
                head = data if is_head else head
                has_body = not is_head or not data.endswith(b"\r\n\r\n")
                fate = self.fates.pop(0) if has_body and self.marker in data and self.fates else None
                if fate in ("hold", "stall"):
                    self.held.append((server, data))
                    if fate == "stall":
                        client.recv(1)
                    return
                server.sendall(data)
                answer = read_response(server)
                if fate == "lose answer":
                    break
                client.sendall(repeat(server, head, data) if fate == "repeat" else fate or answer)
        server.close()


def repeat(server, head, body):
    if head.split()[0] in (b"POST", b"PATCH"):
        return b"HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\n\r\n"
    server.sendall(head.replace(b"Expect: 100-continue\r\n", b"") + body)
    return read_response(server)


def read_response(server):
    data = b""
    while True:
        part = server.recv(65536)
        data += part
        head, ended, body = data.partition(b"\r\n\r\n")
        length = head.lower().partition(b"content-length:")[2].split()
        if not part or (ended and len(body) >= (int(length[0]) if length else 0)):
            return data
