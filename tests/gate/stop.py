"""Stops gateways with SIGTERM while HTTP connections are in every state.

Usage: stop.py HTTP_PORT CLUSTER_DIR. The gateways run beside that of n1, which listens on HTTP_PORT. With
KV_TLS_CA, they use TLS.
"""
import atexit
import base64
import contextlib
import http.client
import itertools
import os
import pathlib
import signal
import socket
import ssl
import subprocess
import sys
import threading
import time

PORT, CLUSTER_DIR = int(sys.argv[1]), sys.argv[2]
TLS = ssl.create_default_context(cafile=os.environ["KV_TLS_CA"]) if os.environ.get("KV_TLS_CA") else None
LOGIN = TLS and base64.b64encode(b"admin:" + pathlib.Path(os.environ["KV_PASSWORD_FILE"]).read_bytes().strip()).decode()
PATIENCE_S = 60
STOP_MAX_S = 10  # The gateway's own limit.
CUT = (OSError, http.client.HTTPException)
ports = itertools.count(PORT + 40)


def equals(text, expected, found):
    text = f"{'HTTPS' if TLS else 'HTTP'}: {text}"
    print(f"ok - {text}" if expected == found else f"not ok - {text}\n# expected {expected!r}\n# found {found!r}")


def wait_until(condition):
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < deadline, "a condition did not come true"
        time.sleep(0.005)


class Connection:
    def __init__(self, port, small_window=False):
        self.socket = socket.socket()
        self.socket.settimeout(PATIENCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if small_window:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        self.socket.connect(("127.0.0.1", port))
        if TLS:
            self.socket = TLS.wrap_socket(self.socket, server_hostname="localhost")

    def send(self, method, path, body=b"", expect=False):
        """With `expect`, the body stays behind, and the call returns after the status 100."""
        head = (f"{method} {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n" +
                (f"Authorization: Basic {LOGIN}\r\n" if TLS else "") + ("Expect: 100-continue\r\n" if expect else ""))
        self.socket.sendall(head.encode() + b"\r\n" + (b"" if expect else body))
        assert not expect or self.socket.recv(100).startswith(b"HTTP/1.1 100")

    def begin(self):
        response = http.client.HTTPResponse(self.socket)
        response.begin()
        return response

    def ask(self, method, path, body=b""):
        """Returns the status, the header Connection and the body, or the error that has cut the request."""
        try:
            if method:
                self.send(method, path, body)
            else:
                self.socket.sendall(body)
            response = self.begin()
            return response.status, response.headers.get("Connection", "").lower(), response.read()
        except CUT as error:
            return error, None, None

    def finish(self, body=b""):
        return self.ask(None, None, body)


class Gateway(contextlib.AbstractContextManager):
    def __init__(self):
        self.port, self.signalled = next(ports), None
        keys = ["--tls-dir", f"{CLUSTER_DIR}/keys/n1", "--users", f"{CLUSTER_DIR}/keys/users"] if TLS else []
        self.process = subprocess.Popen(["kvgate", "--http", str(self.port), *keys], stderr=subprocess.DEVNULL)
        atexit.register(self.process.kill)
        wait_until(self.listens)
        wait_until(lambda: self.connect().ask("GET", "/status")[0] == 200)

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def connect(self, **options):
        return Connection(self.port, **options)

    def listens(self):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def stop(self):
        """Returns once the stop has begun."""
        self.signalled = time.monotonic()
        self.process.terminate()
        wait_until(lambda: not self.listens())

    def ends_within(self, seconds):
        return self.process.wait(PATIENCE_S) == 0 and time.monotonic() - self.signalled < seconds


def value_of(key):
    return Connection(PORT).ask("GET", f"/kv/{key}?strict=1")[2]


def requests_in_every_state():
    with Gateway() as gateway:
        announced, kept, probe, idle = (gateway.connect() for _ in range(4))
        for connection in kept, probe, idle:
            connection.ask("GET", "/status")
        announced.send("PUT", "/kv/announced", b"1", expect=True)  # This request also holds the gateway.
        gateway.stop()
        equals("a kept connection is served once more, and then closed", (204, "close"),
               kept.ask("PUT", "/kv/kept", b"2")[:2])
        equals("/readyz reports the stop", (503, "close", b"not ready: the gateway is stopping\n"),
               probe.ask("GET", "/readyz"))
        equals("a request that has got the status 100 is served", (204, "close"), announced.finish(b"1")[:2])
        equals("both writes are applied", [b"1", b"2"], [value_of("announced"), value_of("kept")])
        equals("an idle connection does not hold the gateway", True, gateway.ends_within(STOP_MAX_S / 2))


def connections_in_the_backlog():
    with Gateway() as gateway:
        gateway.process.send_signal(signal.SIGSTOP)
        waiting = [gateway.connect() for _ in range(100)]
        for connection in waiting:
            connection.send("PUT", "/kv/backlog", b"v")
        gateway.process.terminate()
        gateway.process.send_signal(signal.SIGCONT)
        equals("connections that were not accepted yet are served", {204}, {c.finish()[0] for c in waiting})


def slow_download():
    """Bytes that reach a closed socket make the kernel discard what it has not sent."""
    value = os.urandom(200000)
    with Gateway() as gateway:
        gateway.connect().ask("PUT", "/kv/large", value)
        holder, reader = gateway.connect(), gateway.connect(small_window=True)
        holder.send("PUT", "/kv/holder", b"v", expect=True)
        gateway.stop()
        reader.send("GET", "/kv/large")
        response = reader.begin()
        holder.finish(b"v")
        try:
            reader.send("GET", "/status")
            found = response.read() == value
        except CUT as error:
            found = error
        equals("a slow client that pipelines gets the whole response", True, found)
        equals("and the gateway then ends", True, gateway.ends_within(STOP_MAX_S / 2))


def busy_connections(stops):
    """The clients do not send Expect, and send each request as soon as they have the previous response."""
    served, cuts = [], []

    def increment(connection, active):
        while True:
            status, closes, _ = connection.ask("PATCH", "/kv/busy", b'{"add": 1}')
            (served if status == 200 else cuts).append(status)
            active.set()
            if status != 200 or closes == "close":
                return

    for _ in range(stops):
        with Gateway() as gateway:
            events = [threading.Event() for _ in range(8)]
            threads = [threading.Thread(target=increment, args=(gateway.connect(), event)) for event in events]
            for thread in threads:
                thread.start()
            wait_until(lambda: all(event.is_set() for event in events))
            gateway.stop()
            for thread in threads:
                thread.join()
            if not gateway.ends_within(STOP_MAX_S / 2):
                cuts.append("the stop was slow")
    equals("no request of a busy connection is cut", [], cuts[:5])
    equals("each has counted once", str(len(served)).encode(), value_of("busy"))


def main():
    requests_in_every_state()
    slow_download()
    busy_connections(5)
    if not TLS:
        connections_in_the_backlog()


if TLS:
    main()
else:
    with Gateway() as held:  # The other cases run while this gateway waits.
        stalled = held.connect()
        stalled.send("PUT", "/kv/stalled", b"v", expect=True)
        held.stop()
        main()
        equals("a stalled client cannot hold the gateway", 0, held.process.wait(PATIENCE_S))
        equals("and its write is not applied", 404, Connection(PORT).ask("GET", "/kv/stalled?strict=1")[0])
