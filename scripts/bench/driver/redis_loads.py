"""The Redis loads that neither kvbench nor redis-benchmark can generate."""

import random
import re
import shlex
import time
from contextlib import ExitStack, closing
from dataclasses import dataclass
from selectors import EVENT_READ, DefaultSelector
from socket import socket

from cluster import Cluster, Store
from loads import Load
from report import Sample
from settings import Bench
from wire import PATIENCE_S, Redis, encode

CLIENTS = 50
VALUE = "v" * 100
UNANSWERED_MAX = 1000  # More SETs in flight could block the send, and notifications are not read while it blocks.


def summary(latencies_s: list[float], took_s: float, failures: int) -> Sample:
    ordered = sorted(latencies_s) or [0]
    return {"ops": len(latencies_s), "ops_per_s": len(latencies_s) / took_s, "failures": failures,
            **{f"p{percent}_us": 1e6 * ordered[(len(ordered) - 1) * percent // 100] for percent in (50, 99)}}


def connect(stack: ExitStack, port: int) -> socket:
    connection: socket = stack.enter_context(closing(Redis(port))).socket
    connection.setblocking(True)  # A timeout would double the system calls.
    return connection


def receive(connection: socket) -> bytes:
    if data := connection.recv(65536):
        return data
    raise ConnectionError("the server has closed a connection")


@dataclass
class Client:
    connection: socket
    step: int = 0
    key: int = 0
    sent_at: float = 0
    reply: bytes = b""


@dataclass
class Steps(Load):
    """Each client sends the commands one by one on a random {key}. On Redis, WAIT 1 follows every command."""
    commands: list[str]
    keys: int = 1
    fields: int = 0  # If given, each key is a hash of this size, and {field} is one of its fields.
    all_gateways: bool = False
    port_offset: int = 0

    def prepare(self, bench: Bench, store: Store) -> None:
        name = self.commands[0].split()[1]
        with closing(Redis(store.ports[0])) as connection:
            if self.fields and connection.call("EXISTS", name.format(key=self.keys - 1)) != 1:
                pairs = [word for field in range(self.fields) for word in (f"field{field}", VALUE)]
                for key in range(self.keys):
                    connection.require([("HSET", name.format(key=key), *pairs)])

    def run(self, bench: Bench, store: Store) -> Sample:
        templates = ["\0".join(shlex.split(command)) for command in self.commands]
        wait = b"" if isinstance(store, Cluster) else encode("WAIT", 1, 0)

        def send(client: Client) -> None:
            client.key = client.key if client.step else random.randrange(self.keys)
            text = templates[client.step].format(key=client.key, field=random.randrange(self.fields or 1),
                                                 client=id(client))
            client.step, client.sent_at, client.reply = (client.step + 1) % len(templates), time.monotonic(), b""
            client.connection.sendall(encode(*text.encode().split(b"\0")) + wait)

        def add_client(port: int) -> None:
            client = Client(connect(stack, port))
            selector.register(client.connection, EVENT_READ, client)
            send(client)

        with ExitStack() as stack, DefaultSelector() as selector:
            latencies, failures, begin = [], 0, time.monotonic()
            for i in range(CLIENTS):
                add_client(store.ports[i % len(store.ports) if self.all_gateways else 0] + self.port_offset)
            while selector.get_map() and (events := selector.select(PATIENCE_S)):
                for client in (key.data for key, _ in events):
                    reply = client.reply = client.reply + receive(client.connection)
                    is_bulk = reply[:1] == b"$" and reply[1:2] != b"-"  # No value here contains a line end.
                    if reply.count(b"\n") < 1 + is_bulk + bool(wait):
                        continue
                    now, moved = time.monotonic(), reply.startswith(b"-MOVED")
                    if moved:
                        add_client(int(reply.rsplit(b":", 1)[1]))
                    elif reply[:1] == b"-":
                        failures += 1
                    else:
                        latencies.append(now - client.sent_at)
                    if moved or now > begin + bench.seconds:
                        selector.unregister(client.connection)
                    else:
                        send(client)
            failures += len(selector.get_map())
        return summary(latencies, time.monotonic() - begin, failures)


@dataclass
class Notifications(Load):
    """Each watcher subscribes to one prefix. An operation is a notification, timed from the reply to its SET."""
    watchers: int
    rate: int
    prefixes: int = 1

    def run(self, bench: Bench, store: Store) -> Sample:
        with ExitStack() as stack, DefaultSelector() as selector:
            def add_client(*command: str) -> socket:
                connection = connect(stack, store.ports[0])
                connection.sendall(encode(*command))
                if (reply := receive(connection))[:1] == b"-":
                    raise RuntimeError(f"{command[0]} failed: {reply.decode()}")
                selector.register(connection, EVENT_READ, Client(connection))
                return connection

            writer = add_client("CONFIG", "SET", "notify-keyspace-events", "KA")
            for i in range(self.watchers):
                add_client("PSUBSCRIBE", f"__keyspace@0__:told{i % self.prefixes}/*")
            latencies: list[float] = []
            replied_at: list[float] = []
            sent, writes, begin = 0, int(self.rate * bench.seconds), time.monotonic()
            expected = writes * self.watchers // self.prefixes
            while len(latencies) < expected and (elapsed := time.monotonic() - begin) < bench.seconds + 10:
                due = min(writes, int(elapsed * self.rate) + 1, len(replied_at) + UNANSWERED_MAX)
                writer.sendall(b"".join(encode("SET", f"told{i % self.prefixes}/{i}", i) for i in range(sent, due)))
                sent = due
                for client in (key.data for key, _ in selector.select(0.001)):
                    lines, end, client.reply = (client.reply + receive(client.connection)).rpartition(b"\n")
                    now = time.monotonic()
                    if client.connection is writer:
                        replied_at += [now] * (lines + end).count(b"\n")
                    for i in map(int, re.findall(rb":told\d+/(\d+)\r", lines)):
                        latencies.append(now - replied_at[i] if i < len(replied_at) else 0)
            took_s = time.monotonic() - begin
        return summary(latencies, took_s, expected - len(latencies))
